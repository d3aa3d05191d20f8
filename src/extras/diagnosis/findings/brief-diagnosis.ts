/**
 * Finds out quickly why locks have lost their leaders, for the commands that list locks. It reads no logs, mainly Events and the pods of
 * locks that have no leader or a new one. Unreadable ones are skipped silently, because diagnosis is not those commands' main job.
 */
import type { Pod } from '../../../kube-client/objects.ts';
import { readPodByName } from '../../../kube-client/pod-reports.ts';
import { coreEvents } from '../../../kube-client/resources.ts';
import { describeLock } from '../../../core/lock.ts';
import { addLockEvidence } from '../evidence/elections.ts';
import { addEventEvidence } from './event-facts.ts';
import { emptyEvidence, type DiagnosisEvidence } from '../evidence/evidence.ts';
import { diagnoseLockLosses, type LockLossIncident } from '../incidents/incident.ts';
import { withPodsCorrected } from '../evidence/known-pods.ts';
import { mergeLosses } from '../evidence/merge.ts';
import { factsFromNodeLease, lifecycleFactsOfPod, guessHolderPod } from '../evidence/pod-facts.ts';
import { describeHolderRestarts } from './restarts.ts';
import type { LockLoader } from '../../../inspect/cluster/reading/lock-loader.ts';
import { currentHolderOf } from '../../../inspect/cluster/snapshot/pods/holder.ts';
import { addCandidateFacts } from './workload-facts.ts';
import { forEachListed, readNodeLease, type ReadScope } from '../../../inspect/cluster/reading/read.ts';
import type { ClusterReader } from '../../../inspect/cluster/reading/cluster-reader.ts';
import type { FindingEvidence } from '../../../inspect/cluster/snapshot/snapshot.ts';
import { knownTerms } from './candidate-hazards.ts';
import { nullOnKubeError } from '../../../kube-client/errors.ts';
import { mayBeElectionLock } from '../../../policy/election-locks.ts';
import { demandUnknownMessage } from '../../../inspect/cluster/snapshot/limits.ts';

export interface RecentLosses extends Pick<FindingEvidence, 'diagnosed' | 'abandoned'> {
  /** The recent losses, without orderly handovers, and without old locks that a program has left behind. */
  readonly incidents: readonly LockLossIncident[];
  readonly evidence: DiagnosisEvidence;
}

/** LIMIT: as long as Kubernetes keeps Events. */
const recentMs = 3_600_000;
/** LIMIT: each pod takes two requests, all sent at once. `diagnose` reads more. */
const podsMax = 30;

/** Diagnoses the losses of the last `agoMs`, and those that are still open. */
export async function diagnoseBriefly(
  reading: ClusterReader,
  loader: LockLoader,
  agoMs = recentMs,
): Promise<RecentLosses> {
  const { client, namespace, ownNamespace } = reading;
  const { locks, pods: holderPods } = loader;
  const now = loader.now();
  const nowMs = now.min;
  const evidence = { ...emptyEvidence(), findPod: holderPods.finder(locks, now) };
  const holders = new Map<string, string | null>();
  for (const history of locks.all()) {
    const { lock, last, record } = history;
    if (last === null || !mayBeElectionLock(lock, ownNamespace)) continue;
    addLockEvidence(evidence, lock, last.state, nowMs);
    const key = describeLock(lock);
    const holder = currentHolderOf(history, now);
    const pod = holder && holderPods.index.resolve(holder);
    // A pod that is not listed may have finished, so guess its name and fetch it later. The guess is reported only if that pod exists.
    holders.set(
      key,
      pod === null ? guessHolderPod(key, record?.holder ?? '') : `${pod.namespace}/${pod.name}`,
    );
  }
  addReleasers(evidence, loader, holders);
  const events = { ...coreEvents, namespace, fieldSelector: 'involvedObject.kind=Lease' };
  await nullOnKubeError(forEachListed(client, events, ({ object }) => addEventEvidence(evidence, object)));

  const losses = mergeLosses(withPodsCorrected(evidence)).filter(
    ({ lock, next }) => holders.has(lock) && (next?.atMs ?? nowMs) > nowMs - agoMs,
  );
  const newestFirst = losses.toSorted((a, b) => b.atMs - a.atMs);
  const wanted = new Set(
    newestFirst
      .flatMap(({ lock, pod, holder }) => [
        pod ?? guessHolderPod(lock, holder ?? ''),
        holders.get(lock) ?? null,
      ])
      .filter((each) => each !== null),
  );
  const read = async (key: string) =>
    [key, await nullOnKubeError(readPod(reading, key, evidence, nowMs))] as const;
  const pods = new Map(await Promise.all([...wanted].slice(0, podsMax).map(read)));
  await reading.attempt(demandUnknownMessage, addCandidateFacts(evidence.facts, reading, loader, losses));
  return summarizeLosses(evidence, holders, pods, nowMs, agoMs);
}

/**
 * Adds the last known holder of each free lock to the evidence. A released lock does not say who held it, but the replicas may have
 * recorded that.
 */
export function addReleasers(
  evidence: DiagnosisEvidence,
  loader: LockLoader,
  locks: ReadonlyMap<string, unknown>,
): void {
  for (const history of loader.locks.all())
    if (history.record?.holder == null && locks.has(describeLock(history.lock)))
      evidence.acquisitions.push(...knownTerms(history, loader).slice(-1));
}

/**
 * Diagnoses the evidence, and keeps the losses that are recent or still open.
 *
 * @param holders for each lock to report, its holder's key in `pods`
 */
export function summarizeLosses(
  evidence: DiagnosisEvidence,
  holders: ReadonlyMap<string, string | null>,
  pods: ReadonlyMap<string, Pod | null>,
  nowMs: number,
  agoMs = recentMs,
): RecentLosses {
  const diagnosis = diagnoseLockLosses(evidence);
  const incidents = diagnosis.incidents.filter(
    ({ lock, cause, time, ledAgain, ongoing, pod }) =>
      holders.has(lock) &&
      cause !== 'Released' &&
      (Date.parse(ledAgain ?? time) >= nowMs - agoMs || (ongoing && pods.get(pod ?? '') != null)),
  );
  const diagnosed = [...Map.groupBy(incidents, ({ lock }) => lock)].map(([lock, ofLock]) => {
    const restarts = describeHolderRestarts(pods.get(holders.get(lock) ?? '') ?? null, ofLock, nowMs);
    return [lock, { open: ofLock.filter(({ ongoing }) => ongoing), restarts }] as const;
  });
  return { incidents, evidence, diagnosed: new Map(diagnosed), abandoned: diagnosis.whyAbandoned };
}

async function readPod(
  { client }: ReadScope,
  key: string,
  { facts }: DiagnosisEvidence,
  nowMs: number,
): Promise<Pod | null> {
  const [namespace = '', name = ''] = key.split('/');
  const pod = await readPodByName(client, { namespace, name });
  if (pod === null) return null;
  const lease = await nullOnKubeError(readNodeLease(client, pod));
  facts.push(...lifecycleFactsOfPod(pod, nowMs), ...factsFromNodeLease(key, lease, nowMs));
  return pod;
}
