/** Samples the API server's clock from `Date` headers. */
import { serverTimestampResolutionMs, type Interval, type MonotonicMs } from '../core/time.ts';
import type { KubeClient, KubeRequest } from './client.ts';
import { Loop } from '../runtime/loop.ts';
import type { MonotonicClock, Sleep } from '../runtime/ports.ts';

/** A response's date (whole seconds, rounded down), written between two moments of the monotonic clock. */
export interface ServerTimeSample {
  readonly sentAt: MonotonicMs;
  readonly receivedAt: MonotonicMs;
  readonly dateMs: number;
}

/** Bounds on the server's clock minus the monotonic clock. */
export function serverClockOffsetBounds({ sentAt, receivedAt, dateMs }: ServerTimeSample): Interval {
  return { min: dateMs - receivedAt, max: dateMs + serverTimestampResolutionMs - sentAt };
}

export interface ServerTimeSamplerOptions {
  readonly clock: MonotonicClock;
  readonly onSample: (sample: ServerTimeSample) => void;
  readonly sleep: Sleep;
}

/** LIMIT: clocks that drift apart by 100 ppm move by 1 ms in ten seconds; the cost is six small requests a minute. */
const intervalMs = 10_000;
/** LIMIT: a sample's uncertainty is its duration; one that took longer than this says little. */
const timeoutMs = 2_000;

/** Takes one sample from `/version`, which every user may read. Null if there is no `Date` header. @throws KubeError */
export async function sampleServerTime(
  client: KubeClient,
  clock: MonotonicClock,
  limits: Pick<KubeRequest, 'signal' | 'timeoutMs'> = {},
): Promise<ServerTimeSample | null> {
  const sentAt = clock.monotonicMs();
  const { dateMs } = await client.request({ method: 'GET', path: '/version', ...limits });
  return dateMs === null ? null : { sentAt, receivedAt: clock.monotonicMs(), dateMs };
}

/** Takes a sample periodically and passes it to `onSample`. It is for commands: a replica gets its samples from its probes. */
export class ServerTimeSampler extends Loop {
  constructor(client: KubeClient, { clock, onSample, sleep }: ServerTimeSamplerOptions) {
    super({
      check: async (signal) => {
        const sample = await sampleServerTime(client, clock, { timeoutMs, signal });
        if (sample !== null && !signal.aborted) onSample(sample);
        return intervalMs;
      },
      // A failed sample is skipped. The earlier samples stay in use.
      onError: () => undefined,
      retryMs: intervalMs,
      sleep,
    });
  }
}
