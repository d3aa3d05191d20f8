/** Tries the canary on the API server at the end of one connection, and compares the clocks of several. For replicas and commands. */
import type { KubeClient } from '../../api-server/client.ts';
import { KubeError } from '../../api-server/errors.ts';
import { readApiServerAddressAndTime } from '../../api-server/greeting.ts';
import type { MonotonicClock } from '../../runtime/ports.ts';
import { serverClockOffsetBounds, type ServerTimeSample } from '../../api-server/server-time.ts';
import { get } from '../../api-server/requests.ts';
import { leases } from '../../api-server/resources.ts';
import { parseVersion, type ResourceVersion } from '../../core/resource-version.ts';
import { builtInDefaults } from '../../core/settings.ts';
import type { Interval, MonotonicMs } from '../../core/time.ts';
import type { ReplicaTaskFailure } from '../../enforcement/claims/failures.ts';
import type { CachedHeartbeatRenewTime } from '../../enforcement/stand-in/frozen-view.ts';
import {
  CanaryLeaseClient,
  type CanaryTakeoverResult,
  type CanaryLeaseWithServerTime,
} from '../../stored/canary-lease.ts';
import { canaryFailureOfApiError, provesWebhookIsNotWorking } from '../../stored/canary-outcome.ts';
import { replicaFailuresInWarnings } from '../../stored/failures.ts';

/** LIMIT: one lost call, as to a replica that has just died, must not wake the stand-in. */
export const failedProbesToBlameApiServer = 2;
/**
 * LIMIT: a replica that hangs loses calls from every API server. So a server is blamed only after this many calls in a row have worked
 * elsewhere. By chance, so many calls miss the hanging replica once in 65,000 times with two replicas, and once in 650 with three.
 */
export const passedProbesToRuleOutReplica = 16;

/**
 * LIMIT: an API server waits two seconds for the webhook, and since Kubernetes 1.38 a read waits three for its cache. A timeout here would
 * lose both the answer and the connection.
 * SOURCE: https://github.com/kubernetes/apiserver/blob/v0.38.0/pkg/storage/cacher/delegator.go
 */
const timeoutMs = 5_000;
/**
 * LIMIT: an API server's name is asked for again after this time, because a proxy can change the server behind a connection that stays
 * open.
 */
const nameValidMs = 120_000;

/** One attempt to steal the canary. @throws KubeError */
export type CanaryLeaseTheftAttempt = (
  lease: CanaryLeaseClient,
  signal: AbortSignal,
) => Promise<CanaryTakeoverResult>;

export interface CanaryProbeResult extends Pick<CanaryTakeoverResult, 'isUnsuspended'> {
  /** The result of the attempt. `met`: the API server was only asked for its name and time. */
  readonly outcome: CanaryTakeoverResult['outcome'] | 'met';
  readonly address: string | null;
  readonly name: string | null;
  /** The API server's `Date` header, and its clock's offset. Both are null if the server did not answer. */
  readonly date: ServerTimeSample | null;
  readonly offsetMs: Interval | null;
  /** The tasks that fail at the replica that has answered. */
  readonly failures?: readonly ReplicaTaskFailure[];
  readonly sentAt: MonotonicMs;
  readonly at: MonotonicMs;
}

interface Options {
  readonly clock: MonotonicClock;
  readonly namespace: string;
  /** The API server's own address. Null: the load balancer chooses the server. */
  readonly address: string | null;
  readonly signal: AbortSignal;
}

/** A connection of its own to one API server, for one request at a time. No method throws a KubeError. */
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
   * Makes the attempt, and then asks the API server for its name and time if either is still unknown.
   *
   * @param likelyName saves that request on a new connection, if the attempt succeeds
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

  /** The stored version of one of lockwarden's Leases; 0 if it does not exist, and null without an answer. */
  versionOf(lease: string): Promise<ResourceVersion | null> {
    const { namespace, signal } = this.#options;
    const place = { ...leases, namespace, name: lease };
    return get(this.#client, place, { timeoutMs, isRepeated: false, signal }).then(
      (stored) => (stored === null ? 0 : parseVersion(stored.metadata?.resourceVersion ?? '')),
      unanswered,
    );
  }

  /** The heartbeat that this API server's admission policies see; undefined without an answer. */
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

/** Asks which heartbeat the API servers see, on a new connection to each address. Connections without an answer are left out. */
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

/** Whether the API server did not call the webhook. A wrong verdict came from a replica, so that call has worked. */
export function isFailedWebhookCall(outcome: CanaryProbeResult['outcome']): boolean {
  return (
    typeof outcome === 'object' && provesWebhookIsNotWorking(outcome) && outcome.cause !== 'judgedWrongly'
  );
}

/** Bounds on the largest difference between clocks with these offsets; null unless it certainly exceeds the default tolerance. */
export function clockSkewOf(offsetsMs: readonly Interval[]): Interval | null {
  const [mins, maxes] = [offsetsMs.map(({ min }) => min), offsetsMs.map(({ max }) => max)];
  const min = Math.floor(Math.max(...mins) - Math.min(...maxes));
  const max = Math.ceil(Math.max(...maxes) - Math.min(...mins));
  return min > builtInDefaults.toleranceMs ? { min, max } : null;
}
