/**
 * Finds the overlaps in an audit log: periods in which two pods did a leader's work at once. Pods of one ServiceAccount wrote the same
 * object in turn, or a former holder kept writing. The history of their locks then tells the cause. Some programs write from all replicas
 * on purpose, so such writes alone never count as two leaders. Pure.
 */
import { isSameWorkload, containsPodName } from '../../../core/holder/pod-names.ts';
import { kubectlResourceName } from '../../../extras/fences/resources.ts';
import type { PodBoundToToken } from '../../../history/event.ts';
import { doTermsOverlap } from '../../../history/term.ts';
import { setInLruMap } from '../../../general/lru.ts';
import { wasLockRenamed, type HolderSuccession } from '../evidence/renamed.ts';
import { usualDeadlineMs } from '../evidence/timing.ts';
import { PossibleLocks } from './possible-locks.ts';
import {
  mayBeLeaderWork,
  type PodRequest,
  type PodTerm,
  type PodElectionRole,
} from '../../audit-logs/role.ts';
import type { LockLoss } from '../../../symptoms/loss.ts';

/**
 * Why two pods worked at once, with the `terms` that prove it. `Unknown`: the pods take turns in patching one Lease whose content the audit
 * log lacks.
 */
export type OverlapCause = { readonly isTwoLeaders: boolean } & (
  | {
      readonly cause: 'FormerLeader' | 'TwoLocks' | 'SharedIdentity';
      readonly terms: readonly [PodTerm, PodTerm];
    }
  | { readonly cause: 'StandbyWorks' | 'Unknown'; readonly terms: readonly [PodTerm] }
  | { readonly cause: 'NoElection'; readonly terms: readonly [] }
);

/** A period in which two or more pods of one user did a leader's work. */
export interface WorkOverlap {
  readonly writer: UserWrites;
  /** The first cause found that proves two leaders, or else the first found. */
  sign: OverlapCause;
  /** The pods, as `NAMESPACE/NAME`. Those that prove the cause come first. */
  pods: readonly string[];
  objects: readonly string[];
  readonly fromMs: number;
  toMs: number;
  /** How often a pod wrote an object again after another pod had written it. */
  turns: number;
  /**
   * The writes after a loss of the lock. `rejected` is by a fence, and `unchanged` are updates that it let pass, presumably because they
   * changed nothing.
   */
  readonly late: Record<'stored' | 'rejected' | 'unchanged', number>;
  /** The user that one of the pods impersonated; null if none did. */
  impersonated: string | null;
  /** Whether the pods' workload holds more than one lock. */
  readonly hasSeveralLocks: boolean;
  isReported: boolean;
}

/** What an audit log shows of one user's writes. */
export interface UserWrites {
  readonly user: string;
  locks: readonly string[];
  /** The objects that the user writes like a lock. They are tracked only until it has written a known lock. */
  readonly possibleLocks: PossibleLocks;
  /** Counts the stored writes that may be a leader's work, if the token names a pod. */
  writes: number;
  hasPodNames: boolean;
  /** When a fence last rejected a write; null if none has. */
  fencedMs: number | null;
  /** For each API resource, whether a holder wrote it, and whether a standby did. */
  readonly resources: Map<string, WrittenBy>;
}

type WrittenBy = Record<'holder' | 'standby', boolean>;

interface Write {
  readonly pod: PodBoundToToken;
  readonly atMs: number;
  readonly held: PodElectionRole['held'];
  /** Whether the pod had lost its lock before this write. */
  readonly isLate: boolean;
}

/** The write that is being compared with those of other pods. */
interface Work extends Write {
  readonly writer: UserWrites;
  readonly request: PodRequest;
  readonly role: PodElectionRole;
  readonly objectName: string;
}

interface WrittenObject extends WrittenBy {
  /** The latest write of each pod, oldest first. */
  writes: readonly Write[];
  turns: Partial<Record<OverlapCause['cause'], number>>;
}

/** LIMIT: two pods' writes are concurrent only if they are this close. Most controllers reconcile at least this often. */
const pauseMaxMs = 600_000;
/** LIMIT: pods that start or stop together may take turns once or twice. */
const turnsMin = 3;
/** LIMIT: with `writersMax` and `overlapsMax`, this bounds memory to about 50 MiB. */
const objectsMax = 50_000;
const writersMax = 10_000;
const overlapsMax = 2_000;
/** LIMIT: the pods for each object. An election has fewer replicas. */
const podsMax = 16;
/** LIMIT: the API resources for each user. Most operators write fewer. */
const resourcesMax = 64;
/** LIMIT: enough objects in a report to recognise the work. */
const objectsNamed = 3;

/** Takes in the requests of an audit log one by one, and collects the overlaps in `found`. */
export class OverlapDetector {
  readonly found: WorkOverlap[] = [];
  readonly writers = new Map<string, UserWrites>();
  /** Whether overlaps may have been missed, because of a limit on memory. */
  isCut = false;
  readonly #objects = new Map<string, WrittenObject>();
  readonly #latest = new Map<string, WorkOverlap>();

  /** Takes in the next request, and compares a write with those of other pods. Requests must come in time order. */
  add(request: PodRequest, roleOf: () => PodElectionRole): void {
    const { pod, lock, target, result, arrivedMs: atMs } = request;
    if (!request.isWrite || request.isDryRun || (result !== 'succeeded' && result !== 'fenced')) return;
    if (lock === null && !mayBeLeaderWork(target)) return;
    const writer = this.#writerOf(request);
    if (lock !== null) writer.locks = withItems(writer.locks, [lock], podsMax);
    // A pod may write an object that is named after it, such as its own Pod, whether it leads or not.
    if (lock !== null || pod === null || containsPodName(target.name, pod.name)) return;
    const role = roleOf();
    const { held, lost } = role;
    const objectName = objectNameOf(target);
    const work = { pod, atMs, held, isLate: lost !== null, writer, request, role, objectName };
    if (result === 'fenced') writer.fencedMs = atMs;
    else writer.writes += 1;
    // Once a fence has rejected a former holder's write to a resource, it lets later updates pass only if they change nothing.
    const isUpdate = (request.verb === 'update' || request.verb === 'patch') && request.impersonated === null;
    if (lost !== null && result === 'fenced')
      this.#addLateWrite(work, lost, 'rejected', { isTwoLeaders: false });
    else if (lost !== null && isUpdate && role.fencedMs > lost.term.endedMs)
      this.#addLateWrite(work, lost, 'unchanged', { isTwoLeaders: false });
    else if (result === 'succeeded') this.#addStoredWrite(work);
  }

  /**
   * Whether the pod went on with a leader's work after the loss. Its term is matched with some tolerance, because a loss is dated at or
   * near the last renewal.
   */
  wroteAfterLoss({ lock, atMs }: LockLoss): boolean {
    return this.found.some(
      ({ sign: { cause, terms, isTwoLeaders } }) =>
        cause === 'FormerLeader' &&
        isTwoLeaders &&
        terms[0].lock === lock &&
        atMs >= Math.max(terms[0].fromMs, terms[0].renewedMs - usualDeadlineMs) &&
        atMs < Math.min(terms[0].endedMs, terms[1].fromMs),
    );
  }

  #writerOf({ user, pod }: PodRequest): UserWrites {
    const writer = this.writers.get(user) ?? {
      user,
      locks: [],
      possibleLocks: new PossibleLocks(),
      writes: 0,
      hasPodNames: false,
      fencedMs: null,
      resources: new Map(),
    };
    const forgotten = setInLruMap(this.writers, user, writer, writersMax);
    if (forgotten !== undefined) this.isCut = true;
    writer.hasPodNames ||= pod !== null;
    return writer;
  }

  /** Handles a stored write: as a former holder's late write, or as a possible turn with another pod. */
  #addStoredWrite(work: Work): void {
    const { writer, request, pod, atMs, held, isLate } = work;
    const { own, lost, leader } = work.role;
    if (writer.locks.length === 0) writer.possibleLocks.add(request);
    const resourceName = kubectlResourceName(request.target.apiGroup, request.target.resource);
    const resource = writer.resources.get(resourceName) ?? { holder: false, standby: false };
    setInLruMap(writer.resources, resourceName, resource, resourcesMax);
    // Writes are compared only within one program: the sidecars of a pod share its token, may each have an election, and work on the same
    // objects.
    const object = this.#objectOf(`${writer.user} ${request.program} ${work.objectName}`, atMs);
    const other = request.target.name === '' ? null : recordTurn(object, { pod, atMs, held, isLate });

    if (lost !== null && !object.standby) {
      // Only a kind of write that holders alone were seen to make proves two leaders. A container that restarted as a standby is a former
      // holder too, and may write when it starts.
      const isLeadersWork = !resource.standby && (request.verb === 'create' ? resource : object).holder;
      this.#addLateWrite(work, lost, 'stored', {
        isTwoLeaders: isLeadersWork && (other !== null || atMs - lost.term.endedMs < pauseMaxMs),
      });
      return;
    }
    for (const each of [resource, object]) {
      each.holder ||= held.length > 0;
      // Only a pod that has never led shows what standbys write. A holder that works on after its lease expired is no standby.
      each.standby ||= own.length === 0 && leader !== null && isKnownToLast(leader, atMs);
    }
    if (other === null || (other.isLate && !object.standby)) return;
    const sign = causeOfTurn(other, work);
    if (sign === null) return;
    const turns = (object.turns[sign.cause] ?? 0) + 1;
    object.turns[sign.cause] = turns;
    // The overlap extends only to the other pod's write, because that pod may have stopped right after it.
    const overlap = this.#extendOverlap(work, sign, [other.pod, pod], other.atMs);
    overlap.turns += 1;
    addObjectName(overlap, work);
    if ((sign.isTwoLeaders ? overlap.turns : turns) >= turnsMin) this.#report(overlap);
  }

  /** Counts a write that a pod made after it had lost its lock. */
  #addLateWrite(
    work: Work,
    lost: NonNullable<PodElectionRole['lost']>,
    fate: keyof WorkOverlap['late'],
    { isTwoLeaders }: { readonly isTwoLeaders: boolean },
  ): void {
    const terms = [lost.term, lost.successor] as const;
    // If the two pods held the lock together, there was no takeover. One has merely stopped renewing, as when a policy rejects its
    // renewals.
    const cause = areShared(...terms) ? 'SharedIdentity' : 'FormerLeader';
    if (cause === 'SharedIdentity' && !isTwoLeaders) return;
    const overlap = this.#extendOverlap(
      work,
      { cause, terms, isTwoLeaders },
      terms.map(({ writer }) => writer),
      work.atMs,
    );
    // Objects that a fence protected are named only if the former holder changed none.
    if (fate === 'stored' && overlap.late.stored + overlap.turns === 0) overlap.objects = [];
    if (fate === 'stored' || overlap.late.stored === 0) addObjectName(overlap, work);
    overlap.late[fate] += 1;
    if (fate !== 'unchanged') this.#report(overlap);
  }

  #objectOf(key: string, atMs: number): WrittenObject {
    const object = this.#objects.get(key) ?? { writes: [], turns: {}, holder: false, standby: false };
    const forgotten = setInLruMap(this.#objects, key, object, objectsMax);
    if (atMs - (forgotten?.writes.at(-1)?.atMs ?? -Infinity) < pauseMaxMs) this.isCut = true;
    return object;
  }

  /** Extends the running overlap with this user and cause, or begins a new one. */
  #extendOverlap(
    work: Work,
    sign: OverlapCause,
    writers: readonly PodBoundToToken[],
    atMs: number,
  ): WorkOverlap {
    const subjects = distinguishingKeysOf(sign);
    const key = [work.writer.user, sign.cause, ...subjects].join(' ');
    const last = this.#latest.get(key);
    // Without proof of two leaders, an overlap may be intended and go on for ever, so it is reported only once, however long its gaps.
    const goesOn =
      last !== undefined && (atMs - last.toMs < pauseMaxMs || (last.isReported && subjects.length === 0));
    const overlap = goesOn ? last : overlapOf(work, sign, atMs);
    setInLruMap(this.#latest, key, overlap, writersMax);
    const pods = writers.map(({ namespace, name }) => `${namespace}/${name}`);
    if (sign.isTwoLeaders && !overlap.sign.isTwoLeaders)
      Object.assign(overlap, { sign, pods: withItems(pods, overlap.pods, podsMax) });
    overlap.pods = withItems(overlap.pods, pods, podsMax);
    overlap.toMs = Math.max(overlap.toMs, atMs);
    return overlap;
  }

  #report(overlap: WorkOverlap): void {
    if (overlap.isReported) return;
    overlap.isReported = true;
    if (this.found.length < overlapsMax) this.found.push(overlap);
    else this.isCut = true;
  }
}

/** Tells apart overlaps with the same user and cause. Each term that a former leader lost is one of its own. */
function distinguishingKeysOf({ cause, terms, isTwoLeaders }: OverlapCause): readonly (string | number)[] {
  if (cause === 'FormerLeader') return [terms[0].lock, terms[0].writer.id, terms[0].seenMs];
  return isTwoLeaders ? terms.map(({ lock }) => lock).sort() : [];
}

function overlapOf({ writer, pod, role }: Work, sign: OverlapCause, atMs: number): WorkOverlap {
  const open = role.terms.filter((term) => term.endedMs === Infinity && isSameWorkload(term.writer, pod));
  return {
    writer,
    sign,
    pods: [],
    objects: [],
    fromMs: atMs,
    toMs: atMs,
    turns: 0,
    late: { stored: 0, rejected: 0, unchanged: 0 },
    impersonated: null,
    hasSeveralLocks: new Set(open.map(({ lock }) => lock)).size > 1,
    isReported: false,
  };
}

function objectNameOf({ apiGroup, resource, namespace, name }: PodRequest['target']): string {
  return `${kubectlResourceName(apiGroup, resource)}${name === '' ? '' : `/${name}`}${namespace === '' ? '' : ` in ${namespace}`}`;
}

function addObjectName(overlap: WorkOverlap, { objectName, request }: Work): void {
  overlap.objects = withItems(overlap.objects, [objectName], objectsNamed);
  overlap.impersonated ??= request.impersonated;
}

/**
 * Whether a term certainly lasted until `untilMs`. Without request bodies, the holder's last write may have been a release, so the term is
 * certain only up to that write.
 */
function isKnownToLast({ record, renewedMs, endedMs }: PodTerm, untilMs: number): boolean {
  return untilMs <= (record === null ? renewedMs : endedMs);
}

function areShared(a: PodTerm, b: PodTerm): boolean {
  return a.isShared && b.isShared && doTermsOverlap(a, b);
}

/** Records the write. Returns the write of another pod that came between this pod's last two, if there is one. */
function recordTurn(object: WrittenObject, write: Write): Write | null {
  const recent = object.writes.filter(({ atMs }) => write.atMs - atMs < pauseMaxMs);
  const others = recent.filter(({ pod }) => pod.id !== write.pod.id);
  if (others.length === 0) object.turns = {};
  object.writes = [...others, write].slice(-podsMax);
  const last = recent.at(-1);
  return last !== undefined && last.pod.id !== write.pod.id && others.length < recent.length ? last : null;
}

/**
 * Finds the cause when two pods write one object in turn. Null if each wrote during its own term of the same lock, as around a handover, or
 * if it is too early to tell.
 */
function causeOfTurn(first: Write, second: Work): OverlapCause | null {
  const common = first.held.flatMap((a) =>
    second.held.filter((b) => a.lock === b.lock).map((b) => [a, b] as const),
  );
  const shared = common.find(([a, b]) => areShared(a, b));
  if (shared !== undefined) return { cause: 'SharedIdentity', terms: shared, isTwoLeaders: true };
  if (common.length > 0) return null;
  const a = first.held.at(-1);
  const b = second.held.at(-1);
  if (a !== undefined && b !== undefined)
    return { cause: 'TwoLocks', terms: [a, b], isTwoLeaders: haveRenamedLock(first, second) };
  const { patched } = second.role;
  const leader = a ?? b ?? second.role.leader;
  if (leader === null && patched !== null) return { cause: 'Unknown', terms: [patched], isTwoLeaders: false };
  if (leader === null) return { cause: 'NoElection', terms: [], isTwoLeaders: false };
  // Within the log's first lease, the pod may hold the lock too, and just not have renewed it yet.
  const isAtStartOfLog = leader.fromMs === -Infinity && second.atMs - leader.seenMs < leader.leaseMs;
  if (isAtStartOfLog || !isKnownToLast(leader, second.atMs)) return null;
  return { cause: 'StandbyWorks', terms: [leader], isTwoLeaders: false };
}

function haveRenamedLock(first: Write, second: Work): boolean {
  const successionOf = ({ pod, held }: Write): HolderSuccession => ({
    pod: pod.name,
    earlierPods: second.role.terms
      .filter(({ lock, seenMs }) => held.some((term) => term.lock === lock && seenMs < term.seenMs))
      .map(({ writer }) => writer.name),
  });
  return isSameWorkload(first.pod, second.pod) && wasLockRenamed(successionOf(first), successionOf(second));
}

function withItems(list: readonly string[], items: readonly string[], max: number): readonly string[] {
  const added = list.length < max ? items.filter((item) => !list.includes(item)) : [];
  return added.length === 0 ? list : [...list, ...added].slice(0, max);
}
