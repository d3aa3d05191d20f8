/**
 * The canary: a Lease that lockwarden tries to steal in dry runs, to prove that the API server calls the webhook. Its managedFields show it
 * live, so even a replica that has just started must reject the theft. Any replica renews it, by compare-and-swap.
 */
import { canaryLeaseName, canarySettings, canaryIdentities } from '../../core/names/canary.ts';
import { expiryOf, isTimed } from '../../core/time/expiry.ts';
import { stampsMax } from '../../core/lock.ts';
import { renewTimeStampOf } from '../../core/time/stamps.ts';
import { oneSecondIntervalFrom } from '../../core/time/time.ts';
import type { KubeClient, KubeResponse } from '../../kube-client/client.ts';
import { KubeError, nullOnErrorKind } from '../../kube-client/errors.ts';
import type { Lease } from '../../kube-client/objects.ts';
import type { ObjectLocation } from '../../kube-client/paths.ts';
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
import { quotedHeartbeatOf, withHeartbeatQuestion, type SeenHeartbeat } from '../heartbeat/frozen-view.ts';
import {
  webhookCallFailureOf,
  canaryFailureOf,
  failureOfAllowedTheft,
  hasWouldRejectWarning,
  isWebhookFault,
  isCanaryRejection,
  type CanaryCheckFailure,
} from './canary-outcome.ts';

/**
 * The canary, and the API server's time when it was read. `serverMs` is the response's `Date` header, which is rounded down to whole
 * seconds.
 */
export interface CanaryReading {
  readonly lease: Lease;
  readonly serverMs: number;
}

/** The result of one dry-run theft. It is `proven` if the webhook was called and saw the early takeover. */
export interface CanaryTakeoverResult {
  readonly outcome: 'proven' | CanaryCheckFailure;
  /** The response's `Date` header. Null if the takeover was rejected. */
  readonly dateMs: number | null;
  readonly warnings: readonly string[];
  /**
   * Whether the attempt also proved that lockwarden is not suspended: API servers skip the webhook for its identity during a suspension.
   */
  readonly isUnsuspended?: boolean;
}

/** LIMIT: this outlasts most outages, and one renewal every half hour costs nothing. */
const leaseDurationMs = 3_600_000;
/** LIMIT: a request must outlast the API server's own two-second wait for the webhook, and its report of that. */
const timeoutMsDefault = 3_000;

const fieldManager = 'lockwarden';

/**
 * Reads, renews and tries to steal the canary. Methods throw a KubeError; concurrent writers cause `conflict`, `already-exists` or
 * `not-found`.
 */
export class CanaryLeaseClient {
  readonly #client: KubeClient;
  readonly #place: ObjectLocation<Lease>;
  readonly #timeoutMs: number;

  constructor(client: KubeClient, namespace: string, timeoutMs = timeoutMsDefault) {
    this.#timeoutMs = timeoutMs;
    this.#client = client;
    this.#place = { ...leases, namespace, name: canaryLeaseName };
  }

  /** Reads the canary, and writes it if it is missing, has another holder, or is past half of its duration. */
  async ensureLive(signal: AbortSignal): Promise<CanaryReading> {
    const found = await this.#send({ method: 'GET', signal }).then(readingOf, nullOnErrorKind('not-found'));
    if (found === null) return this.#create(signal);
    return isProvablyLive(found) ? found : this.renew(found, signal);
  }

  async renew(found: CanaryReading, signal: AbortSignal): Promise<CanaryReading> {
    const body = { ...found.lease, spec: specOf(canaryLeaseName, found.serverMs) };
    const renewed = readingOf(await this.#send({ method: 'PUT', body, signal }));
    if (isStamped(renewed)) return renewed;
    // An update does not repair managedFields that somebody has emptied or flooded.
    await this.#delete(renewed, signal);
    return this.#create(signal);
  }

  /** Reads the canary without renewing it. Null if it is not live, or cannot be read. */
  async readLive(signal?: AbortSignal): Promise<CanaryReading | null> {
    const found = await this.#send({ method: 'GET', signal })
      .then(readingOf)
      .catch(() => null);
    return found !== null && isProvablyLive(found) ? found : null;
  }

  /** Makes one attempt for a command, without renewing the canary. Null if the canary is not live. Never throws a KubeError. */
  async probe(
    onWarnings?: (warnings: readonly string[]) => void,
  ): Promise<'proven' | CanaryCheckFailure | null> {
    const { signal } = new AbortController();
    const found = await this.readLive();
    if (found === null) return null;
    try {
      const { outcome, warnings } = await this.trySteal(found, canaryIdentities.refused, signal);
      onWarnings?.(warnings);
      return outcome === 'proven' ? outcome : await this.withCause(outcome, signal);
    } catch (error) {
      if (error instanceof KubeError) onWarnings?.(error.warnings);
      return canaryFailureOf(error);
    }
  }

  /** Tries to take the canary as `thief`, in a dry run. Throws if the response does not show whether the webhook was called. */
  async trySteal(
    { lease, serverMs }: CanaryReading,
    thief: string,
    signal: AbortSignal,
  ): Promise<CanaryTakeoverResult> {
    const body = { ...lease, spec: { ...specOf(thief, serverMs), leaseTransitions: 1 } };
    const query = { dryRun: 'All' };
    try {
      const { warnings, dateMs } = await this.#send({ method: 'PUT', body, query, signal });
      return {
        outcome: hasWouldRejectWarning(warnings) ? 'proven' : failureOfAllowedTheft(warnings),
        dateMs,
        warnings,
      };
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      // Two errors are proofs too: lockwarden rejects one of the canary's thieves outright, and another webhook may reject what
      // lockwarden allowed with its warning.
      const isProof = isCanaryRejection(error) || hasWouldRejectWarning(error.warnings);
      const outcome = isProof ? 'proven' : canaryFailureOf(error);
      if (outcome !== 'proven' && !isWebhookFault(outcome)) throw error;
      return { outcome, dateMs: null, warnings: error.warnings };
    }
  }

  /**
   * The heartbeat's renew time as the stand-in sees it in this API server's cache, quoted in its rejection of a special dry run. Null if
   * the API server skipped the stand-in, and undefined if the response shows neither.
   */
  async seenHeartbeat(reading: CanaryReading, signal: AbortSignal): Promise<SeenHeartbeat | undefined> {
    const question = { ...reading, lease: withHeartbeatQuestion(reading.lease) };
    try {
      // Admission policies run before webhooks, and the stand-in always rejects this question. So if the webhook answers, the stand-in was
      // skipped.
      const { outcome } = await this.trySteal(question, canaryIdentities.routine, signal);
      return outcome === 'proven' ? null : undefined;
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      return quotedHeartbeatOf(error.message) ?? undefined;
    }
  }

  /**
   * Finds out why a theft was allowed. `failurePolicy: Ignore` hides the error of a failed call, so a second dry run goes to the diagnostic
   * webhook with `failurePolicy: Fail`, if that is registered.
   */
  async withCause(failure: CanaryCheckFailure, signal: AbortSignal): Promise<CanaryCheckFailure> {
    if (failure.cause !== 'allowed') return failure;
    const body = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: canaryLeaseName } };
    const collection = { ...configMaps, namespace: this.#place.namespace };
    const options = { query: { dryRun: 'All', fieldManager }, timeoutMs: this.#timeoutMs, signal };
    const callFailure = await create(this.#client, collection, body, options).then(
      () => null,
      webhookCallFailureOf,
    );
    return callFailure ?? failure;
  }

  async #create(signal: AbortSignal): Promise<CanaryReading> {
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

  async #delete({ lease }: CanaryReading, signal: AbortSignal): Promise<void> {
    const { uid = '', resourceVersion = '' } = lease.metadata ?? {};
    const body = { preconditions: { uid, resourceVersion } };
    await remove(this.#client, this.#place, { body, timeoutMs: this.#timeoutMs, signal });
  }

  #send(request: ObjectRequest<Lease>): Promise<ObjectResponse<Lease>> {
    const query = { ...request.query, ...(request.method !== 'GET' && { fieldManager }) };
    return sendObjectRequest(this.#client, this.#place, { ...request, query, timeoutMs: this.#timeoutMs });
  }
}

/** Whether managedFields prove to any replica that at least half of the lease is left. */
function isProvablyLive({ lease, serverMs }: CanaryReading): boolean {
  const state = readLock('Lease', lease);
  const now = oneSecondIntervalFrom(serverMs);
  const expiry = expiryOf(state, null, now, canarySettings.toleranceMs);
  return (
    isStamped({ lease }) &&
    !state.terminating &&
    isTimed(expiry) &&
    expiry.verdict === 'live' &&
    expiry.holder === canaryLeaseName &&
    expiry.leaseDurationMs === leaseDurationMs &&
    expiry.ageMs.max <= leaseDurationMs / 2
  );
}

function isStamped({ lease }: Pick<CanaryReading, 'lease'>): boolean {
  const { stamps } = readLock('Lease', lease);
  return renewTimeStampOf(stamps) !== null && stamps.count <= stampsMax;
}

function specOf(holderIdentity: string, serverMs: number): NonNullable<Lease['spec']> {
  const now = formatMicroTime(serverMs);
  const leaseDurationSeconds = leaseDurationMs / 1000;
  return { holderIdentity, leaseDurationSeconds, acquireTime: now, renewTime: now, leaseTransitions: 0 };
}

function readingOf(answer: ObjectResponse<Lease>): CanaryReading {
  return { lease: answer.object, serverMs: dateOf(answer) };
}

function dateOf({ dateMs }: Pick<KubeResponse, 'dateMs'>): number {
  if (dateMs === null) throw new KubeError('malformed', 'the answer carries no date');
  return dateMs;
}
