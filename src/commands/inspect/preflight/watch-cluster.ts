/** Watches the locks of a cluster for `preflight`, and judges their writes. It writes nothing. */
import { nullIf } from '../../../api-server/errors.ts';
import { configurationPath } from '../../../enforcement/cel/webhook-configuration.ts';
import { describeLock } from '../../../core/lock.ts';
import { mayElect } from '../../../reports/diagnosis/elections.ts';
import { caveatsOf } from '../../history/caveats.ts';
import { History } from '../../history/history.ts';
import { foreseenFindings } from '../../history/lock-findings.ts';
import { windowSize } from '../../../reports/records/renewal-series.ts';
import { holdersIn } from '../cluster/pods/holder.ts';
import { preflightReport, type PreflightReport } from '../../history/preflight-report.ts';
import { counted } from '../../../text/print/words.ts';
import { readObject } from '../cluster/installation.ts';
import { readFacts, watchLocks } from '../cluster/locks.ts';
import { readPolicies } from '../cluster/policies.ts';
import type { ClusterScope } from '../cluster/read.ts';
import { briefOf } from '../cluster/rows/brief-diagnosis.ts';
import { readHazards } from '../cluster/rows/hazards.ts';
import { HolderPods } from '../cluster/pods/holder-pods.ts';

const caveatOfWatch =
  'a watch shows what was stored: not who wrote it, nor what was refused, nor a write that changed nothing. So releases, renewals and deletions by the wrong pod are not found; an audit log (--audit-log) shows them';

export interface WatchReport extends PreflightReport {
  /** Whether lockwarden's webhook is registered already; null if the user may not read that. */
  readonly isInstalled: boolean | null;
}

/**
 * `watching` is called when the watch begins, with the history that it fills. The watch ends when its result resolves.
 *
 * @throws KubeError if the cluster cannot be watched
 */
export async function watchCluster(
  scope: ClusterScope,
  watching: (history: History) => Promise<unknown>,
): Promise<WatchReport> {
  const { client, clock, namespace, ownNamespace } = scope;
  const startMs = clock.monotonicMs();
  const policies = await readPolicies(client, namespace, ownNamespace);
  const history = new History({ namespace, ownNamespace, store: policies.store });
  const { kinds, caveats } = await watchLocks(scope, history, watching(history));
  const watchedMs = Math.round(clock.monotonicMs() - startMs);
  const pods = await podsAfter(scope, history);
  const { incidents, abandoned } = await briefOf(scope, history.locks, pods, watchedMs);
  const hazards = await readHazards({
    scope,
    locks: history.locks,
    store: policies.store,
    policyDoubt: policies.caveats[0] ?? null,
    pods: pods.index,
    workloads: pods.workloads,
  });
  const report = preflightReport(
    history,
    { kind: 'watch', server: client.server, namespace, watchedMs, kinds },
    [
      caveatOfWatch,
      ...policies.caveats,
      ...caveats,
      ...caveatsOf(history),
      ...pods.caveats,
      ...hazards.caveats,
      ...tooShort(history),
    ],
  );
  const locks = report.locks.map((lock) => {
    const seen = history.locks.get(lock);
    // The report is about the watched period, so the Events of earlier near misses do not count.
    const found = { ...hazards.byLock.get(describeLock(lock)), 'near-miss': undefined };
    if (abandoned.has(describeLock(lock))) return { ...lock, findings: [] };
    return seen === null ? lock : { ...lock, findings: foreseenFindings(seen, ownNamespace, found) };
  });
  const { kind } = await readObject(client, configurationPath);
  return { ...report, locks, incidents, isInstalled: kind === 'refused' ? null : kind === 'found' };
}

function tooShort({ locks, options }: History): readonly string[] {
  const { length } = [...locks.all()].filter(
    ({ lock, record, cadence }) =>
      record?.holder != null && cadence.renewals <= windowSize && mayElect(lock, options.ownNamespace),
  );
  if (length === 0) return [];
  return [
    `${counted(length, 'lock was', 'locks were')} not renewed often enough to show a shared identity: watch for longer`,
  ];
}

async function podsAfter(scope: ClusterScope, { locks }: History): Promise<HolderPods> {
  // Without these facts, the identities of holders still name most pods.
  for (const { lock, facts } of (await readFacts(scope).catch(nullIf('forbidden'))) ?? [])
    locks.applyFacts(lock, facts, scope.clock.monotonicMs());
  const pods = new HolderPods(scope);
  await pods.find(holdersIn(locks, locks.serverTimeAt(scope.clock.monotonicMs())));
  return pods;
}
