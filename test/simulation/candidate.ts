/**
 * An unmodified election client. It follows client-go's loop, which the other clients imitate.
 * SOURCE: https://github.com/kubernetes/client-go/blob/v0.36.3/tools/leaderelection/leaderelection.go
 */
import type { JsonObject } from '../../src/general/json.ts';
import { heldRecord, readingOf, releasedRecord, type Dialect, type Reading } from './dialects.ts';
import type { Lock } from './lock-client.ts';
import type { Process } from './process.ts';
import type { Random } from './random.ts';

export interface Timing {
  readonly leaseMs: number;
  readonly deadlineMs: number;
  readonly retryMs: number;
  /** The time between two renewals, and by which part of itself it may be longer. */
  readonly renewMs: number;
  readonly jitter: number;
}

interface Options {
  readonly identity: string;
  readonly dialect: Dialect;
  readonly timing: Timing;
  /** Some clients write their local time as if it were UTC. */
  readonly zoneMs: number;
  readonly process: Process;
  readonly lock: Lock;
  readonly random: Random;
}

export class Candidate {
  readonly identity: string;
  readonly process: Process;
  /** Whether it does a leader's work, rightly or not. */
  leads = false;
  readonly #options: Options;
  readonly #stopping = new AbortController();
  #seen: { readonly object: JsonObject; readonly reading: Reading; readonly sinceMs: number } | null = null;

  constructor(options: Options) {
    this.#options = options;
    this.identity = options.identity;
    this.process = options.process;
  }

  /** Resolves when the process would exit. */
  async run(): Promise<'stopped' | 'lost'> {
    const { timing, random } = this.#options;
    const { signal } = this.#stopping;
    while (!signal.aborted && !(await this.#tryToHold()))
      await this.process.sleep(timing.retryMs * (1 + 1.2 * random.next()), signal);
    this.leads = !signal.aborted;
    // The first renewal follows at once.
    while (!signal.aborted) {
      this.leads = await this.#renew();
      if (!this.leads) return 'lost';
      await this.process.sleep(timing.renewMs * (1 + timing.jitter * random.next()), signal);
    }
    this.leads = false;
    await this.#release();
    return 'stopped';
  }

  stop(): void {
    this.#stopping.abort();
  }

  get #nowMs(): number {
    return this.process.clock.wallMs() + this.#options.zoneMs;
  }

  async #renew(): Promise<boolean> {
    const { timing } = this.#options;
    const { clock } = this.process;
    for (const endMs = clock.monotonicMs() + timing.deadlineMs; clock.monotonicMs() < endMs;) {
      if (await this.#tryToHold()) return true;
      await this.process.wait(timing.retryMs);
    }
    return false;
  }

  async #tryToHold(): Promise<boolean> {
    const { identity: holder, dialect, timing, lock } = this.#options;
    const term = { holder, leaseMs: timing.leaseMs, nowMs: this.#nowMs };
    const write = async (): Promise<boolean> => {
      const { object, reading } = this.#seen!;
      return this.#see(await lock.write(object, heldRecord(dialect, reading, term), dialect.method));
    };
    // A leader first writes without reading.
    if (this.#seen?.reading.holder === holder && this.#isValid() && (await write())) return true;
    const found = await lock.read();
    if (found === 'missing') return this.#see(await lock.create(heldRecord(dialect, null, term)));
    if (!this.#see(found)) return false;
    const isHeld = ![holder, ''].includes(this.#seen!.reading.holder) && this.#isValid();
    return !isHeld && write();
  }

  #isValid(): boolean {
    const { reading, sinceMs } = this.#seen!;
    if (this.#options.dialect.waits === 'by its clock')
      return this.#nowMs < reading.renewedMs + reading.leaseMs;
    return this.process.clock.monotonicMs() < sinceMs + reading.leaseMs;
  }

  #see(object: JsonObject | null): boolean {
    if (object === null) return false;
    const reading = readingOf(object);
    const before = this.#seen;
    const isSame =
      before !== null && JSON.stringify(before.reading.record) === JSON.stringify(reading.record);
    this.#seen = { object, reading, sinceMs: isSame ? before.sinceMs : this.process.clock.monotonicMs() };
    return true;
  }

  async #release(): Promise<void> {
    const { identity, dialect, lock } = this.#options;
    if (dialect.release === null || this.#seen?.reading.holder !== identity) return;
    const found = await lock.read();
    if (found === null || found === 'missing' || readingOf(found).holder !== identity) return;
    await lock.write(found, releasedRecord(dialect, readingOf(found), this.#nowMs), dialect.method);
  }
}
