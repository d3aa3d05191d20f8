/**
 * Collects from an audit log what the candidates of a lock have tried to write, and whether each was the holder, a former holder or a
 * standby at that time.
 */
import { describeLock } from '../../../core/lock.ts';
import { identityContainsPodName } from '../../../core/pod-names.ts';
import { workloadPodNamePattern } from '../../../enforcement/fence/pods.ts';
import type { CandidatePodWrite } from '../../../enforcement/fence/suggest.ts';
import { mayBeLeaderOnlyWrite } from '../../../reports/diagnosis/work/overlaps.ts';
import type {
  PodRequestInAuditLog,
  LeadershipTermOfPod,
  PodElectionRole,
} from '../../../reports/diagnosis/work/role.ts';
import type { PodBoundToToken } from '../../../reports/history/event.ts';
import { leaseExpiryToleranceMs } from '../../../reports/history/term.ts';
import { setInLruMap } from '../../../reports/records/lru.ts';

/** The present state of an election in the cluster. Times are Unix milliseconds. */
export interface CurrentElectionState {
  readonly namespace: string;
  readonly lock: string;
  readonly workload: string;
  /** The holder's pod. */
  readonly pod: string;
  /** When the holder took the lock; NaN if the Lease does not say. */
  readonly sinceMs: number;
  /** By the name of a pod, the latest restart of any of its containers. */
  readonly restartsMs: ReadonlyMap<string, number>;
}

interface LockWrite {
  readonly term: LeadershipTermOfPod;
  readonly atMs: number;
}

/** Equal writes of one pod. Their role is null if they came before the log showed any holder. */
interface Seen extends Omit<CandidatePodWrite, 'role'> {
  readonly role: CandidatePodWrite['role'] | null;
  readonly firstMs: number;
  readonly lastMs: number;
}

/** LIMIT: about 30 MiB, which is enough for a thousand pods that each write a hundred resources. */
const keptMax = 100_000;

/** Takes the requests of the candidates' ServiceAccount from a `PodAudit`. */
export class CandidatePodWriteCollector {
  readonly #election: CurrentElectionState;
  readonly #lock: string;
  readonly #candidates: RegExp;
  readonly #seen = new Map<string, Seen>();
  /** By the id of a pod, its latest write to the lock. */
  readonly #renewals = new Map<string, LockWrite>();
  /** By the name of a pod, when it first read the lock. */
  readonly #firstReadsMs = new Map<string, number>();
  #firstLockWrite: LockWrite | null = null;
  events = 0;
  eventsOfPods = 0;

  constructor(election: CurrentElectionState) {
    this.#election = election;
    this.#lock = describeLock({ kind: 'Lease', namespace: election.namespace, name: election.lock });
    this.#candidates = new RegExp(workloadPodNamePattern(election.workload));
  }

  add(request: PodRequestInAuditLog, role: () => PodElectionRole): void {
    const { pod } = request;
    this.events += 1;
    if (pod === null) return;
    this.eventsOfPods += 1;
    // A fence rejects neither the other pods of the ServiceAccount, such as those of a Job, nor writes as another user.
    if (!this.#candidates.test(pod.name) || request.impersonated !== null) return;
    if (request.lock === this.#lock) this.#addForLock(pod, request, role);
    else if (request.isWrite && mayBeLeaderOnlyWrite(request.target)) this.#addWrite(pod, request, role);
  }

  /** Whether the log has writes to the lock. Only those tell a former holder from a standby. */
  get showsHolders(): boolean {
    return this.#firstLockWrite !== null;
  }

  get writes(): readonly CandidatePodWrite[] {
    return [...this.#seen.values()].flatMap((seen) => {
      const role = seen.role ?? this.#roleAtStartOfLog(seen);
      return role === null ? [] : { ...seen, role };
    });
  }

  #addForLock(pod: PodBoundToToken, request: PodRequestInAuditLog, role: () => PodElectionRole): void {
    const { verb, isWrite, isDryRun, result, arrivedMs: atMs } = request;
    if (verb === 'get' && !this.#firstReadsMs.has(pod.name))
      setInLruMap(this.#firstReadsMs, pod.name, atMs, keptMax);
    if (!isWrite || isDryRun || result !== 'succeeded') return;
    const term = role().held.findLast(({ lock }) => lock === this.#lock);
    if (term === undefined) return;
    this.#firstLockWrite ??= { term, atMs };
    setInLruMap(this.#renewals, pod.id, { term, atMs }, keptMax);
  }

  #addWrite(pod: PodBoundToToken, request: PodRequestInAuditLog, roleOf: () => PodElectionRole): void {
    const { apiGroup, resource, namespace } = request.target;
    const inNamespace = namespace === this.#election.namespace ? 'own namespace' : 'other namespace';
    const place = namespace === '' ? 'cluster' : inNamespace;
    const role = this.showsHolders ? this.#roleOf(pod, request, roleOf()) : null;
    const write = { pod: pod.name, role, apiGroup, resource, place, outcome: outcomeOf(request) } as const;
    const key = JSON.stringify(write);
    const { firstMs = request.arrivedMs } = this.#seen.get(key) ?? {};
    setInLruMap(this.#seen, key, { ...write, firstMs, lastMs: request.arrivedMs }, keptMax);
  }

  /** The tolerance of `PodRole` does not fit here: a pod may write at its start, and win the lock a moment later. */
  #roleOf(
    pod: PodBoundToToken,
    { target, arrivedMs }: PodRequestInAuditLog,
    { own }: PodElectionRole,
  ): CandidatePodWrite['role'] {
    const renewal = this.#renewals.get(pod.id);
    const restartMs = this.#election.restartsMs.get(pod.name) ?? NaN;
    if (renewal === undefined || (renewal.atMs < restartMs && restartMs <= arrivedMs)) return 'standby';
    const term = own.find(({ lock, seenMs }) => lock === this.#lock && seenMs === renewal.term.seenMs);
    if (term !== undefined && arrivedMs <= term.endedMs) return 'holder';
    // A pod that has lost the lock must still be able to take the leader's label off itself.
    return identityContainsPodName(target.name, pod.name) ? 'standby' : 'former holder';
  }

  /** The role of a pod before the log's first write to the lock. Null if the pod may or may not have led then. */
  #roleAtStartOfLog({ pod, firstMs, lastMs }: Seen): CandidatePodWrite['role'] | null {
    const { pod: holder, sinceMs } = this.#election;
    const first = this.#firstLockWrite;
    if (first !== null) {
      if (first.term.writer.name !== pod || first.term.fromMs !== -Infinity) return 'standby';
      // The Lease tells only when the present term began.
      if (pod !== holder || first.atMs < sinceMs - leaseExpiryToleranceMs) return null;
    }
    if (pod === holder && !Number.isNaN(sinceMs)) return firstMs < sinceMs ? 'standby' : 'holder';
    // A candidate begins by reading the lock.
    if (firstMs < (this.#firstReadsMs.get(pod) ?? NaN)) return 'standby';
    if (pod === holder) return 'holder';
    return lastMs < sinceMs ? null : 'standby';
  }
}

function outcomeOf({ result, isDryRun }: PodRequestInAuditLog): CandidatePodWrite['outcome'] {
  if (isDryRun) return 'attempt';
  if (result === 'succeeded') return 'stored';
  return result === 'conflict' ? 'conflict' : 'attempt';
}
