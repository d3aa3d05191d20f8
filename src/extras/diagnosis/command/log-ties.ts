/**
 * Lets a pod's log count for a lock only if something ties the pod to that lock in this cluster. A log names its lock, but not its cluster,
 * and the pods of a virtual cluster or a hosted control plane elect in another API server under the same names.
 */
import { parseLockRef } from '../../../core/lock.ts';
import { isCandidateFact, type DiagnosisEvidence } from '../../diagnosis/evidence/evidence.ts';
import { withPodsCorrected } from '../../diagnosis/evidence/known-pods.ts';
import { isLockNameIncomplete, withLocksCompleted } from '../../diagnosis/evidence/lock-names.ts';
import type { ClusterReader } from '../../../inspect/cluster/reading/cluster-reader.ts';
import type { LockHistoryStore } from '../../../inspect/locks/lock-store.ts';
import type { Pod } from '../../../kube-client/objects.ts';
import { countWithNoun } from '../../../text/print/words.ts';
import { forEachConcurrently } from './for-each.ts';
import { accountOf, isStaticPod, mayUpdateLock, mountsNoToken, usesOwnKubeconfig } from './pod-access.ts';
import { guessWorkloadKey } from '../../../kube-client/pod-workloads.ts';

/** What has been read from the cluster. Pods are named `NAMESPACE/NAME`. */
interface Cluster {
  readonly reading: Pick<ClusterReader, 'client'>;
  readonly locks: LockHistoryStore;
  readonly pods: ReadonlyMap<string, Pod>;
  /** The holder's pod of each diagnosed lock. */
  readonly presentPods: ReadonlyMap<string, string | null>;
}

/** A loss, an acquisition, or a candidate's attempt. */
interface Mention {
  readonly lock: string;
  readonly pod: string | null;
  readonly process?: string | null | undefined;
  readonly message?: string;
}

/** What one pod has logged about one lock. */
interface Claim {
  readonly lock: string;
  readonly pod: string;
  /** Its parts of the evidence. */
  readonly mentions: readonly Mention[];
}

/** Removes what pods have logged about locks to which nothing ties them. Resolves to a caveat that says so. */
export async function dropUntiedLogs(
  evidence: DiagnosisEvidence,
  cluster: Cluster,
): Promise<readonly string[]> {
  const recorded = recordedWorkloads(evidence, cluster);
  const doubtful = claimsIn(evidence).filter((claim) => !recorded.has(workloadAtLock(claim)));
  const tied = new Set<Claim>();
  await forEachConcurrently(doubtful, async (claim) => {
    if (await isTied(claim, cluster)) tied.add(claim);
  });
  const untied = doubtful.filter((claim) => !tied.has(claim));
  removeClaims(evidence, untied);
  return describeUntied(untied);
}

/** The workloads that the cluster itself shows at a lock: in the lock, in Events, or in lockwarden's records. */
function recordedWorkloads(evidence: DiagnosisEvidence, { presentPods }: Cluster): ReadonlySet<string> {
  const records = mentionsIn(withPodsCorrected(evidence)).filter((each) => !isFromPodLog(each));
  const holders = [...presentPods].map(([lock, pod]) => ({ lock, pod }));
  return new Set([...records, ...holders].map(workloadAtLock));
}

/** Groups the logs' mentions by lock and pod. A partial name counts as the lock that the diagnosis would take it for. */
function claimsIn(evidence: DiagnosisEvidence): readonly Claim[] {
  const completed = mentionsIn(withLocksCompleted(evidence));
  const named = mentionsIn(evidence)
    .map((mention, index) => ({
      mention,
      lock: completed[index]?.lock ?? mention.lock,
      pod: mention.pod ?? '',
    }))
    .filter(({ mention, lock }) => isFromPodLog(mention) && !isLockNameIncomplete(lock));
  return [...Map.groupBy(named, ({ lock, pod }) => `${lock} ${pod}`).values()].flatMap((group) =>
    group.slice(0, 1).map(({ lock, pod }) => ({ lock, pod, mentions: group.map(({ mention }) => mention) })),
  );
}

/** Whether a pod that no record shows at the lock asks this cluster for it. */
async function isTied({ lock, pod: key, mentions }: Claim, cluster: Cluster): Promise<boolean> {
  const pod = cluster.pods.get(key);
  if (pod === undefined) return false;
  const ref = parseLockRef(lock);
  // Only the API server that has issued the pod's token knows its ServiceAccount.
  const isNamedInError = mentions.some(({ message }) => message?.includes(accountOf(pod).user) === true);
  if (isNamedInError || isStaticPod(pod)) return true;
  if (usesOwnKubeconfig(pod)) return false;
  if (pod.metadata?.namespace === ref.namespace) return true;
  const mayUpdate = await mayUpdateLock(cluster.reading.client, pod, ref);
  // Without an answer, the log may still explain why a lock was never created. It must not count against one that exists.
  return mayUpdate ?? (cluster.locks.get(ref)?.last == null && !mountsNoToken(pod));
}

/** Also removes the faults of a control plane that those pods have logged, because it may be another cluster's too. */
function removeClaims(evidence: DiagnosisEvidence, claims: readonly Claim[]): void {
  const mentions = new Set<object>(claims.flatMap((claim) => claim.mentions));
  const pods = new Set<string | null>(claims.map(({ pod }) => pod));
  const pairs = new Set(claims.map(({ lock, pod }) => `${lock} ${pod}`));
  remove(evidence.acquisitions, (each) => mentions.has(each));
  remove(evidence.losses, (each) => mentions.has(each));
  remove(evidence.facts, (each) => mentions.has(each) || (each.kind === 'sign' && pods.has(each.pod)));
  remove(evidence.lockouts ?? [], ({ lock, candidate }) => pairs.has(`${lock} ${candidate ?? ''}`));
}

function describeUntied(claims: readonly Claim[]): readonly string[] {
  const [first] = claims;
  if (first === undefined) return [];
  const pods = countWithNoun(new Set(claims.map(({ pod }) => pod)).size, 'pod');
  return [
    `the logs of ${pods} were not counted, because they may be about the locks of another cluster: for example, nothing ties ${first.pod} to ${first.lock} in this one`,
  ];
}

function mentionsIn({ losses, acquisitions, facts }: DiagnosisEvidence): readonly Mention[] {
  return [...losses, ...acquisitions, ...facts.filter(isCandidateFact)];
}

/** Whether it comes from a log that was read from the cluster. The user vouches for a file. */
function isFromPodLog({ pod, process }: Mention): boolean {
  return pod !== null && process === pod;
}

function workloadAtLock({ lock, pod }: Mention): string {
  return `${lock} ${guessWorkloadKey(pod) ?? pod ?? ''}`;
}

function remove<Item>(items: Item[], isRemoved: (item: Item) => boolean): void {
  for (const item of items.splice(0)) if (!isRemoved(item)) items.push(item);
}
