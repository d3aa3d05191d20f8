/** Checks whether a fence refuses an old holder's late writes. If so, the lock can be released without proof of its death. */
import type { PodRef } from '../core/facts.ts';
import type { LockRef } from '../core/lock.ts';
import type { KubeClient } from '../api-server/client.ts';
import { arrayAt, stringAt } from '../api-server/json.ts';
import { collectionOf } from '../cel/admission-paths.ts';
import { isByAnotherPod } from '../fence/expressions.ts';
import { identityPattern, isIdentityOf, podNameMax, workloadsOf } from '../fence/pods.ts';

/** True only if an enforced fence would refuse this specific pod. @throws KubeError */
export async function isFenced(
  client: KubeClient,
  lock: LockRef,
  holder: string,
  pod: PodRef,
): Promise<boolean> {
  const get = async (path: string): Promise<unknown> => (await client.request({ method: 'GET', path })).body;
  const [stored, policies, bindings] = await Promise.all([
    get(`/api/v1/namespaces/${encodeURIComponent(pod.namespace)}/pods/${encodeURIComponent(pod.name)}`),
    get(collectionOf({ kind: 'ValidatingAdmissionPolicy' })),
    get(collectionOf({ kind: 'ValidatingAdmissionPolicyBinding' })),
  ]);
  if (stringAt(stored, 'metadata', 'uid') !== pod.uid) return false;
  // A fence knows the holder by an identity that begins with the name of its pod.
  if (pod.name.length > podNameMax || !isIdentityOf(pod.name, holder)) return false;

  const expressions = workloadsOf(pod.name)
    .filter((workload) => new RegExp(identityPattern(workload)).test(holder))
    .map((workload) =>
      isByAnotherPod(pod.namespace, stringAt(stored, 'spec', 'serviceAccountName'), workload),
    );
  const isForPod = (condition: unknown): boolean => expressions.includes(stringAt(condition, 'expression'));
  const policyNames = arrayAt(policies, 'items')
    .filter((policy) => arrayAt(policy, 'spec', 'matchConditions').some(isForPod))
    .map((policy) => stringAt(policy, 'metadata', 'name'));
  return arrayAt(bindings, 'items').some(
    (binding) =>
      stringAt(binding, 'spec', 'paramRef', 'namespace') === lock.namespace &&
      stringAt(binding, 'spec', 'paramRef', 'name') === lock.name &&
      policyNames.includes(stringAt(binding, 'spec', 'policyName')) &&
      arrayAt(binding, 'spec', 'validationActions').includes('Deny'),
  );
}
