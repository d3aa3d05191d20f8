/** Orders pods by how likely their logs explain a missing leader. A program that has never got its lock shows nowhere else. Pure. */
import type { Pod } from '../../../api-server/objects.ts';
import { workloadKeyFromPodName } from '../../../reports/diagnosis/abandoned.ts';
import { parseOptionalTimestampMs, namespacedPodName } from '../../../reports/diagnosis/pod-facts.ts';

/** One run of a container, which has a log of its own. */
export interface ContainerRun {
  readonly container: string;
  readonly isPrevious: boolean;
  /** When the container started. Null unless it still runs. */
  readonly runsSinceMs: number | null;
}

/** All that is kept of a pod, because a cluster may have very many. */
export interface PodSummaryForLogSearch {
  /** `NAMESPACE/NAME` */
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

/** What the locks show about pods, which are named `NAMESPACE/NAME`. */
export interface CurrentAndFormerHolderPods {
  readonly losers: readonly string[];
  readonly holders: readonly string[];
  readonly lockNamespaces: readonly string[];
  /** The namespaces with a lock whose holder names no pod. */
  readonly unclearNamespaces: readonly string[];
}

export interface LikelyCandidatePod extends PodSummaryForLogSearch {
  readonly mayHold: boolean;
  /** A pod of its workload holds a lock, or has lost one. */
  readonly isOfElection: boolean;
}

/** Matches names about an election, but not `selector`, which contains `elect` too. */
const electionWord = /leader|(?<!s)elect/i;
const controllerWord =
  /operator|controller|manager|provisioner|scheduler|autoscaler|ingress|injector|\bcsi\b/;

export function summarizePodForLogSearch(pod: Pod): PodSummaryForLogSearch {
  const key = namespacedPodName(pod);
  const { containers = [], serviceAccountName = 'default' } = pod.spec ?? {};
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
    isUnwell: (pod.status?.containerStatuses ?? []).some(
      ({ restartCount = 0, ready }) => restartCount > 0 || ready === false,
    ),
    hasOwnAccount: serviceAccountName !== 'default',
  };
}

/** The workload of a pod, judged by the pod's name, because the pod that lost a lock may be gone. */
function workloadOfPod(key: string): string {
  return workloadKeyFromPodName(key) ?? key;
}

/** While a container waits for its restart, its current log is the previous one. */
function runsOf({ status }: Pod): readonly ContainerRun[] {
  return (status?.containerStatuses ?? []).flatMap(({ name: container = '', state, lastState }) => {
    const runsSinceMs =
      state?.running === undefined ? null : (parseOptionalTimestampMs(state.running.startedAt) ?? 0);
    return [
      ...(lastState?.terminated === undefined ? [] : [{ container, isPrevious: true, runsSinceMs: null }]),
      ...(state?.waiting === undefined ? [{ container, isPrevious: false, runsSinceMs }] : []),
    ];
  });
}

/** LIMIT: an election has a leader and a standby or two. The further pods of a large workload wait until each workload has had its turn. */
const podsOfElection = 3;

/** The pods that have a log, the most likely first. Replicas mostly log the same, so each workload gets one turn before any gets a second. */
export function likelyCandidatesFirst(
  pods: readonly PodSummaryForLogSearch[],
  known: CurrentAndFormerHolderPods,
): readonly LikelyCandidatePod[] {
  const [losers, holders, near] = [
    new Set(known.losers),
    new Set(known.holders),
    new Set(known.lockNamespaces),
  ];
  const [losing, holding] = [
    new Set(known.losers.map(workloadOfPod)),
    new Set(known.holders.map(workloadOfPod)),
  ];
  /** Each sign outweighs all later ones together. A setting or a name is suspect only if the workload has no lock to show for it. */
  const signsOf = (pod: PodSummaryForLogSearch): readonly boolean[] => [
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
