/**
 * Detects writes that tamper with `managedFields`. Four methods work on a real API server, and no well-behaved client uses them: emptying
 * the list (`[]` or `[{}]`, which resets it permanently); back-dating or renaming the entry that owns the renew time, along with a harmless
 * change; and planting so many entries that the holder's renewals time out.
 */
import type { RuleContext } from './context.ts';
import { leaseMayBeLive } from './expiry.ts';
import type { RuleFinding } from './finding.ts';
import {
  hasRecordInAnnotation,
  managedFieldsEntriesMax,
  type LockState,
  type LockWrite,
  type ManagedFieldsStamp,
} from './lock.ts';
import { lockRecordOf, renewTimeManagedFieldsTime, managedFieldsEntryOfWrite } from './stamps.ts';
import { serverTimestampResolutionMs } from './time.ts';
import { lockWriteKindOf } from './transition.ts';

/**
 * Managers under which the API server itself adds entries: old updaters are merged into one, and the first
 * server-side apply of an object accounts for what was there before it.
 * SOURCE: https://github.com/kubernetes/apimachinery/tree/master/pkg/util/managedfields/internal (capmanagers.go, skipnonapplied.go)
 */
const mergedManager = 'ancient-changes';
const adoptedManager = 'before-first-apply';

/**
 * LIMIT: the API server keeps the entries of ten updaters, and appliers are few. Half of the maximum leaves room for later writers of the
 * lock, and does not slow them down.
 */
export const restoredManagedFieldsMax = managedFieldsEntriesMax / 2;

/**
 * Whether a write harmlessly replaces managedFields, as backup tools do after creating an object. The stamps of a lease that may be live
 * must not be replaced, unless the lock has not been renewed since its creation.
 */
export function restoresManagedFieldsFromBackup({ write, transition, expiry, facts }: RuleContext): boolean {
  const { before, after, requester } = write;
  if (after === null || after.stamps.count > restoredManagedFieldsMax) return false;
  if (transition === 'create-free' || transition === 'create-held') return true;
  if (before === null || (transition !== 'unheld' && transition !== 'unchanged')) return false;
  if (!leaseMayBeLive(expiry)) return true;
  const { holderPod } = facts.bindings;
  const mayBeCreator =
    holderPod === null ? wasStaleWhenCreated(before) : holderPod.uid === requester.pod?.uid;
  return mayBeCreator && bringsBackup(before, after);
}

/**
 * Whether a lock that was not renewed since its creation gets managedFields entries that are all older than the lock. No evidence is lost:
 * the lease then counts from the creation time (`renewalStampedAt`), which nobody can forge.
 */
function bringsBackup({ createdAt, stamps }: LockState, after: LockState): boolean {
  const stamp = renewTimeManagedFieldsTime(stamps);
  if (
    createdAt === null ||
    stamp === null ||
    stamp > createdAt ||
    renewTimeManagedFieldsTime(after.stamps) === null
  )
    return false;
  return after.stamps.entries.every(({ at }) => at === null || at < createdAt);
}

/** Whether the lease had already expired when the object was created. That is true of a restored backup, and of a candidate whose clock is behind. */
function wasStaleWhenCreated(state: LockState): boolean {
  const { leaseDurationMs = null, renewTime = null } = lockRecordOf(state) ?? {};
  const renewedAt = renewTime?.at ?? null;
  if (leaseDurationMs === null || renewedAt === null || state.createdAt === null) return false;
  return renewedAt + leaseDurationMs <= state.createdAt;
}

/**
 * Detects planted entries, whatever the state of the lock (clause U19). Null if there are none.
 *
 * @param mayAddOne whether a list that is too long may still grow by the requester's own entry
 */
export function findPlantedManagedFields(
  { before, after }: LockWrite,
  mayAddOne = false,
): RuleFinding | null {
  if (after === null) return null;
  const { count } = after.stamps;
  const growth = count > managedFieldsEntriesMax ? count - (before?.stamps.count ?? 0) : 0;
  if (growth > (mayAddOne ? 1 : 0)) return tampered('U19', `managedFields grows to ${count} entries`);
  if (surplusEntries(before, after).some(({ key }) => entryOf(before, key) === undefined))
    return tampered('U19', 'managedFields gains entries that the API server did not write for this request');
  if (growth <= 0) return null;
  const summary = `managedFields grows to ${count} entries, and each one slows down the renewals`;
  return { ...tampered('U19', 'let all candidates use the same field manager'), summary, atMost: 'Warn' };
}

/**
 * Detects that the stamps of a held lock are removed, forged or moved back (clause U18). Null when they are intact. The caller decides
 * whether the lease was live: one that has expired needs no evidence.
 *
 * @param earliestNowMs the earliest time that an API server may have stamped on this write. The old stamp is later if a clock was ahead.
 */
export function findForgedManagedFieldsTimes(
  write: LockWrite,
  toleranceMs: number,
  earliestNowMs = Infinity,
): RuleFinding | null {
  const { before, after } = write;
  if (before === null || after === null) return null;
  const then = lockRecordOf(before);
  const now = lockRecordOf(after);
  const stampBefore = renewTimeManagedFieldsTime(before.stamps);
  if (then?.holder == null || now?.renewTime == null || stampBefore === null) return null;

  const stampAfter = renewTimeManagedFieldsTime(after.stamps);
  if (stampAfter === null) return tampered('U18', 'the stamp of the renew time is removed');
  if (surplusEntries(before, after).length > 0) return tampered('U18', 'a stamp is forged');
  if (then.renewTime?.raw !== now.renewTime.raw) return null;
  // LIMIT: another API server may stamp by a clock that lags by up to the tolerance, and stamps are whole seconds.
  if (stampAfter < Math.min(stampBefore, earliestNowMs) - toleranceMs - serverTimestampResolutionMs) {
    return tampered('U18', 'the stamp of the renew time is moved back');
  }
  if (!keepsAnOwner(before, after) && !rewritesAnnotation(write))
    return tampered('U18', 'the stamp of the renew time is moved to another entry');
  return null;
}

function tampered(clause: 'U18' | 'U19', detail: string): RuleFinding {
  return { clause, reason: 'EvidenceTampered', detail };
}

/** Changed entries that the request does not explain. The API server stamps only one entry per request: the requester's. */
function surplusEntries(before: LockState | null, after: LockState): readonly ManagedFieldsStamp[] {
  // Of a long managedFields list, only the owners of holder and renew time are certain to have been read.
  const isCut = before !== null && before.stamps.count > before.stamps.entries.length;
  const compared = after.stamps.entries.filter((entry) => !isCut || entry.ownsRenewTime || entry.ownsHolder);
  const touched = compared.filter(
    ({ manager, key, at }) =>
      manager !== mergedManager && manager !== adoptedManager && entryOf(before, key)?.at !== at,
  );
  const written = managedFieldsEntryOfWrite(before, after);
  if (written !== null) return touched.filter((entry) => entry.key !== written.key);
  return touched.length > 1 ? touched : [];
}

/**
 * The managedFields entry with this key. A linear search is enough for the usual one to three entries, and at most 64. An index would have
 * to be built for each write.
 */
function entryOf(state: LockState | null, key: string): ManagedFieldsStamp | undefined {
  // If several entries have the same key, the API server keeps the last.
  return state?.stamps.entries.findLast((entry) => entry.key === key);
}

/** An annotation is a single field. A write that releases, shortens or takes it therefore gets the stamp, even if the renew time stays the same. */
function rewritesAnnotation(write: LockWrite): boolean {
  return (
    hasRecordInAnnotation(write.lock.kind) &&
    ['release', 'shorten', 'takeover'].includes(lockWriteKindOf(write))
  );
}

/**
 * Whether the renew time still has one of its field managers. An unchanged value keeps its owner, unless the API server merges old entries.
 */
function keepsAnOwner(before: LockState, after: LockState): boolean {
  const owned = (key: string): boolean =>
    before.stamps.entries.some((entry) => entry.ownsRenewTime && entry.key === key);
  return after.stamps.entries.some(
    ({ ownsRenewTime, key, manager }) => ownsRenewTime && (owned(key) || manager === mergedManager),
  );
}
