/**
 * Probes one API server, for replicas and commands. A probe is a dry-run theft of the canary, a Lease kept for this test, over a dedicated
 * connection. It shows whether that server calls the webhook, and what its clock says.
 */
import type { KubeClient } from '../../kube-client/client.ts';
import { KubeError } from '../../kube-client/errors.ts';
import { readGreeting } from '../../kube-client/greeting.ts';
import type { MonotonicClock } from '../../runtime/ports.ts';
import { clockOffsetBounds, type ServerTimeSample } from '../../kube-client/server-time.ts';
import { get } from '../../kube-client/requests.ts';
import { leases } from '../../kube-client/resources.ts';
import { parseVersion, type ResourceVersion } from '../../core/memory/resource-version.ts';
import { builtInDefaults } from '../../core/settings.ts';
import type { Interval, MonotonicMs } from '../../core/time/time.ts';
import type { ReplicaTaskFailure } from '../replica/tasks.ts';
import type { SeenHeartbeat } from '../heartbeat/frozen-view.ts';
import { CanaryLeaseClient, type CanaryTakeoverResult, type CanaryReading } from './canary-lease.ts';
import { canaryFailureOf, isWebhookFault } from './canary-outcome.ts';
import { failuresInWarnings } from '../replica/stored-failures.ts';

/**
 * LIMIT: failures in a row before an API server is blamed. One lost call, say to a replica that has just died, must not wake the stand-in.
 */
export const failuresToBlame = 2;
/**
 * LIMIT: one API server is blamed only after this many calls in a row have worked through another, because a hanging replica fails calls
 * from all. By chance, so many calls miss it once in 65,000 times with two replicas, and once in 650 with three.
 */
export const proofsToBlameOther = 16;

/**
 * LIMIT: this exceeds the API server's own waits: two seconds for the webhook and, since Kubernetes 1.38, three for its watch cache. Timing
 * out first would lose both the response and the connection.
 * SOURCE: https://github.com/kubernetes/apiserver/blob/v0.38.0/pkg/storage/cacher/delegator.go
 */
const timeoutMs = 5_000;
/** LIMIT: the name is read again, because a proxy can switch servers behind an open connection. */
const nameValidMs = 120_000;

/**
 * Makes one dry-run theft of the canary.
 * @throws KubeError
 */
export type CanaryAttempt = (lease: CanaryLeaseClient, signal: AbortSignal) => Promise<CanaryTakeoverResult>;

/** What one probe has shown about the API server that answered. */
export interface CanaryProbeResult extends Pick<CanaryTakeoverResult, 'isUnsuspended'> {
  /** The result of the attempt, or `met` if the API server was only asked for its name and time. */
  readonly outcome: CanaryTakeoverResult['outcome'] | 'met';
  readonly address: string | null;
  readonly name: string | null;
  /** The `Date` header, and the offset of the server's clock from the local monotonic clock. Null without a response. */
  readonly date: ServerTimeSample | null;
  readonly offsetMs: Interval | null;
  /** The failing tasks of the replica that answered, from its admission warnings. */
  readonly failures?: readonly ReplicaTaskFailure[];
  readonly sentAt: MonotonicMs;
  readonly at: MonotonicMs;
}

interface Options {
  readonly clock: MonotonicClock;
  readonly namespace: string;
  /** The address of one API server. Null lets the load balancer choose. */
  readonly address: string | null;
  readonly signal: AbortSignal;
}

/** A dedicated connection to one API server. It takes one request at a time, and no method throws a KubeError. */
export class ProbeConnection {
  readonly #client: KubeClient;
  readonly #options: Options;
  /** The server's name, when it was read, and how many connections the client had opened by then. */
  #server: { readonly name: string; readonly at: number; readonly opened: number | undefined } | null = null;

  constructor(client: KubeClient, options: Options) {
    this.#client = client.another?.(options.address ?? undefined) ?? { ...client, close: () => undefined };
    this.#options = options;
  }

  /** Asks the API server for its name and time, without an attempt. */
  async meet(): Promise<CanaryProbeResult> {
    const sentAt = this.#options.clock.monotonicMs();
    return this.#result('met', sentAt, await this.#askNameAndTime());
  }

  /**
   * Makes the attempt, then asks for the server's name and time if either is unknown.
   *
   * @param likelyName assumed on a new connection if the attempt succeeds, which saves the second request
   */
  async probe(attempt: CanaryAttempt, likelyName: string | null = null): Promise<CanaryProbeResult> {
    const { clock, namespace, signal } = this.#options;
    const sentAt = clock.monotonicMs();
    const lease = new CanaryLeaseClient(this.#client, namespace, timeoutMs);
    const {
      outcome,
      dateMs,
      warnings,
      isUnsuspended = false,
    } = await attempt(lease, signal).catch(failedAttempt);
    const isNameKnown = this.#server === null ? likelyName !== null : this.#isSameServer();
    const dateOfAttempt = dateMs === null ? null : { sentAt, receivedAt: clock.monotonicMs(), dateMs };
    const lacksNameOrTime = dateOfAttempt === null || !isNameKnown;
    const mustAsk = outcome === 'proven' ? lacksNameOrTime : outcome.cause !== 'unreachable';
    const greeting = mustAsk ? await this.#askNameAndTime() : null;
    const date = greeting ?? dateOfAttempt;
    const name = this.#server?.name ?? likelyName;
    return {
      ...this.#result(outcome, sentAt, date),
      name,
      isUnsuspended,
      failures: failuresInWarnings(warnings),
    };
  }

  /** The resourceVersion of one of lockwarden's own Leases: 0 if it does not exist, and null if the request fails. */
  versionOf(lease: string): Promise<ResourceVersion | null> {
    const { namespace, signal } = this.#options;
    const place = { ...leases, namespace, name: lease };
    return get(this.#client, place, { timeoutMs, retriesThrottled: false, signal }).then(
      (stored) => (stored === null ? 0 : parseVersion(stored.metadata?.resourceVersion ?? '')),
      nullOnKubeError,
    );
  }

  /** The heartbeat's renew time as this server's admission policies see it. Undefined if the server does not answer. */
  seenHeartbeat(canary: CanaryReading): Promise<SeenHeartbeat | undefined> {
    const { namespace, signal } = this.#options;
    return new CanaryLeaseClient(this.#client, namespace, timeoutMs).seenHeartbeat(canary, signal);
  }

  close(): void {
    this.#client.close();
  }

  #isSameServer(): boolean {
    const { at = -Infinity, opened } = this.#server ?? {};
    const isSameConnection = opened === this.#client.opened?.();
    return isSameConnection && this.#options.clock.monotonicMs() - at < nameValidMs;
  }

  async #askNameAndTime(): Promise<ServerTimeSample | null> {
    const greeting = await readGreeting(this.#client, this.#options.clock, this.#options.signal).catch(
      nullOnKubeError,
    );
    if (greeting !== null)
      this.#server = { name: greeting.name, at: greeting.sentAt, opened: this.#client.opened?.() };
    return greeting;
  }

  #result(
    outcome: CanaryProbeResult['outcome'],
    sentAt: MonotonicMs,
    date: ServerTimeSample | null,
  ): CanaryProbeResult {
    const { address, clock } = this.#options;
    const name = this.#server?.name ?? null;
    return {
      outcome,
      address,
      name,
      date,
      offsetMs: date && clockOffsetBounds(date),
      sentAt,
      at: clock.monotonicMs(),
    };
  }
}

/**
 * Asks each API server which renew time of the heartbeat its admission policies see. An old time reveals a stale informer cache. Servers
 * that do not answer are left out.
 */
export async function fetchSeenHeartbeats(
  client: KubeClient,
  addresses: readonly Options['address'][],
  options: Omit<Options, 'address'>,
): Promise<readonly SeenHeartbeat[]> {
  const reading = await new CanaryLeaseClient(client, options.namespace).readLive(options.signal);
  if (reading === null) return [];
  const answers = addresses.map(async (address) => {
    const connection = new ProbeConnection(client, { ...options, address });
    try {
      return await connection.seenHeartbeat(reading);
    } finally {
      connection.close();
    }
  });
  return (await Promise.all(answers)).filter((each) => each !== undefined);
}

function nullOnKubeError(error: unknown): null {
  if (!(error instanceof KubeError)) throw error;
  return null;
}

function failedAttempt(error: unknown): CanaryTakeoverResult {
  const failure = canaryFailureOf(error);
  const isInTrouble =
    error instanceof KubeError && ['throttled', 'server-error', 'timeout'].includes(error.kind);
  const trouble = isInTrouble && { retryAfterMs: error.retryAfterMs, isStalled: error.kind === 'timeout' };
  return { outcome: { ...failure, ...trouble }, dateMs: null, warnings: [] };
}

/**
 * Whether the outcome shows that the API server did not get an answer from the webhook. A wrong decision is no failed call, because it
 * shows that a replica was called.
 */
export function isFailedWebhookCall(outcome: CanaryProbeResult['outcome']): boolean {
  return typeof outcome === 'object' && isWebhookFault(outcome) && outcome.cause !== 'judgedWrongly';
}

/** Bounds on the skew between API servers. Null unless it certainly exceeds the default tolerance, less the slack. */
export function clockSkewOf(offsetsMs: readonly Interval[], slackMs = 0): Interval | null {
  const mins = offsetsMs.map(({ min }) => min);
  const maxes = offsetsMs.map(({ max }) => max);
  const min = Math.floor(Math.max(...mins) - Math.min(...maxes));
  const max = Math.ceil(Math.max(...maxes) - Math.min(...mins));
  return min > builtInDefaults.toleranceMs - slackMs ? { min, max } : null;
}
