/**
 * Maintains the canary, a Lease that lockwarden tries to steal in dry runs to test that the API server calls the webhook. The Lease is kept
 * live according to its managedFields timestamps, so even a replica that has just started must reject the takeover. Any replica renews the
 * Lease when needed, by compare-and-swap; no leader is involved.
 */
import { canaryLeaseName, canaryLeasePolicySettings, canaryTakeoverIdentities } from '../../core/canary.ts';
import { expiryOf, isLeaseWithDurationAndTime } from '../../core/expiry.ts';
import { managedFieldsEntriesMax } from '../../core/lock.ts';
import { renewTimeManagedFieldsTime } from '../../core/stamps.ts';
import { oneSecondIntervalFrom } from '../../core/time.ts';
import type { KubeClient, KubeResponse } from '../../kube-client/client.ts';
import { KubeError, nullOnErrorKind } from '../../kube-client/errors.ts';
import type { Lease } from '../../kube-client/objects.ts';
import type { ObjectApiLocation } from '../../kube-client/paths.ts';
import {
  create,
  sendObjectRequest,
  remove,
  type ObjectResponse,
  type ObjectRequest,
} from '../../kube-client/requests.ts';
import { configMaps, leases } from '../../kube-client/resources.ts';
import { readLock } from '../../core/locks/registry.ts';
import { formatMicroTime } from '../../core/locks/recorded-time.ts';
import {
  heartbeatRenewTimeInRejection,
  withCachedHeartbeatQuery,
  type CachedHeartbeatRenewTime,
} from '../heartbeat/frozen-view.ts';
import {
  webhookCallFailureOf,
  canaryFailureOfApiError,
  canaryFailureOfAllowedTakeover,
  hasWouldRejectWarning,
  provesWebhookIsNotWorking,
  isExpectedCanaryRejection,
  type CanaryCheckFailure,
} from './canary-outcome.ts';

/** The canary Lease, with the time from the `Date` header of the API server's response, which is rounded down to whole seconds. */
export interface CanaryLeaseWithServerTime {
  readonly lease: Lease;
  readonly serverMs: number;
}

export interface CanaryTakeoverResult {
  readonly outcome: 'proven' | CanaryCheckFailure;
  /** The time from the `Date` header of the response to the dry-run takeover. Null if the takeover was rejected. */
  readonly dateMs: number | null;
  readonly warnings: readonly string[];
  /**
   * Whether the dry-run takeover also proved that lockwarden is not suspended, by using a holder identity for which the API server skips
   * the webhook during a suspension.
   */
  readonly isUnsuspended?: boolean;
}

/** LIMIT: the canary Lease's duration outlasts most outages, and one renewal every half hour costs nothing. */
const leaseDurationMs = 3_600_000;
/** LIMIT: requests for the canary Lease must outlast the API server's own two-second wait for the webhook, and its report of that. */
const timeoutMsDefault = 3_000;

const fieldManager = 'lockwarden';

/**
 * Keeps lockwarden's canary Lease live, and tries to steal it in dry runs to test that the webhook is called. Methods throw a KubeError;
 * concurrent writers cause `conflict`, `already-exists` or `not-found`.
 */
export class CanaryLeaseClient {
  readonly #client: KubeClient;
  readonly #place: ObjectApiLocation<Lease>;
  readonly #timeoutMs: number;

  constructor(client: KubeClient, namespace: string, timeoutMs = timeoutMsDefault) {
    this.#timeoutMs = timeoutMs;
    this.#client = client;
    this.#place = { ...leases, namespace, name: canaryLeaseName };
  }

  /** Returns the live canary Lease. Writes it first if it is missing, has another holder, or is past half of its duration. */
  async ensureLive(signal: AbortSignal): Promise<CanaryLeaseWithServerTime> {
    const found = await this.#send({ method: 'GET', signal }).then(readingOf, nullOnErrorKind('not-found'));
    if (found === null) return this.#create(signal);
    return isProvablyLive(found) ? found : this.renew(found, signal);
  }

  async renew(found: CanaryLeaseWithServerTime, signal: AbortSignal): Promise<CanaryLeaseWithServerTime> {
    const body = { ...found.lease, spec: specOf(canaryLeaseName, found.serverMs) };
    const renewed = readingOf(await this.#send({ method: 'PUT', body, signal }));
    if (isStamped(renewed)) return renewed;
    // An update does not repair managedFields that somebody has emptied or flooded, so the canary Lease is deleted and created again.
    await this.#delete(renewed, signal);
    return this.#create(signal);
  }

  /** Reads the canary Lease without renewing it. Null if the Lease is not live, or cannot be read. */
  async readLive(signal?: AbortSignal): Promise<CanaryLeaseWithServerTime | null> {
    const found = await this.#send({ method: 'GET', signal })
      .then(readingOf)
      .catch(() => null);
    return found !== null && isProvablyLive(found) ? found : null;
  }

  /**
   * Tests once, for CLI commands, whether the API server calls the webhook, by a dry-run takeover of the canary Lease. The Lease is not
   * renewed first, and the result is null if it is not live. Never throws a KubeError.
   *
   * @param onWarnings gets the warnings in the API server's response
   */
  async probe(
    onWarnings?: (warnings: readonly string[]) => void,
  ): Promise<'proven' | CanaryCheckFailure | null> {
    const { signal } = new AbortController();
    const found = await this.readLive();
    if (found === null) return null;
    try {
      const { outcome, warnings } = await this.trySteal(found, canaryTakeoverIdentities.refused, signal);
      onWarnings?.(warnings);
      return outcome === 'proven' ? outcome : await this.withCause(outcome, signal);
    } catch (error) {
      if (error instanceof KubeError) onWarnings?.(error.warnings);
      return canaryFailureOfApiError(error);
    }
  }

  /** Tries to take over the canary Lease in a dry run. Throws if the response does not show whether the webhook was called. */
  async trySteal(
    { lease, serverMs }: CanaryLeaseWithServerTime,
    thief: string,
    signal: AbortSignal,
  ): Promise<CanaryTakeoverResult> {
    const body = { ...lease, spec: { ...specOf(thief, serverMs), leaseTransitions: 1 } };
    const query = { dryRun: 'All' };
    try {
      const { warnings, dateMs } = await this.#send({ method: 'PUT', body, query, signal });
      return {
        outcome: hasWouldRejectWarning(warnings) ? 'proven' : canaryFailureOfAllowedTakeover(warnings),
        dateMs,
        warnings,
      };
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      // Two kinds of error also prove that the webhook was called. Earlier lockwarden releases reject every takeover of the canary Lease
      // instead of warning, and another webhook may reject a takeover that lockwarden allowed with its warning.
      const outcome =
        isExpectedCanaryRejection(error) || hasWouldRejectWarning(error.warnings)
          ? 'proven'
          : canaryFailureOfApiError(error);
      if (outcome !== 'proven' && !provesWebhookIsNotWorking(outcome)) throw error;
      return { outcome, dateMs: null, warnings: error.warnings };
    }
  }

  /**
   * Finds out which renew time the stand-in sees, in this API server's cache, on the Lease that replicas renew to keep the stand-in
   * inactive (the heartbeat Lease). The stand-in rejects a special dry run with a message that quotes that time. Null if the API server
   * skipped the stand-in, and undefined if the response shows neither.
   */
  async seenHeartbeat(
    reading: CanaryLeaseWithServerTime,
    signal: AbortSignal,
  ): Promise<CachedHeartbeatRenewTime | undefined> {
    const question = { ...reading, lease: withCachedHeartbeatQuery(reading.lease) };
    try {
      // The API server evaluates admission policies before webhooks, and the stand-in always rejects a dry run that asks for its view of
      // the heartbeat Lease. So an answer from the webhook shows that the API server has skipped the stand-in.
      const { outcome } = await this.trySteal(question, canaryTakeoverIdentities.routine, signal);
      return outcome === 'proven' ? null : undefined;
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      return heartbeatRenewTimeInRejection(error.message) ?? undefined;
    }
  }

  /**
   * Finds out why the API server allowed a dry-run takeover of the canary Lease. A webhook with `failurePolicy: Ignore` hides the error of
   * a failed call. So this makes a second dry run, which matches lockwarden's diagnostic webhook with `failurePolicy: Fail`, if that is
   * registered.
   */
  async withCause(failure: CanaryCheckFailure, signal: AbortSignal): Promise<CanaryCheckFailure> {
    if (failure.cause !== 'allowed') return failure;
    const body = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: canaryLeaseName } };
    const collection = { ...configMaps, namespace: this.#place.namespace };
    const options = { query: { dryRun: 'All', fieldManager }, timeoutMs: this.#timeoutMs, signal };
    return (
      (await create(this.#client, collection, body, options).then(() => null, webhookCallFailureOf)) ??
      failure
    );
  }

  async #create(signal: AbortSignal): Promise<CanaryLeaseWithServerTime> {
    // The canary Lease's renew time must come from the API server's clock, so it is taken from a response's `Date` header.
    const now = dateOf(
      await this.#client.request({ method: 'GET', path: '/version', timeoutMs: this.#timeoutMs, signal }),
    );
    const body: Lease = {
      apiVersion: leases.apiVersion,
      kind: 'Lease',
      metadata: { name: canaryLeaseName, labels: { 'app.kubernetes.io/managed-by': 'lockwarden' } },
      spec: specOf(canaryLeaseName, now),
    };
    return readingOf(await this.#send({ method: 'POST', body, signal }));
  }

  async #delete({ lease }: CanaryLeaseWithServerTime, signal: AbortSignal): Promise<void> {
    const { uid = '', resourceVersion = '' } = lease.metadata ?? {};
    const body = { preconditions: { uid, resourceVersion } };
    await remove(this.#client, this.#place, { body, timeoutMs: this.#timeoutMs, signal });
  }

  #send(request: ObjectRequest<Lease>): Promise<ObjectResponse<Lease>> {
    const query = { ...request.query, ...(request.method !== 'GET' && { fieldManager }) };
    return sendObjectRequest(this.#client, this.#place, { ...request, query, timeoutMs: this.#timeoutMs });
  }
}

/** Whether the canary Lease's managedFields timestamps prove to any replica that at least half of its lease is left. */
function isProvablyLive({ lease, serverMs }: CanaryLeaseWithServerTime): boolean {
  const state = readLock('Lease', lease);
  const now = oneSecondIntervalFrom(serverMs);
  const expiry = expiryOf(state, null, now, canaryLeasePolicySettings.toleranceMs);
  return (
    isStamped({ lease }) &&
    !state.terminating &&
    isLeaseWithDurationAndTime(expiry) &&
    expiry.verdict === 'live' &&
    expiry.holder === canaryLeaseName &&
    expiry.leaseDurationMs === leaseDurationMs &&
    expiry.ageMs.max <= leaseDurationMs / 2
  );
}

/** Whether the canary Lease's managedFields is intact: it has a timestamp for the renew time, and not too many entries. */
function isStamped({ lease }: Pick<CanaryLeaseWithServerTime, 'lease'>): boolean {
  const { stamps } = readLock('Lease', lease);
  return renewTimeManagedFieldsTime(stamps) !== null && stamps.count <= managedFieldsEntriesMax;
}

function specOf(holderIdentity: string, serverMs: number): NonNullable<Lease['spec']> {
  const now = formatMicroTime(serverMs);
  const leaseDurationSeconds = leaseDurationMs / 1000;
  return { holderIdentity, leaseDurationSeconds, acquireTime: now, renewTime: now, leaseTransitions: 0 };
}

function readingOf(answer: ObjectResponse<Lease>): CanaryLeaseWithServerTime {
  return { lease: answer.object, serverMs: dateOf(answer) };
}

function dateOf({ dateMs }: Pick<KubeResponse, 'dateMs'>): number {
  if (dateMs === null) throw new KubeError('malformed', 'the answer carries no date');
  return dateMs;
}
