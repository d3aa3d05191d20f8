/**
 * Recognises renewals for which `replay` need not evaluate the rules again. The rules only ask who sends a renewal and whether its clock is
 * right, so an on-time renewal gets the same decision as the same client's previous one. Pure.
 */
import type { Decision, WriteEffect } from '../../core/decision.ts';
import type { LockState, Requester } from '../../core/lock.ts';
import type { LockMemory } from '../../core/memory/lock-memory.ts';
import { holderPodOf, isPodFactOutdated, podIfSeen } from '../../core/memory/stored.ts';
import { lastRenewalStamp, lockRecordOf, stampOfWrite } from '../../core/time/stamps.ts';
import { isPlainRenewal } from '../../core/locks/renewal.ts';
import type { LockStateChange, ObservedLockWrite } from './seen-write.ts';

/** A renewal that came well before the lease expired, and broke no rule. */
export interface OnTimeRenewal {
  readonly state: LockState;
  readonly requester: Requester;
  readonly effect: Extract<WriteEffect, { kind: 'asserted' }>;
}

/** LIMIT: how far `renewTime` may be from the API server's time: half the skew that causes a warning. */
const skewMaxMs = 30_000;

/** Recognises an on-time renewal in a write that the rules have checked. Null for any other write. */
export function onTimeRenewalOf(
  seen: ObservedLockWrite,
  change: LockStateChange,
  decision: Decision,
): OnTimeRenewal | null {
  const { violations, question, expiry, effect } = decision;
  if (violations.length > 0 || question !== null || expiry.verdict !== 'live') return null;
  return effect?.kind === 'asserted' ? asOnTimeRenewal(seen, change, effect) : null;
}

/** Recognises a renewal that repeats `previous`: on time, and by the same client. Null if the write must be checked against the rules. */
export function nextOnTimeRenewal(
  previous: OnTimeRenewal | null,
  seen: ObservedLockWrite,
  change: LockStateChange,
): OnTimeRenewal | null {
  if (previous === null || previous.state !== change.before?.state) return null;
  const next = asOnTimeRenewal(seen, change, previous.effect);
  return next !== null && isSameRequester(next.requester, previous.requester) ? next : null;
}

/** Whether the lock's memory already has the pod that a renewal names, so that the renewal adds nothing but its time. */
export function isRenewerKnown({ stored, known }: LockMemory, { effect }: OnTimeRenewal): boolean {
  if (stored === null || effect.renews !== true) return false;
  if (effect.pod === null) return true;
  const isOutdated = effect.refreshes === true && isPodFactOutdated(stored, known.holderPodFacts);
  return (
    !isOutdated && effect.pod.uid === podIfSeen(holderPodOf(stored, known.holderPodFacts, Infinity))?.uid
  );
}

function asOnTimeRenewal(
  { shows, request, arrivedAt }: ObservedLockWrite,
  { before, after }: LockStateChange,
  effect: OnTimeRenewal['effect'],
): OnTimeRenewal | null {
  if (shows !== 'stored' || request?.dryRun !== false || before === null || after === null) return null;
  const { state } = after;
  if (!isPlainRenewal(before.state, state) || stampOfWrite(before.state, state) === null) return null;
  const { leaseDurationMs, renewTime } = lockRecordOf(state) ?? {};
  const withinMs = Math.min((leaseDurationMs ?? 0) / 3, skewMaxMs);
  const isRecent = (each: LockState): boolean =>
    Math.abs((lockRecordOf(each)?.renewTime?.at ?? Infinity) - arrivedAt) < withinMs &&
    Math.abs((lastRenewalStamp(each) ?? Infinity) - arrivedAt) < withinMs;
  if (!isRecent(before.state) || !isRecent(state)) return null;
  const own = { replaces: before.state.version, renewTime: renewTime?.raw ?? null };
  return { state, requester: request.requester, effect: { ...effect, ...own } };
}

function isSameRequester(a: Requester, b: Requester): boolean {
  return (
    a.username === b.username &&
    a.pod?.uid === b.pod?.uid &&
    a.pod?.name === b.pod?.name &&
    a.groups.length === b.groups.length &&
    a.groups.every((group, index) => group === b.groups[index])
  );
}
