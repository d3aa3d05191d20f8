/** Reads whether the process of a lock's holder runs, on which the lock's protection and its failover depend. */
import { KubeError } from '../../../kube-client/errors.ts';
import { readPodByName } from '../../../kube-client/pod-reports.ts';
import { describeLock, type LockRef } from '../../../core/lock.ts';
import { releasesEarly, type EffectivePolicy } from '../../../policy/effective.ts';
import type { LockLoader } from './lock-loader.ts';
import { findLegacyKind, lookUpHolderProcess, type LockWithHolderProcess } from './one-lock.ts';
import type { HolderPodClues } from '../snapshot/pods/holder.ts';
import type { PodIndex } from '../snapshot/pods/pod-index.ts';
import type { ClusterReader } from './cluster-reader.ts';
import type { HolderDetails } from '../snapshot/snapshot.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import { holderUnreadMessage } from '../snapshot/limits.ts';

/** LIMIT: the lookup of a deleted pod may take a second. The processes of further holders count as unread. */
const lookupsMax = 30;

/** LIMIT: each takes up to three requests. Whether further locks would be released early is not known. */
const releasesMax = 100;

/**
 * Looks up the holders of live locks for which the list of pods says too little: their pods are missing from it, or are in a namespace that
 * was not listed, or their policy releases early.
 */
export async function readHoldersInDoubt(
  reading: ClusterReader,
  loader: LockLoader,
  store: PolicyStore,
): Promise<ReadonlyMap<string, HolderDetails>> {
  const live = loader.holders().filter(({ isLive }) => isLive);
  const missing = live.filter((each) => isPodMissing(each, loader.pods.index));
  const released = live.filter(
    (each) => releasesEarly(store.effectiveFor(each.lock)) && !missing.includes(each),
  );
  const unread = missing
    .slice(lookupsMax)
    .map(({ lock }) => [describeLock(lock), { process: 'unread' }] as const);
  const reads = [...missing.slice(0, lookupsMax), ...released.slice(0, releasesMax)].map(async ({ lock }) => {
    const found = await lookUpHolderProcess(reading.client, loader.locks, lock, reading.clock.monotonicMs());
    return [
      describeLock(lock),
      await readHolderDetails(reading, lock, found, store.effectiveFor(lock)),
    ] as const;
  });
  return new Map<string, HolderDetails>([...unread, ...(await Promise.all(reads))]);
}

function isPodMissing(holder: HolderPodClues, index: PodIndex): boolean {
  const pod = holder.judged && index.resolve(holder);
  return pod !== null && (pod.state === 'gone' || !index.isListed(pod.namespace));
}

/** Reads what protection and failover depend on for one holder: its process, and its older lock of the same name. */
export async function readHolderDetails(
  reading: ClusterReader,
  lock: LockRef,
  found: LockWithHolderProcess,
  effective: EffectivePolicy | null,
): Promise<HolderDetails> {
  const { state, holderReport: report = null } = found;
  const action = effective?.deadHolder.action ?? 'Wait';
  const [process, olderKind] = await Promise.all([
    processForReplicas(reading, found),
    action === 'Wait' ? null : findLegacyKind(reading.client, lock, state),
  ]);
  return { process, report, olderKind };
}

/** The state of the holder's process as the replicas would see it. */
async function processForReplicas(
  reading: ClusterReader,
  { holderPod: pod, holderProcess }: LockWithHolderProcess,
): Promise<HolderDetails['process']> {
  if (pod === null) return 'running';
  if (holderProcess !== 'unknown') return holderProcess;
  // The process may be unknown only because this user cannot read the pod.
  const read = await reading.settle(holderUnreadMessage, readPodByName(reading.client, pod));
  return read instanceof KubeError ? 'unread' : 'unknown';
}
