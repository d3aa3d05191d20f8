/**
 * Decides from the probes whether the webhook is out of every API server's reach, as behind a firewall. The leader then *withdraws* the
 * webhook: it tells API servers to stop calling (docs/development/decisions/0017-withdrawal.md).
 */
import type { MonotonicClock } from '../../runtime/ports.ts';

/** LIMIT: by then the stand-in is awake, and readiness has taken a hanging replica out of the Service. */
const patienceMs = 20_000;
/** LIMIT: if one of two replicas hangs, so many probes in a row reach that one once in 65,000 times. */
const failuresMin = 16;
/** LIMIT: three rounds of probes. After a longer gap, as when this process was paused, calls may have worked in between. */
const gapMaxMs = 9_000;
/** LIMIT: the shortest timeout of client-go. */
const clientTimeoutMs = 1_000;

export class Reachability {
  readonly #clock: MonotonicClock;
  /** The probes that have failed since a call last reached a replica. */
  #failures: { readonly firstAt: number; readonly count: number } | null = null;
  #failedAt: number;
  /** When a call last took so long to fail that a client would have given up. */
  #delayedAt = -Infinity;
  #wasReached = false;

  constructor(clock: MonotonicClock) {
    this.#clock = clock;
    this.#failedAt = clock.monotonicMs();
  }

  /**
   * Records that a probe has reached any replica, or that any call has reached this one. Under overload, calls arrive although the probes
   * time out.
   */
  reached(): void {
    this.#failures = null;
    this.#wasReached = true;
  }

  /**
   * Records that a probe's call has failed after `afterMs`. A firewall that rejects calls limits the rate of its answers. So some calls
   * fail at once, some late, and some time out.
   */
  failed(afterMs = 0): void {
    const at = this.#clock.monotonicMs();
    const series = this.#isRecent(this.#failedAt) ? this.#failures : null;
    const { firstAt = at, count = 0 } = series ?? {};
    this.#failures = { firstAt, count: count + 1 };
    this.#failedAt = at;
    if (afterMs >= clientTimeoutMs) this.#delayedAt = at;
    if (this.isCutOff) this.#wasReached = false;
  }

  timedOut(): void {
    this.failed(Infinity);
  }

  /** Whether calls have failed for so long, and so slowly, that a withdrawal may begin. */
  get isCutOff(): boolean {
    const { firstAt = 0, count = 0 } = this.#failures ?? {};
    return count >= failuresMin && this.#delayedAt - firstAt >= patienceMs && this.#isRecent(this.#delayedAt);
  }

  /**
   * Whether a withdrawal may go on, because no call has arrived since. A new process gets time for its first probes, but a withdrawal ends
   * if none can be made.
   */
  get staysCutOff(): boolean {
    return !this.#wasReached && this.#clock.monotonicMs() - this.#failedAt < patienceMs;
  }

  #isRecent(at: number): boolean {
    return this.#clock.monotonicMs() - at <= gapMaxMs;
  }
}
