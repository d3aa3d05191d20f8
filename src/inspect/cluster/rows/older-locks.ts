/** Finds the ConfigMap and Endpoints locks that the component leases-only leaves unprotected. Pure. */
import { hasRecordInAnnotation, type LockRef, type LockState } from '../../../core/lock.ts';
import { expiryOf, leaseMayBeLive } from '../../../core/time/expiry.ts';
import { lockRecordOf } from '../../../core/time/stamps.ts';
import type { Interval } from '../../../core/time/time.ts';
import { isAddOnLock } from '../../../policy/add-ons.ts';
import type { PolicyStore } from '../../../policy/store.ts';

/** LIMIT: a renew time may be wrong by the writer's time zone, but not by a day. */
const clockErrorMaxMs = 86_400_000;

/**
 * Whether this is a ConfigMap or Endpoints lock that a program uses, and that the default installation could protect. Programs that have
 * moved to Leases leave their old locks behind, and those must not alarm anybody.
 */
export function isOlderLockInUse(
  store: PolicyStore,
  lock: LockRef,
  state: LockState | null,
  now: Interval | null,
): boolean {
  if (!hasRecordInAnnotation(lock.kind) || !(store.covers(lock) || isAddOnLock(lock))) return false;
  const expiry = expiryOf(state, null, now, 0);
  if (!leaseMayBeLive(expiry)) return false;
  if (expiry.source !== 'recorded' || now === null) return true;
  // Without the API server's time in managedFields, a lease never provably expires. So go by the time that the holder has written.
  const ageMs = now.min - (lockRecordOf(state)?.renewTime?.at ?? 0);
  return ageMs < expiry.leaseDurationMs + clockErrorMaxMs;
}
