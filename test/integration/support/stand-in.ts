/** The stand-in on a control plane where no lockwarden runs. */
import type { KubeClient } from '../../../src/kube-client/client.ts';
import { objectAt, type JsonObject } from '../../../src/general/json.ts';
import { readOwnUsername } from '../../../src/kube-client/own-user.ts';
import { isAdmissionPolicy } from '../../../src/webhook/registration/admission-paths.ts';
import { heartbeatLeaseName } from '../../../src/webhook/heartbeat/heartbeat-record.ts';
import { standInObjects } from '../../../src/features/stand-in/policies.ts';
import type { StandInScope } from '../../../src/features/stand-in/scope.ts';
import { standInScopeOf } from '../../../src/features/stand-in/scope-of-policies.ts';
import { PolicyStore } from '../../../src/policy/store.ts';
import { microTime, Namespace } from '../../support/kube-client/cluster.ts';
import { ownNamespace } from './requests.ts';
import { admissionObjectPathOf, admissionCollectionPathOf } from '../../support/paths.ts';

export { ownNamespace };

/** Puts the policies in force, with a heartbeat of a minute ago. Returns lockwarden's namespace. */
export async function installStandIn(client: KubeClient, scope: StandInScope): Promise<Namespace> {
  const own = await Namespace.create(client, ownNamespace);
  const spec = { holderIdentity: 'lockwarden', leaseDurationSeconds: 10, renewTime: microTime(-60_000) };
  await own.post('leases', heartbeatLeaseName, { spec });
  for (const object of await objectsFor(client, scope))
    await client.request({ method: 'POST', path: admissionCollectionPathOf(object), body: object });
  return own;
}

/** Updates the installed policies for another scope. */
export async function changeStandIn(client: KubeClient, scope: StandInScope): Promise<void> {
  const contentType = 'application/merge-patch+json';
  for (const object of await objectsFor(client, scope))
    await client.request({
      method: 'PATCH',
      path: admissionObjectPathOf(object),
      contentType,
      body: object,
      timeoutMs: 60_000,
    });
}

/** The scope for `count` tenants with a namespace and a policy each. Anybody may take the lock `known-N` of tenant N. */
export function scopeOfTenants(count: number): StandInScope {
  const store = new PolicyStore(ownNamespace);
  for (let index = 0; index < count; index += 1) {
    const ref = { kind: 'LockPolicy', namespace: `tenant-${index}`, name: 'locks' } as const;
    const spec = { match: { names: [`known-${index}`] }, enforcement: 'Audit' };
    store.put({ ref, generation: 1, spec });
  }
  return standInScopeOf(store, ownNamespace);
}

async function objectsFor(client: KubeClient, scope: StandInScope): Promise<readonly JsonObject[]> {
  const username = await readOwnUsername(client);
  return standInObjects({ scope, ownNamespace, username }).map(strict);
}

/** Makes a failing expression reject the write. The shipped policies would silently allow it. */
function strict(object: JsonObject): JsonObject {
  if (!isAdmissionPolicy(object)) return object;
  return { ...object, spec: { ...objectAt(object, 'spec'), failurePolicy: 'Fail' } };
}
