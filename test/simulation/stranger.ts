/** A pod that reaches the replicas' port, and sends calls about writes that never happened. */
import { objectAt, textAt, type JsonObject } from '../../src/general/json.ts';
import { lockKindApiInfo } from '../../src/core/lock.ts';
import { admissionPath } from '../../src/core/names/call-path.ts';
import { withMetadataChanges } from '../../src/inspect/admission/json.ts';
import type { Cluster } from './cluster.ts';
import { podUser } from './pod.ts';
import type { Replica } from './replica.ts';
import { steal } from './thief.ts';
import type { Workload } from './workload.ts';

export const forgedUser = 'forged-user';
const madeUpHolder = 'made-up-holder';
const paths = [admissionPath, `${admissionPath}/${'0'.repeat(32)}?timeout=2s`];

/** The calls of a standby, which may read the lock: that its holder has deleted it, and that somebody else has written it. */
function callsOfStandby({ lock, leaders: [leader] }: Workload, stored: JsonObject): readonly JsonObject[] {
  const holder = podUser(lock.namespace, lock.name, leader ?? { name: 'gone', uid: 'gone' });
  const spec = { ...objectAt(stored, 'spec'), holderIdentity: 'thief' };
  return [
    { operation: 'DELETE', oldObject: stored, userInfo: holder },
    { operation: 'UPDATE', oldObject: stored, object: { ...stored, spec } },
  ];
}

/** The calls of another team's pod, which knows only the lock's name. */
function callsOfOutsider(stored: JsonObject): readonly JsonObject[] {
  const lock = withMetadataChanges(stored, { uid: 'made-up', annotations: {} });
  const heldBy = (holderIdentity: string) => ({
    ...lock,
    spec: { ...objectAt(stored, 'spec'), holderIdentity },
  });
  return [
    { operation: 'CREATE', object: heldBy('thief') },
    { operation: 'UPDATE', oldObject: heldBy(madeUpHolder), object: heldBy('thief') },
  ];
}

/** Resolves to the answer as text. It stays pending if the replica never answers. */
function send(cluster: Cluster, replica: Replica, { lock }: Workload, call: JsonObject): Promise<string> {
  const { group, resource } = lockKindApiInfo[lock.kind];
  const request = {
    uid: `fake-${cluster.random.uuid()}`,
    kind: { group, version: 'v1', kind: lock.kind },
    resource: { group, version: 'v1', resource },
    namespace: lock.namespace,
    name: lock.name,
    userInfo: { username: forgedUser },
    ...call,
  };
  const path = cluster.random.pick(paths);
  return new Promise((resolve) =>
    replica.process.receive(1, () => void replica.review(request, path).then(JSON.stringify).then(resolve)),
  );
}

function checkOutsider(cluster: Cluster, replica: Replica, workload: Workload, stored: JsonObject): void {
  const secrets = [textAt(stored, 'spec', 'holderIdentity'), 'lockpolicy/', 'held by'].filter(Boolean);
  for (const call of callsOfOutsider(stored))
    void send(cluster, replica, workload, call).then((answer) =>
      cluster.trace.check(
        'a fake call learns nothing of a lock',
        !secrets.some((each) => answer.includes(each)),
        answer,
      ),
    );
}

/**
 * Sends fake calls to every replica, and then deletes the lock and takes it, as a standby would whose call was believed. Other checks find
 * a record of a fake call, and a theft that passes. Resolves to whether the thief got the lock.
 */
export async function forgeCalls(cluster: Cluster, workload: Workload): Promise<boolean> {
  const { stored } = workload;
  if (stored === null) return false;
  for (const replica of cluster.replicas.filter(({ isAtWork }) => isAtWork)) {
    checkOutsider(cluster, replica, workload, stored);
    for (const call of callsOfStandby(workload, stored)) void send(cluster, replica, workload, call);
  }
  await cluster.scheduler.wait(5);
  return steal(cluster, workload, 'deletes the lock');
}
