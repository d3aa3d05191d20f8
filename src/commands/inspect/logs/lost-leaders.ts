/**
 * Finds, for a lock's timeline, the periods in which nobody led, and their causes. A lock keeps naming a dead holder, so the changes of
 * holder alone do not show those periods.
 */
import { emptyDiagnosisEvidence } from '../../../reports/diagnosis/evidence.ts';
import { addLockLossToEvidence, type LockLossWithFacts } from '../../../reports/diagnosis/incident-record.ts';
import { lockLossIncidentsInEvidence, type LockLossIncident } from '../../../reports/diagnosis/incident.ts';
import { addLockwardenRecordToEvidence } from './log-evidence.ts';
import { parseLoggedHolderChange, type LockLogEntry, type LoggedLockName } from './entry.ts';
import { isHolderChangeLogged } from './sightings.ts';

/** Diagnoses the cases in which one lock lost its leader, from lockwarden's log. Orderly handovers are omitted. */
export function lockLossesInLog(
  entries: readonly LockLogEntry[],
  observed: readonly LockLossWithFacts[],
): readonly LockLossIncident[] {
  const evidence = emptyDiagnosisEvidence();
  for (const entry of entries) addLockwardenRecordToEvidence(evidence, entry);
  for (const each of observed) addLockLossToEvidence(evidence, each);
  return lockLossIncidentsInEvidence(evidence).filter(({ cause }) => cause !== 'Released');
}

/**
 * Adds the changes of holder that are known only from the replicas' reports of lost leaders. Such a change has no log line of its own if
 * the lock's writes are not checked, or logging was rate-limited.
 */
export function withUnloggedHolderChanges(
  lock: LoggedLockName,
  entries: readonly LockLogEntry[],
  observed: readonly LockLossWithFacts[],
): readonly LockLogEntry[] {
  const isLogged = entries.some(({ kind }) => kind === 'change');
  const known = [...entries];
  for (const { holder, next, releasedMs, atMs } of observed.map(({ loss }) => loss)) {
    // If the log records changes of holder, add only the acquisitions by a new holder. A release might be added twice, because the log
    // shows no change of holder if a client releases its lock by shortening the lease.
    if (isLogged && (next?.holder ?? holder) === holder) continue;
    const newHolder = next?.holder ?? (releasedMs === null ? holder : null);
    const change = parseLoggedHolderChange({ ...lock, holder, newHolder }, next?.atMs ?? releasedMs ?? atMs);
    if (change !== null && !isHolderChangeLogged(known, change, atMs)) known.push(change);
  }
  return known;
}
