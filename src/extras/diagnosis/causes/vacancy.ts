/** Tells from later evidence how long a lock stayed without a leader. Pure. */
import { lockoutExpiryMs } from '../../../features/lockouts/lockout.ts';
import type { FactIndex } from '../evidence/fact-index.ts';
import type { LockLoss } from '../../../symptoms/loss.ts';

/**
 * Extends a lock's time without a leader for as long as lockwarden went on rejecting its candidates. A replica logs that time only once,
 * soon after the loss.
 */
export function withLaterRejections(loss: LockLoss, facts: FactIndex): LockLoss {
  if (loss.next !== null || loss.vacantMs === null) return loss;
  let { vacantMs } = loss;
  for (const { atMs, reason } of facts('failed', loss.lock).between(vacantMs, Infinity))
    if (reason !== undefined && atMs <= vacantMs + lockoutExpiryMs) vacantMs = atMs;
  return { ...loss, vacantMs };
}
