/** A lockout: lockwarden rejects a candidate, by whichever rule, while no holder is at work. Pure. */
import { z } from 'zod';
import type { ConfigMap } from '../../api-server/objects.ts';
import type { Decision } from '../../core/decision.ts';
import { isLeaseWithDurationAndTime } from '../../core/expiry.ts';
import { parseLockRef, describeLock, type LockWrite } from '../../core/lock.ts';
import { releaseCommandLine } from '../../core/message.ts';
import type { ViolationReason } from '../../core/reasons.ts';
import type { RecentRenewTimesByHolder } from '../../core/renew-times.ts';
import { lockRecordOf } from '../../core/stamps.ts';
import { parseJson } from '../../core/locks/json.ts';
import { printable } from '../../text/print/text.ts';

/** The name of the ConfigMap in which replicas report lockouts. Each replica has a key with a list of them. */
export const lockoutsConfigMapName = 'lockwarden-lockouts';

/** A replica logs the first message when a lockout begins and while it lasts, and the second one when it is over. */
export const lockoutMessage = 'lock has no leader because of lockwarden';
export const lockoutEndMessage = 'lockout ended';

/** LIMIT: candidates try again every few seconds, some only twice a minute. After a longer pause, nobody is waiting any more. */
export const lockoutReportExpiryMs = 90_000;
/** LIMIT: the longest name of a lock with its namespace and kind. */
const textMax = 330;

export const lockoutSchema = z.object({
  lock: z.string(),
  /** The remaining fields describe the last rejection. */
  requester: z.string(),
  reason: z.string(),
  policy: z.string(),
  /** When the candidate was last rejected, in Unix milliseconds of the API server. */
  refusedAtMs: z.number(),
  /** When a candidate was first rejected. Older replicas write neither this key nor the following ones. */
  sinceMs: z.number().optional(),
  /** Whether the candidate would be let in if the lock were free. */
  isReleasable: z.boolean().optional(),
  /** The last renewal of the holder that keeps the candidate out. A lockout is recognised only some time after it. */
  renewedAtMs: z.number().optional(),
});

export type Lockout = z.infer<typeof lockoutSchema>;

/** What a replica knows about a lock's holder, beside the decision. */
export interface HolderRenewalHistory {
  readonly renewTimes: RecentRenewTimesByHolder;
  /** For how long candidates have been rejected without any write being stored. */
  readonly unchangedMs: number;
}

/** The lockout that a rejection shows. Null unless the write would have given the lock a leader, while it has none. */
export function lockoutShownByRejection(
  write: LockWrite,
  decision: Decision,
  atMs: number,
  history: HolderRenewalHistory = { renewTimes: [], unchangedMs: 0 },
): Lockout | null {
  if (!rejectsCandidate(write, decision) || mayBeLed(write, decision, history)) return null;
  const reasons = decision.violations.flatMap((each) => (each.enforcement === 'Deny' ? each.reason : []));
  const { expiry } = decision;
  const isReleasable = reasons.every(ruleProtectsOnlyLastHolder);
  return {
    lock: printable(describeLock(write.lock), textMax),
    requester: printable(write.requester.username, textMax),
    reason: reasons[0] ?? '',
    policy: decision.policy,
    refusedAtMs: Math.round(atMs),
    isReleasable,
    ...(isReleasable &&
      isLeaseWithDurationAndTime(expiry) && { renewedAtMs: Math.round(atMs - expiry.ageMs.min) }),
  };
}

/**
 * Whether the decision rejects an attempt to take the lock. Any creation counts, because some clients create an empty lock, and take it
 * with a second write.
 */
export function rejectsCandidate({ dryRun, operation, after }: LockWrite, { outcome }: Decision): boolean {
  return outcome === 'Deny' && !dryRun && (lockRecordOf(after)?.holder != null || operation === 'CREATE');
}

/**
 * LIMIT: how long a holder may be silent if the replica has not seen it renew, or half its lease if that is longer. Nearly all holders
 * renew more often, and a lockout is to be reported within a minute.
 */
export const defaultRenewalOverdueAfterMs = 45_000;

/**
 * The silence after which a holder that renews every `gapMs` has missed a renewal, and the usual renew deadline of ten seconds. That is 13
 * s with client-go's defaults.
 */
export function renewalOverdueAfterMs(gapMs: number): number {
  return 1.5 * gapMs + 10_000;
}

/**
 * Whether a holder may still be at work. An unexpired lease does not prove that, and a deleted lock does not disprove it, because a living
 * holder creates it again.
 */
function mayBeLed(
  write: LockWrite,
  { expiry, violations }: Decision,
  history: HolderRenewalHistory,
): boolean {
  const breaks = (reason: ViolationReason): boolean => violations.some((each) => each.reason === reason);
  const isHidden = breaks('PrematureRecreation');
  const isOver = expiry.verdict === 'free' || expiry.verdict === 'expired';
  if ((isOver && !isHidden) || breaks('DeadHolderTakeover')) return false;
  const silentMs = Math.max(history.unchangedMs, isLeaseWithDurationAndTime(expiry) ? expiry.ageMs.min : 0);
  const gapMs = renewalGapMs(
    history.renewTimes,
    isLeaseWithDurationAndTime(expiry) ? expiry.holder : lockRecordOf(write.before)?.holder,
  );
  if (gapMs !== null) return silentMs < renewalOverdueAfterMs(gapMs);
  // A lock that none of its writers gives a duration is a mutex, whose holder never renews.
  if (expiry.verdict === 'untimed' && lockRecordOf(write.after)?.leaseDurationMs == null) return true;
  // The holder of a long lease may renew rarely, but does so by the middle of it.
  const halfMs = expiry.verdict === 'live' && !isHidden ? expiry.leaseDurationMs / 2 : 0;
  return silentMs < Math.max(defaultRenewalOverdueAfterMs, halfMs);
}

/**
 * The longest of the last three gaps between the holder's renewals. One gap says nothing, because client-go renews at once after it has
 * taken a lock.
 */
function renewalGapMs(renewTimes: RecentRenewTimesByHolder, holder: string | null = null): number | null {
  const times = renewTimes.find((each) => each.holder === holder)?.times.slice(-4) ?? [];
  const gaps = times.slice(1).map((time, index) => Math.abs(time - (times[index] ?? time)));
  return gaps.length < 2 ? null : Math.max(...gaps);
}

/** The rules that reject nobody once the lock is free. */
const ofLastHolder: readonly string[] = [
  'PrematureTakeover',
  'PrematureRecreation',
  'HandedOn',
  'DeadHolderTakeover',
  'StaleRenewTime',
  'ForeignRenewal',
  'DuplicateIdentity',
  'UncertainExpiry',
  'UntimedRecord',
] satisfies ViolationReason[];

export function ruleProtectsOnlyLastHolder(reason: string): boolean {
  return ofLastHolder.includes(reason);
}

/** A clause that says that the lock was deleted or shortened, if the reason for the rejection shows it. The lock itself no longer does. */
export function describeLockoutOrigin(reason: string): string {
  return reason === 'PrematureRecreation' ? '; the lock was deleted or cut short while it was held' : '';
}

/** The narrowest command that ends a lockout. A suspension ends any, also one by a rule that is unknown here. */
export function commandToEndLockout({ lock, isReleasable }: Pick<Lockout, 'lock' | 'isReleasable'>): string {
  return isReleasable === true
    ? releaseCommandLine(parseLockRef(lock), { force: true })
    : 'lockwarden suspend --reason TEXT';
}

/**
 * Advice for a lockout, as a sentence that ends with the command. A holder that is cut off may still work, and only a person can rule that
 * out.
 */
export function lockoutRemedy(lockout: Pick<Lockout, 'lock' | 'isReleasable'>): string {
  const lead =
    lockout.isReleasable === true
      ? 'If its last holder no longer runs, free the lock'
      : `Correct the policy that \`lockwarden explain ${lockout.lock}\` names, or run`;
  return `${lead}: ${commandToEndLockout(lockout)}`;
}

/** The lockouts that replicas have reported lately, one for each lock. */
export function readLockouts(configMap: ConfigMap | null, nowMs: number): readonly Lockout[] {
  const recent = Object.values(configMap?.data ?? {})
    .flatMap((text = '') => z.array(lockoutSchema).safeParse(parseJson(text)).data ?? [])
    .filter(({ refusedAtMs }) => nowMs - refusedAtMs <= lockoutReportExpiryMs)
    .sort((a, b) => a.refusedAtMs - b.refusedAtMs);
  return [...new Map(recent.map((each) => [each.lock, each])).values()];
}

/** The keys of the lockouts' ConfigMap that have no recent report. Replicas that ended during a lockout leave them behind. */
export function outdatedLockoutConfigMapKeys(configMap: ConfigMap | null, nowMs: number): readonly string[] {
  return Object.entries(configMap?.data ?? {})
    .filter(
      ([key, text = '']) =>
        readLockouts({ data: { [key]: text } }, nowMs - lockoutReportExpiryMs).length === 0,
    )
    .map(([key]) => key);
}
