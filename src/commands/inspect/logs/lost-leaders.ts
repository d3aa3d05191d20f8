/** Adds to a timeline when nobody led and why. The lock's record keeps naming a dead holder, so its changes alone do not show that. */
import { noEvidence } from '../../../reports/diagnosis/evidence.ts';
import { addObserved, type Observed } from '../../../reports/diagnosis/incident-record.ts';
import { incidentsIn, type Incident } from '../../../reports/diagnosis/incident.ts';
import { addOwnRecord } from './log-evidence.ts';
import { parseChange, type LockLogEntry, type LockName } from './entry.ts';

/** The incidents of one lock, without orderly handovers. */
export function incidentsOfLog(
  entries: readonly LockLogEntry[],
  observed: readonly Observed[],
): readonly Incident[] {
  const evidence = noEvidence();
  for (const entry of entries) addOwnRecord(evidence, entry);
  for (const each of observed) addObserved(evidence, each);
  return incidentsIn(evidence).filter(({ cause }) => cause !== 'Released');
}

/** The changes of holder that replicas have observed. They stand in for the log lines that a lock which is not judged lacks. */
export function observedChanges(lock: LockName, observed: readonly Observed[]): readonly LockLogEntry[] {
  return observed.flatMap(({ loss: { holder, next, releasedMs, atMs } }) => {
    const change = { ...lock, holder, newHolder: next?.holder ?? (releasedMs === null ? holder : null) };
    return parseChange(change, next?.atMs ?? releasedMs ?? atMs) ?? [];
  });
}
