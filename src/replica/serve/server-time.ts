/** The replica's estimate of the API server's time. */
import type { LockMemories } from '../../enforcement/judge/lock-memories.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { ApiServerTimeBounds } from '../../core/server-clock.ts';
import type { KubeClient } from '../../api-server/client.ts';
import { sampleServerTime, type ServerTimeSample } from '../../api-server/server-time.ts';

/** LIMIT: only the latest samples are kept, and several from the same moment are no more precise than one. */
const sampleGapMs = 500;

/** Passes samples of the API server's clock to `LockMemories`, which computes the error bounds. */
export class ApiServerTimeEstimator {
  readonly #client: KubeClient;
  readonly #memories: LockMemories;
  readonly #clock: Clock;
  #sampledAt = -Infinity;
  /** The API server sends no `Date` header. The local clock is then used for certificates, but never to judge a write. */
  #isUndated = false;

  constructor(client: KubeClient, memories: LockMemories, clock: Clock) {
    this.#client = client;
    this.#memories = memories;
    this.#clock = clock;
  }

  /** Takes the first sample, at startup. @throws KubeError */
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

  /** Bounds on the API server's time, in Unix milliseconds; null: not known. */
  get bounds(): ApiServerTimeBounds | null {
    return this.#memories.serverTimeAt(this.#clock.monotonicMs());
  }

  /** A lower bound on the API server's time; null: not known. */
  get atLeastMs(): number | null {
    return this.bounds?.min ?? (this.#isUndated ? this.#clock.wallMs() : null);
  }

  /** `atLeastMs`, or the local time if that is unknown. For uses that need no guarantee, such as timestamps in reports. */
  get estimateMs(): number {
    return this.atLeastMs ?? this.#clock.wallMs();
  }
}
