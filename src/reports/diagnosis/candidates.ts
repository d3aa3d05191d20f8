/** Finds the candidates of each lock: from its terms, from failed requests, from the logs of waiting pods, and from their workloads. Pure. */
import type { Pod } from '../../api-server/objects.ts';
import { parseLockRef } from '../../core/lock.ts';
import { identityContainsNodeName } from '../../core/pod-names.ts';
import { withCandidateAddedOrUpdated, type ElectionCandidatePod } from '../history/candidates.ts';
import { hasWorkloadMovedToOtherLock, workloadKeyFromPodName } from './abandoned.ts';
import type {
  LockAcquisition,
  DiagnosisEvidence,
  DiagnosisFact,
  DiagnosisFactOfKind,
  LockLoss,
} from './evidence.ts';
import { wasRejectedForDuplicateIdentity } from './failure.ts';
import { evidenceWithPodNamesCorrected } from './known-pods.ts';
import { evidenceWithLockNamesCompleted } from './lock-names.ts';
import { mergeDuplicateLockLosses } from './merge.ts';
import { namespacedPodName, defaultTerminationGracePeriodMs } from './pod-facts.ts';

/** A pod in a list from the cluster. One that has finished, or is being deleted, is `gone`. */
export interface PodWithWorkloadAndState extends Pick<ElectionCandidatePod, 'pod' | 'workload'> {
  readonly state: 'runs' | 'gone';
  /** Empty if it is not known. */
  readonly node: string;
}

export function podWithWorkloadAndState(pod: Pod): PodWithWorkloadAndState {
  const hasEnded =
    pod.metadata?.deletionTimestamp != null || ['Succeeded', 'Failed'].includes(pod.status?.phase ?? '');
  return {
    pod: namespacedPodName(pod),
    workload: ownerKeyOf(pod),
    state: hasEnded ? 'gone' : 'runs',
    node: pod.spec?.nodeName ?? '',
  };
}

/** The workload that makes a pod; null for a single pod. */
export function workloadOwningPod({
  metadata,
}: Pod): { readonly kind: string; readonly name: string } | null {
  const { labels = {}, ownerReferences = [] } = metadata ?? {};
  const { kind = 'Node', name = '' } = ownerReferences.find(({ controller }) => controller === true) ?? {};
  // The owner of static pods is their node, and they have nothing else in common.
  if (kind === 'Node') return null;
  // SOURCE: https://kubernetes.io/docs/concepts/workloads/controllers/deployment/ (a ReplicaSet is named DEPLOYMENT-HASH)
  const hash = `-${labels['pod-template-hash'] ?? ''}`;
  return kind === 'ReplicaSet' && name.endsWith(hash)
    ? { kind: 'Deployment', name: name.slice(0, -hash.length) }
    : { kind, name };
}

/** The key of the workload that owns a pod. It equals `workloadKeyOf` wherever the pod's name shows its owner. */
function ownerKeyOf(pod: Pod): string {
  const owner = workloadOwningPod(pod);
  if (owner === null) return `Pod/${namespacedPodName(pod)}`;
  const { kind, name } = owner;
  const byName = kind === 'ReplicaSet' ? workloadKeyFromPodName(namespacedPodName(pod)) : null;
  return byName ?? `${kind === 'DaemonSet' ? 'Generated' : kind}/${pod.metadata?.namespace ?? ''}/${name}`;
}

/** Whether a candidate that is not gone has waited for the lock, or failed to get it, since `sinceMs`. */
export function isLockWantedByCandidate(
  candidates: readonly ElectionCandidatePod[],
  sinceMs: number,
): boolean {
  return candidates.some(
    ({ did, atMs, state }) => (did === 'failed' || did === 'waited') && atMs > sinceMs && state !== 'gone',
  );
}

/** The candidate that a fact shows, as far as the fact alone tells. A conflict and a rejected second pod are parts of a working election. */
export function candidateShownByFact(fact: DiagnosisFact): readonly ElectionCandidatePod[] {
  if (fact.kind === 'stands')
    return [{ ...signOf(fact.pod ?? '', 'waited', fact.atMs), waitsFor: fact.waitsFor }];
  const hasFailed =
    fact.kind === 'failed' && fact.error !== 'conflict' && !wasRejectedForDuplicateIdentity(fact);
  return hasFailed ? [signOf(fact.pod ?? '', 'failed', fact.atMs)] : [];
}

function signOf(pod: string, did: ElectionCandidatePod['did'], atMs: number): ElectionCandidatePod {
  return {
    pod,
    workload: workloadKeyFromPodName(pod) ?? `Pod/${pod}`,
    did,
    atMs,
    state: 'unknown',
    waitsFor: null,
  };
}

/** The candidates of each lock. `isListed` tells whether `pods` has all pods of a namespace. By default, one pod of it implies that. */
export function findCandidatesByLock(
  found: DiagnosisEvidence,
  pods: readonly PodWithWorkloadAndState[] = [],
  isListed?: (namespace: string) => boolean,
): ReadonlyMap<string, readonly ElectionCandidatePod[]> {
  const evidence = evidenceWithPodNamesCorrected(evidenceWithLockNamesCompleted(found));
  const namespaces = new Set(pods.map(({ pod }) => namespaceOf(pod)));
  const census = new Census(evidence.facts, pods, isListed ?? ((each) => namespaces.has(each)));
  const losses = Map.groupBy(mergeDuplicateLockLosses(evidence), ({ lock }) => lock);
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

/** LIMIT: a DaemonSet may have thousands of pods, and a lock for each of them. */
const replicasMax = 200;

function candidatesOf(evidence: LockEvidence, census: Census): readonly ElectionCandidatePod[] {
  const { lock } = evidence;
  const signs = signsIn(evidence)
    .filter(({ pod }) => pod !== '')
    .map((each) => census.placed(each))
    .reduce<readonly ElectionCandidatePod[]>(withCandidateAddedOrUpdated, []);
  const { moved = [], stayed = [] } = Object.groupBy(signs, (each) =>
    census.hasMovedOn(lock, each) ? 'moved' : 'stayed',
  );
  const named = new Set(signs.map(({ pod }) => pod));
  const replicas = [...new Set(stayed.map(({ workload }) => workload))]
    .flatMap((workload) => census.podsOf(workload).slice(0, replicasMax))
    .filter(({ pod, state }) => state === 'runs' && !named.has(pod))
    .map(({ pod }) => census.placed(signOf(pod, 'none', 0)));
  const all = [
    ...signs.map((each) => (moved.includes(each) ? { ...each, state: 'gone' as const } : each)),
    ...outsiderOf(evidence, stayed, census),
    ...replicas,
  ];
  const isOfNode = signs.some(({ pod }) =>
    identityContainsNodeName(parseLockRef(lock).name, census.nodeOf(pod)),
  );
  return isOfNode || isMutex(evidence, census) ? all.map((each) => ({ ...each, mayShare: true })) : all;
}

function signsIn(evidence: LockEvidence): readonly ElectionCandidatePod[] {
  const { losses, taken, facts } = evidence;
  const past = [
    ...facts.flatMap(candidateShownByFact),
    ...taken.map(({ pod, atMs, untilMs }) => signOf(pod ?? '', 'held', untilMs ?? atMs)),
    ...losses.map(({ pod, ending, atMs, next }) => {
      const did = ending === 'blocked' ? 'failed' : ending === 'waiting' ? 'waited' : 'held';
      // A frozen holder notices its loss only after the next term has begun.
      return signOf(pod ?? '', did, Math.min(atMs, (next?.atMs ?? Infinity) - 1));
    }),
  ];
  const holding = facts.find(
    (fact): fact is DiagnosisFactOfKind<'holds'> => fact.kind === 'holds' && fact.seenMs === undefined,
  );
  const holder = holding?.holderPod ?? liveTermOf(evidence)?.pod ?? null;
  if (holder === null) return past;
  const lastMs = past.reduce((max, { atMs }) => Math.max(max, atMs), 0);
  return [...past, { ...signOf(holder, 'held', lastMs), isHolder: true }];
}

/** The term in the stored lock, if its holder renews it. */
function liveTermOf({ taken, losses }: LockEvidence): LockAcquisition | null {
  const stored = taken.find(({ untilMs }) => untilMs !== undefined);
  const isOver = losses.some(
    ({ next, vacantMs }) => next === null && (vacantMs ?? 0) > (stored?.untilMs ?? 0),
  );
  return isOver ? null : (stored ?? null);
}

/**
 * The holder as a candidate, if it is no known pod, such as a program on a laptop. Many identities name no pod, so such a holder counts
 * only if all pods of a workload wait for the lock.
 */
function outsiderOf(
  evidence: LockEvidence,
  signs: readonly ElectionCandidatePod[],
  census: Census,
): readonly ElectionCandidatePod[] {
  const { holder = null, untilMs = 0 } = liveTermOf(evidence) ?? {};
  const own = signs.find(({ isHolder }) => isHolder === true);
  if (holder === null || (own !== undefined && own.state !== 'gone')) return [];
  const waiting = signs.filter(
    ({ did, state, workload }) => did === 'waited' && state === 'runs' && workload !== own?.workload,
  );
  // The pod that a new one replaces may renew for its grace period.
  const startedMs = untilMs - defaultTerminationGracePeriodMs;
  const isOutlasted = ({ pod }: PodWithWorkloadAndState): boolean =>
    waiting.some((each) => each.pod === pod) && census.ranBetween(pod, startedMs, startedMs);
  if (!waiting.some(({ workload }) => census.podsOf(workload).every(isOutlasted))) return [];
  const workload = `Process/${parseLockRef(evidence.lock).namespace}/${holder}`;
  return [{ ...signOf(holder, 'held', Math.max(untilMs, own?.atMs ?? 0)), workload, isHolder: true }];
}

/**
 * Whether the lock is used as a mutex. A leader renews its lock and releases it only on exit, but the user of a mutex releases it and runs
 * on.
 */
function isMutex({ losses, taken, facts }: LockEvidence, census: Census): boolean {
  if (![...losses, ...taken].some(({ isElection }) => isElection))
    return !facts.some(({ kind }) => kind === 'stands');
  const releases = losses.flatMap(({ ending, pod, releasedMs, gaveUpMs, wasAskedToLeave }) =>
    ending === 'released' && pod !== null && gaveUpMs === null && wasAskedToLeave !== true
      ? { pod, atMs: releasedMs ?? 0 }
      : [],
  );
  if (releases.some(({ pod, atMs }) => census.ranBetween(pod, atMs, atMs + defaultTerminationGracePeriodMs)))
    return true;
  return releases.length > 0 && !releases.some(({ pod }) => census.knowsEndOf(pod));
}

function namespaceOf(pod: string): string {
  return pod.slice(0, Math.max(0, pod.indexOf('/')));
}

/** Looks up whether pods and workloads still exist, and when they ran. */
class Census {
  readonly #pods: ReadonlyMap<string, PodWithWorkloadAndState>;
  readonly #byWorkload: ReadonlyMap<string, readonly PodWithWorkloadAndState[]>;
  /** The workloads of listed pods, by what their names show. Kubernetes cuts long names, and operators name pods as they like. */
  readonly #owners: ReadonlyMap<string | null, string>;
  /** The facts about each pod and each workload. */
  readonly #facts: ReadonlyMap<string, readonly DiagnosisFact[]>;
  readonly #isListed: (namespace: string) => boolean;

  constructor(
    facts: readonly DiagnosisFact[],
    pods: readonly PodWithWorkloadAndState[],
    isListed: (namespace: string) => boolean,
  ) {
    this.#pods = new Map(pods.map((each) => [each.pod, each]));
    this.#byWorkload = Map.groupBy(pods, ({ workload }) => workload);
    const owned = pods.filter(({ workload }) => !workload.startsWith('Pod/'));
    this.#owners = new Map(owned.map(({ pod, workload }) => [workloadKeyFromPodName(pod), workload]));
    this.#facts = Map.groupBy(facts, (fact) =>
      'workload' in fact ? fact.workload : fact.kind === 'running' || fact.kind === 'deleted' ? fact.pod : '',
    );
    this.#isListed = isListed;
  }

  /** Adds the pod's owner and state. */
  placed(sign: ElectionCandidatePod): ElectionCandidatePod {
    const listed = this.#pods.get(sign.pod);
    if (listed !== undefined) return { ...sign, workload: listed.workload, state: listed.state };
    const isRemoved = this.#about(sign.workload).some(({ kind }) => kind === 'gone');
    const isGone = isRemoved || this.#isListed(namespaceOf(sign.pod));
    return {
      ...sign,
      workload: this.#owners.get(sign.workload) ?? sign.workload,
      state: isGone ? 'gone' : 'unknown',
    };
  }

  podsOf(workload: string): readonly PodWithWorkloadAndState[] {
    return this.#byWorkload.get(workload) ?? [];
  }

  nodeOf(pod: string): string {
    return this.#pods.get(pod)?.node ?? '';
  }

  ranBetween(pod: string, fromMs: number, toMs: number): boolean {
    return this.#about(pod).some(
      (fact) => fact.kind === 'running' && fact.fromMs < fromMs && fact.toMs >= toMs,
    );
  }

  knowsEndOf(pod: string): boolean {
    return this.#isListed(namespaceOf(pod)) || this.#about(pod).some(({ kind }) => kind === 'deleted');
  }

  /**
   * Whether the candidate's workload has got another lock since, as when its lock was renamed. False for a pod that still runs and tries to
   * get this lock.
   */
  hasMovedOn(lock: string, { pod, did, atMs, state, isHolder }: ElectionCandidatePod): boolean {
    if (isHolder === true || (state !== 'gone' && did !== 'held')) return false;
    return this.#about(workloadKeyFromPodName(pod) ?? pod).some(
      (fact) =>
        fact.kind === 'holds' &&
        fact.lock !== lock &&
        (fact.atMs > atMs || hasWorkloadMovedToOtherLock(fact, { lock, pod, atMs, vacantMs: null })),
    );
  }

  #about(subject: string): readonly DiagnosisFact[] {
    return this.#facts.get(subject) ?? [];
  }
}
