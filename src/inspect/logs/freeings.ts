/** Works out who had deleted or emptied a held lock, for the records that do not say so. Pure. */
import { severalIdentities } from '../../webhook/log/identities.ts';
import { loggedLockKey, type LockLogEntry, type LoggedViolation } from './entry.ts';

/** LIMIT: two replicas may date one moment this far apart. */
const skewMs = 1_000;

/** Whether an entry is an allowed write that may have deleted or emptied another client's lock. */
export function freesLock({ kind, record }: LockLogEntry): boolean {
  if (kind === 'change') return record.newHolder === null;
  const isAllowed = record.enforcement !== 'Deny' && !record.dryRun;
  return isAllowed && (record.reason === 'LiveLockDeleted' || record.reason === 'ForeignRelease');
}

function isRecreation({ record }: LoggedViolation): boolean {
  return record.reason === 'PrematureRecreation' || record.alsoViolated.includes('PrematureRecreation');
}

/** Whether a violation is one of the two that show a culprit: the freeing of a held lock, or a candidate's write after that. */
export function mayShowCulprit(violation: LoggedViolation): boolean {
  return freesLock(violation) || isRecreation(violation);
}

/** Adds `freedBy` to each PrematureRecreation that lacks it, if the entries show that user. */
export function withFreedBy(
  violations: readonly LoggedViolation[],
  entries: readonly LockLogEntry[],
): readonly LoggedViolation[] {
  const byLock = Map.groupBy(entries.filter(freesLock), ({ record }) => loggedLockKey(record));
  return violations.map((violation) => {
    const { record, atMs, lastMs } = violation;
    if (record.freedBy !== undefined || !isRecreation(violation)) return violation;
    // The lease was still live, so it was not ended much earlier.
    const fromMs = atMs - (record.leaseDurationMs ?? Infinity);
    const term = { holder: record.holder, fromMs, toMs: lastMs };
    const freedBy = userWhoFreedLock(term, byLock.get(loggedLockKey(record)) ?? []);
    return freedBy === null ? violation : { ...violation, record: { ...record, freedBy } };
  });
}

/**
 * The user who last freed a holder's lock in a period. Null if there is none, or if repeats hide which of two users came last.
 * @param freeings the entries of that lock for which `freesLock` holds
 */
export function userWhoFreedLock(
  {
    holder,
    fromMs,
    toMs,
  }: { readonly holder: string | null; readonly fromMs: number; readonly toMs: number },
  freeings: readonly LockLogEntry[],
): string | null {
  const endMs = toMs + skewMs;
  const inPeriod = freeings.filter(({ atMs, lastMs }) => lastMs >= fromMs - skewMs && atMs <= endMs);
  const ofHolder = inPeriod.filter(
    ({ record }) => record.holder === holder || [holder, record.holder].includes(severalIdentities),
  );
  // Of an entry with repeats, only the first and the last write have known times.
  const knownMs = ofHolder.reduce(
    (latest, { atMs, lastMs }) => Math.max(latest, lastMs <= endMs ? lastMs : atMs),
    -Infinity,
  );
  const latest = ofHolder.filter(({ lastMs }) => lastMs >= knownMs);
  const [user = '', other] = new Set(latest.map(({ record }) => record.requester));
  return user === '' || other !== undefined ? null : user;
}
