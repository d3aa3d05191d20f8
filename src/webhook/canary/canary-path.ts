/**
 * Tests whether one particular API server calls the webhook, by a dry-run theft of lockwarden's canary Lease over a dedicated connection.
 * Also compares the clocks of several API servers. Both replicas and CLI commands use this module.
 */
import type { KubeClient } from '../../kube-client/client.ts';
import { KubeError } from '../../kube-client/errors.ts';
import { readApiServerAddressAndTime } from '../../kube-client/greeting.ts';
import type { MonotonicClock } from '../../runtime/ports.ts';
import { serverClockOffsetBounds, type ServerTimeSample } from '../../kube-client/server-time.ts';
import { get } from '../../kube-client/requests.ts';
import { leases } from '../../kube-client/resources.ts';
import { parseVersion, type ResourceVersion } from '../../core/resource-version.ts';
import { builtInDefaults } from '../../core/settings.ts';
import type { Interval, MonotonicMs } from '../../core/time.ts';
import type { ReplicaTaskFailure } from '../replica/tasks.ts';
import type { CachedHeartbeatRenewTime } from '../heartbeat/frozen-view.ts';
import {
  CanaryLeaseClient,
  type CanaryTakeoverResult,
  type CanaryLeaseWithServerTime,
} from './canary-lease.ts';
import { canaryFailureOfApiError, provesWebhookIsNotWorking } from './canary-outcome.ts';
import { replicaFailuresInWarnings } from '../replica/stored-failures.ts';

/**
 * LIMIT: an API server is reported as unable to call the webhook only after this many failed probes in a row. A single lost call, for
 * example to a replica that has just died, must not activate the stand-in.
 */
export const failedProbesToBlameApiServer = 2;
/**
 * LIMIT: failed webhook calls are blamed on one API server only after this many calls in a row have succeeded through another API server.
 * That rules out a hanging replica, which fails calls from every API server. By chance, so many calls miss the hanging replica once in
 * 65,000 times with two replicas, and once in 650 with three.
 */
export const passedProbesToRuleOutHangingReplica = 16;

/**
 * LIMIT: the timeout of a probe exceeds the API server's own waits: two seconds for the webhook and, since Kubernetes 1.38, three seconds
 * for its watch cache. Timing out first would lose both the response and the connection to that server.
 * SOURCE: https://github.com/kubernetes/apiserver/blob/v0.38.0/pkg/storage/cacher/delegator.go
 */
const timeoutMs = 5_000;
/** LIMIT: an API server's name is read again after this time, because a proxy can switch servers behind an open connection. */
const nameValidMs = 120_000;

/** One dry-run attempt to steal the canary Lease, which tests that the API server calls the webhook. @throws KubeError */
export type CanaryLeaseTheftAttempt = (
  lease: CanaryLeaseClient,
  signal: AbortSignal,
) => Promise<CanaryTakeoverResult>;

export interface CanaryProbeResult extends Pick<CanaryTakeoverResult, 'isUnsuspended'> {
  /**
   * The result of testing the webhook with a dry-run theft. `met` means that no test was made: the API server was only asked for its name
   * and time.
   */
  readonly outcome: CanaryTakeoverResult['outcome'] | 'met';
  readonly address: string | null;
  readonly name: string | null;
  /**
   * The `Date` header of the probed API server, and the offset of that server's clock from the local monotonic clock. Both are null if the
   * server did not respond.
   */
  readonly date: ServerTimeSample | null;
  readonly offsetMs: Interval | null;
  /** The background tasks that are failing on the replica that answered the probe, as listed in its admission warnings. */
  readonly failures?: readonly ReplicaTaskFailure[];
  readonly sentAt: MonotonicMs;
  readonly at: MonotonicMs;
}

interface Options {
  readonly clock: MonotonicClock;
  readonly namespace: string;
  /** The address of the particular API server to connect to. Null lets the load balancer choose the server. */
  readonly address: string | null;
  readonly signal: AbortSignal;
}

/** A dedicated connection for probing one API server, with one request at a time. No method throws a KubeError. */
export class ApiServerProbeConnection {
  readonly #client: KubeClient;
  readonly #options: Options;
  #greeted: { readonly name: string; readonly at: number; readonly opened: number | undefined } | null = null;

  constructor(client: KubeClient, options: Options) {
    this.#client = client.another?.(options.address ?? undefined) ?? { ...client, close: () => undefined };
    this.#options = options;
  }

  async meet(): Promise<CanaryProbeResult> {
    const sentAt = this.#options.clock.monotonicMs();
    return this.#result('met', sentAt, await this.#greet());
  }

  /**
   * Tests the webhook with a dry-run theft through this connection. Then asks the API server for its name and time, if either is still
   * unknown.
   *
   * @param likelyName the server name to assume on a new connection if the test succeeds, which saves the second request
   */
  async probe(
    attempt: CanaryLeaseTheftAttempt,
    likelyName: string | null = null,
  ): Promise<CanaryProbeResult> {
    const { clock, namespace, signal } = this.#options;
    const sentAt = clock.monotonicMs();
    const lease = new CanaryLeaseClient(this.#client, namespace, timeoutMs);
    const {
      outcome,
      dateMs,
      warnings,
      isUnsuspended = false,
    } = await attempt(lease, signal).catch(failedAttempt);
    const isNamed = this.#greeted === null ? likelyName !== null : this.#isSameServer();
    const dated = dateMs === null ? null : { sentAt, receivedAt: clock.monotonicMs(), dateMs };
    const isGreeted = outcome === 'proven' ? dated === null || !isNamed : outcome.cause !== 'unreachable';
    const date = (isGreeted ? await this.#greet() : null) ?? dated;
    const name = this.#greeted?.name ?? likelyName;
    return {
      ...this.#result(outcome, sentAt, date),
      name,
      isUnsuspended,
      failures: replicaFailuresInWarnings(warnings),
    };
  }

  /** Reads the resourceVersion of one of lockwarden's own Leases: 0 if it does not exist, and null if the request fails. */
  versionOf(lease: string): Promise<ResourceVersion | null> {
    const { namespace, signal } = this.#options;
    const place = { ...leases, namespace, name: lease };
    return get(this.#client, place, { timeoutMs, isRepeated: false, signal }).then(
      (stored) => (stored === null ? 0 : parseVersion(stored.metadata?.resourceVersion ?? '')),
      unanswered,
    );
  }

  /**
   * Asks this API server which renewTime of lockwarden's heartbeat Lease its admission policies see, which reveals a stale informer cache.
   * Resolves to undefined if the server does not answer.
   */
  seenHeartbeat(canary: CanaryLeaseWithServerTime): Promise<CachedHeartbeatRenewTime | undefined> {
    const { namespace, signal } = this.#options;
    return new CanaryLeaseClient(this.#client, namespace, timeoutMs).seenHeartbeat(canary, signal);
  }

  close(): void {
    this.#client.close();
  }

  #isSameServer(): boolean {
    const { at = -Infinity, opened } = this.#greeted ?? {};
    return opened === this.#client.opened?.() && this.#options.clock.monotonicMs() - at < nameValidMs;
  }

  async #greet(): Promise<ServerTimeSample | null> {
    const greeting = await readApiServerAddressAndTime(
      this.#client,
      this.#options.clock,
      this.#options.signal,
    ).catch(unanswered);
    if (greeting !== null)
      this.#greeted = { name: greeting.name, at: greeting.sentAt, opened: this.#client.opened?.() };
    return greeting;
  }

  #result(
    outcome: CanaryProbeResult['outcome'],
    sentAt: MonotonicMs,
    date: ServerTimeSample | null,
  ): CanaryProbeResult {
    const { address, clock } = this.#options;
    const name = this.#greeted?.name ?? null;
    return {
      outcome,
      address,
      name,
      date,
      offsetMs: date && serverClockOffsetBounds(date),
      sentAt,
      at: clock.monotonicMs(),
    };
  }
}

/**
 * Asks each API server, on a new connection, which renewTime of lockwarden's heartbeat Lease its admission policies see. An old time
 * reveals a stale informer cache. Servers that do not answer are left out of the result.
 */
export async function fetchHeartbeatsSeenByApiServers(
  client: KubeClient,
  addresses: readonly Options['address'][],
  options: Omit<Options, 'address'>,
): Promise<readonly CachedHeartbeatRenewTime[]> {
  const reading = await new CanaryLeaseClient(client, options.namespace).readLive(options.signal);
  if (reading === null) return [];
  const answers = addresses.map(async (address) => {
    const connection = new ApiServerProbeConnection(client, { ...options, address });
    try {
      return await connection.seenHeartbeat(reading);
    } finally {
      connection.close();
    }
  });
  return (await Promise.all(answers)).filter((each) => each !== undefined);
}

function unanswered(error: unknown): null {
  if (!(error instanceof KubeError)) throw error;
  return null;
}

function failedAttempt(error: unknown): CanaryTakeoverResult {
  const failure = canaryFailureOfApiError(error);
  const isInTrouble =
    error instanceof KubeError && ['throttled', 'server-error', 'timeout'].includes(error.kind);
  const trouble = isInTrouble && { retryAfterMs: error.retryAfterMs, isStalled: error.kind === 'timeout' };
  return { outcome: { ...failure, ...trouble }, dateMs: null, warnings: [] };
}

/**
 * Whether a probe shows that the API server failed to call the webhook. A wrong admission decision is no such failure, because it shows
 * that a replica was called.
 */
export function isFailedWebhookCall(outcome: CanaryProbeResult['outcome']): boolean {
  return (
    typeof outcome === 'object' && provesWebhookIsNotWorking(outcome) && outcome.cause !== 'judgedWrongly'
  );
}

/**
 * Computes a lower and an upper bound on the skew between API servers, from the offsets of their clocks. Returns null unless the skew
 * certainly exceeds the default tolerance for early takeovers.
 */
export function clockSkewOf(offsetsMs: readonly Interval[]): Interval | null {
  const [mins, maxes] = [offsetsMs.map(({ min }) => min), offsetsMs.map(({ max }) => max)];
  const min = Math.floor(Math.max(...mins) - Math.min(...maxes));
  const max = Math.ceil(Math.max(...maxes) - Math.min(...mins));
  return min > builtInDefaults.toleranceMs ? { min, max } : null;
}
