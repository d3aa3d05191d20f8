/** Checks the writes in audit logs for `replay` and `preflight`, and finds out in the same pass why leaders lost their locks. */
import { parseLockRef } from '../../core/lock.ts';
import { lockLossIncidentsInEvidence, type LockLossIncident } from '../../features/diagnosis/incident.ts';
import { lockWriteAndPodDeletionFilter } from '../audit-logs/audit-filters.ts';
import { readAuditLogs, unusableLogError, type AuditLogSource } from '../audit-logs/audit-log.ts';
import { AuditLogReadStatistics, extractLockWritesAndCountSkips } from '../audit-logs/audit-reader.ts';
import { PolicyTestRequestDetector } from '../audit-logs/audit-tests.ts';
import { whyAuditLogCannotPassCiCheck, whyAuditLogIsUnusable } from './caveats.ts';
import type { PastWriteChecker } from './past-write-checker.ts';
import { AuditLogDiagnosisCollector } from '../audit-logs/incident-audit.ts';
import type { AuditEvent } from '../audit-logs/audit-check.ts';

/**
 * The incidents leave out voluntary handovers.
 *
 * @throws LockwardenError if the logs cannot be read, or contain no write that can be checked
 */
export async function checkAndDiagnoseAuditLogs(
  source: AuditLogSource,
  history: PastWriteChecker,
): Promise<{ readonly read: AuditLogReadStatistics; readonly incidents: readonly LockLossIncident[] }> {
  const { namespace, ownNamespace } = history.options;
  const audit = new AuditLogDiagnosisCollector(ownNamespace);
  const read = new AuditLogReadStatistics();
  const tests = new PolicyTestRequestDetector();
  const onEvent = (event: AuditEvent): void => {
    if (tests.includes(event)) {
      read.skipped.other += 1;
      return;
    }
    audit.read(event);
    for (const write of extractLockWritesAndCountSkips(event, read)) history.logged(write);
  };
  await readAuditLogs(source, lockWriteAndPodDeletionFilter, onEvent, read);
  const why = whyAuditLogIsUnusable(read, history);
  if (why !== null) throw unusableLogError(source.files, why);
  const isShown = ({ lock, cause }: LockLossIncident): boolean =>
    cause !== 'Released' && (namespace === null || parseLockRef(lock).namespace === namespace);
  return { read, incidents: lockLossIncidentsInEvidence(audit.evidence(read.span?.toMs)).filter(isShown) };
}

/** Keeps `--fail-on` from passing by mistake. @throws LockwardenError if no write could be checked, or events were damaged */
export function throwIfAuditLogIsInconclusive(
  files: readonly string[],
  read: AuditLogReadStatistics,
  history: PastWriteChecker,
): void {
  const why = whyAuditLogCannotPassCiCheck(read, history);
  if (why !== null) throw unusableLogError(files, why);
}
