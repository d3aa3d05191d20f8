/**
 * Works out what commands say about one lock, which need not exist: whether a theft would be rejected, and whether its candidates are.
 * Pure.
 *
 * INVARIANT: an answer is null if it depends on something that could not be read.
 */
import { readLockouts, type Lockout } from '../../../features/lockouts/lockout.ts';
import { parseLockRef, describeLock, hasRecordInAnnotation, type LockRef } from '../../../core/lock.ts';
import { oneSecondIntervalFrom, serverMs, type Interval } from '../../../core/time/time.ts';
import {
  isSuspendedIn,
  protectionOf,
  durationlessProtectionOf,
  type Protection,
} from '../../../features/protection/protection.ts';
import { theftMethodsFor, type TheftTarget } from '../../../features/protection/thefts.ts';
import { foundOrNull } from '../snapshot/object-read.ts';
import type { ClusterSnapshot } from '../snapshot/snapshot.ts';

/** Gathers what the protection of one lock depends on: its state, its holder and the time. */
export function theftTargetIn(
  { locks, seenAt, context, objects }: ClusterSnapshot,
  lock: LockRef,
): TheftTarget & { readonly now: Interval } {
  const key = describeLock(lock);
  const process = context.holderDetails?.get(key)?.process ?? 'running';
  return {
    lock,
    memory: locks.memoryOf(lock),
    now: locks.serverTimeAt(seenAt[lock.kind]) ?? oneSecondIntervalFrom(serverMs(objects.nowMs)),
    holder: context.accounts.get(key) ?? null,
    // `protectionIn` finds out whether a pod that was not read matters.
    holderProcess: process === 'unread' ? 'running' : process,
  };
}

/** Whether it is known what checks writes (the webhook, the stand-in or nothing), and with which settings. */
export function isEnforcementKnown({
  own: { state, doubt, installation, standIn },
}: ClusterSnapshot): boolean {
  if (state === 'NotInstalled' && standIn === 'Off' && installation.webhook === 'absent') return true;
  // A command that looked in the wrong namespace has seen neither the heartbeat nor a suspension.
  if (doubt !== null || state === 'Elsewhere') return false;
  return installation.webhook === 'called' || installation.isSuspended || standIn !== 'Unknown';
}

/** How well a lock is protected against theft. Null if that is not known. */
export function protectionIn(snapshot: ClusterSnapshot, lock: LockRef): Protection | null {
  const { durationless, policies, hasFacts, holderDetails } = snapshot.context;
  const target = theftTargetIn(snapshot, lock);
  const isDurationless = durationless.has(describeLock(lock));
  // The webhook is never called for a ConfigMap or Endpoints object without a leader annotation.
  const hasNoRecord = target.memory.stored?.state.reading.kind === 'none';
  const unprotected = (cause: 'Untimed' | 'NoRecord' | 'KindExcluded'): Protection => ({
    state: 'Nothing',
    gaps: [{ cause, ways: theftMethodsFor(lock), subjects: [] }],
  });
  if (isDurationless && (hasNoRecord || hasRecordInAnnotation(lock.kind))) return unprotected('Untimed');
  if (hasNoRecord) return unprotected('NoRecord');
  if (policies.store.excludesKind(lock)) return unprotected('KindExcluded');
  if (!isEnforcementKnown(snapshot)) return null;
  const { installation } = snapshot.own;
  const settings = policies.store.effectiveFor(lock)?.settings ?? null;
  const protection = protectionOf(installation, target, settings);
  if (isDurationless) return durationlessProtectionOf(lock, protection);
  if (holderDetails?.get(describeLock(lock))?.process === 'unread') {
    const withoutPod = protectionOf(installation, { ...target, holderProcess: 'unknown' }, settings);
    if (withoutPod.state !== protection.state) return null;
  }
  if (hasFacts || protection.gaps.length === 0) return protection;
  // Without the replicas' shared facts, the holder may be unknown only to this command, so that gap proves nothing.
  const gaps = protection.gaps.filter(({ cause }) => cause !== 'HolderUnknown');
  return gaps.length === 0 ? null : { ...protection, gaps };
}

/** Whether the API server rejects every attempt to take a lock, because its policy fails closed and lockwarden does not answer. */
export function isClosedToCandidates(snapshot: ClusterSnapshot, lock: LockRef): boolean {
  const { own } = snapshot;
  if (own.installation.webhook !== 'silent') return false;
  // A candidate stays connected to one API server, so assume one that cannot reach the webhook.
  const installation = { ...own.installation, isPartlyCalled: false };
  return protectionIn({ ...snapshot, own: { ...own, installation } }, lock)?.state === 'FailingClosed';
}

/** The candidates that replicas keep rejecting. Their reports count only where lockwarden can reject anybody. */
export function currentLockoutsIn({ objects, own }: ClusterSnapshot): readonly Lockout[] {
  const { installation, obstacle } = own;
  // A team cannot see whether the webhook is called. The recent rejections show that it is.
  if (installation.webhook !== 'called' && obstacle?.kind !== 'Unread') return [];
  const reported = objects.lockoutsInEvents ?? readLockouts(foundOrNull(objects.lockouts), objects.nowMs);
  return reported.filter(({ lock }) => !isSuspendedIn(installation, parseLockRef(lock).namespace));
}
