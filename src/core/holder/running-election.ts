/** Tells a leader election from a mutex, a heartbeat and a script, whose locks are often freed by another program than took them. */
import { hasAllElectionFields, type LockState } from '../lock.ts';
import { lockRecordOf, renewTimeStampOf } from '../time/stamps.ts';

/** LIMIT: without a pod, nothing proves that the holder has died, so candidates may wait this long. OpenShift's operators use 137 s. */
const electionLeaseMaxMs = 180_000;

/** A program has renewed this very object. Scripts do not count, because kubectl has a field manager for each of its commands. */
export function isRunningElection(state: LockState): boolean {
  const record = lockRecordOf(state);
  return (
    hasAllElectionFields(record) &&
    (record?.leaseDurationMs ?? Infinity) <= electionLeaseMaxMs &&
    (record?.renewTime?.at ?? -Infinity) > (record?.acquireTime?.at ?? Infinity) &&
    (renewTimeStampOf(state.stamps) ?? 0) > (state.createdAt ?? Infinity) &&
    !state.stamps.entries.some((each) => each.ownsRenewTime && each.manager.startsWith('kubectl'))
  );
}
