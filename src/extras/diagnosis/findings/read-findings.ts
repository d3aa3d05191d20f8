/** Reads Events, pods and other webhooks, to find the problems of locks that the lock objects alone do not show. */
import { KubeError, resultOrKubeError } from '../../../kube-client/errors.ts';
import type { LockLoader } from '../../../inspect/cluster/reading/lock-loader.ts';
import { readWebhookConfiguration } from '../../../inspect/cluster/reading/read-webhook.ts';
import type { ClusterReader } from '../../../inspect/cluster/reading/cluster-reader.ts';
import { noFindingEvidence, type FindingEvidence } from '../../../inspect/cluster/snapshot/snapshot.ts';
import { diagnoseBriefly, type RecentLosses } from './brief-diagnosis.ts';
import { readElectionRisks } from './hazards.ts';
import { readSharedIdentities } from './lock-events.ts';
import type { LoadedPolicies } from '../../../inspect/cluster/snapshot/loaded-policies.ts';
import { hasLeaderlessLock } from '../../../inspect/cluster/reading/leaderless.ts';

/**
 * Reads the evidence for the findings of all locks.
 *
 * @param isThorough whether to look for restarts and risks too. Otherwise it only tells abandoned locks from outages and looks for shared
 * identities, which takes one request while all locks have leaders.
 * @param known from a command that has gathered the evidence already
 */
export async function readFindingEvidence(
  reading: ClusterReader,
  loader: LockLoader,
  policies: LoadedPolicies,
  { isThorough }: { readonly isThorough: boolean },
  known?: RecentLosses,
): Promise<FindingEvidence> {
  const isNeeded = isThorough || hasLeaderlessLock(reading, loader);
  const brief = known ?? (isNeeded ? await diagnoseBriefly(reading, loader) : null);
  const risks =
    isThorough && brief !== null ? await readElectionRisks(reading, loader, policies, brief.evidence) : null;
  // Only replicas record Events about shared identities.
  const mayShare = loader.locks.size > 0 && (await readIsRegistered(reading)) !== false;
  const unread = 'shared identities were not checked';
  const shared = mayShare
    ? await reading.attempt(unread, readSharedIdentities(reading, loader.now().min))
    : null;
  return {
    ...noFindingEvidence,
    ...(brief && { diagnosed: brief.diagnosed, abandoned: brief.abandoned }),
    hazards: Map.groupBy([...(risks?.hazards ?? []), ...(shared ?? [])], ({ lock }) => lock),
    blindSpots: risks?.blindSpots ?? [],
    limits: reading.takeLimits(),
  };
}

/** Whether lockwarden's webhook configuration exists. Null if it cannot be read. */
export async function readIsRegistered({ client, ownNamespace }: ClusterReader): Promise<boolean | null> {
  const configuration = await resultOrKubeError(readWebhookConfiguration(client, ownNamespace));
  return configuration instanceof KubeError ? null : configuration !== null;
}
