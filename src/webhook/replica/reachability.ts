/** Decides whether the webhook is out of every API server's reach, as behind a firewall (docs/decisions/0017-withdrawal.md). */
import type { MonotonicClock } from '../../runtime/ports.ts';

/** LIMIT: by then the stand-in is awake, and readiness has taken a hanging replica out of the Service. */
const patienceMs = 20_000;
/** LIMIT: if one of two replicas hangs, so many probes in a row reach that one once in 65,000 times. */
const timeoutsMin = 16;
/** LIMIT: three rounds of probes. After a longer gap, as when this process was paused, calls may have worked in between. */
const gapMaxMs = 9_000;

export class Reachability {
  readonly #clock: MonotonicClock;
  /** The probes that have timed out since a call last reached a replica. */
  #timeouts: { readonly firstAt: number; readonly lastAt: number; readonly count: number } | null = null;
  #unansweredAt: number;
  #wasReached = false;

  constructor(clock: MonotonicClock) {
    this.#clock = clock;
    this.#unansweredAt = clock.monotonicMs();
  }

  /** A probe has reached any replica, or any call has reached this one. In a storm, calls arrive although the probes time out. */
  reached(): void {
    this.#timeouts = null;
    this.#wasReached = true;
  }

  /** A probe's call has failed at once, which delays no client. */
  failed(): void {
    this.#unansweredAt = this.#clock.monotonicMs();
  }

  timedOut(): void {
    const at = this.#clock.monotonicMs();
    const { firstAt = at, count = 0 } = this.#recentTimeouts ?? {};
    this.#timeouts = { firstAt, lastAt: at, count: count + 1 };
    this.#unansweredAt = at;
    if (this.isCutOff) this.#wasReached = false;
  }

  /** The evidence for beginning a withdrawal. */
  get isCutOff(): boolean {
    const { firstAt = 0, lastAt = 0, count = 0 } = this.#recentTimeouts ?? {};
    return count >= timeoutsMin && lastAt - firstAt >= patienceMs;
  }

  /** The evidence for going on with one. A new process gets time for its first probes, but a withdrawal ends if none can be made. */
  get staysCutOff(): boolean {
    return !this.#wasReached && this.#clock.monotonicMs() - this.#unansweredAt < patienceMs;
  }

  get #recentTimeouts() {
    const lastAt = this.#timeouts?.lastAt ?? -Infinity;
    return this.#clock.monotonicMs() - lastAt <= gapMaxMs ? this.#timeouts : null;
  }
}
