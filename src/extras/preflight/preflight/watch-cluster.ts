/** Watches a cluster's locks, so that `lockwarden preflight` can say which writes would be rejected. It writes nothing. */
import { describeLock, type LockRef } from '../../../core/lock.ts';
import { monotonicMs } from '../../../core/time/time.ts';
import { gapsPerAnalysis } from '../../../symptoms/renewal-series.ts';
import { enforcementLabel } from '../../../policy/built-in.ts';
import { countWithNoun } from '../../../text/print/words.ts';
import { checkerCaveats } from '../past-writes/caveats.ts';
import { PastWriteChecker } from '../past-writes/past-write-checker.ts';
import { electionRiskFindings } from '../../../inspect/locks/lock-findings.ts';
import { preflightReport, withInstallation, type PreflightReport } from './preflight-report.ts';
import { describeUnreadData, type UnreadData } from '../../../inspect/cluster/snapshot/limits.ts';
import { LockLoader } from '../../../inspect/cluster/reading/lock-loader.ts';
import { LockStoreWatches } from '../../../inspect/cluster/reading/lock-watches.ts';
import { loadPolicies, requirePolicies } from '../../../inspect/cluster/reading/policies.ts';
import type { ReadScope } from '../../../inspect/cluster/reading/read.ts';
import { ClusterReader } from '../../../inspect/cluster/reading/cluster-reader.ts';
import { diagnoseBriefly } from '../../diagnosis/findings/brief-diagnosis.ts';
import { readElectionRisks } from '../../diagnosis/findings/hazards.ts';
import { readIsRegistered } from '../../diagnosis/findings/read-findings.ts';
import { leasesOnlyComponent } from '../../../policy/leases-only.ts';
import { policiesUnreadMessage } from '../../../inspect/cluster/snapshot/loaded-policies.ts';
import { nullOnKubeError } from '../../../kube-client/errors.ts';
import { mayBeElectionLock } from '../../../policy/election-locks.ts';

const caveatOfWatch =
  'a watch shows what was stored: not who wrote it, nor what was rejected, nor a write that changed nothing. So releases, renewals and deletions by the wrong pod are not found; an audit log (--audit-log) shows them';

const kindsUnknown = `whether ConfigMap and Endpoints locks are checked is not known: the component ${leasesOnlyComponent} excludes them, and you may not read the webhook configuration, which shows that`;

export interface PreflightWatchReport extends PreflightReport {
  /** Whether the webhook is registered already; null if that could not be read. */
  readonly isInstalled: boolean | null;
}

/**
 * Watches the locks and builds the report. `watching` is called at the start, and the watch ends when its promise resolves.
 *
 * @throws KubeError if the cluster cannot be watched
 */
export async function preflightFromWatch(
  scope: ReadScope,
  watching: (history: PastWriteChecker) => Promise<unknown>,
): Promise<{ readonly report: PreflightWatchReport; readonly limits: readonly UnreadData[] }> {
  const { client, clock, namespace, ownNamespace } = scope;
  const startMs = clock.monotonicMs();
  const before = await ClusterReader.begin(scope);
  const policies = requirePolicies(await loadPolicies(before));
  const { store } = policies;
  // Check as if the cluster enforced, or an audit-only installation would hide every theft.
  store.putNamespace(ownNamespace, { ...store.labelsOf(ownNamespace), [enforcementLabel]: 'Deny' });
  const history = new PastWriteChecker({ namespace, ownNamespace, store });
  const loader = new LockLoader(before, history.locks);
  const watches = new LockStoreWatches(scope, history);
  try {
    await Promise.race([watches.failed, watching(history)]);
    for (const kind of watches.currentAt(monotonicMs(Infinity))) loader.seenAt[kind] = clock.monotonicMs();
  } finally {
    await watches.stop();
  }
  const watchedMs = Math.round(clock.monotonicMs() - startMs);

  // If a new pass of reads fails, reuse the earlier reader, so that one error does not lose a long watch's report.
  const reading = (await nullOnKubeError(ClusterReader.begin(scope))) ?? before;
  for (const sentence of [caveatOfWatch, ...watches.gaps, ...checkerCaveats(history)]) reading.note(sentence);
  if (history.locks.size === 0) await reading.noteMissingNamespace();
  for (const error of policies.errors) reading.note(policiesUnreadMessage, error);
  // The shared facts may be unreadable without harm, because the holders' identities name most pods.
  await nullOnKubeError(loader.addFacts(reading));
  await loader.findPods(reading);
  const { incidents, abandoned, evidence } = await diagnoseBriefly(reading, loader, watchedMs);
  const { hazards } = await readElectionRisks(reading, loader, policies, evidence);
  for (const sentence of shortWatchCaveats(history)) reading.note(sentence);
  const mayBeExcluded = (lock: LockRef): boolean =>
    policies.mayBeLeasesOnly === true && lock.kind !== 'Lease' && store.effectiveFor(lock) !== null;
  if ([...history.locks.all()].some(({ lock }) => mayBeExcluded(lock))) reading.note(kindsUnknown);
  const limits = [...reading.takeLimits(), ...watches.limits];

  const source = {
    kind: 'watch',
    server: client.server,
    namespace,
    watchedMs,
    kinds: watches.kinds,
  } as const;
  const report = preflightReport(history, source, limits.map(describeUnreadData));
  // Events about near misses may be from before the period that the report covers.
  const current = Map.groupBy(
    hazards.filter(({ code }) => code !== 'near-miss'),
    ({ lock }) => lock,
  );
  const locks = report.locks.map((checked) => {
    const lock = { ...checked, ...(mayBeExcluded(checked) && { mayBeExcluded: true as const }) };
    const seen = history.locks.get(lock);
    const found = current.get(describeLock(lock));
    if (abandoned.has(describeLock(lock))) return { ...lock, findings: [] };
    return seen === null ? lock : { ...lock, findings: electionRiskFindings(seen, ownNamespace, found) };
  });
  const isInstalled = await readIsRegistered(reading);
  return { report: { ...withInstallation(report, isInstalled), locks, incidents, isInstalled }, limits };
}

function shortWatchCaveats({ locks, options }: PastWriteChecker): readonly string[] {
  const { length } = [...locks.all()].filter(
    ({ lock, record, renewals }) =>
      record?.holder != null &&
      renewals.count <= gapsPerAnalysis &&
      mayBeElectionLock(lock, options.ownNamespace),
  );
  if (length === 0) return [];
  return [
    `${countWithNoun(length, 'lock was', 'locks were')} not renewed often enough to show a shared identity: watch for longer`,
  ];
}
