/** Adds to a timeline when nobody led and why. The lock's record keeps naming a dead holder, so its changes alone do not show that. */
import { emptyDiagnosisEvidence } from '../../../reports/diagnosis/evidence.ts';
import { addLockLossToEvidence, type LockLossWithFacts } from '../../../reports/diagnosis/incident-record.ts';
import { lockLossIncidentsInEvidence, type LockLossIncident } from '../../../reports/diagnosis/incident.ts';
import { addLockwardenRecordToEvidence } from './log-evidence.ts';
import { parseLoggedHolderChange, type LockLogEntry, type LoggedLockName } from './entry.ts';
import { isHolderChangeLogged } from './sightings.ts';

/** The incidents of one lock, without orderly handovers. */
export function lockLossesInLog(
  entries: readonly LockLogEntry[],
  observed: readonly LockLossWithFacts[],
): readonly LockLossIncident[] {
  const evidence = emptyDiagnosisEvidence();
  for (const entry of entries) addLockwardenRecordToEvidence(evidence, entry);
  for (const each of observed) addLockLossToEvidence(evidence, each);
  return lockLossIncidentsInEvidence(evidence).filter(({ cause }) => cause !== 'Released');
}

/** Adds the changes of holder that replicas have observed, and the log lacks: the lock is not checked, or the log has reached its limit. */
export function withUnloggedHolderChanges(
  lock: LoggedLockName,
  entries: readonly LockLogEntry[],
  observed: readonly LockLossWithFacts[],
): readonly LockLogEntry[] {
  const isLogged = entries.some(({ kind }) => kind === 'change');
  const known = [...entries];
  for (const { holder, next, releasedMs, atMs } of observed.map(({ loss }) => loss)) {
    // A release by a short lease keeps its holder in the log, so only a new holder can be compared with the log.
    if (isLogged && (next?.holder ?? holder) === holder) continue;
    const newHolder = next?.holder ?? (releasedMs === null ? holder : null);
    const change = parseLoggedHolderChange({ ...lock, holder, newHolder }, next?.atMs ?? releasedMs ?? atMs);
    if (change !== null && !isHolderChangeLogged(known, change, atMs)) known.push(change);
  }
  return known;
}
