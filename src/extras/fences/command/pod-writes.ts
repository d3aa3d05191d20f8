/**
 * Collects from an audit log what the candidates of a lock have tried to write, and in which role: as the holder, a former holder or a
 * standby.
 */
import { describeLock } from '../../../core/lock.ts';
import { containsPodName } from '../../../core/holder/pod-names.ts';
import { podNamePattern } from '../pods.ts';
import type { CandidatePodWrite } from './suggested-resources.ts';
import {
  type PodRequest,
  type PodTerm,
  type PodElectionRole,
  mayBeLeaderWork,
} from '../../audit-logs/role.ts';
import type { PodBoundToToken } from '../../../history/event.ts';
import { leaseExpiryToleranceMs } from '../../../history/term.ts';
import { setInLruMap } from '../../../runtime/lru.ts';

/** An election as its Lease and its pods show it now. Times are Unix milliseconds. */
export interface CurrentElectionState {
  readonly namespace: string;
  readonly lock: string;
  readonly workload: string;
  /** The name of the holder's pod. */
  readonly pod: string;
  /** When the holder acquired the lock; NaN if the Lease has no acquire time. */
  readonly sinceMs: number;
  /** The latest restart of any container, by pod name. */
  readonly restartsMs: ReadonlyMap<string, number>;
}

interface LockWrite {
  readonly term: PodTerm;
  readonly atMs: number;
}

/** One pod's writes with the same resource and outcome. `role` is null before the audit log shows any holder. */
interface Seen extends Omit<CandidatePodWrite, 'role'> {
  readonly role: CandidatePodWrite['role'] | null;
  readonly firstMs: number;
  readonly lastMs: number;
}

/** LIMIT: this many groups of writes take about 30 MiB, and are enough for a thousand pods that each write a hundred resources. */
const keptMax = 100_000;

export class PodWriteCollector {
  readonly #election: CurrentElectionState;
  readonly #lock: string;
  readonly #candidates: RegExp;
  readonly #seen = new Map<string, Seen>();
  /** The latest successful write to the lock, by pod id. */
  readonly #renewals = new Map<string, LockWrite>();
  /** By pod name. */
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
    return [...this.#seen.values()].flatMap((seen) => {
      const role = seen.role ?? this.#roleAtStartOfLog(seen);
      return role === null ? [] : { ...seen, role };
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
    const { firstMs = request.arrivedMs } = this.#seen.get(key) ?? {};
    setInLruMap(this.#seen, key, { ...write, firstMs, lastMs: request.arrivedMs }, keptMax);
  }

  /**
   * The pod's role at the time of a write. A write just before the pod acquired the lock counts as a standby's, whereas `PodElectionRole`
   * allows a tolerance: a pod may write at its start, and win the lock only a moment later.
   */
  #roleOf(
    pod: PodBoundToToken,
    { target, arrivedMs }: PodRequest,
    { own }: PodElectionRole,
  ): CandidatePodWrite['role'] {
    const renewal = this.#renewals.get(pod.id);
    const restartMs = this.#election.restartsMs.get(pod.name) ?? Infinity;
    // A container that has restarted since its last renewal is a standby again.
    if (renewal === undefined || (renewal.atMs < restartMs && restartMs <= arrivedMs)) return 'standby';
    const term = own.find(({ lock, seenMs }) => lock === this.#lock && seenMs === renewal.term.seenMs);
    if (term !== undefined && arrivedMs <= term.endedMs) return 'holder';
    // A former holder's write to an object named after its own pod counts as a standby's, so that the fence still lets it remove its leader
    // label.
    return containsPodName(target.name, pod.name) ? 'standby' : 'former holder';
  }

  /** The role of a pod that wrote before the audit log's first write to the lock. Null if that cannot be told. */
  #roleAtStartOfLog({ pod, firstMs, lastMs }: Seen): CandidatePodWrite['role'] | null {
    const { pod: holder, sinceMs } = this.#election;
    const first = this.#firstLockWrite;
    if (first !== null) {
      const mayHaveLedBeforeLog = first.term.writer.name === pod && first.term.fromMs === -Infinity;
      if (!mayHaveLedBeforeLog) return 'standby';
      // The Lease shows only when its present holder acquired it, so nothing is known about who led before that.
      if (pod !== holder || first.atMs < sinceMs - leaseExpiryToleranceMs) return null;
    }
    if (pod === holder && !Number.isNaN(sinceMs)) return firstMs < sinceMs ? 'standby' : 'holder';
    // A candidate reads the lock before it acquires it, so a write before the pod's first read is a standby's.
    if (firstMs < (this.#firstReadsMs.get(pod) ?? -Infinity)) return 'standby';
    if (pod === holder) return 'holder';
    return lastMs < sinceMs ? null : 'standby';
  }
}

function outcomeOf({ result, isDryRun }: PodRequest): CandidatePodWrite['outcome'] {
  if (isDryRun) return 'attempt';
  if (result === 'succeeded') return 'stored';
  return result === 'conflict' ? 'conflict' : 'attempt';
}
