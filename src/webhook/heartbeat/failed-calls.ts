/**
 * How long the stand-in, the admission policy that replaces the webhook in an outage, stays awake after failed calls. Pure.
 *
 * A successful probe shows only that one call has worked. If each success put the stand-in to sleep, a network that loses half of the calls
 * would let half of all thefts pass, while one that loses all calls lets none pass.
 */
import { withAnnotations } from '../../kube-client/annotations.ts';
import type { Lease } from '../../kube-client/objects.ts';

/** A series of failed probes, with or without successful ones between them. Times are on the monotonic clock. */
export interface FailedCalls {
  readonly firstAt: number;
  readonly lastAt: number;
  readonly count: number;
  /** How often a call has failed again after one had worked. */
  readonly relapses: number;
  readonly hasWorkedSince: boolean;
}

/**
 * LIMIT: failures count as a fault only if they last longer than this. A Service still sends calls to a dead replica for a few seconds,
 * which must not wake the stand-in.
 */
const toleratedMs = 4_000;
/** LIMIT: for the same reason, they must also be more than this many. */
const toleratedCount = 2;
/**
 * LIMIT: calls must work for this long, six probes by each replica, before a failure counts as over. Every relapse adds as much again,
 * because it shows that a few successes mean little.
 */
const waitStepMs = 6_000;
/** LIMIT: the stand-in rejects some takeovers that the webhook allows, so it must not stay awake for long without a reason. */
const waitMaxMs = 55_000;
/** LIMIT: the annotated time is this much later than necessary, so that a series of failures costs only one write in five seconds. */
const noteAheadMs = 5_000;

/** Adds a failure to the series, or starts a new series after a long quiet time. */
export function afterFailedCall(calls: FailedCalls | null, at: number): FailedCalls {
  if (calls === null || at - calls.lastAt > waitMaxMs + noteAheadMs)
    return { firstAt: at, lastAt: at, count: 1, relapses: 0, hasWorkedSince: false };
  const relapses = calls.relapses + Number(calls.hasWorkedSince);
  return { ...calls, lastAt: at, count: calls.count + 1, relapses, hasWorkedSince: false };
}

export function afterProvenCall(calls: FailedCalls | null): FailedCalls | null {
  return calls && { ...calls, hasWorkedSince: true };
}

/** When the series counts as over, if no further call fails. */
export function failuresOverAt(calls: FailedCalls | null): number {
  return calls === null ? -Infinity : calls.lastAt + Math.min(waitMaxMs, waitStepMs * (1 + calls.relapses));
}

/** When a successful probe may renew the heartbeat again. */
export function renewalsResumeAt(calls: FailedCalls | null): number {
  const isFault =
    calls !== null && calls.count > toleratedCount && calls.lastAt - calls.firstAt > toleratedMs;
  return isFault ? failuresOverAt(calls) : -Infinity;
}

/** The annotation with the time until which no replica renews the heartbeat, even if all its own probes have worked. */
const awakeUntilKey = 'lockwarden.dev/awake-until';

/** The annotated time until which the stand-in stays awake, by the API server's clock; 0 if there is none. */
export function readAwakeUntilMs(lease: Lease | null, nowMs: number): number {
  const untilMs = Date.parse(lease?.metadata?.annotations?.[awakeUntilKey] ?? '');
  // A time further ahead than any replica would set it was written before a clock was set back.
  return untilMs <= nowMs + waitMaxMs + 2 * noteAheadMs ? untilMs : 0;
}

/** Whether replicas have released the heartbeat because calls fail on and off. */
export function hasIntermittentCalls(lease: Lease | null, nowMs: number): boolean {
  return (lease?.spec?.holderIdentity ?? '') === '' && readAwakeUntilMs(lease, nowMs) > nowMs;
}

/**
 * The time to annotate while calls fail on and off. If all calls fail, none is needed, because the heartbeat expires.
 *
 * @param now the same moment on the monotonic clock and on that of the API server
 */
export function nextAwakeUntilMs(
  notedMs: number,
  calls: FailedCalls | null,
  now: { readonly at: number; readonly serverMs: number },
): number {
  const leftMs = calls === null || calls.relapses === 0 ? 0 : renewalsResumeAt(calls) - now.at;
  const untilMs = now.serverMs + leftMs;
  return leftMs > 0 && untilMs > notedMs ? Math.floor(untilMs + noteAheadMs) : notedMs;
}

/** Annotates until when the stand-in stays awake. 0 removes the annotation. */
export function withAwakeUntil(lease: Lease, untilMs: number): Lease {
  if (untilMs === 0 && lease.metadata?.annotations?.[awakeUntilKey] === undefined) return lease;
  return withAnnotations(lease, { [awakeUntilKey]: untilMs > 0 ? new Date(untilMs).toISOString() : null });
}
