/**
 * Tracks the locks that have no leader because this replica rejects their candidates, and logs and publishes them for the commands. Only the
 * rejecting replica knows, so each has a key of its own in one ConfigMap.
 */
import type { Decision } from '../../core/decision.ts';
import { describeLock, type LockRef, type LockWrite } from '../../core/lock.ts';
import type { ResourceVersion } from '../../core/resource-version.ts';
import { isSameRenewal, type ObservedStoredLock } from '../../core/stored.ts';
import { messageOf } from '../../runtime/errors.ts';
import {
  commandToEndLockout,
  lockoutEndMessage,
  lockoutMessage,
  lockoutShownByRejection,
  lockoutsConfigMapName,
  lockoutReportExpiryMs,
  outdatedLockoutConfigMapKeys,
  rejectsCandidate,
  type Lockout,
} from '../../enforcement/judge/lockout.ts';
import { setInLruMap } from '../../reports/records/lru.ts';
import type { PickDependencies } from './context.ts';
import { ConfigMapPublisher, type ConfigMapPublisherOptions } from './publisher.ts';

/** LIMIT: about 1 KiB each. One policy can lock out more, but the first few show the cause, and the metric is still an alarm. */
const trackedMax = 1_000;
const publishedMax = 20;
/** LIMIT: a flood of rejections causes one write in this time. */
const intervalMs = 1_000;
/**
 * LIMIT: a lockout with a single rejection ends after this time, because a writer that does not try again is no candidate. That is sooner
 * than the alert fires, even with a scrape in between.
 */
const singleRejectionMs = 20_000;
/**
 * LIMIT: a lockout is logged and published only once it is this old. A replica that was paused answers old reviews before its watch has
 * caught up, and would take a healthy holder for silent.
 */
const confirmMs = 2_000;

type Options = ConfigMapPublisherOptions & PickDependencies<'controls' | 'memories' | 'metrics' | 'nowMs'>;

export class CandidateLockoutReporter extends ConfigMapPublisher<Options> {
  /** The lockouts by lock. The one with the oldest last rejection comes first. */
  readonly #lockouts = new Map<string, Lockout>();
  /** By lock: the version that a candidate has failed to replace, and since when. Some records do not show their age. */
  readonly #contested = new Map<string, { version: ResourceVersion; sinceMs: number }>();
  /** By lock: the last report in the log. */
  readonly #logged = new Map<string, Lockout>();
  #published = { locks: '', atMs: -Infinity };

  constructor(options: Options) {
    super(options, {
      name: lockoutsConfigMapName,
      check: (signal) => this.#publish(signal),
      onError: (error, retryInMs) =>
        options.logger.warn({ reason: messageOf(error), retryInMs }, 'lockouts not written'),
      outdatedIn: (configMap) => outdatedLockoutConfigMapKeys(configMap, options.nowMs()),
    });
    options.memories.onShown((lock, before, after) => this.#shown(lock, before, after));
    options.metrics.protection.lockedOut.follow(() => this.#alarming().length);
  }

  decided(write: LockWrite, decision: Decision): void {
    if (!rejectsCandidate(write, decision)) return;
    const atMs = this.options.nowMs();
    const { renewTimes, stored } = this.options.memories.memoryOf(write.lock);
    // A late review shows a state that has been replaced, and says nothing about the present holder.
    if (stored !== null && stored.version > (write.before?.version ?? stored.version)) return;
    const lockout = lockoutShownByRejection(write, decision, atMs, {
      renewTimes,
      unchangedMs: this.#unchangedMs(write, atMs),
    });
    if (lockout === null) return;
    const isFirst = this.#lockouts.size === 0;
    const sinceMs = this.#lockouts.get(lockout.lock)?.sinceMs ?? lockout.refusedAtMs;
    setInLruMap(this.#lockouts, lockout.lock, { ...lockout, sinceMs }, trackedMax);
    if (isFirst) this.wake();
  }

  #unchangedMs({ lock, before }: LockWrite, atMs: number): number {
    if (before?.version == null) return 0;
    const known = this.#contested.get(describeLock(lock));
    const sinceMs = known?.version === before.version ? known.sinceMs : atMs;
    setInLruMap(this.#contested, describeLock(lock), { version: before.version, sinceMs }, trackedMax);
    return atMs - sinceMs;
  }

  /** A lockout ends when somebody takes or renews the lock, or frees it as advised. If that has not helped, the next rejection shows it. */
  #shown(lock: LockRef, before: ObservedStoredLock | null, after: ObservedStoredLock | null): void {
    if (this.#lockouts.size === 0 || after === null) return;
    const key = describeLock(lock);
    const hasEnded =
      after.holder === null
        ? this.#lockouts.get(key)?.isReleasable === true && before?.version !== after.version
        : before === null || !isSameRenewal(before, after);
    if (hasEnded) this.#lockouts.delete(key);
  }

  #current(): readonly Lockout[] {
    const { controls, nowMs } = this.options;
    for (const [lock, { refusedAtMs }] of this.#lockouts)
      if (controls.suspension !== null || nowMs() - refusedAtMs > lockoutReportExpiryMs)
        this.#lockouts.delete(lock);
    return [...this.#lockouts.values()];
  }

  #alarming(): readonly Lockout[] {
    const nowMs = this.options.nowMs();
    return this.#current().filter(
      ({ sinceMs, refusedAtMs }) => sinceMs !== refusedAtMs || nowMs - refusedAtMs <= singleRejectionMs,
    );
  }

  /** Writes when the set of locks has changed, and before readers would take the last report for out of date. */
  async #publish(signal: AbortSignal): Promise<number> {
    const atMs = this.options.nowMs();
    const all = this.#current().filter(({ sinceMs = 0 }) => atMs - sinceMs >= confirmMs);
    this.#log(all.slice(-publishedMax));
    const locks = all
      .map(({ lock }) => lock)
      .sort()
      .join();
    const isDue = all.length > 0 && atMs - this.#published.atMs >= lockoutReportExpiryMs / 3;
    if (locks !== this.#published.locks || isDue) {
      await this.write(all.length === 0 ? null : all.slice(-publishedMax), signal);
      this.#published = { locks, atMs };
    }
    // A lockout may have begun or ended during the write.
    return all.length === 0 && this.#lockouts.size === 0 ? Infinity : intervalMs;
  }

  /** Logs the start, course and end of lockouts. The log outlives a lockout, so `diagnose` can tell of it later. */
  #log(latest: readonly Lockout[]): void {
    const { logger } = this.options;
    for (const [lock, last] of this.#logged) {
      if (this.#lockouts.get(lock)?.sinceMs === last.sinceMs) continue;
      this.#logged.delete(lock);
      logger.info({ ...last, endedAtMs: Math.round(this.options.nowMs()) }, lockoutEndMessage);
    }
    for (const each of latest) {
      if (
        each.refusedAtMs - (this.#logged.get(each.lock)?.refusedAtMs ?? -Infinity) <
        lockoutReportExpiryMs / 3
      )
        continue;
      this.#logged.set(each.lock, each);
      logger.warn({ ...each, command: commandToEndLockout(each) }, lockoutMessage);
    }
  }
}
