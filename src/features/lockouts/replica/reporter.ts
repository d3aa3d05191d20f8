/**
 * Tracks lockouts, logs them, and publishes them in a ConfigMap and in Events for the commands. Only the rejecting replica knows of a
 * lockout, so each replica writes its own key.
 */
import { suspensionIn } from '../../../webhook/judge/suspension.ts';
import type { Decision } from '../../../core/decision.ts';
import { parseLockRef, describeLock, type LockRef, type LockWrite } from '../../../core/lock.ts';
import type { ResourceVersion } from '../../../core/memory/resource-version.ts';
import { isSameRenewal, type ObservedStoredLock } from '../../../core/memory/stored.ts';
import { messageOf } from '../../../runtime/errors.ts';
import { lockoutsConfigMapName } from '../../../webhook/replica/names.ts';
import {
  lockoutEndMessage,
  lockoutMessage,
  lockoutOf,
  lockoutExpiryMs,
  outdatedLockoutKeys,
  rejectsCandidate,
  type Lockout,
} from '../lockout.ts';
import { lockedOutEvent, lockoutEndedEvent } from '../lockout-event.ts';
import { setInLruMap } from '../../../general/lru.ts';
import type { KubernetesEventSink, PickDependencies } from '../../../webhook/replica/context.ts';
import { ConfigMapPublisher, type ConfigMapPublisherOptions } from '../../../webhook/replica/publisher.ts';

/**
 * LIMIT: a lockout takes about 1 KiB. One bad policy can cause more, but the first few show the cause, and the metric still fires the
 * alert.
 */
const trackedMax = 1_000;
const publishedMax = 20;
/** LIMIT: the ConfigMap is written at most this often, even in a flood of rejections. */
const intervalMs = 1_000;
/**
 * LIMIT: a single rejection is reported only for this long, because a client that does not retry is no real candidate. It is
 * shorter than the alert's delay.
 */
const singleRejectionMs = 20_000;
/** LIMIT: the API server may send one write several times, so rejections within this time count as one. */
const sameWriteMs = 500;
/**
 * LIMIT: a lockout is logged and published only after this time. A replica that was paused answers old requests before its watch has caught
 * up, and would think that a healthy holder has stopped renewing.
 */
const confirmMs = 2_000;

type Options = ConfigMapPublisherOptions &
  PickDependencies<'controls' | 'memories' | 'metrics' | 'nowMs'> & { readonly events: KubernetesEventSink };

export class LockoutReporter extends ConfigMapPublisher<Options> {
  /** The current lockouts by lock, ordered by their last rejection, oldest first. */
  readonly #lockouts = new Map<string, Lockout>();
  /**
   * By lock, the version that a rejected candidate tried to replace, and since when. This dates the last renewal if the lock itself does
   * not.
   */
  readonly #contested = new Map<string, { version: ResourceVersion; sinceMs: number }>();
  readonly #logged = new Map<string, Lockout>();
  #published = { locks: '', atMs: -Infinity };

  constructor(options: Options) {
    super(options, {
      name: lockoutsConfigMapName,
      check: (signal) => this.#publish(signal),
      onError: (error, retryInMs) =>
        options.logger.warn({ reason: messageOf(error), retryInMs }, 'lockouts not written'),
      outdatedIn: (configMap) => outdatedLockoutKeys(configMap, options.nowMs()),
    });
    options.metrics.registry
      .computed(
        'lockwarden_locked_out_locks',
        'Locks that have no leader, and whose candidates this replica rejects.',
      )
      .follow(() => this.#alarming().length);
  }

  /** Starts or extends a lockout if the decision rejects a candidate while no holder works. */
  decided(write: LockWrite, decision: Decision): void {
    if (!rejectsCandidate(write, decision)) return;
    const atMs = this.options.nowMs();
    const { renewTimes, stored } = this.options.memories.memoryOf(write.lock);
    // A request whose old object is outdated says nothing about the present holder.
    if (stored !== null && stored.version > (write.before?.version ?? stored.version)) return;
    const lockout = lockoutOf(write, decision, atMs, {
      renewTimes,
      unchangedMs: this.#unchangedMs(write, atMs),
    });
    if (lockout === null) return;
    const isFirst = this.#lockouts.size === 0;
    const sinceMs = this.#lockouts.get(lockout.lock)?.sinceMs ?? lockout.refusedAtMs;
    setInLruMap(this.#lockouts, lockout.lock, { ...lockout, sinceMs }, trackedMax);
    if (isFirst) this.wake();
  }

  /** For how long candidates have been rejected on this same version of the lock. */
  #unchangedMs({ lock, before }: LockWrite, atMs: number): number {
    if (before?.version == null) return 0;
    const known = this.#contested.get(describeLock(lock));
    const sinceMs = known?.version === before.version ? known.sinceMs : atMs;
    setInLruMap(this.#contested, describeLock(lock), { version: before.version, sinceMs }, trackedMax);
    return atMs - sinceMs;
  }

  /**
   * Ends a lockout once somebody takes or renews the lock, or releases it as advised. If the release has not helped, the next rejection
   * starts a new one.
   */
  shown(lock: LockRef, before: ObservedStoredLock | null, after: ObservedStoredLock | null): void {
    if (this.#lockouts.size === 0 || after === null) return;
    const key = describeLock(lock);
    const isRenewed = after.holder !== null && (before === null || !isSameRenewal(before, after));
    const isReleased = after.holder === null && before?.version !== after.version;
    if (isRenewed || (isReleased && this.#lockouts.get(key)?.isReleasable)) this.#lockouts.delete(key);
  }

  /** Forgets the lockouts that have expired, or whose namespace is suspended, and returns the rest. */
  #current(): readonly Lockout[] {
    const { controls, nowMs } = this.options;
    for (const [lock, { refusedAtMs }] of this.#lockouts)
      if (
        suspensionIn(controls, parseLockRef(lock).namespace) !== null ||
        nowMs() - refusedAtMs > lockoutExpiryMs
      )
        this.#lockouts.delete(lock);
    return [...this.#lockouts.values()];
  }

  /** The current lockouts, except those with only one rejection that is no longer recent. */
  #alarming(): readonly Lockout[] {
    const nowMs = this.options.nowMs();
    return this.#current().filter(
      ({ sinceMs = 0, refusedAtMs }) =>
        refusedAtMs - sinceMs > sameWriteMs || nowMs - refusedAtMs <= singleRejectionMs,
    );
  }

  /** Writes the list when it has changed, and before readers would consider it outdated. */
  async #publish(signal: AbortSignal): Promise<number> {
    const atMs = this.options.nowMs();
    const all = this.#alarming().filter(({ sinceMs = 0 }) => atMs - sinceMs >= confirmMs);
    this.#log(all);
    const locks = all
      .map(({ lock }) => lock)
      .sort()
      .join();
    const isDue = all.length > 0 && atMs - this.#published.atMs >= lockoutExpiryMs / 3;
    if (locks !== this.#published.locks || isDue) {
      await this.write(all.length === 0 ? null : all.slice(-publishedMax), signal);
      this.#published = { locks, atMs };
    }
    // The lockouts may have changed during the write, so look again before going idle.
    return all.length === 0 && this.#lockouts.size === 0 ? Infinity : intervalMs;
  }

  /**
   * Logs new, lasting and ended lockouts, and records an Event for each. The log outlives the ConfigMap's record, so `lockwarden diagnose`
   * can report the lockout later.
   */
  #log(all: readonly Lockout[]): void {
    const { logger, events } = this.options;
    for (const [lock, last] of this.#logged) {
      // One that no longer alarms has not ended yet: its candidate may be slow to try again.
      if (this.#lockouts.get(lock)?.sinceMs === last.sinceMs) continue;
      this.#logged.delete(lock);
      logger.info({ ...last, endedAtMs: Math.round(this.options.nowMs()) }, lockoutEndMessage);
      events.record(lockoutEndedEvent(last, this.#uidOf(lock)));
    }
    for (const each of all.slice(-publishedMax)) {
      const logged = this.#logged.get(each.lock);
      if (logged && each.refusedAtMs - logged.refusedAtMs < lockoutExpiryMs / 3) continue;
      this.#logged.set(each.lock, each);
      logger.warn({ ...each, command: 'lockwarden status' }, lockoutMessage);
      events.record(lockedOutEvent(each, this.#uidOf(each.lock)));
    }
  }

  /** The uid of a lock. Empty if it does not exist. */
  #uidOf(lock: string): string {
    return this.options.memories.memoryOf(parseLockRef(lock)).stored?.state.uid ?? '';
  }
}
