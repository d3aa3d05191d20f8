/** Finds the LockPolicies that somebody else has put into a test's namespace, as policy engines do with each new namespace. */
import { nullOnErrorKind } from '../../../kube-client/errors.ts';
import { listPages } from '../../../kube-client/list.ts';
import { policyResources } from '../../../policy/api.ts';
import { describePolicy } from '../../../policy/policy-ref.ts';
import { PolicyStore } from '../../../policy/store.ts';
import { readPolicyObject } from '../../../policy/stored-object.ts';
import { testNamespacePrefix } from '../../../policy/test-namespaces.ts';
import { offlineOwnNamespace } from '../suite.ts';
import type { TestSession } from './session.ts';
import type { Stage } from './stage.ts';

/** Says which policies cover the stage's lock without being the suite's, as a phrase for the report. Null if there are none. */
export async function readForeignPolicyCause(stage: Stage, session: TestSession): Promise<string | null> {
  const { lock } = stage.test;
  const own = stage.policies.map(({ ref }) => describePolicy(ref));
  const covering = (await readLockPolicies(lock.namespace, session)).effectiveFor(lock)?.policies ?? [];
  const names = covering.filter((ref) => !own.includes(describePolicy(ref))).map(({ name }) => `\`${name}\``);
  if (names.length === 0) return null;
  return `another program has put the LockPolicy ${names.join(' and ')} into the test’s namespace, where it covers the lock; make that program skip the namespaces \`${testNamespacePrefix}*\``;
}

async function readLockPolicies(namespace: string, { admin, signal }: TestSession): Promise<PolicyStore> {
  const store = new PolicyStore(offlineOwnNamespace);
  await listPages(
    admin,
    { ...policyResources.LockPolicy, namespace },
    (page) => {
      for (const { name, object } of page)
        store.put(readPolicyObject({ kind: 'LockPolicy', namespace, name }, object));
    },
    signal,
  ).catch(nullOnErrorKind('not-found'));
  return store;
}
