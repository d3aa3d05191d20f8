/**
 * Decides how long the stand-in stays active after calls of the webhook have failed. Pure.
 *
 * A successful canary attempt (a proof) shows only that one call has worked. If each one deactivated the stand-in, a network that loses
 * half of the calls would let half of all thefts pass, while one that loses all of them lets none pass.
 */
import { withAnnotations } from '../../api-server/annotations.ts';
import type { Lease } from '../../api-server/objects.ts';

/** A series of failed canary attempts, with or without successful ones between them. Times are on the monotonic clock. */
export interface WebhookCallFailureSeries {
  readonly firstAt: number;
  readonly lastAt: number;
  readonly count: number;
  /** How often a call has failed again after one had worked. */
  readonly relapses: number;
  readonly hasWorkedSince: boolean;
}

/** LIMIT: a Service sends calls to a replica that has just died for a few seconds. That must not wake the stand-in. */
const [toleratedMs, toleratedCount] = [4_000, 2];
/**
 * LIMIT: six canary attempts of each replica. Every new failure after a success adds as much, because it shows that a few successes mean
 * little.
 */
const waitStepMs = 6_000;
/** LIMIT: the stand-in rejects some takeovers that a replica allows, so it must not stay awake for long without a reason. */
const waitMaxMs = 55_000;
/** LIMIT: the noted time is this much later than necessary, so that a series of failures costs one write in five seconds. */
const noteAheadMs = 5_000;

export function recordFailedWebhookCall(
  calls: WebhookCallFailureSeries | null,
  at: number,
): WebhookCallFailureSeries {
  if (calls === null || at - calls.lastAt > waitMaxMs + noteAheadMs)
    return { firstAt: at, lastAt: at, count: 1, relapses: 0, hasWorkedSince: false };
  const relapses = calls.relapses + Number(calls.hasWorkedSince);
  return { ...calls, lastAt: at, count: calls.count + 1, relapses, hasWorkedSince: false };
}

export function recordSuccessfulWebhookCall(
  calls: WebhookCallFailureSeries | null,
): WebhookCallFailureSeries | null {
  return calls && { ...calls, hasWorkedSince: true };
}

/** Until when canary attempts must keep succeeding before the failures count as over. */
export function callFailuresCountAsOverAt(calls: WebhookCallFailureSeries | null): number {
  return calls === null ? -Infinity : calls.lastAt + Math.min(waitMaxMs, waitStepMs * (1 + calls.relapses));
}

/** From when a successful canary attempt may renew the heartbeat again. */
export function heartbeatRenewalsResumeAt(calls: WebhookCallFailureSeries | null): number {
  const isFault =
    calls !== null && calls.count > toleratedCount && calls.lastAt - calls.firstAt > toleratedMs;
  return isFault ? callFailuresCountAsOverAt(calls) : -Infinity;
}

/**
 * The annotation of the heartbeat that keeps other replicas from renewing it, although their own attempts may all have worked. Earlier
 * releases keep the annotation and ignore it.
 */
const awakeUntilKey = 'lockwarden.dev/awake-until';

/** The API server's time before which no replica may renew this heartbeat Lease; 0 if there is none. */
export function readStandInActiveUntilMs(lease: Lease | null, nowMs: number): number {
  const untilMs = Date.parse(lease?.metadata?.annotations?.[awakeUntilKey] ?? '');
  // A time that is too far ahead was written before a clock was set back, and is ignored.
  return untilMs <= nowMs + waitMaxMs + 2 * noteAheadMs ? untilMs : 0;
}

/** Whether this heartbeat Lease is released because calls fail on and off. */
export function hasIntermittentCallFailures(lease: Lease | null, nowMs: number): boolean {
  return (lease?.spec?.holderIdentity ?? '') === '' && readStandInActiveUntilMs(lease, nowMs) > nowMs;
}

/**
 * The time until which the heartbeat should keep the stand-in active. Calls that fail without a success in between need no such note,
 * because the heartbeat expires by itself.
 *
 * @param now the same moment on the monotonic clock and on that of the API server
 */
export function nextStandInActiveUntilMs(
  notedMs: number,
  calls: WebhookCallFailureSeries | null,
  now: { readonly at: number; readonly serverMs: number },
): number {
  const leftMs = calls === null || calls.relapses === 0 ? 0 : heartbeatRenewalsResumeAt(calls) - now.at;
  const untilMs = now.serverMs + leftMs;
  return leftMs > 0 && untilMs > notedMs ? Math.floor(untilMs + noteAheadMs) : notedMs;
}

/** The heartbeat Lease with the time until which no replica may renew it. 0 removes that annotation. */
export function withStandInActiveUntil(lease: Lease, untilMs: number): Lease {
  if (untilMs === 0 && lease.metadata?.annotations?.[awakeUntilKey] === undefined) return lease;
  return withAnnotations(lease, { [awakeUntilKey]: untilMs > 0 ? new Date(untilMs).toISOString() : null });
}
