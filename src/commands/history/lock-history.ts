/**
 * The history of one lock: its last state, what a lockwarden replica would remember, and statistics about its clients. Its size
 * does not grow with the number of writes.
 */
import type { PodRef } from '../../core/facts.ts';
import type { LockRecord, LockRef, LockState, RecordedTime } from '../../core/lock.ts';
import type { LockMemory } from '../../core/lock-memory.ts';
import { promisedAt, recordOf, writtenEntry } from '../../core/stamps.ts';
import { holderPodOf } from '../../core/stored.ts';
import { secondOf, type Interval, type MonotonicMs } from '../../core/time.ts';
import type { LockEntry } from '../../enforcement/judge/lock-table.ts';
import { Cadence } from './cadence.ts';
import { clientFormOf, type ClientForm, type ClientTraits } from './client-form.ts';
import { ClockOffset, offsetSample } from './clock-offset.ts';
import { LockRenewals } from './lock-renewals.ts';
import type { Routine } from './routine.ts';
import type { KnownState, SeenWrite } from './seen-write.ts';
import { Verdicts } from './verdicts.ts';

/** LIMIT: the replicas of a program share a user agent, and few programs share a lock. */
const agentsMax = 8;
/** LIMIT: microseconds end in 000 once in a thousand times. Three in a row indicate a millisecond clock. */
const renewTimesMin = 3;
/** LIMIT: more than enough to detect flapping. */
const changesMax = 64;
/** LIMIT: a client reads its clock for the renew time before it connects; on a healthy path that is far less than a second. */
const latencyMs = 1_000;

export class LockHistory {
  readonly entry: LockEntry;
  readonly cadence = new Cadence();
  readonly renewals = new LockRenewals();
  readonly offset = new ClockOffset();
  readonly verdicts = new Verdicts();
  /** User agents and field managers of its holders. */
  readonly agents = new Set<string>();
  /** Null if the lock is gone, or its state is not known. */
  last: KnownState | null = null;
  /** Set while the renewals need no decision. */
  routine: Routine | null = null;
  /** The last state with a holder. It identifies the client and the lease duration. */
  lastHeld: Pick<ClientTraits, 'object' | 'record'> | null = null;
  writes = 0;
  deletions = 0;
  holderChanges = 0;
  /** The times of the latest changes of holder. */
  changedAt: readonly MonotonicMs[] = [];
  /** How often the source missed writes, or may have. */
  unseen = 0;
  #renewTimes = 0;
  #onlyMilliseconds = true;

  constructor(entry: LockEntry) {
    this.entry = entry;
  }

  get lock(): LockRef {
    return this.entry.lock;
  }

  get memory(): LockMemory {
    return this.entry.memory;
  }

  get record(): LockRecord | null {
    return this.last && recordOf(this.last.state);
  }

  /** Records a state from a list. Any number of writes may have been missed before it. */
  found(listed: KnownState, at: MonotonicMs): void {
    const { state } = listed;
    this.entry.apply({ kind: 'shown', state, source: 'list', at, serverNow: null });
    if (state.version !== null && state.version === this.last?.state.version) return;
    this.missedWrite();
    this.last = listed;
    this.#recordHolder(listed, state.stamps.entries.find(({ ownsHolder }) => ownsHolder)?.manager ?? '', at);
  }

  wrote(before: LockState | null, after: KnownState, { request, arrivedAt, storedAt }: SeenWrite): void {
    const [previous, record] = [recordOf(before), recordOf(after.state)];
    this.entry.apply({ kind: 'shown', state: after.state, source: 'watch', at: storedAt, serverNow: null });
    this.last = after;
    // Some clients release a lock by shortening its lease, without clearing the holder.
    if (record?.holder == null || shortensLease(previous, record)) {
      this.#restartRhythm();
      return;
    }
    const stamp = writtenEntry(before, after.state);
    const agent = request?.agent ?? '';
    this.#recordHolder(after, agent || (stamp?.manager ?? ''), storedAt);
    const { holder, renewTime } = record;
    if (holder !== previous?.holder) this.#restartRhythm(arrivedAt);
    if (renewTime === null || renewTime.raw === previous?.renewTime?.raw) return;
    if (before !== null && holder === previous?.holder) {
      this.cadence.renewed(arrivedAt, request === null ? storedGapMs(before, after.state) : null);
      this.renewals.renewed(before, after.state, arrivedAt, request?.requester.pod ?? null);
    }
    if (request !== null)
      this.#sampleClock(holder, renewTime, { min: arrivedAt - latencyMs, max: arrivedAt });
    else if (stamp?.at != null) this.#sampleClock(holder, renewTime, secondOf(stamp.at));
  }

  /** Records that the lock no longer exists. `state` is its last state, if that is known. */
  gone(state: LockState | null, at: MonotonicMs, serverNow: Interval | null): void {
    this.entry.apply({ kind: 'gone', state, at, serverNow });
    this.last = null;
    this.#restartRhythm();
  }

  /** Forgets the last state, after a write whose content the source does not show. */
  missedWrite(): void {
    if (this.last !== null) this.unseen += 1;
    this.last = null;
    this.#restartRhythm();
  }

  client(): ClientForm | null {
    const { lock, lastHeld, agents } = this;
    const onlyMilliseconds = this.#onlyMilliseconds && this.#renewTimes >= renewTimesMin;
    return lastHeld && clientFormOf({ ...lastHeld, lock, agents, onlyMilliseconds });
  }

  /**
   * Bounds on the holder's clock minus the API server's. If no renewal was seen, they come from the field manager's last stamp. If that
   * write was not the renewal, the clock wrongly appears to be behind.
   */
  clockOffset(): Interval | null {
    const { last, record } = this;
    const watched = this.offset.bounds();
    if (watched !== null || last === null || record?.holder == null) return watched;
    const stamp = promisedAt(last.state);
    return stamp === null ? null : record.renewTime && offsetSample(record.renewTime, secondOf(stamp));
  }

  /** The pod that lockwarden saw take the lock for its current holder, according to the facts that replicas share. */
  holderPod(): PodRef | null {
    const { stored, known } = this.memory;
    return stored && holderPodOf(stored, known.asserted);
  }

  #restartRhythm(atMs: number | null = null): void {
    this.cadence.restart(atMs);
    this.renewals.restart();
  }

  #recordHolder({ object, state }: KnownState, agent: string, at: MonotonicMs): void {
    const record = recordOf(state);
    if (record?.holder == null) return;
    if (this.lastHeld !== null && this.lastHeld.record.holder !== record.holder) {
      this.holderChanges += 1;
      this.changedAt = [...this.changedAt, at].slice(-changesMax);
    }
    if (agent !== '' && this.agents.size < agentsMax) this.agents.add(agent);
    this.lastHeld = { object, record };
  }

  #sampleClock(holder: string, renewTime: RecordedTime, readAt: Interval): void {
    this.#renewTimes += 1;
    this.#onlyMilliseconds &&= /\.\d{3}(000)?Z$/.test(renewTime.raw);
    const sample = offsetSample(renewTime, readAt);
    if (sample !== null) this.offset.renewed(holder, sample);
  }
}

/** The time between two renewals by the API server's stamps, or else by the holder's own clock. */
function storedGapMs(before: LockState, after: LockState): number | null {
  const isStamped = promisedAt(before) !== null && promisedAt(after) !== null;
  const [from, to] = [before, after].map((state) =>
    isStamped ? promisedAt(state) : recordOf(state)?.renewTime?.at,
  );
  return from == null || to == null ? null : to - from;
}

function shortensLease(previous: LockRecord | null, { holder, leaseDurationMs }: LockRecord): boolean {
  return previous?.holder === holder && (leaseDurationMs ?? Infinity) < (previous.leaseDurationMs ?? 0);
}
