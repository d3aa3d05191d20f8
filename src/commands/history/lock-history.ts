/**
 * The history of one lock: its last state, what a lockwarden replica would remember, its present term, and statistics about its clients. Its size
 * does not grow with the number of writes.
 */
import type { PodRef } from '../../core/facts.ts';
import {
  emptyLockRecord,
  type LockRecord,
  type LockRef,
  type LockState,
  type ClientWrittenTime,
} from '../../core/lock.ts';
import type { LockMemory } from '../../core/lock-memory.ts';
import { serverTimeOfLastRenewal, lockRecordOf, managedFieldsEntryOfWrite } from '../../core/stamps.ts';
import { holderPodOf } from '../../core/stored.ts';
import { oneSecondIntervalFrom, type Interval, type MonotonicMs } from '../../core/time.ts';
import type { LockEntry } from '../../enforcement/judge/lock-table.ts';
import { lockWriteEventFromWatch } from '../../reports/diagnosis/watched-write.ts';
import type { LockWriteEvent } from '../../reports/history/event.ts';
import {
  mostRecentlyRenewedTerm,
  applyWriteToLeadershipHistory,
  emptyLeadershipHistory,
  termsOfPossibleLeaders,
} from '../../reports/history/history.ts';
import type { LeadershipTerm } from '../../reports/history/term.ts';
import {
  detectElectionClientLibrary,
  type DetectedElectionClient,
  type ElectionClientEvidence,
} from './client-form.ts';
import { HolderClockOffsetEstimator, clockOffsetFromOneRenewal } from './clock-offset.ts';
import { LockRenewalStatistics } from './lock-renewals.ts';
import type { OnTimeRenewal } from './routine.ts';
import type { AuditedRequest, KnownLockState, ObservedLockWrite } from './seen-write.ts';
import { ViolationCounts } from './verdicts.ts';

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
  readonly renewals = new LockRenewalStatistics();
  readonly offset = new HolderClockOffsetEstimator();
  readonly verdicts = new ViolationCounts();
  /** User agents and field managers of its holders. */
  readonly agents = new Set<string>();
  /** The lock's last state. Null if the lock is gone, or its state is not known. */
  last: KnownLockState | null = null;
  /** The last punctual renewal, as long as the next ones need no decision of their own. */
  routine: OnTimeRenewal | null = null;
  /** The same, if the lock's memory knows who renews, so that further renewals add nothing to it. */
  settled: OnTimeRenewal | null = null;
  /** The last state with a holder. It identifies the client and the lease duration. */
  lastHeld: Pick<ElectionClientEvidence, 'object' | 'record'> | null = null;
  writes = 0;
  deletions = 0;
  holderChanges = 0;
  /** The times of the latest changes of holder. */
  changedAt: readonly MonotonicMs[] = [];
  /** How often the source missed writes, or may have. */
  unseen = 0;
  /** The terms of the lock. Null if no report needs them. */
  #terms;
  /** Whether the source has shown the holder's last write as it happened, so that the time until the next one is a gap. */
  #isFollowed = false;
  #renewTimes = 0;
  #onlyMilliseconds = true;

  constructor(entry: LockEntry, hasTerms: boolean) {
    this.entry = entry;
    this.#terms = hasTerms ? emptyLeadershipHistory : null;
  }

  get lock(): LockRef {
    return this.entry.lock;
  }

  get memory(): LockMemory {
    return this.entry.memory;
  }

  get record(): LockRecord | null {
    return this.last && lockRecordOf(this.last.state);
  }

  /** Records a state from a list, or from `request`. Any number of writes may have been missed before it. */
  found(listed: KnownLockState, at: MonotonicMs, request: AuditedRequest | null = null): void {
    const { state } = listed;
    const { before, after } = this.entry.apply({ kind: 'shown', state, source: 'list', at, serverNow: null });
    if (state.version !== null && state.version === this.last?.state.version) return;
    this.missedWrite();
    this.last = listed;
    this.#follow(request === null ? watchedEvent(before, after, at) : requestEvent(state, request, at), at);
    this.#isFollowed = false;
    this.#recordHolder(listed, state.stamps.entries.find(({ ownsHolder }) => ownsHolder)?.manager ?? '');
  }

  wrote(
    previous: LockState | null,
    written: KnownLockState,
    { request, arrivedAt, storedAt: at }: ObservedLockWrite,
  ): void {
    const { state } = written;
    const { before, after } = this.entry.apply({
      kind: 'shown',
      state,
      source: 'watch',
      at,
      serverNow: null,
    });
    this.last = written;
    if (this.#terms === null) return;
    const event =
      request === null ? watchedEvent(before, after, at) : requestEvent(state, request, arrivedAt);
    const term = this.#follow(event, at);
    const stamp = managedFieldsEntryOfWrite(previous, state);
    const agent = request?.agent ?? '';
    this.#recordHolder(written, agent || (stamp?.manager ?? ''));
    const { holder, renewTime } = term?.record ?? emptyLockRecord;
    if (term === null || holder === null || renewTime === null) return;
    if (previous === null || (term.writes === 1 && this.#terms.contest === null))
      this.renewals.restart(arrivedAt);
    else this.renewals.renewed(previous, state, term, arrivedAt);
    if (request !== null)
      this.#sampleClock(holder, renewTime, { min: arrivedAt - latencyMs, max: arrivedAt });
    else if (stamp?.at != null) this.#sampleClock(holder, renewTime, oneSecondIntervalFrom(stamp.at));
  }

  /** Records that the lock no longer exists. `state` is its last state, if that is known. */
  gone(state: LockState | null, at: MonotonicMs, serverNow: Interval | null): void {
    this.entry.apply({ kind: 'gone', state, at, serverNow });
    this.last = null;
    const atMs = serverNow?.max ?? at;
    this.#follow({ did: 'deleted', record: null, atMs, isNext: true, client: null, pod: null }, at);
  }

  /** Forgets the last state, after a write whose content the source does not show. */
  missedWrite(): void {
    if (this.last !== null) this.unseen += 1;
    this.last = null;
    this.#isFollowed = false;
    this.renewals.restart();
  }

  client(): DetectedElectionClient | null {
    const { lock, lastHeld, agents } = this;
    const onlyMilliseconds = this.#onlyMilliseconds && this.#renewTimes >= renewTimesMin;
    return lastHeld && detectElectionClientLibrary({ ...lastHeld, lock, agents, onlyMilliseconds });
  }

  /**
   * Bounds on the holder's clock minus the API server's. If no renewal was seen, they come from the field manager's last stamp. If that
   * write was not the renewal, the clock wrongly appears to be behind.
   */
  clockOffset(): Interval | null {
    const { last, record } = this;
    const watched = this.offset.bounds();
    if (watched !== null || last === null || record?.holder == null) return watched;
    const stamp = serverTimeOfLastRenewal(last.state);
    return stamp === null
      ? null
      : record.renewTime && clockOffsetFromOneRenewal(record.renewTime, oneSecondIntervalFrom(stamp));
  }

  /** The pod that lockwarden saw take the lock for its current holder, according to the facts that replicas share. */
  holderPod(): PodRef | null {
    const { stored, known } = this.memory;
    return stored && holderPodOf(stored, known.asserted);
  }

  /** Returns the term that the write has begun or renewed. Null for a release, and for an edit such as a label. */
  #follow(event: LockWriteEvent | null, at: MonotonicMs): LeadershipTerm | null {
    if (event === null || this.#terms === null) return null;
    const earlier = mostRecentlyRenewedTerm(this.#terms);
    this.#terms = applyWriteToLeadershipHistory(
      this.#terms,
      this.#isFollowed ? event : { ...event, isNext: false },
    );
    const term = termsOfPossibleLeaders(this.#terms).find(
      (each) => each.record === event.record && each.release === null,
    );
    if (term === undefined) return null;
    this.#isFollowed = true;
    for (const change of this.#terms.changes) if (change.how === 'shared') this.renewals.shared(change, at);
    if (earlier !== null && earlier.record?.holder !== term.record?.holder) {
      this.holderChanges += 1;
      this.changedAt = [...this.changedAt, at].slice(-changesMax);
    }
    return term;
  }

  #recordHolder({ object, state }: KnownLockState, agent: string): void {
    const record = lockRecordOf(state);
    // Some clients release a lock by shortening its lease, without clearing the holder.
    if (record?.holder == null || this.#terms?.term?.release !== null) return;
    if (agent !== '' && this.agents.size < agentsMax) this.agents.add(agent);
    this.lastHeld = { object, record };
  }

  #sampleClock(holder: string, renewTime: ClientWrittenTime, readAt: Interval): void {
    this.#renewTimes += 1;
    this.#onlyMilliseconds &&= /\.\d{3}(000)?Z$/.test(renewTime.raw);
    const sample = clockOffsetFromOneRenewal(renewTime, readAt);
    if (sample !== null) this.offset.renewed(holder, sample);
  }
}

/** A watch may lag, so a write without a stamp is dated by its holder's clock. Only the gaps are read, and a clock that is off has them right. */
function watchedEvent(
  { stored: before }: LockMemory,
  { stored: after }: LockMemory,
  at: MonotonicMs,
): LockWriteEvent | null {
  const event =
    after && lockWriteEventFromWatch(before, after, () => lockRecordOf(after.state)?.renewTime?.at ?? at);
  return event && after.stampedAt === null ? { ...event, isNext: true } : event;
}

function requestEvent(state: LockState, { requester, agent }: AuditedRequest, atMs: number): LockWriteEvent {
  const pod = requester.pod && { namespace: '', name: requester.pod.name, id: requester.pod.uid };
  const client = { user: requester.username, pod, address: '', agent };
  return {
    did: 'stored',
    record: lockRecordOf(state) ?? emptyLockRecord,
    atMs,
    isNext: true,
    client,
    pod: null,
  };
}
