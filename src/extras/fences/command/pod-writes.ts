/**
 * Collects from an audit log what the candidates of a lock have tried to write, and in which role: as the holder, a former holder or a
 * standby.
 */
import { describeLock } from '../../../core/lock.ts';
import { containsPodName } from '../../../core/holder/pod-names.ts';
import { podNamePattern } from '../pods.ts';
import type { CandidatePodWrite } from './suggested-resources.ts';
import {
  mayBeLeaderWork,
  type PodRequest,
  type PodTerm,
  type PodElectionRole,
} from '../../audit-logs/role.ts';
import type { PodBoundToToken } from '../../../history/event.ts';
import { leaseExpiryToleranceMs, mayHaveBegunEarlier } from '../../../history/term.ts';
import { setInLruMap } from '../../../general/lru.ts';

/** An election as its Lease and its pods show it now. Times are Unix milliseconds. */
export interface CurrentElectionState {
  readonly namespace: string;
  readonly lock: string;
  readonly workload: string;
  /** The name of the holder's pod. */
  readonly pod: string;
  /** When the holder acquired the lock; null if the Lease has no acquire time. */
  readonly acquiredMs: number | null;
  /** The latest restart of any container, by pod name. */
  readonly restartsMs: ReadonlyMap<string, number>;
}

type Role = CandidatePodWrite['role'];

interface LockWrite {
  readonly term: PodTerm;
  readonly atMs: number;
}

/** One pod's writes with the same resource and outcome. `role` is null before the audit log shows any holder. */
interface WriteGroup extends Omit<CandidatePodWrite, 'role'> {
  readonly role: Role | null;
  readonly firstMs: number;
  readonly lastMs: number;
}

/** LIMIT: this many groups of writes take about 30 MiB, and are enough for a thousand pods that each write a hundred resources. */
const keptMax = 100_000;

export class PodWriteCollector {
  readonly #election: CurrentElectionState;
  readonly #lock: string;
  readonly #candidates: RegExp;
  readonly #groups = new Map<string, WriteGroup>();
  /** The latest successful write to the lock, by pod id. */
  readonly #renewals = new Map<string, LockWrite>();
  /** When each pod first read the lock, by pod name. */
  readonly #firstReadsMs = new Map<string, number>();
  /** The log's first successful write to the lock by a candidate. */
  #firstLockWrite: LockWrite | null = null;
  /** How many requests were added. */
  events = 0;
  /** How many of those requests name their pod. */
  eventsOfPods = 0;

  constructor(election: CurrentElectionState) {
    this.#election = election;
    this.#lock = describeLock({ kind: 'Lease', namespace: election.namespace, name: election.lock });
    this.#candidates = new RegExp(podNamePattern(election.workload));
  }

  add(request: PodRequest, role: () => PodElectionRole): void {
    const { pod } = request;
    this.events += 1;
    if (pod === null) return;
    this.eventsOfPods += 1;
    // A fence never rejects the ServiceAccount's other pods, such as a Job's, or requests that impersonate another user.
    if (!this.#candidates.test(pod.name) || request.impersonated !== null) return;
    if (request.lock === this.#lock) this.#addForLock(pod, request, role);
    else if (request.isWrite && mayBeLeaderWork(request.target)) this.#addWrite(pod, request, role);
  }

  /** Whether the audit log has writes to the lock. Without them, a former holder cannot be told from a standby. */
  get showsHolders(): boolean {
    return this.#firstLockWrite !== null;
  }

  get writes(): readonly CandidatePodWrite[] {
    return [...this.#groups.values()].flatMap((group) => {
      const role = group.role ?? this.#roleAtStartOfLog(group);
      return role === null ? [] : { ...group, role };
    });
  }

  #addForLock(pod: PodBoundToToken, request: PodRequest, role: () => PodElectionRole): void {
    const { verb, isWrite, isDryRun, result, arrivedMs: atMs } = request;
    if (verb === 'get' && !this.#firstReadsMs.has(pod.name))
      setInLruMap(this.#firstReadsMs, pod.name, atMs, keptMax);
    if (!isWrite || isDryRun || result !== 'succeeded') return;
    const term = role().held.findLast(({ lock }) => lock === this.#lock);
    if (term === undefined) return;
    this.#firstLockWrite ??= { term, atMs };
    setInLruMap(this.#renewals, pod.id, { term, atMs }, keptMax);
  }

  #addWrite(pod: PodBoundToToken, request: PodRequest, roleOf: () => PodElectionRole): void {
    const { apiGroup, resource, namespace } = request.target;
    const inNamespace = namespace === this.#election.namespace ? 'own namespace' : 'other namespace';
    const place = namespace === '' ? 'cluster' : inNamespace;
    const role = this.showsHolders ? this.#roleOf(pod, request, roleOf()) : null;
    const write = { pod: pod.name, role, apiGroup, resource, place, outcome: outcomeOf(request) } as const;
    const key = JSON.stringify(write);
    const { firstMs = request.arrivedMs } = this.#groups.get(key) ?? {};
    setInLruMap(this.#groups, key, { ...write, firstMs, lastMs: request.arrivedMs }, keptMax);
  }

  /**
   * The pod's role at the time of a write. A write just before the pod acquired the lock counts as a standby's, whereas `PodElectionRole`
   * allows a tolerance: a pod may write at its start, and win the lock only a moment later.
   */
  #roleOf(pod: PodBoundToToken, { target, arrivedMs }: PodRequest, { own }: PodElectionRole): Role {
    const renewal = this.#renewals.get(pod.id);
    if (renewal === undefined) return 'standby';
    // A container that has restarted since its last renewal is a standby again.
    const restartMs = this.#election.restartsMs.get(pod.name);
    if (restartMs !== undefined && renewal.atMs < restartMs && restartMs <= arrivedMs) return 'standby';
    const term = own.find(({ lock, seenMs }) => lock === this.#lock && seenMs === renewal.term.seenMs);
    if (term !== undefined && arrivedMs <= term.endedMs) return 'holder';
    // A former holder's write to an object named after its own pod counts as a standby's, so that the fence still lets it remove its leader
    // label.
    return containsPodName(target.name, pod.name) ? 'standby' : 'former holder';
  }

  /** The role of a pod that wrote before the audit log's first write to the lock. Null if that cannot be told. */
  #roleAtStartOfLog(group: WriteGroup): Role | null {
    const isPresentHolder = group.pod === this.#election.pod;
    const first = this.#firstLockWrite;
    if (first === null)
      return isPresentHolder ? this.#roleOfPresentHolder(group) : this.#roleOfOtherPod(group);
    // Only the author of that write can have led before it, and only if it did not acquire the lock with it.
    if (first.term.writer.name !== group.pod || !mayHaveBegunEarlier(first.term)) return 'standby';
    // The Lease shows only when its present holder acquired it, so nothing is known about an earlier term.
    const isEarlierTerm = !isPresentHolder || this.#isBeforePresentTerm(first.atMs + leaseExpiryToleranceMs);
    return isEarlierTerm ? null : this.#roleOfPresentHolder(group);
  }

  /** The present holder was a standby until the Lease's acquire time. Without one, only its first read of the lock can tell. */
  #roleOfPresentHolder(group: WriteGroup): Role {
    const { acquiredMs } = this.#election;
    const wasStandby = acquiredMs === null ? this.#isBeforeFirstRead(group) : group.firstMs < acquiredMs;
    return wasStandby ? 'standby' : 'holder';
  }

  /** Another pod is a standby in the present term. Before that term it may have led, so its role is then not known. */
  #roleOfOtherPod(group: WriteGroup): Role | null {
    if (this.#isBeforeFirstRead(group)) return 'standby';
    return this.#isBeforePresentTerm(group.lastMs) ? null : 'standby';
  }

  /** Whether the pod wrote before it first read the lock. It was a standby then, because a candidate reads a lock before it acquires it. */
  #isBeforeFirstRead({ pod, firstMs }: WriteGroup): boolean {
    const readMs = this.#firstReadsMs.get(pod);
    return readMs !== undefined && firstMs < readMs;
  }

  #isBeforePresentTerm(atMs: number): boolean {
    const { acquiredMs } = this.#election;
    return acquiredMs !== null && atMs < acquiredMs;
  }
}

function outcomeOf({ result, isDryRun }: PodRequest): CandidatePodWrite['outcome'] {
  if (isDryRun) return 'attempt';
  if (result === 'succeeded') return 'stored';
  return result === 'conflict' ? 'conflict' : 'attempt';
}
