/** Samples the API server's clock from `Date` headers. */
import { serverTimestampResolutionMs, type Interval, type MonotonicMs } from '../core/time.ts';
import type { KubeClient, KubeRequest } from './client.ts';
import { Loop } from '../runtime/loop.ts';
import type { MonotonicClock, Sleep } from '../runtime/ports.ts';

/**
 * One reading of the API server's clock: the `Date` header of a response, which is rounded down to whole seconds, and the local monotonic
 * times at which the request was sent and the response arrived.
 */
export interface ServerTimeSample {
  readonly sentAt: MonotonicMs;
  readonly receivedAt: MonotonicMs;
  readonly dateMs: number;
}

/** The bounds that one sample puts on the API server's clock minus the local monotonic clock. */
export function serverClockOffsetBounds({ sentAt, receivedAt, dateMs }: ServerTimeSample): Interval {
  return { min: dateMs - receivedAt, max: dateMs + serverTimestampResolutionMs - sentAt };
}

interface ServerTimeSamplerOptions {
  readonly clock: MonotonicClock;
  readonly onSample: (sample: ServerTimeSample) => void;
  readonly sleep: Sleep;
}

/**
 * LIMIT: the API server's clock is sampled this often. A clock drift of 100 ppm adds only 1 ms of error between two samples, and the
 * requests are small.
 */
const intervalMs = 10_000;
/** LIMIT: a request that samples the API server's clock times out early, because its duration adds to the uncertainty. */
const timeoutMs = 2_000;

/**
 * Reads the API server's clock from the `Date` header of `/version`, which every user may read. Null if the response has no such header.
 * @throws KubeError
 */
export async function sampleServerTime(
  client: KubeClient,
  clock: MonotonicClock,
  limits: Pick<KubeRequest, 'signal' | 'timeoutMs'> = {},
): Promise<ServerTimeSample | null> {
  const sentAt = clock.monotonicMs();
  const { dateMs } = await client.request({ method: 'GET', path: '/version', ...limits });
  return dateMs === null ? null : { sentAt, receivedAt: clock.monotonicMs(), dateMs };
}

/**
 * Samples the API server's clock periodically, for CLI commands. A replica needs no sampler, because its periodic test requests to the API
 * server return `Date` headers too.
 */
export class ServerTimeSampler extends Loop {
  constructor(client: KubeClient, { clock, onSample, sleep }: ServerTimeSamplerOptions) {
    super({
      check: async (signal) => {
        const sample = await sampleServerTime(client, clock, { timeoutMs, signal });
        if (sample !== null && !signal.aborted) onSample(sample);
        return intervalMs;
      },
      // A failed sample of the API server's clock is ignored, because the earlier samples stay in use.
      onError: () => undefined,
      retryMs: intervalMs,
      sleep,
    });
  }
}
