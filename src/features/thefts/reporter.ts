/** Reports each stored theft that this replica has allowed. No other replica knows its writer, so each is counted once. */
import type { Decision } from '../../core/decision.ts';
import { describeLock, lockKinds, type LockRef, type LockState, type LockWrite } from '../../core/lock.ts';
import type { ObservedStoredLock } from '../../core/memory/stored.ts';
import { isTimed } from '../../core/time/expiry.ts';
import { lockRecordOf } from '../../core/time/stamps.ts';
import { setInLruMap } from '../../runtime/lru.ts';
import { KeyedBuckets, type RateLimit } from '../../runtime/token-bucket.ts';
import { printable } from '../../text/print/text.ts';
import { recordTextLengthMax } from '../../webhook/log/record-schema.ts';
import { initAtZero } from '../../webhook/metrics/registry.ts';
import type { PickDependencies } from '../../webhook/replica/context.ts';
import { lockWriteHashOf } from '../bypasses/bypasses.ts';
import { fateOf, theftIn, type Suspect } from './theft.ts';

export const theftMessage = 'lock stolen';

/** LIMIT: a watch shows a write within moments, so only races and open locks are waiting here. */
const [locksMax, suspectsMax] = [10_000, 4];
/** LIMIT: two programs that rob each other must not fill the log. The metric counts every theft. */
const linesPerLock: RateLimit = { burst: 5, perSecond: 1 / 60 };
const lines: RateLimit = { burst: 1_000, perSecond: 2 };

interface NamedSuspect extends Suspect {
  readonly fields: object;
}

type Options = PickDependencies<'clock' | 'logger' | 'metrics'>;

const short = (text: string): string => printable(text, recordTextLengthMax);

export class TheftReporter {
  readonly #options: Options;
  readonly #count;
  readonly #suspects = new Map<string, readonly NamedSuspect[]>();
  readonly #lines = new KeyedBuckets(linesPerLock, lines);

  constructor(options: Options) {
    this.#options = options;
    this.#count = options.metrics.registry.counter(
      'lockwarden_thefts_total',
      'Live locks that got another holder because a policy let a theft pass. One replica counts each.',
      'kind',
    );
    initAtZero(this.#count, { kind: lockKinds });
  }

  decided(write: LockWrite, decision: Decision, reviewUid: string): void {
    const [violation, { expiry }] = [theftIn(write, decision), decision];
    if (violation === null || !isTimed(expiry)) return;
    const { username, pod } = write.requester;
    const writer = { requester: short(username), pod: pod && short(pod.name), reviewUid: short(reviewUid) };
    const suspect = {
      key: lockWriteHashOf(write.lock, write.before, write.after),
      holder: short(expiry.holder),
      liveUntil: this.#options.clock.monotonicMs() + expiry.leaseDurationMs - expiry.ageMs.max,
      isStored: false,
      fields: { detail: violation.message, reason: violation.reason, ...writer },
    };
    const lock = describeLock(write.lock);
    setInLruMap(
      this.#suspects,
      lock,
      [...(this.#suspects.get(lock) ?? []), suspect].slice(-suspectsMax),
      locksMax,
    );
  }

  /** `after` is null for a deletion. */
  stored(ref: LockRef, before: ObservedStoredLock | null, after: LockState | null): void {
    if (this.#suspects.size === 0) return;
    const lock = describeLock(ref);
    const suspects = this.#suspects.get(lock);
    if (suspects === undefined) return;
    const { holder = null, renewTime } = lockRecordOf(after) ?? {};
    const write = {
      key: lockWriteHashOf(ref, before?.state ?? null, after),
      holder: holder && short(holder),
      hasNewRenewTime: (renewTime?.raw ?? null) !== before?.renewTime,
      at: this.#options.clock.monotonicMs(),
    };
    const {
      stolen: [thief] = [],
      open = [],
      pending = [],
    } = Object.groupBy(suspects, (each) => fateOf(each, write));
    const left =
      thief === undefined ? [...open.map((each) => ({ ...each, isStored: true })), ...pending] : pending;
    if (left.length === 0) this.#suspects.delete(lock);
    else this.#suspects.set(lock, left);
    if (thief !== undefined) this.#report(ref, thief, write.holder);
  }

  #report(ref: LockRef, { holder, fields }: NamedSuspect, newHolder: string | null): void {
    const [{ clock, logger }, lock] = [this.#options, describeLock(ref)];
    this.#count.inc({ kind: ref.kind });
    if (this.#lines.take(lock, clock.monotonicMs()))
      logger.warn({ lock, holder, newHolder, ...fields }, theftMessage);
  }
}
