/**
 * Tracks the renewals of all locks in one place, so that others can ask which are overdue.
 *
 * Listeners hear of every write except a punctual renewal. They hear of that too while a loss or a near miss of the lock is being followed
 * up, because it may settle the matter.
 */
import { isIdentityOfOnePod } from '../../../core/holder/identity.ts';
import { describeLock, type LockRef } from '../../../core/lock.ts';
import { lastRenewalStamp, lockRecordOf } from '../../../core/time/stamps.ts';
import type { ObservedStoredLock } from '../../../core/memory/stored.ts';
import { stampResolutionMs } from '../../../core/time/time.ts';
import { ApiServerAvailability } from '../evidence/availability.ts';
import { lossFromChange } from '../evidence/term-losses.ts';
import { watchedWriteOf } from '../../../history/watched-write.ts';
import type { LockWriteEvent } from '../../../history/event.ts';
import { nextHistory, emptyHistory, type TermHistory } from '../../../history/history.ts';
import type { LeadershipTerm } from '../../../history/term.ts';
import type { LockMemories } from '../../../webhook/judge/lock-memories.ts';
import { isPlainRenewal } from '../../../core/locks/renewal.ts';
import { TrackedLock, trackedLockOf, type ForeignEnd, type TrackedLockChange } from './tracked-lock.ts';
import { mayBeElectionLock } from '../../../policy/election-locks.ts';

export interface RenewalTrackerOptions {
  readonly memories: Pick<LockMemories, 'entries' | 'entryOf' | 'holderPod'>;
  readonly ownNamespace: string;
  /** An estimate of the API server's time, in Unix milliseconds. */
  readonly nowMs: () => number;
  /** No losses or shared identities are reported for a lock on which `lockwarden test` runs. */
  readonly isTested?: (lock: LockRef) => boolean;
}

/** Keeps each lock's history of terms up to date from the watch, and tells its listeners about changes. */
export class RenewalTracker {
  /** When the API server was available. Each write that the watch delivers is proof of that. */
  readonly contact = new ApiServerAvailability({ isAudited: false, periodsMax: 256 });
  readonly #options: RenewalTrackerOptions;
  readonly #listeners: ((change: TrackedLockChange) => void)[] = [];
  #onWrite: (tracked: TrackedLock, before: ObservedStoredLock, after: ObservedStoredLock) => void = () =>
    undefined;
  /** The locks that were silent at the last scan. No other can become so before `#scanAtMs`. */
  #silent: TrackedLock[] = [];
  #scanAtMs = Infinity;

  constructor(options: RenewalTrackerOptions) {
    this.#options = options;
  }

  onChange(listener: (change: TrackedLockChange) => void): void {
    this.#listeners.push(listener);
  }

  /** Sets the one listener that hears every update of any lock, and so must be fast. */
  onWrite(
    listener: (tracked: TrackedLock, before: ObservedStoredLock, after: ObservedStoredLock) => void,
  ): void {
    this.#onWrite = listener;
  }

  get(lock: LockRef): TrackedLock | undefined {
    return trackedLockOf(this.#options.memories.entryOf(lock));
  }

  *all(): Iterable<TrackedLock> {
    for (const { notes } of this.#options.memories.entries()) if (notes instanceof TrackedLock) yield notes;
  }

  /**
   * Lists the silent locks: those without a renewal for a third of their lease. No renewal counts as late before that. It also forgets the
   * terms of deleted locks whose lease has expired.
   */
  silent(nowMs: number): readonly TrackedLock[] {
    if (nowMs >= this.#scanAtMs) this.#scan(nowMs);
    return this.#silent.filter((tracked) => {
      const { term } = tracked;
      if (term?.release?.by !== 'deleter') return nowMs >= silentAtMs(term);
      if (nowMs - term.renewedMs > term.leaseMs) tracked.history = emptyHistory;
      return false;
    });
  }

  #scan(nowMs: number): void {
    this.#silent = [];
    this.#scanAtMs = Infinity;
    for (const tracked of this.all()) {
      const atMs = silentAtMs(tracked.term);
      if (atMs <= nowMs) this.#silent.push(tracked);
      else this.#scanAtMs = Math.min(this.#scanAtMs, atMs);
    }
  }

  /** Takes in a change from the watch. `before` or `after` is null if the lock is absent or unknown. */
  shown(lock: LockRef, before: ObservedStoredLock | null, after: ObservedStoredLock | null): void {
    const entry = this.#options.memories.entryOf(lock);
    if (entry === undefined) return;
    entry.notes ??= after && new TrackedLock(entry);
    const tracked = trackedLockOf(entry);
    if (tracked === undefined) return;
    tracked.renewed ??= before;
    if (after === null) tracked.history = afterDeletion(tracked, before);
    const leaderWrite = after && this.#followTerm(tracked, before, after);
    this.#scanAtMs = Math.min(this.#scanAtMs, silentAtMs(tracked.term));
    if (before !== null && after !== null) this.#onWrite(tracked, before, after);
    const isFollowedUp = leaderWrite?.loss != null || tracked.trouble !== null || tracked.longGap !== null;
    if (!isFollowedUp && before !== null && after !== null && isOnTime(before, after)) return;
    for (const listener of this.#listeners) listener({ lock, before, after, tracked, leaderWrite });
  }

  /** Adds a write to the lock's history. Returns null unless it is an acquisition or a renewal. */
  #followTerm(
    tracked: TrackedLock,
    before: ObservedStoredLock | null,
    after: ObservedStoredLock,
  ): TrackedLockChange['leaderWrite'] {
    const { lock, term: known } = tracked;
    const { ownNamespace, isTested, nowMs } = this.#options;
    const event = watchedWriteOf(before, after, nowMs);
    if (event === null) return null;
    if (after.stampedAt !== null) this.contact.served(event.atMs, known?.renewedMs ?? before?.stampedAt ?? 0);
    if (known === null && (!mayBeElectionLock(lock, ownNamespace) || isTested?.(lock) === true)) return null;
    tracked.history = nextHistory(
      tracked.history,
      withTrouble(this.#withPod(event, tracked), tracked, before),
    );
    const { term, changes } = tracked.history;
    // A release or an edit does not show that anybody leads. The term then still has the record of its last renewal.
    if (term?.record !== event.record) return null;
    if (term.writes === 1) tracked.allowedRenewals = emptyHistory;
    const renewed = tracked.renewed ?? after;
    tracked.renewed = null;
    // A watch event does not name the writer, so it reveals at most one change.
    return {
      loss: changes[0] === undefined ? null : lossFromChange(describeLock(lock), changes[0]),
      renewed,
    };
  }

  /** Adds the holder's pod to the first writes of a term, so that the history keeps it. `LockMemories` forgets it at the next takeover. */
  #withPod(event: LockWriteEvent, { lock, term }: TrackedLock): LockWriteEvent {
    const holder = event.record?.holder ?? null;
    const goesOn = term?.release === null && term.record?.holder === holder;
    if (holder === null || (goesOn && (term.pod !== null || term.renewals >= 3))) return event;
    const pod = this.#options.memories.holderPod(lock);
    // A pod may write a lock for somebody else, so the identity must belong to that pod alone.
    return pod !== null && isIdentityOfOnePod(holder, pod)
      ? { ...event, pod: `${pod.namespace}/${pod.name}` }
      : event;
  }
}

/**
 * The history that remains after a lock is deleted. A deletion may be a release, a theft or a cleanup, and only its admission request tells
 * which. The history is kept only if somebody else than the holder deleted the lock, and the loss is reported only once a new holder
 * appears.
 */
function afterDeletion(tracked: TrackedLock, before: ObservedStoredLock | null): TermHistory {
  const { by, user, atMs = 0 } = foreignEndAfter(before, tracked) ?? {};
  if (by !== 'deleter' || tracked.term === null || tracked.trouble?.vacancy !== null) return emptyHistory;
  const watched = { by, user, isClockOff: false, wasLive: null };
  const unknown = { record: null, client: null, pod: null };
  return nextHistory(tracked.history, {
    did: 'deleted',
    atMs,
    isNext: true,
    watched,
    ...unknown,
  });
}

/**
 * When a term begins to count as silent: a third of the lease after its last renewal. Infinity for a lock that was never renewed, and so is
 * no election, unless it was deleted.
 */
function silentAtMs(term: LeadershipTerm | null): number {
  if (term === null || (term.renewals === 0 && term.release?.by !== 'deleter')) return Infinity;
  return term.renewedMs + term.leaseMs / 3;
}

/** Whether managedFields prove a plain renewal within the first half of the lease. A relist proves nothing, because it may skip writes. */
function isOnTime(before: ObservedStoredLock, after: ObservedStoredLock): boolean {
  const gapMs =
    (after.stampedAt ?? Infinity) - (lastRenewalStamp(before.state) ?? -Infinity) + stampResolutionMs;
  const leaseMs = lockRecordOf(before.state)?.leaseDurationMs ?? 0;
  return gapMs <= leaseMs / 2 && isPlainRenewal(before.state, after.state);
}

/** The release or deletion by a stranger that this replica allowed on the version `before`; null if there is none. */
function foreignEndAfter(before: ObservedStoredLock | null, { trouble }: TrackedLock): ForeignEnd | null {
  const foreignEnd = trouble?.foreignEnd ?? null;
  return foreignEnd?.version === before?.state.version ? foreignEnd : null;
}

/** Adds what this replica knows from admission requests and direct reads: that a stranger released the lock, or that it had expired. */
function withTrouble(
  event: LockWriteEvent,
  tracked: TrackedLock,
  before: ObservedStoredLock | null,
): LockWriteEvent {
  const { watched, isNext } = event;
  if (tracked.trouble === null || watched === undefined) return event;
  // The watch cannot tell the pods of one program apart. Only the admission request shows who sent a release.
  const foreignEnd = foreignEndAfter(before, tracked);
  const by = watched.by === 'holder' ? 'stranger' : watched.by;
  return {
    ...event,
    isNext: isNext || tracked.trouble.vacancy?.isConfirmed === true,
    watched: foreignEnd?.by === 'stranger' ? { ...watched, by, user: foreignEnd.user } : watched,
  };
}
