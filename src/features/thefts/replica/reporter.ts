/**
 * Logs and counts each theft that this replica has allowed, as in audit mode. An allowed write may lose a race, so it is only a *suspect*
 * until the watch or a list shows it stored. No other replica knows its writer, so each theft is counted once.
 */
import type { Decision } from '../../../core/decision.ts';
import { describeLock, lockKinds, type LockRef, type LockState, type LockWrite } from '../../../core/lock.ts';
import type { ObservedStoredLock } from '../../../core/memory/stored.ts';
import { isTimed } from '../../../core/time/expiry.ts';
import { lockRecordOf } from '../../../core/time/stamps.ts';
import { KeyedBuckets, type RateLimit } from '../../../runtime/token-bucket.ts';
import { initAtZero } from '../../../webhook/metrics/registry.ts';
import type { PickDependencies } from '../../../webhook/replica/context.ts';
import { lockWriteHashOf } from '../../bypasses/bypasses.ts';
import { fateInList, fateOf, theftIn, theftMessage, type Claim, type Fate, type Suspect } from '../theft.ts';
import { short } from '../../../webhook/log/record.ts';

/** LIMIT: a watch shows a write within moments, so only races and open locks are waiting here. */
const suspectsMax = 20_000;
/** LIMIT: all pods of a DaemonSet may race for one lock. */
const suspectsPerLockMax = 1_000;
/** LIMIT: two programs that rob each other must not fill the log. The metric counts every theft. */
const linesPerLock: RateLimit = { burst: 5, perSecond: 1 / 60 };
const lines: RateLimit = { burst: 1_000, perSecond: 2 };

/** A suspect, with the fields for its log line, and what is needed to recognise its write in a list. */
interface NamedSuspect extends Suspect {
  readonly fields: object;
  readonly written: Claim;
  /** The version that its write replaces. Null for a creation. */
  readonly replaces: LockState['version'] | null;
  /** The acquireTime of the robbed holder's term. */
  readonly acquiredMs: number | null;
}

type Options = PickDependencies<'clock' | 'logger' | 'metrics'>;

function claimIn(state: LockState | null): Claim {
  const { holder = null, transitions = null, acquireTime, renewTime } = lockRecordOf(state) ?? {};
  const acquiredMs = acquireTime?.at ?? null;
  const renewedMs = renewTime?.at ?? null;
  return { holder: holder && short(holder), transitions, acquiredMs, renewedMs };
}

export class TheftReporter {
  readonly #options: Options;
  readonly #count;
  readonly #suspects = new Map<string, readonly NamedSuspect[]>();
  readonly #lines = new KeyedBuckets(linesPerLock, lines);
  #suspectCount = 0;

  constructor(options: Options) {
    this.#options = options;
    this.#count = options.metrics.registry.counter(
      'lockwarden_thefts_total',
      'Live locks that got another holder because a policy let a theft pass. One replica counts each.',
      'kind',
    );
    initAtZero(this.#count, { kind: lockKinds });
  }

  /** Remembers an allowed write as a suspect if it is part of a theft. */
  decided(write: LockWrite, decision: Decision, reviewUid: string): void {
    const violation = theftIn(write, decision);
    const { expiry } = decision;
    if (violation === null || !isTimed(expiry)) return;
    const { username, pod } = write.requester;
    const writer = { requester: short(username), pod: pod && short(pod.name), reviewUid: short(reviewUid) };
    const old = claimIn(write.before);
    const written = claimIn(write.after);
    const raisesTransitions = (written.transitions ?? 0) > (old.transitions ?? 0);
    const suspect = {
      key: lockWriteHashOf(write.lock, write.before, write.after),
      holder: short(expiry.holder),
      liveUntil: this.#options.clock.monotonicMs() + expiry.leaseDurationMs - expiry.ageMs.max,
      isStored: false,
      written: raisesTransitions ? written : { ...written, transitions: null },
      replaces: write.before?.version ?? null,
      acquiredMs: old.acquiredMs,
      fields: {
        detail: violation.message,
        reason: violation.reason,
        rule: violation.clause,
        policy: short(decision.policy),
        ...writer,
      },
    };
    const lock = describeLock(write.lock);
    this.#keep(lock, [...(this.#suspects.get(lock) ?? []), suspect].slice(-suspectsPerLockMax));
    for (const oldest of this.#suspects.keys()) {
      if (this.#suspectCount <= suspectsMax) break;
      this.#keep(oldest, []);
    }
  }

  /** Checks the lock's suspects against a write from the watch. `after` is null for a deletion. */
  stored(ref: LockRef, before: ObservedStoredLock | null, after: LockState | null): void {
    if (!this.#hasSuspects(ref)) return;
    const write = {
      key: lockWriteHashOf(ref, before?.state ?? null, after),
      holder: claimIn(after).holder,
      hasNewRenewTime: (lockRecordOf(after)?.renewTime?.raw ?? null) !== before?.renewTime,
      at: this.#options.clock.monotonicMs(),
    };
    this.#settle(ref, write.holder, (suspect) => {
      const fate = fateOf(suspect, write);
      if (fate === 'stolen' || fate === 'open' || suspect.isStored || suspect.replaces === null) return fate;
      // However late the watch is, a write has lost its race only once another one has replaced its version.
      return (after?.version ?? 0) > suspect.replaces ? 'harmless' : 'pending';
    });
  }

  /** Checks the lock's suspects against its state in a list, which may have skipped writes. */
  listed(ref: LockRef, state: LockState): void {
    if (!this.#hasSuspects(ref)) return;
    const { clock } = this.#options;
    const listed = claimIn(state);
    const heldMs = Math.max(0, clock.wallMs() - (listed.acquiredMs ?? Infinity));
    this.#settle(ref, listed.holder, (suspect) => {
      // A list may be older than the write.
      if ((state.version ?? 0) <= (suspect.replaces ?? 0)) return 'pending';
      const takenAt = clock.monotonicMs() - (listed.acquiredMs === suspect.acquiredMs ? 0 : heldMs);
      const fate = fateInList(suspect, suspect.written, listed, takenAt);
      return fate === 'harmless' && suspect.replaces === null ? 'pending' : fate;
    });
  }

  #hasSuspects(ref: LockRef): boolean {
    return this.#suspects.size > 0 && this.#suspects.has(describeLock(ref));
  }

  /** Asks `judge` for the fate of each of the lock's suspects. It reports the first theft, and keeps the suspects that are undecided. */
  #settle(ref: LockRef, holder: string | null, judge: (suspect: NamedSuspect) => Fate): void {
    const lock = describeLock(ref);
    const { stolen = [], open = [], pending = [] } = Object.groupBy(this.#suspects.get(lock) ?? [], judge);
    const [thief] = stolen;
    this.#keep(lock, thief ? pending : [...open.map((each) => ({ ...each, isStored: true })), ...pending]);
    if (thief === undefined) return;
    // If the write only opened the lock, as a release does, the new holder is whoever has it now.
    const onlyOpened = thief.written.holder === null || thief.written.holder === thief.holder;
    this.#report(ref, thief, onlyOpened ? holder : thief.written.holder);
  }

  #keep(lock: string, suspects: readonly NamedSuspect[]): void {
    this.#suspectCount += suspects.length - (this.#suspects.get(lock)?.length ?? 0);
    this.#suspects.delete(lock);
    if (suspects.length > 0) this.#suspects.set(lock, suspects);
  }

  #report(ref: LockRef, { holder, fields }: NamedSuspect, newHolder: string | null): void {
    const { clock, logger } = this.#options;
    const lock = describeLock(ref);
    this.#count.inc({ kind: ref.kind });
    if (this.#lines.take(lock, clock.monotonicMs()))
      logger.warn({ lock, holder, newHolder, ...fields }, theftMessage);
  }
}
