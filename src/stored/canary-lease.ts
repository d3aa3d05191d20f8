/**
 * The canary: a Lease that is live according to the API server's stamps, so even a new replica must reject its takeover. Any replica writes
 * it when needed, by compare-and-swap. No leader is involved.
 */
import { canaryLeaseName, canaryLeasePolicySettings, canaryTakeoverIdentities } from '../core/canary.ts';
import { expiryOf, isLeaseWithDurationAndTime } from '../core/expiry.ts';
import { managedFieldsEntriesMax } from '../core/lock.ts';
import { renewTimeManagedFieldsTime } from '../core/stamps.ts';
import { oneSecondIntervalFrom } from '../core/time.ts';
import type { KubeClient, KubeResponse } from '../api-server/client.ts';
import { KubeError, nullOnErrorKind } from '../api-server/errors.ts';
import type { Lease } from '../api-server/objects.ts';
import type { ObjectApiLocation } from '../api-server/paths.ts';
import {
  create,
  sendObjectRequest,
  remove,
  type ObjectResponse,
  type ObjectRequest,
} from '../api-server/requests.ts';
import { configMaps, leases } from '../api-server/resources.ts';
import { readLock } from '../core/locks/registry.ts';
import { formatMicroTime } from '../core/locks/recorded-time.ts';
import {
  heartbeatRenewTimeInRejection,
  withCachedHeartbeatQuery,
  type CachedHeartbeatRenewTime,
} from '../enforcement/stand-in/frozen-view.ts';
import {
  webhookCallFailureOf,
  canaryFailureOfApiError,
  canaryFailureOfAllowedTakeover,
  hasWouldRejectWarning,
  provesWebhookIsNotWorking,
  isExpectedCanaryRejection,
  type CanaryCheckFailure,
} from './canary-outcome.ts';

/** The stored Lease, and the API server's time of the response, rounded down to whole seconds. */
export interface CanaryLeaseWithServerTime {
  readonly lease: Lease;
  readonly serverMs: number;
}

export interface CanaryTakeoverResult {
  readonly outcome: 'proven' | CanaryCheckFailure;
  /** The date of the response, if the attempt was allowed. */
  readonly dateMs: number | null;
  readonly warnings: readonly string[];
  /** Whether the successful attempt also shows that lockwarden is not suspended. */
  readonly isUnsuspended?: boolean;
}

/** LIMIT: the canary's lease lasts an hour. That is longer than most outages, and one write in half an hour costs nothing. */
const leaseDurationMs = 3_600_000;
/** LIMIT: the API server itself waits two seconds for the webhook, and must then have time to say so. */
const timeoutMsDefault = 3_000;

const fieldManager = 'lockwarden';

/**
 * Keeps the canary live, and tries to steal it. Methods throw a KubeError; concurrent writers cause `conflict`, `already-exists` or
 * `not-found`.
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

  /** Returns a live Lease. Writes it first if it is missing, has another holder, or is past half of its duration. */
  async ensureLive(signal: AbortSignal): Promise<CanaryLeaseWithServerTime> {
    const found = await this.#send({ method: 'GET', signal }).then(readingOf, nullOnErrorKind('not-found'));
    if (found === null) return this.#create(signal);
    return isProvablyLive(found) ? found : this.renew(found, signal);
  }

  async renew(found: CanaryLeaseWithServerTime, signal: AbortSignal): Promise<CanaryLeaseWithServerTime> {
    const body = { ...found.lease, spec: specOf(canaryLeaseName, found.serverMs) };
    const renewed = readingOf(await this.#send({ method: 'PUT', body, signal }));
    if (isStamped(renewed)) return renewed;
    // An update does not repair stamps that were tampered with, so the Lease is recreated.
    await this.#delete(renewed, signal);
    return this.#create(signal);
  }

  /** Reads the canary without writing it. Null if it is not live, or may not be read. */
  async readLive(signal?: AbortSignal): Promise<CanaryLeaseWithServerTime | null> {
    const found = await this.#send({ method: 'GET', signal })
      .then(readingOf)
      .catch(() => null);
    return found !== null && isProvablyLive(found) ? found : null;
  }

  /**
   * Tries once to steal the canary without renewing it first, for commands. Null if it is not live. Never throws a KubeError.
   *
   * @param onWarnings gets the warnings that come with a rejection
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

  /** Tries to take the Lease as one of `canaryThieves`, in a dry run. Throws if the response says nothing about the webhook. */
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
      // Replicas of earlier releases reject every thief. Another webhook may reject what lockwarden has allowed.
      const outcome =
        isExpectedCanaryRejection(error) || hasWouldRejectWarning(error.warnings)
          ? 'proven'
          : canaryFailureOfApiError(error);
      if (outcome !== 'proven' && !provesWebhookIsNotWorking(outcome)) throw error;
      return { outcome, dateMs: null, warnings: error.warnings };
    }
  }

  /** Asks the stand-in, in a dry run, which heartbeat it sees. Undefined if the response does not show that. */
  async seenHeartbeat(
    reading: CanaryLeaseWithServerTime,
    signal: AbortSignal,
  ): Promise<CachedHeartbeatRenewTime | undefined> {
    const question = { ...reading, lease: withCachedHeartbeatQuery(reading.lease) };
    try {
      // Admission policies come before webhooks, so an answer from the webhook shows that the API server has skipped the stand-in.
      const { outcome } = await this.trySteal(question, canaryTakeoverIdentities.routine, signal);
      return outcome === 'proven' ? null : undefined;
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      return heartbeatRenewTimeInRejection(error.message) ?? undefined;
    }
  }

  /**
   * Finds out why an attempt on the canary has passed. A webhook entry that fails open hides the reason, so this makes a dry run that
   * matches the entry that fails closed, if that exists.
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
    // The renew time must come from the API server's clock.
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

/** Whether any replica can prove the Lease to be live, for at least half of its duration. */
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

/** Whether the API server stamps renewals of the Lease, and the number of stamps is within the limit. */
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
