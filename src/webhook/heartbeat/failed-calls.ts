/**
 * Decides how long the stand-in stays active after calls of the webhook have failed. Pure.
 *
 * Replicas test the webhook with dry-run thefts, and a successful test shows only that one call has worked. If each success deactivated the
 * stand-in, a network that loses half of the calls would let half of all thefts pass, while one that loses all calls lets none pass.
 */
import { withAnnotations } from '../../kube-client/annotations.ts';
import type { Lease } from '../../kube-client/objects.ts';

/** A series of failed dry-run tests of the webhook, with or without successful ones between them. Times are on the monotonic clock. */
export interface WebhookCallFailureSeries {
  readonly firstAt: number;
  readonly lastAt: number;
  readonly count: number;
  /** How often in this series a call of the webhook has failed again after one had worked. */
  readonly relapses: number;
  readonly hasWorkedSince: boolean;
}

/**
 * LIMIT: failed webhook calls keep the stand-in active only if more than `toleratedCount` fail, over more than `toleratedMs`. A Service
 * still sends calls to a replica that has just died for a few seconds, which must not activate the stand-in.
 */
const [toleratedMs, toleratedCount] = [4_000, 2];
/**
 * LIMIT: after a failed webhook call, calls must work for this long, six dry-run tests by each replica, before the failure counts as over.
 * Every new failure after a success adds as much again, because it shows that a few successes mean little.
 */
const waitStepMs = 6_000;
/**
 * LIMIT: the longest time for which the stand-in is kept active after the last failed webhook call. It rejects some takeovers that the
 * webhook allows, so it must not stay active for long without a reason.
 */
const waitMaxMs = 55_000;
/**
 * LIMIT: the stored time until which the stand-in stays active is set this much later than necessary, so that a series of failed webhook
 * calls costs only one write in five seconds.
 */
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

/** The time until which dry-run tests of the webhook must keep succeeding before earlier failures count as over. */
export function callFailuresCountAsOverAt(calls: WebhookCallFailureSeries | null): number {
  return calls === null ? -Infinity : calls.lastAt + Math.min(waitMaxMs, waitStepMs * (1 + calls.relapses));
}

/** When a successful test of the webhook may again renew the heartbeat Lease, and so deactivate the stand-in. */
export function heartbeatRenewalsResumeAt(calls: WebhookCallFailureSeries | null): number {
  const isFault =
    calls !== null && calls.count > toleratedCount && calls.lastAt - calls.firstAt > toleratedMs;
  return isFault ? callFailuresCountAsOverAt(calls) : -Infinity;
}

/**
 * The annotation on the heartbeat Lease that says until when the stand-in must stay active. Until then no replica renews that Lease, even
 * if all its own tests of the webhook have worked. Earlier lockwarden versions keep the annotation and ignore it.
 */
const awakeUntilKey = 'lockwarden.dev/awake-until';

/**
 * Reads from the heartbeat Lease's annotation until when the stand-in must stay active, by the API server's clock; 0 if there is no such
 * time. No replica may renew the Lease before then.
 */
export function readStandInActiveUntilMs(lease: Lease | null, nowMs: number): number {
  const untilMs = Date.parse(lease?.metadata?.annotations?.[awakeUntilKey] ?? '');
  // A time further ahead than any replica would set it was written before a clock was set back, and is ignored.
  return untilMs <= nowMs + waitMaxMs + 2 * noteAheadMs ? untilMs : 0;
}

/** Whether replicas have released the heartbeat Lease to keep the stand-in active, because webhook calls fail on and off. */
export function hasIntermittentCallFailures(lease: Lease | null, nowMs: number): boolean {
  return (lease?.spec?.holderIdentity ?? '') === '' && readStandInActiveUntilMs(lease, nowMs) > nowMs;
}

/**
 * The time until which the heartbeat Lease's annotation should keep the stand-in active, because webhook calls fail on and off. If all
 * calls fail, no annotation is needed: nobody renews that Lease, and its expiry activates the stand-in.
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

/**
 * Annotates the heartbeat Lease with the time until which the stand-in must stay active, so that no replica renews the Lease before. 0
 * removes the annotation.
 */
export function withStandInActiveUntil(lease: Lease, untilMs: number): Lease {
  if (untilMs === 0 && lease.metadata?.annotations?.[awakeUntilKey] === undefined) return lease;
  return withAnnotations(lease, { [awakeUntilKey]: untilMs > 0 ? new Date(untilMs).toISOString() : null });
}
