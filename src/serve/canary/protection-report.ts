/** The state of protection as this replica sees it. The leader also counts the locks in each state, for the metrics. */
import { Loop } from '../../api-server/loop.ts';
import type { LockRef } from '../../core/lock.ts';
import { recordOf } from '../../core/stamps.ts';
import type { Stored } from '../../core/stored.ts';
import type { LeaderTask } from '../../election/leader-task.ts';
import type { Term } from '../../election/term.ts';
import {
  noLocks,
  protectionOrder,
  protectionStateOf,
  type Guard,
  type ProtectionCounts,
  type ProtectionState,
} from '../../judge/protection.ts';
import type { PolicyStore } from '../../policy/store.ts';
import { guardOf } from '../../stand-in/guard.ts';
import type { Heartbeat } from '../../stand-in/heartbeat.ts';
import type { StandInKeeper } from '../../stand-in/keeper.ts';
import type { Canary } from './canary.ts';
import type { Context } from '../context.ts';
import type { WebhookWriter } from '../webhook-writer.ts';

interface Sources {
  readonly store: PolicyStore;
  readonly webhookWriter: Pick<WebhookWriter, 'configuration'>;
  readonly standInKeeper: Pick<StandInKeeper, 'activeScope'>;
  readonly heartbeat: Pick<Heartbeat, 'record'> | null;
  readonly canary: Pick<Canary, 'isProven'>;
}

/** LIMIT: gauges are scraped every fifteen seconds or so. */
const intervalMs = 5_000;
/** LIMIT: resolving one lock takes about 10 us, so a batch blocks the event loop for only a few milliseconds. */
const batchSize = 500;
/** LIMIT: changes of policies wake the count up to ten times a second. It rests this long for each batch, but no longer than usual. */
const restMsPerBatch = 50;

export class ProtectionReport implements LeaderTask {
  readonly #context: Context;
  readonly #sources: Sources;
  /** Null unless this replica leads. */
  #counts: ProtectionCounts | null = null;
  /** The inputs of the last count. Null if a lock has changed since. */
  #counted: string | null = null;
  #loop: Loop | null = null;

  constructor(context: Context, sources: Sources) {
    this.#context = context;
    this.#sources = sources;
    for (const state of protectionOrder)
      context.metrics.protection.locks.follow(() => this.#counts?.[state] ?? null, { state });
  }

  get guard(): Guard {
    return guardOf(this.#facts());
  }

  stateOf(lock: LockRef, guard: Guard): ProtectionState {
    const { memories, clock } = this.#context;
    const stored = memories.shown(lock, clock.monotonicMs())?.state ?? null;
    return protectionStateOf(guard, lock, this.#sources.store.effectiveFor(lock), stored);
  }

  /** Renewals change no state, so they cause no count. */
  shown(before: Stored | null, after: Stored | null): void {
    const [was, is] = [recordOf(before?.state ?? null), recordOf(after?.state ?? null)];
    const isSame =
      before !== null &&
      after !== null &&
      was?.holder === is?.holder &&
      was?.leaseDurationMs === is?.leaseDurationMs &&
      (before.state.stamps.count === 0) === (after.state.stamps.count === 0);
    if (!isSame) this.#counted = null;
  }

  wake(): void {
    this.#loop?.wake();
  }

  async run(term: Term): Promise<void> {
    const { logger, sleep } = this.#context;
    this.#counted = null;
    this.#loop = new Loop({
      check: (signal) => this.#count(signal),
      onError: (error) => logger.error({ err: error }, 'locks not counted'),
      sleep,
    });
    await this.#loop.run(term.signal);
    this.#counts = null;
  }

  #facts() {
    const { controls, serverTime } = this.#context;
    const { webhookWriter, standInKeeper, heartbeat, canary } = this.#sources;
    return {
      configuration: webhookWriter.configuration,
      heartbeat: heartbeat?.record ?? null,
      isProven: canary.isProven,
      isSuspended: controls.suspension !== null,
      standIn: standInKeeper.activeScope,
      nowMs: serverTime.estimateMs,
    };
  }

  async #count(signal: AbortSignal): Promise<number> {
    const { memories, sleep } = this.#context;
    const { guard } = this;
    // The stand-in matters only while the webhook is not called, and may wake at any time then.
    const inputs = guard.webhook === 'called' ? `${guard.isSuspended} ${this.#sources.store.version}` : null;
    if (inputs !== null && inputs === this.#counted) return intervalMs;
    this.#counted = inputs;
    const counts = noLocks();
    const locks = [...memories.locks()];
    for (const [index, lock] of locks.entries()) {
      counts[this.stateOf(lock, guard)] += 1;
      if ((index + 1) % batchSize === 0) await sleep(0, signal);
    }
    this.#counts = counts;
    const restMs = Math.min(restMsPerBatch * Math.floor(locks.length / batchSize), intervalMs);
    if (restMs > 0) await sleep(restMs, signal);
    return intervalMs - restMs;
  }
}
