/** Connects the parts of the read API: listener, authorization and data. The API is off unless it is given a port. */
import type { Clock } from '../clock.ts';
import type { KubeClient } from '../api-server/client.ts';
import type { Log } from '../records/logger.ts';
import type { RecentRejections } from '../records/recent-rejections.ts';
import { createHttpsListener, type HttpsListener, type ServedCertificate } from '../webhook/https.ts';
import type { ReadApiMetrics, WebhookMetrics } from '../metrics/metrics.ts';
import { Authorizer } from './authorizer.ts';
import { createReadHandler } from './handler.ts';
import { readConnectionLimits, readLimits, type ReadLimits } from './limits.ts';
import type { ReadSources } from './pages.ts';
import { badRequest, statusOf } from './refusal.ts';
import { Streams } from './streams.ts';

export interface ReadApiOptions {
  readonly client: Pick<KubeClient, 'request'>;
  readonly recent: RecentRejections;
  readonly sources: Omit<ReadSources, 'rejections'>;
  readonly metrics: ReadApiMetrics;
  readonly edge: Pick<WebhookMetrics, 'handshakeFailures' | 'connectionsRefused'>;
  readonly clock: Clock;
  /** The best estimate of the API server's time. */
  readonly nowMs: () => number;
  readonly log: Log;
  readonly limits?: ReadLimits;
}

/** LIMIT: a request takes milliseconds, unless it is waiting for an unresponsive API server. */
const graceMs = 2_000;
/** LIMIT: other log lines already report an unreachable API server. */
const complainEveryMs = 60_000;

export class ReadApi {
  readonly #streams: Streams;
  readonly #listener: HttpsListener;

  constructor(options: ReadApiOptions) {
    const { client, recent, sources, metrics, edge, clock, nowMs, log, limits = readLimits } = options;
    const monotonicNow = clock.monotonicMs.bind(clock);
    this.#streams = new Streams({
      ...{ replica: sources.replica, limits, recent, monotonicNow, nowMs },
      onCount: (count) => metrics.streams.set(count),
    });
    const authorizer = new Authorizer({
      ...{ client, limits, monotonicNow, nowMs },
      onAuthenticated: (outcome) => metrics.authentications.inc({ outcome }),
      onFailure: throttled(clock, (reason) => log.warn({ reason }, 'read API cannot let anybody in')),
    });
    const handler = createReadHandler({
      ...{ authorizer, limits, monotonicNow, log, streams: this.#streams },
      sources: { ...sources, rejections: recent },
      onAnswer: (resource, code) => metrics.requests.inc({ resource, code: String(code) }),
    });
    this.#listener = createHttpsListener({
      handler,
      certificate: null,
      limits: readConnectionLimits,
      metrics: edge,
      onNoRequest: (code) => metrics.requests.inc({ resource: 'other', code: String(code) }),
      errorBody: (code, message) => JSON.stringify({ ...statusOf(badRequest(message)), code }),
      flag: '--read-port',
    });
  }

  /** @throws LockwardenError `ListenFailed` */
  listen(port: number, host: string): Promise<number> {
    return this.#listener.listen(port, host);
  }

  /** Serves another certificate, as the webhook does. */
  reload(certificate: ServedCertificate): void {
    this.#listener.reload(certificate);
  }

  withhold(): void {
    this.#listener.withhold();
  }

  async close(): Promise<void> {
    this.#streams.close();
    await this.#listener.drain({ settleMs: 0, graceMs });
  }
}

function throttled(clock: Clock, tell: (reason: string) => void): (reason: string) => void {
  let toldAt = -Infinity;
  return (reason) => {
    const now = clock.monotonicMs();
    if (now - toldAt < complainEveryMs) return;
    toldAt = now;
    tell(reason);
  };
}
