/**
 * Finds risks to elections that show in the candidates' pods, such as a rollout that is stuck waiting for the lock. It reads no logs, and
 * fetches only the pods of workloads that look suspect.
 */
import { showsRenewal } from '../../../core/holder/running-election.ts';
import { readPodByName } from '../../../kube-client/pod-reports.ts';
import { coreEvents } from '../../../kube-client/resources.ts';
import { describeLock, releasedLeaseDurationMs } from '../../../core/lock.ts';
import { lastRenewalStamp } from '../../../core/time/stamps.ts';
import { findCandidatesByLock } from '../candidates/candidates.ts';
import { leaderlessMaxMs } from '../causes/classify.ts';
import { addEventEvidence } from './event-facts.ts';
import { emptyEvidence, type LockAcquisition, type DiagnosisEvidence } from '../evidence/evidence.ts';
import { describeRivals, isLockSharedByDesign } from '../candidates/rivals.ts';
import { usualLeaseMs } from '../evidence/timing.ts';
import type { CandidatePod } from '../../../history/candidates.ts';
import { countWithNoun } from '../../../text/print/words.ts';
import type { LockFinding, LockProblem } from '../../../inspect/locks/finding-codes.ts';
import { findingsOf } from '../../../inspect/locks/lock-findings.ts';
import type { LockHistory } from '../../../inspect/locks/lock-history.ts';
import type { LockLoader } from '../../../inspect/cluster/reading/lock-loader.ts';
import { holderAtTime, currentHolderOf } from '../../../inspect/cluster/snapshot/pods/holder.ts';
import {
  isNewerRevision,
  type WorkloadPod,
  type WorkloadPodStore,
} from '../../../inspect/cluster/snapshot/pods/workloads.ts';
import { forEachListed } from '../../../inspect/cluster/reading/read.ts';
import type { ClusterReader } from '../../../inspect/cluster/reading/cluster-reader.ts';
import { restartsOften, rolloutRisksOf, vacancyRisksOf, type FetchedPod } from './replica-findings.ts';
import { describeRenamedLock, type HeldLock } from './two-locks.ts';

/** LIMIT: each pod takes a request. */
const podReadsMax = 200;

const unchecked = 'stuck rollouts and missing candidates were not checked';

/** Finds the risks that the candidates' pods show for each election. */
export async function readCandidateRisks(
  reading: ClusterReader,
  loader: LockLoader,
  elections: readonly LockHistory[],
  evidence: DiagnosisEvidence,
): Promise<readonly LockProblem[]> {
  const { workloads, index, error } = loader.pods;
  if (workloads === null) {
    reading.note(unchecked, error);
    return [];
  }
  const acquisitions = evidence.acquisitions.concat(elections.flatMap((each) => knownTerms(each, loader)));
  const isListed = (namespace: string): boolean => index.isListed(namespace);
  const candidates = findCandidatesByLock({ ...evidence, acquisitions }, workloads.all(), isListed);
  const locks = elections.map((history) => {
    const ofLock = candidates.get(describeLock(history.lock)) ?? [];
    return { history, candidates: ofLock, holder: lastHolderOf(history, ofLock, loader) };
  });
  const unknown = locks.filter(
    ({ history, holder }) => holder === null && vacancyOf(history, loader)?.isReleased,
  );
  if (unknown.length > 0)
    reading.note(
      `missing candidates were not checked for ${countWithNoun(unknown.length, 'released lock')}, because the last holder’s pod is not known`,
    );
  const reader = new CandidateReader(reading, loader, workloads, locks);
  const hazards: LockProblem[] = [];
  for (const each of locks) {
    const lock = describeLock(each.history.lock);
    const rivals = describeRivals(lock, each.candidates);
    const ofReplicas = await reading.attempt(unchecked, reader.read(each));
    for (const finding of findingsOf({ 'two-workloads': rivals }, ofReplicas ?? []))
      hazards.push({ lock, ...finding });
  }
  return hazards;
}

interface LockWithCandidates {
  readonly history: LockHistory;
  readonly candidates: readonly CandidatePod[];
  /** The present holder, or the last one if the lock is free. Null if its pod is not known. */
  readonly holder: CandidatePod | null;
}

/** The acquisitions that are known even after their Events have expired: from the shared facts, and from the lock itself. */
export function knownTerms(history: LockHistory, loader: LockLoader): readonly LockAcquisition[] {
  const { lock, memory, last, lastHeld } = history;
  const termOf = (
    holder: string,
    found: Pick<WorkloadPod, 'namespace' | 'name'> | null,
    atMs: number,
  ): LockAcquisition[] => {
    const pod = found && `${found.namespace}/${found.name}`;
    if (pod === null || Number.isNaN(atMs)) return [];
    return [
      { lock: describeLock(lock), holder, pod, process: pod, atMs, isElection: false, isLogged: false },
    ];
  };
  const shared = memory.known.holderPodFacts
    .filter(({ uid }) => uid === last?.state.uid)
    .flatMap(({ holder, pod, acquireTime }) => termOf(holder, pod, Date.parse(acquireTime ?? '')));
  const { holder = null, acquireTime = null } = lastHeld?.record ?? {};
  const heldMs = last && lastRenewalStamp(last.state);
  if (holder === null || heldMs === null) return shared;
  const pod = loader.pods.index.resolve(holderAtTime(history, holder, heldMs, loader.now()));
  return [...shared, ...termOf(holder, pod, Math.min(acquireTime?.at ?? heldMs, heldMs))];
}

function lastHolderOf(
  history: LockHistory,
  candidates: readonly CandidatePod[],
  loader: LockLoader,
): CandidatePod | null {
  const holder = currentHolderOf(history, loader.now());
  if (holder === null) return candidates.findLast(({ did }) => did === 'held') ?? null;
  const found = loader.pods.index.resolve(holder);
  return (found && candidates.find(({ pod }) => pod === `${found.namespace}/${found.name}`)) ?? null;
}

/** Since when an election's lock has been free or expired. Null unless that is longer than a candidate needs to take it. */
function vacancyOf(history: LockHistory, loader: LockLoader) {
  const { last, record, lastHeld } = history;
  const sinceMs = last && lastRenewalStamp(last.state);
  const isReleased = record?.holder == null;
  const isElection = isReleased ? record?.leaseDurationMs === releasedLeaseDurationMs : showsRenewal(record);
  const leaseMs = lastHeld?.record.leaseDurationMs ?? usualLeaseMs;
  // Without a release, a newly started candidate waits a whole lease before it takes over.
  const waitMs = isReleased ? leaderlessMaxMs(leaseMs) : leaseMs + leaderlessMaxMs(0);
  if (sinceMs === null || !isElection || loader.now().min - sinceMs < waitMs) return null;
  const isLive = currentHolderOf(history, loader.now())?.isLive === true;
  return isLive ? null : { sinceMs, isReleased, graceMs: waitMs };
}

class CandidateReader {
  readonly #reading: ClusterReader;
  readonly #loader: LockLoader;
  readonly #workloads: WorkloadPodStore;
  /** The locks that each workload holds at present. */
  readonly #heldLocks: ReadonlyMap<string, readonly HeldLock[]>;
  readonly #pods = new Map<string, FetchedPod | null>();

  constructor(
    reading: ClusterReader,
    loader: LockLoader,
    workloads: WorkloadPodStore,
    locks: readonly LockWithCandidates[],
  ) {
    this.#reading = reading;
    this.#loader = loader;
    this.#workloads = workloads;
    this.#heldLocks = Map.groupBy(
      locks.flatMap((each) => this.#heldLock(each) ?? []),
      ({ leader }) => leader.workload,
    );
  }

  /**
   * Finds the risks that the pods of the holder's workload show for one lock.
   *
   * @throws KubeError
   */
  async read({ history, candidates, holder }: LockWithCandidates): Promise<readonly LockFinding[]> {
    if (holder === null) return [];
    const replicas = candidates.flatMap(({ pod, workload, state }) =>
      workload === holder.workload && state === 'runs' ? (this.#workloads.get(pod) ?? []) : [],
    );
    const held = this.#heldLocks.get(holder.workload) ?? [];
    const [namespace = '', name = ''] = holder.pod.split('/');
    const vacancy = vacancyOf(history, this.#loader);
    const hazards =
      vacancy === null
        ? await this.#whileHeld(history, holder, replicas, held)
        : vacancyRisksOf(
            await this.#readPods(replicas),
            { ...vacancy, holder: name, holdsOtherLock: held.length > 0 },
            this.#loader.now().min,
          );
    const isSeen = history.memory.known.holderPodFacts.some(({ pod }) => pod?.namespace === namespace);
    if (isSeen || namespace === history.lock.namespace) return hazards;
    // Different teams give their pods the same names.
    const guess = `if the holder is in ${namespace}, which is a guess from names`;
    return hazards.map((each) => ({ ...each, message: `${guess}: ${each.message}` }));
  }

  async #whileHeld(
    history: LockHistory,
    holder: CandidatePod,
    replicas: readonly WorkloadPod[],
    held: readonly HeldLock[],
  ): Promise<readonly LockFinding[]> {
    const listed = this.#workloads.get(holder.pod);
    if (history.record?.holder == null || listed === null) return [];
    const own = held.find(({ lock }) => lock === describeLock(history.lock));
    const hasOlderLeader = own !== undefined && held.some(({ leader }) => isNewerRevision(listed, leader));
    if (!hasOlderLeader && !replicas.some((each) => isNewerRevision(each, listed))) return [];
    const read = await this.#readPods(replicas);
    const leader = read.find(({ pod }) => pod === holder.pod);
    if (leader === undefined) return [];
    const others = read.filter((each) => each !== leader);
    const renamed = hasOlderLeader ? describeRenamedLock(own, held, read) : null;
    return findingsOf({ 'two-locks': renamed }, rolloutRisksOf(leader, others, this.#loader.now().min));
  }

  #heldLock({ history, candidates, holder }: LockWithCandidates): HeldLock | null {
    const lock = describeLock(history.lock);
    const leader = holder && this.#workloads.get(holder.pod);
    const isLive = currentHolderOf(history, this.#loader.now())?.isLive === true;
    if (leader === null || !isLive || !showsRenewal(history.record) || isLockSharedByDesign(lock))
      return null;
    const earlierPods = candidates.flatMap(({ pod, workload, did }) =>
      did === 'held' && workload === leader.workload && pod !== leader.pod ? pod : [],
    );
    return { lock, createdMs: history.last?.state.createdAt ?? 0, leader, earlierPods };
  }

  async #readPods(replicas: readonly WorkloadPod[]): Promise<readonly FetchedPod[]> {
    const unread = replicas.filter(({ pod }) => !this.#pods.has(pod));
    if (this.#pods.size + unread.length > podReadsMax) {
      this.#reading.note(
        'some workloads were not checked for stuck rollouts and missing candidates: they have too many pods',
      );
      return [];
    }
    for (const replica of unread) this.#pods.set(replica.pod, await this.#readPod(replica));
    return replicas.flatMap(({ pod }) => this.#pods.get(pod) ?? []);
  }

  async #readPod(replica: WorkloadPod): Promise<FetchedPod | null> {
    const object = await readPodByName(this.#reading.client, replica);
    if (object === null || object.metadata?.deletionTimestamp != null) return null;
    const isKilled =
      restartsOften(object) && (await this.#reading.attempt(unchecked, this.#isKilledByProbe(replica)));
    return { ...replica, object, isKilledByProbe: isKilled === true };
  }

  async #isKilledByProbe({ namespace, name }: WorkloadPod): Promise<boolean> {
    const evidence = emptyEvidence();
    const events = { ...coreEvents, namespace, fieldSelector: `involvedObject.name=${name}` };
    await forEachListed(this.#reading.client, events, ({ object }) => addEventEvidence(evidence, object));
    return evidence.facts.some((fact) => fact.kind === 'probeKill' && fact.pod === `${namespace}/${name}`);
  }
}
