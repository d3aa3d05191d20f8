/** Collects the locks without lease semantics from lists and watches, and reads the rest: the data of ConfigMaps, and the pods of holders. */
import { lockApiLocation, type LockObject } from '../../../api-server/lock-resources.ts';
import { readPodByName } from '../../../api-server/pod-reports.ts';
import type { PodRef } from '../../../core/facts.ts';
import {
  describeLock,
  hasRecordInAnnotation,
  type LockKind,
  type LockRef,
  type LockState,
} from '../../../core/lock.ts';
import type { HolderWithPodState, DurationlessLock } from '../../../core/locks/leaseless-holders.ts';
import {
  podTerminationKindOf,
  readDurationlessLock,
  mayBeDurationlessLock,
  type DurationlessLockHolder,
} from '../../../core/locks/leaseless.ts';
import { readLock } from '../../../core/locks/registry.ts';
import { countWithNoun } from '../../../text/print/words.ts';
import { forEachListedObject, type ClientAndNamespaces } from './read.ts';
import type { BestEffortClusterReader } from './reading.ts';

/** What is needed to check such a lock, beyond the object itself. */
export interface DurationlessLockInputs {
  /** The pod that replicas saw take a Lease. */
  holderPodOf(lock: LockRef): PodRef | null;
  /** The API server's time. */
  readonly nowMs: number;
}

interface Candidate {
  readonly lock: LockRef;
  /** A ConfigMap has only its metadata, until `isWhole`. */
  readonly object: LockObject;
  readonly isWhole: boolean;
}

/** LIMIT: each lock takes up to two small requests. */
const locksMax = 200;
/** LIMIT: a ConfigMap has a role for each singleton of an application. */
const holdersMax = 20;
/** LIMIT: more than twice the usual time between Pekko's heartbeats. The next pod may go on under the same address. */
const quietMs = 30_000;

export class DurationlessLockCollector {
  readonly #candidates = new Map<string, Candidate>();
  /** The keys of the possible locks that were seen since the last list of their kind ended. */
  readonly #seen = new Set<string>();
  #found: ReadonlyMap<string, DurationlessLock> = new Map();

  /** Takes any object of a list or a watch, which show only the metadata of ConfigMaps. */
  saw(lock: LockRef, object: LockObject, isWhole = !hasRecordInAnnotation(lock.kind)): void {
    if (mayBeDurationlessLock(lock.kind, object)) {
      this.#candidates.set(describeLock(lock), { lock, object, isWhole });
      this.#seen.add(describeLock(lock));
    } else if (this.#candidates.size > 0) this.gone(lock);
  }

  gone(lock: LockRef): void {
    this.#candidates.delete(describeLock(lock));
    this.#seen.delete(describeLock(lock));
  }

  /** Ends the list of a kind. Known locks that were not in it are gone. */
  listed(kind: LockKind): void {
    for (const [key, { lock }] of this.#candidates)
      if (lock.kind === kind && !this.#seen.delete(key)) this.gone(lock);
  }

  /** The locks as of the last `read`, by `describeLock`. */
  get found(): ReadonlyMap<string, DurationlessLock> {
    return this.#found;
  }

  /** Reads the data of these locks and the pods of their holders. A request that fails must not keep ordinary locks from being shown. */
  async read(reading: BestEffortClusterReader, context: DurationlessLockInputs): Promise<void> {
    const found = new Map<string, DurationlessLock>();
    const candidates = [...this.#candidates];
    for (const [index, [key, candidate]] of candidates.entries()) {
      const { lock } = candidate;
      const mayAsk = index < locksMax;
      if (!mayAsk && !candidate.isWhole) continue;
      const object = await reading.attempt(
        'locks without a lease are left out',
        this.#whole(reading, candidate),
      );
      const leaseless = readDurationlessLock(lock.kind, object);
      if (leaseless === null) continue;
      const state = readLock(lock.kind, object);
      const holders = leaseless.holders.map((each) => withPod(each, lock, context.holderPodOf(lock)));
      const unread = 'whether the holders of locks without a lease run is not known';
      const read = holders.map(async (each, place) =>
        mayAsk && place < holdersMax
          ? ((await reading.attempt(unread, withEnd(reading, each, state, context.nowMs))) ?? each)
          : each,
      );
      found.set(key, { ...leaseless, lock, state, holders: await Promise.all(read) });
    }
    this.#found = found;
    const beyond = candidates.length - locksMax;
    const tooMany = `${countWithNoun(beyond, 'lock')} without a lease went unchecked, because there are too many: give -n`;
    if (beyond > 0) reading.note(tooMany);
  }

  /** Reads the whole object. It is listed by its name, which needs no other permission than the list that found it. */
  async #whole({ client }: ClientAndNamespaces, candidate: Candidate): Promise<LockObject | null> {
    const { lock, object, isWhole } = candidate;
    if (isWhole) return object;
    const resource = { ...lockApiLocation(lock), fieldSelector: `metadata.name=${lock.name}` };
    const listed: LockObject[] = [];
    await forEachListedObject(client, resource, (each) => listed.push(each.object));
    const [whole = null] = listed;
    // A watch may have shown a newer version meanwhile.
    if (whole !== null && this.#candidates.get(describeLock(lock)) === candidate)
      this.#candidates.set(describeLock(lock), { lock, object: whole, isWhole: true });
    return whole;
  }
}

interface Unread extends HolderWithPodState {
  /** The uid of the pod, if another pod of that name would not be the holder. */
  readonly uid: string | null;
}

function withPod(holder: DurationlessLockHolder, { namespace }: LockRef, judged: PodRef | null): Unread {
  const unread = { ...holder, end: null, uid: null };
  if (holder.podName !== null)
    return { ...unread, pod: { namespace, name: holder.podName, told: 'identity', state: 'unknown' } };
  if (judged === null) return { ...unread, pod: null };
  const pod = { namespace: judged.namespace, name: judged.name, told: 'judged', state: 'unknown' } as const;
  return { ...unread, pod, uid: judged.uid };
}

/** @throws KubeError */
async function withEnd(
  { client }: ClientAndNamespaces,
  holder: Unread,
  lock: LockState,
  nowMs: number,
): Promise<HolderWithPodState> {
  if (holder.pod === null) return holder;
  const named = await readPodByName(client, holder.pod);
  const isAnother = holder.uid !== null && named?.metadata?.uid !== holder.uid;
  const end = podTerminationKindOf(isAnother ? null : named);
  const isStillWritten = lock.stamps.entries.some((each) => each.at !== null && nowMs - each.at < quietMs);
  if (end !== null && holder.pod.told === 'judged' && isStillWritten) return holder;
  return { ...holder, pod: { ...holder.pod, state: end === null ? 'runs' : 'gone' }, end };
}
