/** Reads the ConfigMap `lockwarden-summary`, in which replicas save violations and lost leaders, so that these outlast the pods' logs. */
import type { KubeClient } from '../../kube-client/client.ts';
import { nullOnErrorKind } from '../../kube-client/errors.ts';
import { sendObjectRequest } from '../../kube-client/requests.ts';
import { leaseRecordFromSpec } from '../../election/record.ts';
import {
  clipPeriods,
  type CoverageGap,
  type TimeCoverage,
  type TimePeriod,
} from '../../features/summary/coverage.ts';
import * as stored from '../../features/summary/summary.ts';
import { summaryConfigMapName } from '../../webhook/replica/names.ts';
import { heartbeatLocation, readIfPermitted } from '../cluster/reading/installation.ts';
import { listReplicaPods, type ReadScope } from '../cluster/reading/read.ts';
import { coverageOfCluster, presentOutageOf } from './coverage.ts';
import { savedViolationsIn } from '../../features/summary/saved.ts';
import { loggedLockName } from '../../webhook/log/record.ts';
import type { LoggedViolation } from './entry.ts';
import { freesLock, mayShowCulprit, userWhoFreedLock } from './freeings.ts';
import { totalsOfSummary } from './totals.ts';
import { readLogPeriods, replicaPodOf } from './pod-logs.ts';
import { parseLossWithFacts, type LossWithFacts } from '../../symptoms/loss-record.ts';

type Summary = stored.ActivitySummary;

interface Outcome {
  readonly isFound: boolean;
  readonly caveats: readonly string[];
}

export const noSummary = { summary: stored.emptySummary(), isFound: false, caveats: [] };

/**
 * Reads the summary. A missing, damaged or forbidden one counts as empty.
 *
 * @throws KubeError
 */
export async function readSummary(
  client: KubeClient,
  namespace: string,
): Promise<Outcome & { summary: Summary }> {
  const read = await readIfPermitted(client, stored.summaryConfigMapRef(namespace));
  if (read.kind === 'missing') return noSummary;
  const summary = read.kind === 'found' && stored.parseSummary(read.object);
  if (summary) return { summary, isFound: true, caveats: [] };
  const why = read.kind === 'unread' ? read.why : `the ConfigMap ${summaryConfigMapName} is damaged`;
  return { ...noSummary, caveats: [`the records of earlier pods were not read: ${why}`] };
}

interface StoredLosses extends Outcome {
  readonly observed: readonly LossWithFacts[];
  /** The violations for which `mayShowCulprit` holds. */
  readonly freeings: readonly LoggedViolation[];
  readonly coverage: TimeCoverage;
  /** The parts of the period in which replicas did not watch ConfigMap and Endpoints locks. */
  readonly leasesOnly: readonly TimePeriod[];
}

/**
 * Reads the latest losses of each lock from the summary, for a command that also reads the replicas' logs, which may report the same ones.
 *
 * @throws KubeError
 */
export async function readStoredLockLosses(
  { client, namespace, ownNamespace }: Omit<ReadScope, 'clock'>,
  { fromMs, toMs: nowMs }: TimePeriod,
): Promise<StoredLosses> {
  const { summary, ...outcome } = await readSummary(client, ownNamespace);
  const pods = (await listReplicaPods(client, ownNamespace).catch(nullOnErrorKind('forbidden'))) ?? [];
  const logs = await Promise.all(
    pods.map((pod) => readLogPeriods(client, replicaPodOf(pod, ownNamespace), { withPrevious: true })),
  );
  const violations = totalsOfSummary(savedViolationsIn(summary, { namespace: null, sinceMs: null }));
  return {
    ...outcome,
    observed: lossesIn(summary, violations),
    freeings: violations.filter(mayShowCulprit),
    coverage: coverageOfCluster({ summary, logs }, { fromMs, nowMs, namespace, of: 'incidents' }),
    leasesOnly: clipPeriods({ fromMs, toMs: nowMs }, stored.leasesOnlyPeriodsIn(summary)),
  };
}

/** The stored losses. If one does not say who freed its lock, the summary's violations may. */
function lossesIn(summary: Summary, violations: readonly LoggedViolation[]): readonly LossWithFacts[] {
  const freeings = Map.groupBy(violations.filter(freesLock), ({ record }) => loggedLockName(record));
  const stored = summary.incidents.flatMap(({ observed }) => parseLossWithFacts(observed) ?? []);
  return stored.map(({ loss, facts }) => {
    const { lock, holder, releaser, releasedMs } = loss;
    if (releaser === null || releasedMs === null) return { loss, facts };
    const term = { holder, fromMs: releasedMs, toMs: releasedMs };
    const freedBy = loss.freedBy ?? userWhoFreedLock(term, freeings.get(lock) ?? []);
    return { loss: freedBy === null ? loss : { ...loss, freedBy }, facts };
  });
}

/**
 * Reads an ongoing outage from the heartbeat, because replicas that are stalled or cut off can neither save nor log it.
 * Empty if the heartbeat may not be read. @throws KubeError
 */
export async function readPresentOutage(
  client: KubeClient,
  namespace: string,
  summary: Summary,
): Promise<readonly CoverageGap[]> {
  const answer = await sendObjectRequest(client, heartbeatLocation(namespace), { method: 'GET' }).catch(
    nullOnErrorKind('not-found', 'forbidden'),
  );
  if (answer?.dateMs == null) return [];
  return presentOutageOf(leaseRecordFromSpec(answer.object.spec), answer.dateMs, summary);
}
