/**
 * Rules S1, S2 and W1 of docs/semantics.md, which check the clock of the client that takes or renews a lock.
 *
 * Candidates that compare the recorded renew time with their own clock take a lock away at once if that time is far behind. So a takeover
 * with such a time is rejected, and a candidate with a right clock can go first. But a lock must not stay without a leader because the clock
 * of the only candidate is wrong: a lock that is free, or that nobody took for one more lease after it expired, is given to any clock.
 */
import type { RuleContext } from './context.ts';
import { isLeaseWithDurationAndTime } from './expiry.ts';
import type { Rule } from './finding.ts';
import { formatDurationInSeconds } from './message.ts';
import type { Enforcement } from './reasons.ts';
import { formatTimeSpan } from './span.ts';
import { serverTimestampResolutionMs } from './time.ts';

/** LIMIT: clients tolerate clock skew. A minute is more than any NTP error, and less than a time zone mistake of an hour. */
const skewWorthAWarningMs = 60_000;

/** Finds a new holder whose renew time is so old that its lease has already expired (S1), or repeats an earlier one (S2). */
export const staleRenewTimeRule: Rule = (context) => {
  const { before, after, now, facts, settings } = context;
  const renewedAt = after?.renewTime?.at ?? null;
  if (after?.renewTime == null || renewedAt === null || now === null) return null;
  // A time that the write leaves as it was says nothing about the writer's clock.
  if (after.renewTime.raw === before?.renewTime?.raw) return null;
  const behindMs = now.min - settings.toleranceMs - renewedAt;
  const behind = `the new renew time is ${offBy(now.min - renewedAt)} behind the API server's clock`;
  const stale = { reason: 'StaleRenewTime', ...atMostOf(context) } as const;
  if (after.leaseDurationMs !== null && behindMs >= after.leaseDurationMs) {
    const detail = `${behind}, its duration only ${formatDurationInSeconds(after.leaseDurationMs)}: ${adviceFor(context)}`;
    return { clause: 'S1', ...stale, detail };
  }
  // Annotation times have whole seconds and can repeat within one second, so only an old time counts as replayed.
  if (behindMs > serverTimestampResolutionMs && facts.storedRenewTimes.includes(renewedAt)) {
    const detail = `${behind}, and repeats one that this identity has stored before: ${adviceFor(context)}`;
    return { clause: 'S2', ...stale, detail };
  }
  return null;
};

/** Finds a new renew time that is far from the API server's time (W1). */
export const clockSkewRule: Rule = (context) => {
  const { before, after, now } = context;
  const renewedAt = after?.renewTime?.at ?? null;
  if (renewedAt === null || now === null || after?.renewTime?.raw === before?.renewTime?.raw) return null;
  if (renewedAt > now.max + skewWorthAWarningMs) {
    return { clause: 'W1', reason: 'RenewTimeSkewed', detail: `${offBy(renewedAt - now.max)} ahead` };
  }
  if (renewedAt < now.min - skewWorthAWarningMs) {
    const detail = `${offBy(now.min - renewedAt)} behind`;
    return { clause: 'W1', reason: 'RenewTimeSkewed', detail, ...atMostOf(context) };
  }
  return null;
};

/** Formats a clock error. It is often hours, for example if the client writes local time. */
function offBy(ms: number): string {
  return ms < 3_600_000 ? formatDurationInSeconds(ms) : formatTimeSpan(ms);
}

/** How much longer candidates with a correct clock have precedence, in milliseconds. */
function precedenceMs({ transition, expiry }: RuleContext): number {
  // Without any evidence of when the lock was last renewed, the precedence would never end.
  if (transition !== 'takeover' || !isLeaseWithDurationAndTime(expiry) || expiry.source === 'recorded')
    return 0;
  return Math.max(0, 2 * expiry.leaseDurationMs - expiry.ageMs.min);
}

/** A candidate whose clock is behind is rejected only while others have precedence. */
function atMostOf(context: RuleContext): { readonly atMost?: Enforcement } {
  return precedenceMs(context) > 0 ? {} : { atMost: 'Warn' };
}

function adviceFor(context: RuleContext): string {
  const waitMs = precedenceMs(context);
  const advice = 'correct the clock of the new holder';
  if (waitMs === 0) return `${advice}, unless this restores a backup`;
  return `${advice}, or try again in ${Math.ceil(waitMs / 1000)} s if nobody else has taken the lock`;
}
