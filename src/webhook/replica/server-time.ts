/** Keeps a replica's estimate of the API server's time, so that lease expiry does not depend on the local wall clock. */
import type { LockMemories } from '../judge/lock-memories.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { ApiServerTimeBounds } from '../../core/server-clock.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { sampleServerTime, type ServerTimeSample } from '../../kube-client/server-time.ts';

/** LIMIT: only the latest samples of the API server's clock are kept, and several from one moment are no more precise than one. */
const sampleGapMs = 500;

/** Estimates the API server's time from the `Date` headers of its responses. `LockMemories` computes the error bounds. */
export class ApiServerTimeEstimator {
  readonly #client: KubeClient;
  readonly #memories: LockMemories;
  readonly #clock: Clock;
  #sampledAt = -Infinity;
  /** Whether the API server sends no `Date` header. The local clock is then used for certificates, but never for leases. */
  #isUndated = false;

  constructor(client: KubeClient, memories: LockMemories, clock: Clock) {
    this.#client = client;
    this.#memories = memories;
    this.#clock = clock;
  }

  /** Takes the first sample of the API server's clock, at startup. @throws KubeError */
  async sampleOnce(signal: AbortSignal): Promise<void> {
    const sample = await sampleServerTime(this.#client, this.#clock, { signal });
    if (sample === null) this.#isUndated = true;
    else this.#memories.addClockSample(sample);
  }

  sampled(sample: ServerTimeSample): void {
    if (sample.sentAt - this.#sampledAt < sampleGapMs) return;
    this.#sampledAt = sample.sentAt;
    this.#memories.addClockSample(sample);
  }

  /** The earliest and the latest time that the API server's clock can show now, in Unix milliseconds. Null if not known. */
  get bounds(): ApiServerTimeBounds | null {
    return this.#memories.serverTimeAt(this.#clock.monotonicMs());
  }

  /** A lower bound on the API server's current time, in Unix milliseconds. Null if the time is not known. */
  get atLeastMs(): number | null {
    return this.bounds?.min ?? (this.#isUndated ? this.#clock.wallMs() : null);
  }

  /** The API server's estimated time, or else the local time. Use it only where no guarantee is needed, such as in reports. */
  get estimateMs(): number {
    return this.atLeastMs ?? this.#clock.wallMs();
  }
}
