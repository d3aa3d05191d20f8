/** Checks the lock writes in audit logs against the built-in defaults, to tell `preflight` which would be rejected. */
import type { AuditLogSource } from '../../audit-logs/audit-log.ts';
import type { AuditLogCounts } from '../../audit-logs/audit-reader.ts';
import { auditLogCaveats } from '../past-writes/caveats.ts';
import { PastWriteChecker, type PastWriteCheckerOptions } from '../past-writes/past-write-checker.ts';
import { checkAuditLogs, requireConclusiveLog } from '../past-writes/check-logs.ts';
import { heartbeatLeaseName } from '../../../webhook/heartbeat/heartbeat-record.ts';
import { preflightReport, withInstallation, type PreflightReport } from './preflight-report.ts';
import { inputFileName } from '../../../text/input/files.ts';
import { PolicyStore } from '../../../policy/store.ts';
import { inlineStep } from '../../../text/print/advice.ts';
import { countWithNoun } from '../../../text/print/words.ts';

const caveatOfLogs =
  'other webhooks, stuck rollouts and missing candidates were not checked, because an audit log does not show them';
const caveatOfPolicies = 'no policies were read from a cluster, so the built-in defaults apply';

/** @throws LockwardenError for an audit log that cannot be used */
export async function preflightFromLogs(
  source: AuditLogSource,
  scope: Pick<PastWriteCheckerOptions, 'namespace' | 'ownNamespace'>,
): Promise<{
  readonly report: PreflightReport;
  readonly read: AuditLogCounts;
  readonly history: PastWriteChecker;
}> {
  const { files } = source;
  const history = new PastWriteChecker({ ...scope, store: new PolicyStore(scope.ownNamespace) });
  const { read, incidents } = await checkAuditLogs(source, history);
  // A log without any lock write is an error, unless it has some in other namespaces. The report's conclusion explains that case.
  if (history.counts.writes > 0 || history.counts.elsewhere === 0) requireConclusiveLog(files, read, history);
  const report = preflightReport(
    history,
    {
      kind: 'audit-log',
      name: files.map(inputFileName).join(', '),
      namespace: scope.namespace,
      lines: read.lines,
      ...history.span,
    },
    [caveatOfPolicies, caveatOfLogs, ...caveatsOfDryRuns(history), ...auditLogCaveats(read, history)],
  );
  const heartbeat = history.locks.get({
    kind: 'Lease',
    namespace: scope.ownNamespace,
    name: heartbeatLeaseName,
  });
  return { report: { ...withInstallation(report, heartbeat?.last != null), incidents }, read, history };
}

function caveatsOfDryRuns({ counts: { dryRuns } }: PastWriteChecker): readonly string[] {
  const some = countWithNoun(dryRuns, 'checked write was a dry run', 'checked writes were dry runs');
  return dryRuns === 0
    ? []
    : [`${some}, which count like others here: ${inlineStep`lockwarden replay`} marks them`];
}
