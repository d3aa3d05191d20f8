/** Reads the policies of a cluster, and the labels of namespaces, by which policies select locks. */
import type { KubeClient } from '../../../api-server/client.ts';
import { labelsOf, scopedToNamespace } from '../../../api-server/resource.ts';
import { configurationPath, enforcementFlagOf } from '../../../enforcement/cel/webhook-configuration.ts';
import { listAt, textAt } from '../../../core/locks/json.ts';
import { instantOf } from '../../../core/locks/recorded-time.ts';
import { apiVersion, clusterLockPolicy, lockPolicy } from '../../../policy/api.ts';
import { describePolicy, type PolicyRef } from '../../../policy/policy-ref.ts';
import { PolicyStore } from '../../../policy/store.ts';
import { policyObjectOf } from '../../../policy/stored-object.ts';
import { objectOf, readObject } from './installation.ts';
import { caveatIfDenied, listEach } from './read.ts';

/** Reads as much as RBAC allows. `caveats` describes the rest. */
export async function readPolicies(
  client: KubeClient,
  namespace: string | null,
  ownNamespace: string,
): Promise<{
  readonly store: PolicyStore;
  readonly risky: readonly RiskyPolicy[];
  readonly statuses: readonly ReportedStatus[];
  readonly caveats: readonly string[];
}> {
  const store = await emptyStore(client, ownNamespace);
  const namespaces = { path: '/api/v1/namespaces', metadataOnly: true };
  const statuses: ReportedStatus[] = [];
  const reads = [
    ...listPolicies(client, namespace, store, statuses),
    listEach(client, namespaces, ({ name, object }) => store.putNamespace(name, labelsOf(object))),
  ];
  const caveats = await Promise.all(
    reads.map((read) => caveatIfDenied('what policies say is not complete', read)),
  );
  const risky = statuses.flatMap(({ policy, conditions }) =>
    conditions
      .filter((each) => textAt(each, 'type') === 'LocksOut' && textAt(each, 'status') === 'True')
      .map((each) => ({ policy, message: textAt(each, 'message') })),
  );
  return { store, risky, statuses, caveats: caveats.flat() };
}

/** Reads all policies that may cover one namespace. It needs no permission to list namespaces. @throws KubeError */
export async function requirePolicies(
  client: KubeClient,
  namespace: string,
  ownNamespace: string,
): Promise<{ readonly store: PolicyStore; readonly statuses: readonly ReportedStatus[] }> {
  const store = await emptyStore(client, ownNamespace);
  const statuses: ReportedStatus[] = [];
  const [, { body }, own] = await Promise.all([
    Promise.all(listPolicies(client, namespace, store, statuses)),
    client.request({ method: 'GET', path: `/api/v1/namespaces/${namespace}` }),
    // A label of lockwarden's namespace sets the default enforcement. Not every user may read it.
    readObject(client, `/api/v1/namespaces/${ownNamespace}`),
  ]);
  store.putNamespace(namespace, labelsOf(body));
  if (own.kind === 'found') store.putNamespace(ownNamespace, labelsOf(own.object));
  return { store, statuses };
}

/** A store with the default enforcement that the replicas were started with. */
async function emptyStore(client: KubeClient, ownNamespace: string): Promise<PolicyStore> {
  const read = await readObject(client, configurationPath);
  return new PolicyStore(ownNamespace, enforcementFlagOf(objectOf(read)));
}

/** A policy whose condition `LocksOut` says that a holder could not take its lock again. */
export interface RiskyPolicy {
  readonly policy: string;
  readonly message: string;
}

/** The status that replicas have written for a policy, and the time of its creation. */
export interface ReportedStatus {
  readonly policy: string;
  readonly createdMs: number | null;
  readonly conditions: readonly unknown[];
  readonly releaseDeniedIn: readonly unknown[];
}

function listPolicies(
  client: KubeClient,
  namespace: string | null,
  store: PolicyStore,
  statuses: ReportedStatus[],
): Promise<void>[] {
  const list = (kind: PolicyRef['kind'], plural: string, scope: string | null): Promise<void> =>
    listEach(client, scopedToNamespace({ path: `/apis/${apiVersion}/${plural}` }, scope), (policy) => {
      const ref = { kind, namespace: policy.namespace, name: policy.name };
      store.put(policyObjectOf(ref, policy.object));
      statuses.push({
        policy: describePolicy(ref),
        createdMs: instantOf(textAt(policy.object, 'metadata', 'creationTimestamp')),
        conditions: listAt(policy.object, 'status', 'conditions'),
        releaseDeniedIn: listAt(policy.object, 'status', 'releaseDeniedIn'),
      });
    });
  return [
    list('LockPolicy', lockPolicy.plural, namespace),
    list('ClusterLockPolicy', clusterLockPolicy.plural, null),
  ];
}
