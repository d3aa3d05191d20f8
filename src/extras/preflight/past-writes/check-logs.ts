/** Checks the writes in audit logs for `replay` and `preflight`, and finds out in the same pass why leaders lost their locks. */
import { parseLockRef } from '../../../core/lock.ts';
import { diagnoseLockLosses, type LockLossIncident } from '../../diagnosis/incidents/incident.ts';
import { lockEventFilter } from '../../audit-logs/audit-filters.ts';
import { readAuditLogs, unusableLogError, type AuditLogSource } from '../../audit-logs/audit-log.ts';
import { AuditLogCounts, checkableWritesOf } from '../../audit-logs/audit-reader.ts';
import { PolicyTestRequests } from '../../audit-logs/audit-tests.ts';
import { whyLogInconclusive, whyLogUnusable } from './caveats.ts';
import type { PastWriteChecker } from './past-write-checker.ts';
import { IncidentAudit } from '../../diagnosis/audit/incident-audit.ts';
import type { AuditEvent } from '../../audit-logs/audit-check.ts';

/**
 * Passes the logs' writes to the checker, and returns the counts of the input, and the incidents apart from voluntary handovers.
 *
 * @throws LockwardenError if the logs cannot be read, or `whyLogUnusable` finds them unusable
 */
export async function checkAuditLogs(
  source: AuditLogSource,
  checker: PastWriteChecker,
): Promise<{ readonly read: AuditLogCounts; readonly incidents: readonly LockLossIncident[] }> {
  const { namespace, ownNamespace } = checker.options;
  const audit = new IncidentAudit(ownNamespace);
  const read = new AuditLogCounts();
  const tests = new PolicyTestRequests();
  const onEvent = (event: AuditEvent): void => {
    if (tests.includes(event)) {
      read.skipped.other += 1;
      return;
    }
    audit.read(event);
    for (const write of checkableWritesOf(event, read)) checker.logged(write);
  };
  await readAuditLogs(source, lockEventFilter, onEvent, read);
  const why = whyLogUnusable(read, checker);
  if (why !== null) throw unusableLogError(source.files, why);
  const isShown = ({ lock, cause }: LockLossIncident): boolean =>
    cause !== 'Released' && (namespace === null || parseLockRef(lock).namespace === namespace);
  return { read, incidents: diagnoseLockLosses(audit.evidence(read.span?.toMs)).incidents.filter(isShown) };
}

/** Keeps `--fail-on` from passing by mistake. @throws LockwardenError if no write could be checked, or events were damaged */
export function requireConclusiveLog(
  files: readonly string[],
  read: AuditLogCounts,
  checker: PastWriteChecker,
): void {
  const why = whyLogInconclusive(read, checker);
  if (why !== null) throw unusableLogError(files, why);
}
