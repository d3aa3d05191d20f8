/** Gathers the facts that tell an abandoned lock from an outage: which locks each workload holds, and which pods could take a lock. */
import type { KubeClient } from '../../../kube-client/client.ts';
import { get } from '../../../kube-client/requests.ts';
import { workloadResources } from '../../../kube-client/workload-resources.ts';
import { workloadOf } from '../../../core/holder/pod-names.ts';
import { holdsFactFromState } from '../evidence/workloads.ts';
import type { LockLoader } from '../../../inspect/cluster/reading/lock-loader.ts';
import { currentHolderOf } from '../../../inspect/cluster/snapshot/pods/holder.ts';
import { candidatesFact, isHeir } from '../candidates/heirs.ts';
import { readRecentLockouts } from '../../../inspect/cluster/reading/lockouts.ts';
import type { ReadScope } from '../../../inspect/cluster/reading/read.ts';
import { isLongVacant, rejectedCandidateFact } from '../candidates/demand.ts';
import { readPodByName } from '../../../kube-client/pod-reports.ts';
import { namedHolderClues } from '../../../inspect/cluster/reading/holder-pods.ts';
import { nullOnKubeError } from '../../../kube-client/errors.ts';
import type { DiagnosisFact, LockLoss } from '../../../symptoms/loss.ts';
import { workloadKey, guessWorkloadKey } from '../../../kube-client/pod-workloads.ts';

/** LIMIT: all requests are sent at once. The most recently lost locks come first. */
const readsMax = 30;

/**
 * Adds facts on whether any pod still wants each lock that has no leader, and on which pods hold the other locks.
 *
 * @throws KubeError if lockouts cannot be read, or, after adding all other facts, if a workload cannot
 */
export async function addCandidateFacts(
  facts: DiagnosisFact[],
  scope: ReadScope,
  loader: LockLoader,
  losses: readonly LockLoss[],
): Promise<void> {
  const { client } = scope;
  const { index, workloads, error } = loader.pods;
  const vacancies = losses.filter(({ next, vacantMs }) => next === null && vacantMs !== null);
  // This comes first: without the facts below, no lock counts as abandoned.
  const lockouts = vacancies.length === 0 ? [] : await readRecentLockouts(scope, loader.now().min);
  for (const lockout of lockouts) facts.push(rejectedCandidateFact(lockout));
  const areCandidatesListed = ({ pod, holder }: LockLoss): boolean => {
    // A free lock without a known former holder may as well be in use as a mutex.
    if (pod === null) return holder !== null && error === null;
    return index.isListed(pod.split('/')[0] ?? '');
  };
  const byWorkload = Map.groupBy(workloads?.all() ?? [], ({ pod }) => guessWorkloadKey(pod) ?? pod);
  const reads = vacancies
    .filter((loss) => workloads !== null && areCandidatesListed(loss))
    .sort((a, b) => Number(b.pod !== null) - Number(a.pod !== null) || b.atMs - a.atMs)
    .map(async (loss, rank) => {
      if (loss.pod === null)
        return candidatesFact(loss, isLongVacant(loss) ? 0 : namesakesOf(loss, loader), null);
      const pods = byWorkload.get(guessWorkloadKey(loss.pod) ?? loss.pod) ?? [];
      if (pods.length === 0 && rank < readsMax) return readWorkload(client, loss);
      const [first, ...others] = pods.filter(({ pod }) => isHeir(pod, loss));
      if (first === undefined) return candidatesFact(loss, 0, null);
      const only =
        others.length === 0 && rank < readsMax ? await nullOnKubeError(readPodByName(client, first)) : null;
      return candidatesFact(loss, 1 + others.length, only);
    });
  for (const fact of holdings(loader)) facts.push(fact);
  for (const read of await Promise.allSettled(reads)) if (read.status === 'fulfilled') facts.push(read.value);
  await Promise.all(reads); // Throws the error of a failed read, now that the other facts are added.
}

/** Counts the pods that are named like the holder's program, because an identity may name a node or nothing. */
function namesakesOf({ lock, holder, atMs }: LockLoss, loader: LockLoader): number {
  const clues = namedHolderClues(loader.locks, { lock, identity: holder ?? '', heldMs: atMs }, loader.now());
  return loader.pods.index.ofProgram(clues).length;
}

/** Which running pod holds each live lock, from which a diagnosis sees that a workload has changed locks. */
function holdings(loader: LockLoader): readonly DiagnosisFact[] {
  const { index } = loader.pods;
  const now = loader.now();
  return [...loader.locks.all()].flatMap((history) => {
    const holder = currentHolderOf(history, now);
    const pod = holder?.isLive === true ? index.resolve(holder) : null;
    if (pod?.state !== 'runs' || history.last === null || history.record?.leaseDurationMs == null) return [];
    return holdsFactFromState(history.lock, history.last.state, `${pod.namespace}/${pod.name}`);
  });
}

/**
 * Reads the workload of a lost holder, to learn how many candidates it wants. A workload without pods still wants to lead if it merely
 * fails to create them.
 *
 * @throws KubeError
 */
async function readWorkload(client: KubeClient, loss: LockLoss): Promise<DiagnosisFact> {
  const [namespace = '', pod = ''] = loss.pod?.split('/') ?? [];
  const workload = workloadOf(pod);
  if (workload === null) return candidatesFact(loss, 0, null);
  const object = await get(client, {
    ...workloadResources[workload.kind],
    namespace,
    name: workload.name,
  });
  const replicas = object?.spec?.replicas;
  if (replicas === 0)
    return { kind: 'gone', isScaledDown: true, workload: workloadKey(namespace, workload), atMs: loss.atMs };
  return candidatesFact(loss, object === null ? 0 : (replicas ?? 1), null);
}
