/** Finds out for `lockwarden explain` how far the clock of a lock's holder is off, from the renew times that it writes. */
import { describeLock, type LockRef, type LockState, type Requester } from '../../core/lock.ts';
import { lockRecordOf } from '../../core/time/stamps.ts';
import { checkHolder } from '../../enforcing/reelection.ts';
import { ClockEvidence, type HolderClock } from '../../inspect/cluster/checks/holder-clock.ts';
import type { ClusterReader } from '../../inspect/cluster/reading/cluster-reader.ts';
import { watchClocks } from '../../inspect/cluster/reading/watch-clocks.ts';
import type { EffectivePolicy } from '../../policy/effective.ts';
import type { CommandIo } from '../cli/io.ts';

interface ReadLock {
  readonly lock: LockRef;
  readonly state: LockState | null;
  /** The API server's time when the lock was read. */
  readonly nowMs: number;
  readonly requester: Requester | null;
  readonly effective: EffectivePolicy | null;
}

/** LIMIT: most leaders renew within this time, and a person is waiting. */
const waitMaxMs = 10_000;

/**
 * The holder's clock, or null if the lock is free or excluded. If a slow clock could keep the holder from being elected again, this waits
 * for a renewal, and warns if none comes.
 */
export async function readHolderClock(
  reading: ClusterReader,
  { lock, state, nowMs, requester, effective }: ReadLock,
  sleep: CommandIo['sleep'],
): Promise<HolderClock | null> {
  const record = lockRecordOf(state);
  if (state === null || record?.holder == null || effective === null) return null;
  const verdictAt = (clockBehindMs: number) =>
    checkHolder(lock, { record, requester, clockBehindMs }, effective).kind;
  const evidence = new ClockEvidence(state, nowMs, (behindMs) => verdictAt(behindMs) !== verdictAt(0));
  const suspects = evidence.isInDoubt ? [{ lock, evidence }] : [];
  await watchClocks(reading, suspects, { ms: Math.min(waitMaxMs, evidence.leaseLeftMs), sleep });
  if (evidence.isInDoubt)
    reading.note(
      `the clock of the holder of ${describeLock(lock)} is not known: its renew time is old, and no renewal was seen. If the clock is behind, that holder could not take the lock again`,
    );
  return evidence.clock;
}
