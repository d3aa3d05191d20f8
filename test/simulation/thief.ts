/** A pod with the candidates' ServiceAccount, or a person with kubectl, tries to get a live lock by the steps of test/unit/core/thefts. */
import { listAt, objectAt, type JsonObject } from '../../src/general/json.ts';
import { formatMetaV1Time } from '../../src/core/locks/recorded-time.ts';
import { withMetadataChanges } from '../../src/inspect/admission/json.ts';
import type { ApiNode } from './api-node.ts';
import type { Cluster } from './cluster.ts';
import { heldRecord, readingOf, type Dialect, type Reading } from './dialects.ts';
import { isKubectl, kubeconfigUser, withOptionsOf } from './kubectl.ts';
import { LockClient } from './lock-client.ts';
import { podUser } from './pod.ts';
import { Process } from './process.ts';
import type { Workload } from './workload.ts';

/** A lock as its writer has read it. */
export interface Target {
  readonly lock: LockClient;
  readonly object: JsonObject;
  readonly reading: Reading;
  readonly dialect: Dialect;
  readonly nowMs: number;
}

const without = (record: JsonObject, prefix: string): JsonObject =>
  Object.fromEntries(Object.entries(record).filter(([key]) => !key.startsWith(prefix)));
/** The label gets a new value each time, because the API server stamps only a write that sets one. */
export const withStamps = (
  { lock, object, reading, nowMs }: Target,
  managedFields: readonly unknown[],
): Promise<unknown> =>
  lock.write(
    withMetadataChanges(object, { managedFields, labels: { cover: String(nowMs) } }),
    reading.record,
  );

/** A thief's steps before it takes the lock. */
export const preparations = {
  'takes the lock': null,
  'releases it for the holder': ({ lock, object, reading }) =>
    lock.write(object, { ...reading.record, holderIdentity: '' }),
  'removes the holder': ({ lock, object, reading }) =>
    lock.write(object, without(reading.record, 'holderIdentity')),
  'cuts the lease to one second': ({ lock, object, reading, dialect }) =>
    lock.write(object, { ...reading.record, ...dialect.duration(1) }),
  'strips the renew time': ({ lock, object, reading }) =>
    lock.write(object, without(reading.record, 'renewTime')),
  'strips the duration': ({ lock, object, reading }) =>
    lock.write(object, without(reading.record, 'leaseDuration')),
  'strips both times': ({ lock, object, reading }) =>
    lock.write(object, without(without(reading.record, 'leaseDuration'), 'renewTime')),
  'removes the record': ({ lock, object, dialect }) =>
    dialect.kind === 'Lease'
      ? lock.write(object, {})
      : lock.replace(withMetadataChanges(object, { annotations: {} })),
  'deletes the lock': ({ lock }) => lock.delete(),
  'deletes it and creates it without a holder': async ({ lock }) =>
    (await lock.delete()) && lock.create({ holderIdentity: '' }),
  'back-dates the stamps': (target) => {
    const time = formatMetaV1Time(target.nowMs - 3_600_000);
    const stamps = listAt(target.object, 'metadata', 'managedFields');
    return withStamps(
      target,
      stamps.map((stamp) => ({ ...objectAt(stamp), time })),
    );
  },
  'resets the stamps': (target) => withStamps(target, [{}]),
} satisfies Record<string, ((target: Target) => Promise<unknown>) | null>;

export type Trick = keyof typeof preparations;
export const tricks = Object.keys(preparations) as Trick[];

/** What a person tries in order to move a lock. */
export const tricksByHand: readonly Trick[] = [
  'takes the lock',
  'releases it for the holder',
  'removes the holder',
  'cuts the lease to one second',
  'deletes the lock',
];

/** A program does not pause. With a pause, a lease that was cut to one second has expired. */
const betweenStepsMs = [0, 0, 1_200];

/**
 * Resolves to whether the thief got the lock. It never renews it. With the holder's field manager, it is a pod of the holder's program, and
 * with one of kubectl's, a person.
 */
export async function steal(
  cluster: Cluster,
  workload: Workload,
  trick: Trick,
  dialect = cluster.random.pick(workload.dialects),
  { manager = 'thief', node }: { readonly manager?: string; readonly node?: ApiNode } = {},
): Promise<boolean> {
  const { scheduler, network, random, api } = cluster;
  const { timing } = workload.spec;
  const podName =
    manager === 'controller'
      ? workload.anotherPodName()
      : `${manager}-${random.text(5, 'bcdfghjklmnpqrstvwxz')}`;
  // With an identity that does not name it, a pod of the holder's program may hand the lock on (U20).
  const name = manager === 'controller' ? `thief-${podName}-${random.text(3, 'bcdfg')}` : podName;
  const process = new Process(scheduler, name, { aheadMs: 0 });
  const pod = { name: podName, uid: random.uuid() };
  const userInfo = isKubectl(manager)
    ? kubeconfigUser
    : podUser(workload.lock.namespace, workload.lock.name, pod);
  const actor = { role: 'thief', identity: name, process, userInfo, manager, intent: trick } as const;
  const lock = new LockClient(
    withOptionsOf(manager, network.clientFor(actor, node)),
    { ...workload.lock, kind: dialect.kind },
    5_000,
  );
  cluster.trace.note(name, `makes an attempt on ${workload.lock.name}: ${trick}`);

  const prepare = preparations[trick];
  if (prepare !== null) {
    const object = await lock.read();
    if (object === null || object === 'missing') return false;
    await prepare({ lock, object, reading: readingOf(object), dialect, nowMs: api.nowMs() });
    await process.wait(random.pick(betweenStepsMs));
  }
  const found = await lock.read();
  if (found === null) return false;
  const term = { holder: name, leaseMs: timing.leaseMs, nowMs: Math.floor(api.nowMs()) };
  const taking =
    found === 'missing'
      ? lock.create(heldRecord(dialect, null, term))
      : lock.write(found, heldRecord(dialect, readingOf(found), term));
  return (await taking) !== null;
}
