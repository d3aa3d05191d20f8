/** Warns about a leader that always renews just as its lease ends, so that another may take the lock in between. Pure. */
import { showsRenewal } from '../../../core/holder/running-election.ts';
import { formatSeconds } from '../../../core/message.ts';
import type { EventContent } from '../../../kube-client/event.ts';
import { medianRenewalIntervalMs, type LeadershipTerm } from '../../../history/term.ts';

/** LIMIT: with less of the lease to spare, the ordinary latency of a renewal lets it expire. */
const spareShare = 0.05;

function usesUpLease(everyMs: number | null, leaseMs: number): boolean {
  return (everyMs ?? 0) >= (1 - spareShare) * leaseMs;
}

/** Advises renewing more often; null unless the holder usually renews only as its lease ends. */
export function slowRenewalsAdvice(loss: { everyMs: number | null; leaseMs: number | null }): string | null {
  return usesUpLease(loss.everyMs, loss.leaseMs ?? Infinity)
    ? 'The leader renews only as its lease ends. Make it renew at least three times within one lease.'
    : null;
}

/** Marks the Event of a near miss that is the holder's habit. */
export const slowRenewalsAnnotation = 'lockwarden.dev/slow-renewals';

/** LIMIT: how often the warning is repeated: half as long as Kubernetes keeps an Event. */
const repeatMs = 1_800_000;

/** A warning if the leader always renews as its lease ends. It is due early in a term, and then once in each `repeatMs`. */
export function dueRenewalWarning(
  term: LeadershipTerm | null,
): Pick<EventContent, 'action' | 'note' | 'annotations'> | null {
  if (term?.release !== null || !(term.use === 'election' || showsRenewal(term.record))) return null;
  const { gapsMs, leaseMs, renewedMs } = term;
  const [lastMs = 0, formerMs = 0, earlierMs = 0] = gapsMs.toReversed();
  // The median has to sort, so it is left for the few renewals that are this late.
  if (!usesUpLease(Math.min(lastMs, formerMs), leaseMs)) return null;
  const everyMs = medianRenewalIntervalMs(term) ?? 0;
  if (!usesUpLease(everyMs, leaseMs)) return null;
  const wasWarned = usesUpLease(earlierMs, leaseMs);
  // The latest renewal has carried the term past a multiple of `repeatMs`.
  const isRepeatDue = renewedMs % repeatMs < lastMs;
  if (wasWarned && !isRepeatDue) return null;
  const note = `its holder renews its lease of ${formatSeconds(leaseMs)} only every ${formatSeconds(everyMs)}, so a second leader may take it in between: renew more often`;
  return { action: 'Renew', note, annotations: { [slowRenewalsAnnotation]: 'true' } };
}
