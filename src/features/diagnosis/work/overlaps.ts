/**
 * Finds in an audit log the periods in which two pods did a leader's work at once: pods of one ServiceAccount wrote the same object in
 * turn, or a former holder kept writing. The history of their locks then tells the cause. Some programs write from all replicas on purpose,
 * so such writes alone never count as two leaders. Pure.
 */
import { arePodsOfSameWorkload, identityContainsPodName } from '../../../core/pod-names.ts';
import { kubectlResourceNameOf } from '../../fences/resources.ts';
import type { PodBoundToToken } from '../../history/event.ts';
import { doLeadershipTermsOverlap } from '../../history/term.ts';
import { setInLruMap } from '../../../runtime/lru.ts';
import type { LockLoss } from '../evidence.ts';
import { wasLockRenamedByRollout, type HolderPodWithEarlierHolders } from '../renamed.ts';
import { usualDeadlineMs } from '../timing.ts';
import { LockLikeObjectDetector } from './possible-locks.ts';
import type { PodRequestInAuditLog, LeadershipTermOfPod, PodElectionRole } from './role.ts';

/**
 * The reason why two pods wrote the same objects at once, with the leadership terms that prove it. The cause is `Unknown` if the pods take
 * turns in patching one Lease whose content the audit log lacks.
 */
export type ConcurrentPodWritesCause = { readonly isTwoLeaders: boolean } & (
  | {
      readonly cause: 'FormerLeader' | 'TwoLocks' | 'SharedIdentity';
      readonly terms: readonly [LeadershipTermOfPod, LeadershipTermOfPod];
    }
  | { readonly cause: 'StandbyWorks' | 'Unknown'; readonly terms: readonly [LeadershipTermOfPod] }
  | { readonly cause: 'NoElection'; readonly terms: readonly [] }
);

export interface ConcurrentPodWritesPeriod {
  readonly writer: UserWritesInAuditLog;
  /** The reason why the pods wrote at once: the first reason found that proves two leaders, or else the first reason found. */
  sign: ConcurrentPodWritesCause;
  /** The pods that wrote at once, as `NAMESPACE/NAME`. The pods that prove the reported cause come first. */
  pods: readonly string[];
  objects: readonly string[];
  readonly fromMs: number;
  toMs: number;
  turns: number;
  /**
   * Counts the writes that pods made after they lost the lock: writes that were stored, writes that a fence rejected, and updates that a
   * fence let pass, presumably because they changed nothing.
   */
  readonly late: Record<'stored' | 'rejected' | 'unchanged', number>;
  /** The user that one of the pods impersonated for the concurrent writes; null if none did. */
  impersonated: string | null;
  /** Whether the workload of the concurrently writing pods holds more than one lock. */
  readonly hasSeveralLocks: boolean;
  isReported: boolean;
}

export interface UserWritesInAuditLog {
  readonly user: string;
  locks: readonly string[];
  /**
   * Tracks the objects that this user writes in the manner of a lock, but whose content the audit log lacks. The tracking stops once the
   * user has written a known lock.
   */
  readonly possibleLocks: LockLikeObjectDetector;
  /** The number of this user's stored writes to objects other than locks. Only writes whose token names a pod are counted. */
  writes: number;
  hasPodNames: boolean;
  /** When a fence last rejected a write of this user; null if no fence has. */
  fencedMs: number | null;
  /** For each API resource that this user wrote, whether a pod wrote it as a holder, and whether a pod wrote it as a standby. */
  readonly resources: Map<string, WrittenBy>;
}

type WrittenBy = Record<'holder' | 'standby', boolean>;

interface Write {
  readonly pod: PodBoundToToken;
  readonly atMs: number;
  readonly held: PodElectionRole['held'];
  readonly isLate: boolean;
}

/** The audited write that is being compared with other pods' writes. */
interface Work extends Write {
  readonly writer: UserWritesInAuditLog;
  readonly request: PodRequestInAuditLog;
  readonly role: PodElectionRole;
  readonly objectName: string;
}

interface WrittenObject extends WrittenBy {
  /** The most recent write of each pod to this object, oldest first. */
  writes: readonly Write[];
  turns: Partial<Record<ConcurrentPodWritesCause['cause'], number>>;
}

/** LIMIT: two pods' writes are concurrent only if they are this close. Most controllers reconcile at least this often. */
const pauseMaxMs = 600_000;
/**
 * LIMIT: pods are reported as working at once only after this many turns in writing the same objects, because pods that start or stop
 * together may take turns once or twice.
 */
const turnsMin = 3;
/** LIMIT: at most this many objects, users and periods of concurrent writes are tracked, which take about 50 MiB in all. */
const [objectsMax, writersMax, overlapsMax] = [50_000, 10_000, 2_000];
/**
 * LIMIT: caps the pods remembered per object, and the API resources remembered per user. An election has fewer replicas, and most operators
 * write fewer resources.
 */
const [podsMax, resourcesMax] = [16, 64];
/** LIMIT: a report of concurrent writes names this many of the written objects, enough to recognise the work. */
const objectsNamed = 3;

/**
 * Matches the API resources whose writes do not show that a pod acts as the leader: every candidate writes Leases and Events, and requests
 * such as TokenReviews or exec store nothing.
 */
const noWork =
  /^(coordination|events|authentication|authorization)\.k8s\.io\/|^\/events\/|\/(token|exec|attach|portforward|proxy)$/;

export function mayBeLeaderOnlyWrite(
  target: Omit<PodRequestInAuditLog['target'], 'namespace' | 'name'>,
): boolean {
  return (
    target.resource !== '' && !noWork.test(`${target.apiGroup}/${target.resource}/${target.subresource}`)
  );
}

export class ConcurrentPodWritesDetector {
  readonly found: ConcurrentPodWritesPeriod[] = [];
  readonly writers = new Map<string, UserWritesInAuditLog>();
  /** Whether concurrent writes may have been missed, because a limit on memory made the detector forget something. */
  isCut = false;
  readonly #objects = new Map<string, WrittenObject>();
  readonly #latest = new Map<string, ConcurrentPodWritesPeriod>();

  /** Examines one request from the audit log for concurrent work. Requests must be added in time order. */
  add(request: PodRequestInAuditLog, roleOf: () => PodElectionRole): void {
    const { pod, lock, target, result, arrivedMs: atMs } = request;
    if (!request.isWrite || request.isDryRun || (result !== 'succeeded' && result !== 'fenced')) return;
    if (lock === null && !mayBeLeaderOnlyWrite(target)) return;
    const writer = this.#writerOf(request);
    if (lock !== null) writer.locks = withItems(writer.locks, [lock], podsMax);
    // A pod may write an object that is named after it, such as its own Pod, whether it leads or not, so that is ignored.
    if (lock !== null || pod === null || identityContainsPodName(target.name, pod.name)) return;
    const role = roleOf();
    const { held, lost } = role;
    const objectName = objectNameOf(target);
    const work = { pod, atMs, held, isLate: lost !== null, writer, request, role, objectName };
    if (result === 'fenced') writer.fencedMs = atMs;
    else writer.writes += 1;
    // Once a fence has rejected a former holder's write to a resource, its later successful updates are counted as no-ops, because a fence
    // lets such updates pass only if they change nothing.
    const isUpdate = (request.verb === 'update' || request.verb === 'patch') && request.impersonated === null;
    if (lost !== null && result === 'fenced') this.#late(work, lost, 'rejected', false);
    else if (lost !== null && isUpdate && role.fencedMs > lost.term.endedMs)
      this.#late(work, lost, 'unchanged', false);
    else if (result === 'succeeded') this.#worked(work);
  }

  /**
   * Whether the audit log shows that the pod which lost a lock went on with a leader's work. The loss is matched to a term with some
   * tolerance, because it is dated at or near the holder's last renewal.
   */
  hasWorkedOn({ lock, atMs }: LockLoss): boolean {
    return this.found.some(
      ({ sign: { cause, terms, isTwoLeaders } }) =>
        cause === 'FormerLeader' &&
        isTwoLeaders &&
        terms[0].lock === lock &&
        atMs >= Math.max(terms[0].fromMs, terms[0].renewedMs - usualDeadlineMs) &&
        atMs < Math.min(terms[0].endedMs, terms[1].fromMs),
    );
  }

  #writerOf({ user, pod }: PodRequestInAuditLog): UserWritesInAuditLog {
    const writer = this.writers.get(user) ?? {
      user,
      locks: [],
      possibleLocks: new LockLikeObjectDetector(),
      writes: 0,
      hasPodNames: false,
      fencedMs: null,
      resources: new Map(),
    };
    if (setInLruMap(this.writers, user, writer, writersMax) !== undefined) this.isCut = true;
    writer.hasPodNames ||= pod !== null;
    return writer;
  }

  #worked(work: Work): void {
    const { writer, request, pod, atMs, held, isLate } = work;
    const { own, lost, leader } = work.role;
    if (writer.locks.length === 0) writer.possibleLocks.add(request);
    const resourceName = kubectlResourceNameOf(request.target.apiGroup, request.target.resource);
    const resource = writer.resources.get(resourceName) ?? { holder: false, standby: false };
    setInLruMap(writer.resources, resourceName, resource, resourcesMax);
    // Writes are compared only within one program, because the sidecars of one pod share its token, may each have an election of their own,
    // and work on the same objects.
    const object = this.#objectOf(`${writer.user} ${request.program} ${work.objectName}`, atMs);
    const other = request.target.name === '' ? null : takeTurn(object, { pod, atMs, held, isLate });

    if (lost !== null && !object.standby) {
      // A former holder's write proves two leaders only if it is of a kind that only holders were seen to make. A container that restarted
      // as a standby is a former holder too, and may write when it starts.
      const isLeadersWork = !resource.standby && (request.verb === 'create' ? resource : object).holder;
      this.#late(
        work,
        lost,
        'stored',
        isLeadersWork && (other !== null || atMs - lost.term.endedMs < pauseMaxMs),
      );
      return;
    }
    for (const each of [resource, object]) {
      each.holder ||= held.length > 0;
      // Only a pod that has never led shows what standbys write. A holder that works on after its lease expired is no standby.
      each.standby ||= own.length === 0 && leader !== null && isKnownToLast(leader, atMs);
    }
    const sign = other === null || (other.isLate && !object.standby) ? null : signOfTurn(other, work);
    if (other === null || sign === null) return;
    const turns = (object.turns[sign.cause] = (object.turns[sign.cause] ?? 0) + 1);
    // The period of concurrent work is extended only to the other pod's write, because that pod may have stopped right after it.
    const overlap = this.#note(work, sign, [other.pod, pod], other.atMs);
    overlap.turns += 1;
    nameObject(overlap, work);
    if ((sign.isTwoLeaders ? overlap.turns : turns) >= turnsMin) this.#report(overlap);
  }

  #late(
    work: Work,
    lost: NonNullable<PodElectionRole['lost']>,
    fate: keyof ConcurrentPodWritesPeriod['late'],
    isTwoLeaders: boolean,
  ): void {
    const terms = [lost.term, lost.successor] as const;
    // If the two pods held the lock together, the cause is a shared identity and not a takeover. One of the pods has merely stopped
    // renewing, as when a policy rejects its renewals.
    const cause = areShared(...terms) ? 'SharedIdentity' : 'FormerLeader';
    if (cause === 'SharedIdentity' && !isTwoLeaders) return;
    const overlap = this.#note(
      work,
      { cause, terms, isTwoLeaders },
      terms.map(({ writer }) => writer),
      work.atMs,
    );
    // The report names the objects that the former holder changed. Only if it changed none does the report name the objects that a fence
    // kept it from changing.
    if (fate === 'stored' && overlap.late.stored + overlap.turns === 0) overlap.objects = [];
    if (fate === 'stored' || overlap.late.stored === 0) nameObject(overlap, work);
    overlap.late[fate] += 1;
    if (fate !== 'unchanged') this.#report(overlap);
  }

  #objectOf(key: string, atMs: number): WrittenObject {
    const object = this.#objects.get(key) ?? { writes: [], turns: {}, holder: false, standby: false };
    const forgotten = setInLruMap(this.#objects, key, object, objectsMax);
    if (atMs - (forgotten?.writes.at(-1)?.atMs ?? -Infinity) < pauseMaxMs) this.isCut = true;
    return object;
  }

  #note(
    work: Work,
    sign: ConcurrentPodWritesCause,
    writers: readonly PodBoundToToken[],
    atMs: number,
  ): ConcurrentPodWritesPeriod {
    const subjects = subjectsOf(sign);
    const key = [work.writer.user, sign.cause, ...subjects].join(' ');
    const last = this.#latest.get(key);
    // Concurrent writes that do not prove two leaders may be intended and go on for ever, so they are reported only once, however long the
    // gaps between them.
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

  #report(overlap: ConcurrentPodWritesPeriod): void {
    if (overlap.isReported) return;
    overlap.isReported = true;
    if (this.found.length < overlapsMax) this.found.push(overlap);
    else this.isCut = true;
  }
}

/**
 * Returns the values that tell apart periods of concurrent work that have the same user and cause. Each term that a former leader lost is
 * reported as a period of its own.
 */
function subjectsOf({ cause, terms, isTwoLeaders }: ConcurrentPodWritesCause): readonly (string | number)[] {
  if (cause === 'FormerLeader') return [terms[0].lock, terms[0].writer.id, terms[0].seenMs];
  return isTwoLeaders ? terms.map(({ lock }) => lock).sort() : [];
}

function overlapOf(
  { writer, pod, role }: Work,
  sign: ConcurrentPodWritesCause,
  atMs: number,
): ConcurrentPodWritesPeriod {
  const open = role.terms.filter(
    (term) => term.endedMs === Infinity && arePodsOfSameWorkload(term.writer, pod),
  );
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

function objectNameOf({ apiGroup, resource, namespace, name }: PodRequestInAuditLog['target']): string {
  return `${kubectlResourceNameOf(apiGroup, resource)}${name === '' ? '' : `/${name}`}${namespace === '' ? '' : ` in ${namespace}`}`;
}

function nameObject(overlap: ConcurrentPodWritesPeriod, { objectName, request }: Work): void {
  overlap.objects = withItems(overlap.objects, [objectName], objectsNamed);
  overlap.impersonated ??= request.impersonated;
}

/**
 * Whether a holder's term is certain to have lasted until `untilMs`. In an audit log without request bodies, the holder's last write may
 * have been a release, so the term is certain only up to that write.
 */
function isKnownToLast({ record, renewedMs, endedMs }: LeadershipTermOfPod, untilMs: number): boolean {
  return untilMs <= (record === null ? renewedMs : endedMs);
}

function areShared(a: LeadershipTermOfPod, b: LeadershipTermOfPod): boolean {
  return a.isShared && b.isShared && doLeadershipTermsOverlap(a, b);
}

/**
 * Records a pod's write to an object. If the pod had written the object before and another pod wrote it in between, returns that other
 * pod's write; otherwise null.
 */
function takeTurn(object: WrittenObject, write: Write): Write | null {
  const recent = object.writes.filter(({ atMs }) => write.atMs - atMs < pauseMaxMs);
  const others = recent.filter(({ pod }) => pod.id !== write.pod.id);
  if (others.length === 0) object.turns = {};
  object.writes = [...others, write].slice(-podsMax);
  const last = recent.at(-1);
  return last !== undefined && last.pod.id !== write.pod.id && others.length < recent.length ? last : null;
}

/**
 * Returns the reason why two pods wrote one object in turn, such as a shared identity or two different locks. Null if each pod wrote during
 * its own term of the same lock, as around a handover, or if it is too early to tell.
 */
function signOfTurn(first: Write, second: Work): ConcurrentPodWritesCause | null {
  const common = first.held.flatMap((a) =>
    second.held.filter((b) => a.lock === b.lock).map((b) => [a, b] as const),
  );
  const shared = common.find(([a, b]) => areShared(a, b));
  if (shared !== undefined) return { cause: 'SharedIdentity', terms: shared, isTwoLeaders: true };
  if (common.length > 0) return null;
  const [a, b] = [first.held.at(-1), second.held.at(-1)];
  if (a !== undefined && b !== undefined)
    return { cause: 'TwoLocks', terms: [a, b], isTwoLeaders: haveRenamedLock(first, second) };
  const { patched } = second.role;
  const leader = a ?? b ?? second.role.leader;
  if (leader === null && patched !== null) return { cause: 'Unknown', terms: [patched], isTwoLeaders: false };
  if (leader === null) return { cause: 'NoElection', terms: [], isTwoLeaders: false };
  // Within the first lease of an audit log, a writing pod is not yet called a standby, because it may hold the lock too and not have
  // renewed it yet.
  const isEarly = leader.fromMs === -Infinity && second.atMs - leader.seenMs < leader.leaseMs;
  return isEarly || !isKnownToLast(leader, second.atMs)
    ? null
    : { cause: 'StandbyWorks', terms: [leader], isTwoLeaders: false };
}

function haveRenamedLock(first: Write, second: Work): boolean {
  const successionOf = ({ pod, held }: Write): HolderPodWithEarlierHolders => ({
    pod: pod.name,
    earlierPods: second.role.terms
      .filter(({ lock, seenMs }) => held.some((term) => term.lock === lock && seenMs < term.seenMs))
      .map(({ writer }) => writer.name),
  });
  return (
    arePodsOfSameWorkload(first.pod, second.pod) &&
    wasLockRenamedByRollout(successionOf(first), successionOf(second))
  );
}

function withItems(list: readonly string[], items: readonly string[], max: number): readonly string[] {
  const added = list.length < max ? items.filter((item) => !list.includes(item)) : [];
  return added.length === 0 ? list : [...list, ...added].slice(0, max);
}
