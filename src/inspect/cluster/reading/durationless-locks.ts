/**
 * Collects the locks that have no lease duration and never expire, such as leader-for-life ConfigMaps, from lists and watches. Then reads
 * what those leave out: the data of ConfigMaps, and the pods of the holders.
 */
import { lockLocation, type LockObject } from '../../../kube-client/lock-resources.ts';
import { readPodByName } from '../../../kube-client/pod-reports.ts';
import type { PodRef } from '../../../core/facts.ts';
import {
  describeLock,
  hasRecordInAnnotation,
  type LockKind,
  type LockRef,
  type LockState,
} from '../../../core/lock.ts';
import type { HolderWithPodState, DurationlessLock } from '../../../core/locks/durationless-holders.ts';
import {
  podTerminationKindOf,
  readDurationlessLock,
  mayBeDurationlessLock,
  type DurationlessHolder,
} from '../../../core/locks/durationless.ts';
import { readLock } from '../../../core/locks/registry.ts';
import { countWithNoun } from '../../../text/print/words.ts';
import { listServed, type ReadScope } from './read.ts';
import type { ClusterReader } from './cluster-reader.ts';

interface DurationlessLockInputs {
  /** The pod that replicas saw acquire the lock. */
  holderPodOf(lock: LockRef): PodRef | null;
  /** The API server's time. */
  readonly nowMs: number;
}

interface Candidate {
  readonly lock: LockRef;
  /** The lock's object. For a ConfigMap it has only the metadata, unless `isWhole`. */
  readonly object: LockObject;
  readonly isWhole: boolean;
}

/** LIMIT: a lock may take one request for its data, and one for each holder's pod. */
const locksMax = 200;
/** LIMIT: for one lock. A ConfigMap may hold several elections, one for each singleton of an application. */
const holdersMax = 20;
/**
 * LIMIT: a holder whose pod has ended counts as gone only if its Lease was not written for this long, because a new pod may continue under
 * the same identity, such as a network address. This is more than twice the usual renewal interval of Apache Pekko, which uses such Leases.
 */
const quietMs = 30_000;

export class DurationlessLocks {
  readonly #candidates = new Map<string, Candidate>();
  /** The candidates seen since the last complete list of their kind. After the next list, all others count as deleted. */
  readonly #seen = new Set<string>();
  #found: ReadonlyMap<string, DurationlessLock> = new Map();

  /**
   * Notes a listed or watched object if it may be a lock without a duration, and otherwise forgets it. ConfigMaps arrive as metadata only.
   */
  saw(lock: LockRef, object: LockObject, { isWhole = !hasRecordInAnnotation(lock.kind) } = {}): void {
    if (mayBeDurationlessLock(lock.kind, object)) {
      this.#candidates.set(describeLock(lock), { lock, object, isWhole });
      this.#seen.add(describeLock(lock));
    } else if (this.#candidates.size > 0) this.gone(lock);
  }

  gone(lock: LockRef): void {
    this.#candidates.delete(describeLock(lock));
    this.#seen.delete(describeLock(lock));
  }

  /** Forgets the locks that a complete list did not contain. */
  listed(kind: LockKind): void {
    for (const [key, { lock }] of this.#candidates) {
      if (lock.kind !== kind) continue;
      if (this.#seen.has(key)) this.#seen.delete(key);
      else this.gone(lock);
    }
  }

  /** The locks as of the last `read`, by `KIND/NAMESPACE/NAME`. */
  get found(): ReadonlyMap<string, DurationlessLock> {
    return this.#found;
  }

  /**
   * Reads the candidates' data and their holders' pods, and updates `found`. A failed request only causes a warning, so that ordinary locks
   * are still shown.
   */
  async read(reading: ClusterReader, context: DurationlessLockInputs): Promise<void> {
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
      const durationless = readDurationlessLock(lock.kind, object);
      if (durationless === null) continue;
      const state = readLock(lock.kind, object);
      const holders = durationless.holders.map((each) => withPod(each, lock, context.holderPodOf(lock)));
      const unread = 'whether the holders of locks without a lease run is not known';
      const read = holders.map(async (each, place) => {
        if (!mayAsk || place >= holdersMax) return each;
        return (await reading.attempt(unread, withPodState(reading, each, state, context.nowMs))) ?? each;
      });
      found.set(key, { ...durationless, lock, state, holders: await Promise.all(read) });
    }
    this.#found = found;
    const beyond = candidates.length - locksMax;
    const tooMany = `${countWithNoun(beyond, 'lock')} without a lease went unchecked, because there are too many: give -n`;
    if (beyond > 0) reading.note(tooMany);
  }

  /** Fetches a candidate's whole object, or null if it is gone. It lists by name, because the user may lack the permission `get`. */
  async #whole({ client }: ReadScope, candidate: Candidate): Promise<LockObject | null> {
    const { lock, object, isWhole } = candidate;
    if (isWhole) return object;
    const resource = { ...lockLocation(lock), fieldSelector: `metadata.name=${lock.name}` };
    const [whole = null] = await listServed(client, resource);
    // The watch may have delivered a newer version during the request.
    if (whole !== null && this.#candidates.get(describeLock(lock)) === candidate)
      this.#candidates.set(describeLock(lock), { lock, object: whole, isWhole: true });
    return whole;
  }
}

interface HolderToRead extends HolderWithPodState {
  /** The uid of the holder's pod. Null if the lock names the pod, so that any pod of that name counts as the holder. */
  readonly uid: string | null;
}

function withPod(holder: DurationlessHolder, { namespace }: LockRef, judged: PodRef | null): HolderToRead {
  const unread = { ...holder, end: null, uid: null };
  if (holder.podName !== null)
    return { ...unread, pod: { namespace, name: holder.podName, told: 'identity', state: 'unknown' } };
  if (judged === null) return { ...unread, pod: null };
  const pod = { namespace: judged.namespace, name: judged.name, told: 'judged', state: 'unknown' } as const;
  return { ...unread, pod, uid: judged.uid };
}

/**
 * Reads a holder's pod, and adds whether it runs or how it has ended.
 *
 * @throws KubeError
 */
async function withPodState(
  { client }: ReadScope,
  holder: HolderToRead,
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
