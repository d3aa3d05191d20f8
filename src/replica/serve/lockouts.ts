/**
 * Tracks the locks that have no leader because this replica refuses their candidates, and publishes them for `lockwarden status`. Only the
 * refusing replica knows, so each has a key of its own in one ConfigMap.
 */
import type { Decision } from '../../core/decision.ts';
import { describeLock, type LockRef, type LockWrite } from '../../core/lock.ts';
import { samePair, type Stored } from '../../core/stored.ts';
import { messageOf } from '../../runtime/errors.ts';
import {
  lockoutOf,
  lockoutsName,
  lockoutMs,
  outdatedLockoutKeys,
  type Lockout,
} from '../../enforcement/judge/lockout.ts';
import { setNewest } from '../../reports/records/lru.ts';
import type { Uses } from './context.ts';
import { Publisher, type PublisherOptions } from './publisher.ts';

/** LIMIT: about 1 KiB each. One policy can lock out more, but the first few show the cause, and the metric is still an alarm. */
const trackedMax = 1_000;
const publishedMax = 20;
/** LIMIT: a flood of refusals causes one write in this time. */
const intervalMs = 1_000;

type Options = PublisherOptions & Uses<'controls' | 'memories' | 'metrics' | 'nowMs'>;

export class Lockouts extends Publisher<Options> {
  /** By lock; the one that was refused longest ago comes first. */
  readonly #lockouts = new Map<string, Lockout>();
  #published = { locks: '', atMs: -Infinity };

  constructor(options: Options) {
    super(options, {
      name: lockoutsName,
      check: (signal) => this.#publish(signal),
      onError: (error, retryInMs) =>
        options.logger.warn({ reason: messageOf(error), retryInMs }, 'lockouts not written'),
      outdatedIn: (configMap) => outdatedLockoutKeys(configMap, options.nowMs()),
    });
    options.memories.onShown((lock, before, after) => this.#shown(lock, before, after));
    options.metrics.protection.lockedOut.follow(() => this.#current().length);
  }

  decided(write: LockWrite, decision: Decision): void {
    const lockout = lockoutOf(write, decision, this.options.nowMs());
    if (lockout === null) return;
    const isFirst = this.#lockouts.size === 0;
    setNewest(this.#lockouts, lockout.lock, lockout, trackedMax);
    if (isFirst) this.wake();
  }

  /** A lockout ends when somebody takes or renews the lock. */
  #shown(lock: LockRef, before: Stored | null, after: Stored | null): void {
    if (this.#lockouts.size === 0 || after?.holder == null) return;
    if (before === null || !samePair(before, after)) this.#lockouts.delete(describeLock(lock));
  }

  #current(): readonly Lockout[] {
    const { controls, nowMs } = this.options;
    for (const [lock, { refusedAtMs }] of this.#lockouts)
      if (controls.suspension !== null || nowMs() - refusedAtMs > lockoutMs) this.#lockouts.delete(lock);
    return [...this.#lockouts.values()];
  }

  /** Writes when the set of locks has changed, and before readers would take the last report for out of date. */
  async #publish(signal: AbortSignal): Promise<number> {
    const all = this.#current();
    const locks = [...this.#lockouts.keys()].sort().join();
    const atMs = this.options.nowMs();
    const isDue = all.length > 0 && atMs - this.#published.atMs >= lockoutMs / 3;
    if (locks !== this.#published.locks || isDue) {
      await this.write(all.length === 0 ? null : all.slice(-publishedMax), signal);
      this.#published = { locks, atMs };
    }
    return all.length === 0 ? Infinity : intervalMs;
  }
}
