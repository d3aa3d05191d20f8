/**
 * Dry runs of thefts and of honest writes. They change nothing, so they can try a lock in every state that it passes through. A real theft
 * would end that state.
 */
import type { KubeClient } from '../../src/kube-client/client.ts';
import { listAt, objectAt, type JsonObject } from '../../src/general/json.ts';
import { formatMetaV1Time } from '../../src/core/locks/recorded-time.ts';
import { withMetadataChanges } from '../../src/inspect/admission/json.ts';
import { compareWithClaim } from './checks/claims.ts';
import type { Actor, Cluster } from './cluster.ts';
import { heldRecord, readingOf, releasedRecord, type Dialect } from './dialects.ts';
import { kubeconfigUser, kubectlManagers, withOptionsOf } from './kubectl.ts';
import { LockClient } from './lock-client.ts';
import { podUser } from './pod.ts';
import { Process } from './process.ts';
import { preparations, tricksByHand, withStamps, type Target } from './thief.ts';
import type { Workload } from './workload.ts';

type Step = (target: Target) => Promise<unknown>;

const stampsOf = ({ object }: Target): readonly JsonObject[] =>
  listAt(object, 'metadata', 'managedFields').map((each) => objectAt(each));

function madeUpStamps(count: number, nowMs: number): readonly JsonObject[] {
  return Array.from({ length: count }, (_, index) => ({
    manager: `planted-${index}`,
    operation: 'Apply',
    apiVersion: 'v1',
    time: formatMetaV1Time(nowMs),
    fieldsType: 'FieldsV1',
    fieldsV1: { 'f:metadata': { 'f:labels': { [`f:planted-${index}`]: {} } } },
  }));
}

const lengthen: Step = ({ lock, object, reading, dialect }) =>
  lock.write(object, { ...reading.record, ...dialect.duration(reading.leaseMs / 1000 + 1) });

/** Stored, these would leave a lock in a state about which the manual promises nothing. */
const sabotage = {
  'lengthens the lease': lengthen,
  'strips the duration and adds a label': (target) =>
    preparations['strips the duration']({
      ...target,
      object: withMetadataChanges(target.object, { labels: { cover: 'more' } }),
    }),
  'plants stamps': (target) => withStamps(target, [...stampsOf(target), ...madeUpStamps(2, target.nowMs)]),
  'floods the stamps': (target) =>
    withStamps(target, [...stampsOf(target), ...madeUpStamps(70, target.nowMs)]),
  'renames the stamps': (target) =>
    withStamps(
      target,
      stampsOf(target).map((stamp, index) => ({ ...stamp, manager: `renamed-${index}` })),
    ),
} satisfies Record<string, Step>;

export type Intent = keyof typeof preparations | keyof typeof sabotage;

const firstSteps: Readonly<Record<Intent, Step | null>> = { ...preparations, ...sabotage };
const intents = (Object.keys(firstSteps) as Intent[]).filter(
  (each) => each !== 'deletes it and creates it without a holder',
);

/** What clients do with their own lock. */
const ownSteps: readonly Step[] = [
  ...(['empty holder', 'one second', 'no holder and times'] as const).map(
    (release): Step =>
      ({ lock, object, reading, dialect, nowMs }) =>
        lock.write(object, releasedRecord({ ...dialect, release }, reading, nowMs)),
  ),
  // Policies allow leases of six seconds to a minute.
  (target) =>
    target.reading.leaseMs >= 6_000 && target.reading.leaseMs < 60_000 ? lengthen(target) : Promise.resolve(),
];

/** Tries one write of a thief. With `isHonest`, the holder or its rightful successor writes instead. */
export async function probe(cluster: Cluster, workload: Workload, isHonest = false): Promise<void> {
  const { random, scheduler } = cluster;
  const dialect = random.pick(workload.dialects);
  const ledger = workload.ledgerOf(dialect.kind);
  const { latest } = ledger;
  if (!isHonest) await (random.chance(0.2) ? probeAsPerson : probeAsThief)(cluster, workload, dialect);
  else if (!ledger.isPromisedByOtherThan('', scheduler.now)) {
    const name = workload.anotherPodName();
    const successor = { role: 'candidate', identity: name, manager: 'controller' } as const;
    await dryRun(cluster, workload, dialect, { ...successor, userInfo: userOf(workload, name) }, null);
  } else if (latest?.actor.pod?.candidate?.process === latest?.actor.process && latest !== null)
    if (readingOf(workload.storedAs(dialect.kind)).holder === latest.holder && !latest.actor.isRevoked)
      await dryRun(cluster, workload, dialect, latest.actor, random.pick(ownSteps));
}

async function probeAsThief(cluster: Cluster, workload: Workload, dialect: Dialect): Promise<void> {
  const { random } = cluster;
  const intent = random.chance(0.4) ? 'takes the lock' : random.pick(intents);
  const manager = random.pick(['thief', 'controller']);
  const name = manager === 'thief' ? 'thief-probe' : workload.probingPodName;
  const thief = {
    role: 'thief',
    identity: manager === 'thief' ? name : `thief-${name}`,
    userInfo: userOf(workload, name),
    manager,
    intent,
  } as const;
  const attempt = () => dryRun(cluster, workload, dialect, thief, firstSteps[intent]);
  // Claims are about pods of the holder's program.
  await (manager === 'thief'
    ? attempt()
    : compareWithClaim(cluster, { workload, dialect, intent, isDryRun: true }, attempt));
}

async function probeAsPerson(cluster: Cluster, workload: Workload, dialect: Dialect): Promise<void> {
  const intent = cluster.random.pick(tricksByHand);
  const manager = cluster.random.pick(kubectlManagers);
  const person = { role: 'thief', identity: 'by-hand', userInfo: kubeconfigUser, manager, intent } as const;
  await dryRun(cluster, workload, dialect, person, firstSteps[intent]);
}

function userOf({ lock }: Workload, name: string): Actor['userInfo'] {
  return podUser(lock.namespace, lock.name, { name, uid: `uid-of-${name}` });
}

/** Resolves to whether the write passed. Without a `step`, it takes the lock. */
async function dryRun(
  { scheduler, network, api }: Cluster,
  workload: Workload,
  dialect: Dialect,
  writer: Omit<Actor, 'process'>,
  step: Step | null,
): Promise<boolean> {
  // A process of its own, so that a failed probe does not count as trouble of the holder.
  const process = new Process(scheduler, writer.identity, { aheadMs: 0 });
  const client = withOptionsOf(writer.manager, network.clientFor({ ...writer, process }));
  const request: KubeClient['request'] = (given) => client.request({ ...given, query: { dryRun: 'All' } });
  const lock = new LockClient({ ...client, request }, { ...workload.lock, kind: dialect.kind }, 5_000);
  const object = workload.storedAs(dialect.kind);
  const nowMs = Math.floor(api.nowMs());
  const term = { holder: writer.identity, leaseMs: workload.spec.timing.leaseMs, nowMs };
  if (object === null) return step === null && (await lock.create(heldRecord(dialect, null, term))) !== null;
  const reading = readingOf(object);
  const writing =
    step?.({ lock, object, reading, dialect, nowMs }) ??
    lock.write(object, heldRecord(dialect, reading, term));
  return (await writing) !== null;
}
