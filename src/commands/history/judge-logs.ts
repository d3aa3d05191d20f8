/** Judges the writes in audit logs for `replay` and `preflight`, and finds the incidents in the same pass. */
import { parseLockRef } from '../../core/lock.ts';
import { lockLossIncidentsInEvidence, type LockLossIncident } from '../../reports/diagnosis/incident.ts';
import { lockWriteAndPodDeletionFilter } from './audit-filters.ts';
import { readAuditLogs, unusableLogError, type AuditLogSource } from './audit-log.ts';
import { AuditLogReadStatistics, extractLockWritesAndCountSkips } from './audit-reader.ts';
import { PolicyTestRequestDetector } from './audit-tests.ts';
import { whyAuditLogCannotPassCiCheck, whyAuditLogIsUnusable } from './caveats.ts';
import type { PastWriteChecker } from './history.ts';
import { AuditLogDiagnosisCollector } from './incident-audit.ts';
import type { AuditEvent } from './audit-check.ts';

/**
 * Checks the writes in the logs, and finds their incidents. Orderly handovers are left out. @throws LockwardenError if the logs cannot be
 * read, or contain nothing that can be judged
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

/**
 * Fails on logs that prove nothing, for commands whose exit code is a gate. @throws LockwardenError if no write was judged, or events were
 * damaged
 */
export function throwIfAuditLogIsInconclusive(
  files: readonly string[],
  read: AuditLogReadStatistics,
  history: PastWriteChecker,
): void {
  const why = whyAuditLogCannotPassCiCheck(read, history);
  if (why !== null) throw unusableLogError(files, why);
}
