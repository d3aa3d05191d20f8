/**
 * Finds the pods that compete for each lock: past and present holders, pods whose requests failed, pods whose logs show them waiting, and
 * the other pods of their workloads. Pure.
 */
import { parseLockRef } from '../../../core/lock.ts';
import { containsNodeName } from '../../../core/holder/pod-names.ts';
import { withCandidate, type CandidatePod } from '../../../history/candidates.ts';
import { hasWorkloadMoved } from '../evidence/workloads.ts';
import type { LockAcquisition, DiagnosisEvidence, DiagnosisFactOfKind } from '../evidence/evidence.ts';
import { isSecondPodRejection } from '../evidence/failure.ts';
import { withPodsCorrected } from '../evidence/known-pods.ts';
import { withLocksCompleted } from '../evidence/lock-names.ts';
import { mergeLosses } from '../evidence/merge.ts';
import { defaultGraceMs } from '../evidence/pod-facts.ts';
import type { DiagnosisFact, LockLoss } from '../../../symptoms/loss.ts';
import { guessWorkloadKey, type ListedPod } from '../../../kube-client/pod-workloads.ts';

/** Whether a candidate that is not gone has waited for the lock, or failed to get it, after `sinceMs`. */
export function isLockWanted(candidates: readonly CandidatePod[], sinceMs: number): boolean {
  return candidates.some(
    ({ did, atMs, state }) => (did === 'failed' || did === 'waited') && atMs > sinceMs && state !== 'gone',
  );
}

/**
 * The candidate that a fact shows, if any: a pod that waits for the lock, or whose request failed. Conflicts and rejections for a shared
 * identity are ignored, because both occur in a working election.
 */
export function candidateFromFact(fact: DiagnosisFact): readonly CandidatePod[] {
  if (fact.kind === 'stands')
    return [{ ...candidateSeen(fact.pod ?? '', 'waited', fact.atMs), waitsFor: fact.waitsFor }];
  const hasFailed = fact.kind === 'failed' && fact.error !== 'conflict' && !isSecondPodRejection(fact);
  return hasFailed ? [candidateSeen(fact.pod ?? '', 'failed', fact.atMs)] : [];
}

/** A candidate as one piece of evidence shows it: its workload is only guessed, and its state is unknown. */
function candidateSeen(pod: string, did: CandidatePod['did'], atMs: number): CandidatePod {
  return {
    pod,
    workload: guessWorkloadKey(pod) ?? `Pod/${pod}`,
    did,
    atMs,
    state: 'unknown',
    waitsFor: null,
  };
}

/**
 * Finds the candidates of each lock in the evidence. `isListed` tells whether `pods` has all pods of a namespace. By default, that is
 * assumed for every namespace in `pods`.
 */
export function findCandidatesByLock(
  found: DiagnosisEvidence,
  pods: readonly ListedPod[] = [],
  isListed?: (namespace: string) => boolean,
): ReadonlyMap<string, readonly CandidatePod[]> {
  const evidence = withPodsCorrected(withLocksCompleted(found));
  const namespaces = new Set(pods.map(({ pod }) => namespaceOf(pod)));
  const census = new PodCensus(evidence.facts, pods, isListed ?? ((each) => namespaces.has(each)));
  const losses = Map.groupBy(mergeLosses(evidence), ({ lock }) => lock);
  const taken = Map.groupBy(evidence.acquisitions, ({ lock }) => lock);
  const facts = Map.groupBy(
    evidence.facts.filter((fact) => 'lock' in fact),
    ({ lock }) => lock,
  );
  const locks = [...new Set([...losses.keys(), ...taken.keys(), ...facts.keys()])];
  return new Map(
    locks.map((lock) => {
      const ofLock = {
        lock,
        losses: losses.get(lock) ?? [],
        taken: taken.get(lock) ?? [],
        facts: facts.get(lock) ?? [],
      };
      return [lock, candidatesOf(ofLock, census)];
    }),
  );
}

interface LockEvidence {
  readonly lock: string;
  readonly losses: readonly LockLoss[];
  readonly taken: readonly LockAcquisition[];
  readonly facts: readonly DiagnosisFact[];
}

/** LIMIT: the pods that are listed for each workload and lock. A DaemonSet may have thousands of pods, each with a lock. */
const replicasMax = 200;

function candidatesOf(evidence: LockEvidence, census: PodCensus): readonly CandidatePod[] {
  const { lock } = evidence;
  const seen = candidatesSeenIn(evidence)
    .filter(({ pod }) => pod !== '')
    .map((each) => census.completed(each))
    .reduce<readonly CandidatePod[]>(withCandidate, []);
  const { moved = [], stayed = [] } = Object.groupBy(seen, (each) =>
    census.hasMovedOn(lock, each) ? 'moved' : 'stayed',
  );
  const named = new Set(seen.map(({ pod }) => pod));
  const replicas = [...new Set(stayed.map(({ workload }) => workload))]
    .flatMap((workload) => census.podsOf(workload).slice(0, replicasMax))
    .filter(({ pod, state }) => state === 'runs' && !named.has(pod))
    .map(({ pod }) => census.completed(candidateSeen(pod, 'none', 0)));
  const all = [
    ...seen.map((each) => (moved.includes(each) ? { ...each, state: 'gone' as const } : each)),
    ...holderOutsidePods(evidence, stayed, census),
    ...replicas,
  ];
  const isOfNode = seen.some(({ pod }) => containsNodeName(parseLockRef(lock).name, census.nodeOf(pod)));
  return isOfNode || isMutex(evidence, census) ? all.map((each) => ({ ...each, mayShare: true })) : all;
}

const deedByEnding: Partial<Record<LockLoss['ending'], CandidatePod['did']>> = {
  blocked: 'failed',
  waiting: 'waited',
};

/** Lists a candidate for every sign that a pod held, awaited or failed to get the lock. The current holder comes last. */
function candidatesSeenIn(evidence: LockEvidence): readonly CandidatePod[] {
  const { losses, taken, facts } = evidence;
  const past = [
    ...facts.flatMap(candidateFromFact),
    ...taken.map(({ pod, atMs, untilMs }) => candidateSeen(pod ?? '', 'held', untilMs ?? atMs)),
    ...losses.map(({ pod, ending, atMs, next }) => {
      // A term ends before the takeover, whatever the holder's log says: a frozen holder notices its loss only afterwards.
      const endedMs = next === null ? atMs : Math.min(atMs, next.atMs - 1);
      return candidateSeen(pod ?? '', deedByEnding[ending] ?? 'held', endedMs);
    }),
  ];
  const holding = facts.find(
    (fact): fact is DiagnosisFactOfKind<'holds'> => fact.kind === 'holds' && fact.seenMs === undefined,
  );
  const holder = holding?.holderPod ?? liveTermOf(evidence)?.pod ?? null;
  if (holder === null) return past;
  const lastMs = past.reduce((max, { atMs }) => Math.max(max, atMs), 0);
  return [...past, { ...candidateSeen(holder, 'held', lastMs), isHolder: true }];
}

/** The acquisition by the holder in the lock object; null if it has stopped renewing, or the object was not read. */
function liveTermOf({ taken, losses }: LockEvidence): LockAcquisition | null {
  const stored = taken.find(({ untilMs }) => untilMs !== undefined);
  const isOver = losses.some(
    ({ next, vacantMs }) => next === null && (vacantMs ?? 0) > (stored?.untilMs ?? 0),
  );
  return isOver ? null : (stored ?? null);
}

/**
 * Finds a holder that is no known pod, such as a program on a laptop. Many identities of pods name no pod either, so this is concluded only
 * if all pods of a workload are waiting for the lock.
 */
function holderOutsidePods(
  evidence: LockEvidence,
  seen: readonly CandidatePod[],
  census: PodCensus,
): readonly CandidatePod[] {
  const { holder = null, untilMs = 0 } = liveTermOf(evidence) ?? {};
  const own = seen.find(({ isHolder }) => isHolder === true);
  if (holder === null || (own !== undefined && own.state !== 'gone')) return [];
  const waiting = seen.filter(
    ({ did, state, workload }) => did === 'waited' && state === 'runs' && workload !== own?.workload,
  );
  // The waiting pods must have run for a whole grace period. Otherwise the holder could be a terminating pod that they replace.
  const startedMs = untilMs - defaultGraceMs;
  const hasWaitedForGrace = ({ pod }: ListedPod): boolean =>
    waiting.some((each) => each.pod === pod) && census.ranBetween(pod, startedMs, startedMs);
  if (!waiting.some(({ workload }) => census.podsOf(workload).every(hasWaitedForGrace))) return [];
  const workload = `Process/${parseLockRef(evidence.lock).namespace}/${holder}`;
  return [{ ...candidateSeen(holder, 'held', Math.max(untilMs, own?.atMs ?? 0)), workload, isHolder: true }];
}

/**
 * Whether the lock seems to be used as a mutex, and not for an election. A leader renews its lock and releases it only on exit. The user of
 * a mutex releases it and keeps running.
 */
function isMutex({ losses, taken, facts }: LockEvidence, census: PodCensus): boolean {
  if (![...losses, ...taken].some(({ isElection }) => isElection))
    return !facts.some(({ kind }) => kind === 'stands');
  const releases = losses.flatMap(({ ending, pod, releasedMs, gaveUpMs, wasAskedToLeave }) =>
    ending === 'released' && pod !== null && gaveUpMs === null && wasAskedToLeave !== true
      ? { pod, atMs: releasedMs ?? 0 }
      : [],
  );
  if (releases.some(({ pod, atMs }) => census.ranBetween(pod, atMs, atMs + defaultGraceMs))) return true;
  return releases.length > 0 && !releases.some(({ pod }) => census.knowsEndOf(pod));
}

function namespaceOf(pod: string): string {
  return pod.slice(0, Math.max(0, pod.indexOf('/')));
}

/** Knows which pods and workloads still exist, and when the pods ran. */
class PodCensus {
  readonly #pods: ReadonlyMap<string, ListedPod>;
  readonly #byWorkload: ReadonlyMap<string, readonly ListedPod[]>;
  /** The real owner for each workload that a pod's name suggests. Kubernetes truncates names, and operators choose their own. */
  readonly #owners: ReadonlyMap<string | null, string>;
  readonly #facts: ReadonlyMap<string, readonly DiagnosisFact[]>;
  readonly #isListed: (namespace: string) => boolean;

  constructor(
    facts: readonly DiagnosisFact[],
    pods: readonly ListedPod[],
    isListed: (namespace: string) => boolean,
  ) {
    this.#pods = new Map(pods.map((each) => [each.pod, each]));
    this.#byWorkload = Map.groupBy(pods, ({ workload }) => workload);
    const owned = pods.filter(({ workload }) => !workload.startsWith('Pod/'));
    this.#owners = new Map(owned.map(({ pod, workload }) => [guessWorkloadKey(pod), workload]));
    this.#facts = Map.groupBy(facts, (fact) => {
      if ('workload' in fact) return fact.workload;
      return fact.kind === 'running' || fact.kind === 'deleted' ? fact.pod : '';
    });
    this.#isListed = isListed;
  }

  /** Completes a candidate with its real workload, and with whether it still runs. */
  completed(candidate: CandidatePod): CandidatePod {
    const listed = this.#pods.get(candidate.pod);
    if (listed !== undefined) return { ...candidate, workload: listed.workload, state: listed.state };
    const isRemoved = this.#factsAbout(candidate.workload).some(({ kind }) => kind === 'gone');
    const isGone = isRemoved || this.#isListed(namespaceOf(candidate.pod));
    return {
      ...candidate,
      workload: this.#owners.get(candidate.workload) ?? candidate.workload,
      state: isGone ? 'gone' : 'unknown',
    };
  }

  podsOf(workload: string): readonly ListedPod[] {
    return this.#byWorkload.get(workload) ?? [];
  }

  nodeOf(pod: string): string {
    return this.#pods.get(pod)?.node ?? '';
  }

  ranBetween(pod: string, fromMs: number, toMs: number): boolean {
    return this.#factsAbout(pod).some(
      (fact) => fact.kind === 'running' && fact.fromMs < fromMs && fact.toMs >= toMs,
    );
  }

  /** Whether the evidence would show it if the pod had ended: its namespace was listed, or its deletion was seen. */
  knowsEndOf(pod: string): boolean {
    return this.#isListed(namespaceOf(pod)) || this.#factsAbout(pod).some(({ kind }) => kind === 'deleted');
  }

  /** Whether the workload has since moved to another lock. False for a pod that still runs and tries to get the old one. */
  hasMovedOn(lock: string, { pod, did, atMs, state, isHolder }: CandidatePod): boolean {
    if (isHolder === true || (state !== 'gone' && did !== 'held')) return false;
    return this.#factsAbout(guessWorkloadKey(pod) ?? pod).some(
      (fact) =>
        fact.kind === 'holds' &&
        fact.lock !== lock &&
        (fact.atMs > atMs || hasWorkloadMoved(fact, { lock, pod, atMs, vacantMs: null })),
    );
  }

  #factsAbout(subject: string): readonly DiagnosisFact[] {
    return this.#facts.get(subject) ?? [];
  }
}
