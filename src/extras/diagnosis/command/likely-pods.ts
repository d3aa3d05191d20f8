/**
 * Ranks pods by how likely their logs explain a missing leader. Logs must be searched because a program that has never acquired its lock
 * leaves no other trace. Pure.
 */
import type { Pod } from '../../../kube-client/objects.ts';
import { containersOf, statusesOf } from '../../../kube-client/pod-reports.ts';
import { parseOptionalTimestampMs } from '../../diagnosis/evidence/pod-facts.ts';
import { guessWorkloadKey, namespacedPodName } from '../../../kube-client/pod-workloads.ts';

/** The current or the previous run of a container. Each run has its own log. */
export interface ContainerRun {
  readonly container: string;
  readonly isPrevious: boolean;
  /** When the run started. Null if it has ended. */
  readonly runsSinceMs: number | null;
}

/** The few fields of a pod that decide whether its log is searched. Whole Pods of a large cluster would be too much to keep. */
export interface PodSketch {
  /** `NAMESPACE/NAME`. */
  readonly key: string;
  readonly namespace: string;
  readonly workload: string;
  readonly runs: readonly ContainerRun[];
  readonly hasElectionSetting: boolean;
  readonly isNamedLikeController: boolean;
  /** Whether the pod has restarted, or is not ready. */
  readonly isUnwell: boolean;
  readonly hasOwnAccount: boolean;
}

/** The pods that hold or have lost a lock, as `NAMESPACE/NAME`, and the namespaces of the locks. */
interface KnownHolders {
  readonly losers: readonly string[];
  readonly holders: readonly string[];
  readonly lockNamespaces: readonly string[];
  /** The namespaces that have a held lock whose holder could not be matched to a pod. */
  readonly unclearNamespaces: readonly string[];
}

export interface LikelyCandidatePod extends PodSketch {
  /** Whether the pod holds a lock, or is in the namespace of a lock whose holder's pod is not known. */
  readonly mayHold: boolean;
  /** Whether any pod of this pod's workload holds a lock, or has lost one. */
  readonly isOfElection: boolean;
}

/** Matches a setting about leader election, but not `selector`, which contains `elect` too. */
const electionWord = /leader|(?<!s)elect/i;
const controllerWord =
  /operator|controller|manager|provisioner|scheduler|autoscaler|ingress|injector|\bcsi\b/;

export function sketchPod(pod: Pod): PodSketch {
  const key = namespacedPodName(pod);
  const containers = containersOf(pod);
  const settings = containers.flatMap(({ command = [], args = [], env = [] }) => [
    ...command,
    ...args,
    ...env.map(({ name = '' }) => name),
  ]);
  const names = [pod.metadata?.name, ...containers.flatMap(({ name, image }) => [name, image])];
  return {
    key,
    namespace: pod.metadata?.namespace ?? '',
    workload: workloadOfPod(key),
    runs: runsOf(pod),
    hasElectionSetting: settings.some((each) => electionWord.test(each) && !each.endsWith('=false')),
    isNamedLikeController: controllerWord.test(names.join(' ')),
    isUnwell: statusesOf(pod).some(({ restartCount = 0, ready }) => restartCount > 0 || ready === false),
    hasOwnAccount: (pod.spec?.serviceAccountName ?? 'default') !== 'default',
  };
}

/** The workload of a pod. It is guessed from the name, because the pod that lost a lock may be gone. */
function workloadOfPod(key: string): string {
  return guessWorkloadKey(key) ?? key;
}

/** The container runs that have a log. While a container waits for its restart, its current log is only the previous one. */
function runsOf(pod: Pod): readonly ContainerRun[] {
  return statusesOf(pod).flatMap(({ name: container = '', state, lastState }) => {
    const runsSinceMs =
      state?.running === undefined ? null : (parseOptionalTimestampMs(state.running.startedAt) ?? 0);
    return [
      ...(lastState?.terminated === undefined ? [] : [{ container, isPrevious: true, runsSinceMs: null }]),
      ...(state?.waiting === undefined ? [{ container, isPrevious: false, runsSinceMs }] : []),
    ];
  });
}

/**
 * LIMIT: the logs of this many pods of a workload with an election are read first, enough for a leader and a standby or two. Its further
 * pods wait until each other workload has had one log read.
 */
const podsOfElection = 3;

/**
 * Sorts pods into the order in which their logs are searched. Pods of one workload mostly log the same, so workloads take turns, after the
 * pods that lost a lock and the first few of each election. Pods without a log are dropped.
 */
export function likelyCandidatesFirst(
  pods: readonly PodSketch[],
  known: KnownHolders,
): readonly LikelyCandidatePod[] {
  const losers = new Set(known.losers);
  const holders = new Set(known.holders);
  const near = new Set(known.lockNamespaces);
  const losing = new Set(known.losers.map(workloadOfPod));
  const holding = new Set(known.holders.map(workloadOfPod));
  /** Strongest first; each sign outweighs all later ones together. */
  const signsOf = (pod: PodSketch): readonly boolean[] => [
    losers.has(pod.key),
    losing.has(pod.workload),
    pod.hasElectionSetting && !holding.has(pod.workload),
    pod.isNamedLikeController && !holding.has(pod.workload),
    holding.has(pod.workload),
    pod.isUnwell,
    holders.has(pod.key),
    pod.hasOwnAccount,
    near.has(pod.namespace),
  ];
  const ranked = pods
    .filter(({ runs }) => runs.length > 0)
    .map((pod) => ({ pod, score: signsOf(pod).reduce((sum, has) => 2 * sum + Number(has), 0) }))
    .sort((a, b) => b.score - a.score);
  const turns = new Map<string, number>();
  return ranked
    .map(({ pod }) => {
      const turn = turns.get(pod.workload) ?? 0;
      turns.set(pod.workload, turn + 1);
      const isOfElection = losing.has(pod.workload) || holding.has(pod.workload);
      const isFirst = losers.has(pod.key) || (isOfElection && turn < podsOfElection);
      const mayHold = holders.has(pod.key) || known.unclearNamespaces.includes(pod.namespace);
      return { pod: { ...pod, isOfElection, mayHold }, round: isFirst ? 0 : turn };
    })
    .sort((a, b) => a.round - b.round)
    .map(({ pod }) => pod);
}
