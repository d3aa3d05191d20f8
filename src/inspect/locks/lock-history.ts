/**
 * Tracks one lock for the commands: its last state, what a replica would remember, its current term, and statistics about its clients.
 * Memory use does not grow with the number of writes.
 */
import type { PodRef } from '../../core/facts.ts';
import {
  emptyLockRecord,
  type LockRecord,
  type LockRef,
  type LockState,
  type ClientWrittenTime,
} from '../../core/lock.ts';
import type { LockMemory } from '../../core/memory/lock-memory.ts';
import { lastRenewalStamp, lockRecordOf, stampOfWrite } from '../../core/time/stamps.ts';
import { holderPodOf } from '../../core/memory/stored.ts';
import { oneSecondIntervalFrom, type Interval, type MonotonicMs } from '../../core/time/time.ts';
import type { LockEntry } from '../../webhook/judge/lock-table.ts';
import { watchedWriteOf } from '../../history/watched-write.ts';
import { classifyManager, type LockWriteEvent } from '../../history/event.ts';
import { latestTerm, nextHistory, emptyHistory, leadingTerms } from '../../history/history.ts';
import type { LeadershipTerm } from '../../history/term.ts';
import { detectClient, type ElectionClient, type ClientEvidence } from './client-form.ts';
import { ClockOffsetEstimator, clockOffsetOf } from './clock-offset.ts';
import { RenewalStatistics } from './lock-renewals.ts';
import { LockWriters } from './lock-writers.ts';
import type { OnTimeRenewal } from './routine.ts';
import type { AuditedRequest, KnownLockState, ObservedLockWrite } from './seen-write.ts';
import { ViolationCounts } from './verdicts.ts';
import { isLostToOther } from '../../history/change.ts';

/** LIMIT: a program's replicas share one user agent, and few programs share a lock. */
const agentsMax = 8;
/**
 * LIMIT: the `renewTime` values that must end in 000 microseconds to show a millisecond clock. One does so by chance once in a thousand
 * times.
 */
const renewTimesMin = 3;
/** LIMIT: more than enough to detect flapping. */
const lossesMax = 64;
/** LIMIT: the assumed time from a client's reading of its clock to the arrival of its request. On a healthy network it is far less. */
const latencyMs = 1_000;

export class LockHistory {
  readonly entry: LockEntry;
  readonly renewals = new RenewalStatistics();
  readonly offset = new ClockOffsetEstimator();
  readonly verdicts = new ViolationCounts();
  readonly writers = new LockWriters();
  /** The user agents and field managers of the holders. */
  readonly agents = new Set<string>();
  /** The lock's last known state. Null if the lock was deleted, or its last write was missed. */
  last: KnownLockState | null = null;
  /** The last renewal, if it came on time and broke no rule. Further such renewals by the same client skip the rules. */
  lastOnTimeRenewal: OnTimeRenewal | null = null;
  /** The last on-time renewal, if `entry` already knows its pod. The next one then only updates the time. */
  lastRenewalOfKnownPod: OnTimeRenewal | null = null;
  /** The lock as last seen with a holder. Reports take the client library and the lease duration from it, even if the lock is free. */
  lastHeld: Pick<ClientEvidence, 'object' | 'record'> | null = null;
  writes = 0;
  deletions = 0;
  holderChanges = 0;
  /** The latest terms that were lost to another holder. */
  losses: readonly { readonly at: MonotonicMs; readonly holder: string }[] = [];
  /** How often writes were missed, or may have been. */
  unseen = 0;
  /** The history of the lock's terms. Null if the command reports only violations. */
  #terms;
  /**
   * The holder's last write came from a watch or an audit log, not from a list. Only then is the time until its next write a renewal
   * interval.
   */
  #sawLastWrite = false;
  #renewTimes = 0;
  #onlyMilliseconds = true;

  constructor(entry: LockEntry, { hasTerms }: { readonly hasTerms: boolean }) {
    this.entry = entry;
    this.#terms = hasTerms ? emptyHistory : null;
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

  get term(): LeadershipTerm | null {
    return this.#terms?.term ?? null;
  }

  /** Records a state whose predecessor is unknown, because it was listed or follows missed writes. */
  found(listed: KnownLockState, at: MonotonicMs, request: AuditedRequest | null = null): void {
    const { state } = listed;
    const { before, after } = this.entry.apply({ kind: 'shown', state, source: 'list', at, serverNow: null });
    if (state.version !== null && state.version === this.last?.state.version) return;
    this.missedWrite();
    this.last = listed;
    this.#addToTerms(
      request === null ? watchedEvent(before, after, at) : requestEvent(state, request, at),
      at,
    );
    this.#sawLastWrite = false;
    this.#recordHolder(listed, state.stamps.entries.find(({ ownsHolder }) => ownsHolder)?.manager ?? '');
  }

  /** Records a write that follows `previous`, which is null if it created the lock. */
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
    const term = this.#addToTerms(event, at);
    const stamp = stampOfWrite(previous, state);
    const agent = request?.agent ?? '';
    const writer = agent || (stamp?.manager ?? '');
    this.#recordHolder(written, writer);
    const { holder, renewTime } = term?.record ?? emptyLockRecord;
    if (term === null || holder === null || renewTime === null) return;
    if (previous === null || (term.writes === 1 && this.#terms.contest === null))
      this.renewals.restart(arrivedAt);
    else this.renewals.renewed(previous, state, term, arrivedAt);
    if (isKubectl(writer) || renewTime.raw === lockRecordOf(previous)?.renewTime?.raw) return;
    if (request !== null)
      this.#sampleClock(holder, renewTime, { min: arrivedAt - latencyMs, max: arrivedAt });
    else if (stamp?.at != null) this.#sampleClock(holder, renewTime, oneSecondIntervalFrom(stamp.at));
  }

  /** Records the lock's deletion. `state` is the lock's last state, if that is known. */
  gone(state: LockState | null, at: MonotonicMs, serverNow: Interval | null): void {
    this.entry.apply({ kind: 'gone', state, at, serverNow });
    this.last = null;
    const atMs = serverNow?.max ?? at;
    this.#addToTerms({ did: 'deleted', record: null, atMs, isNext: true, client: null, pod: null }, at);
  }

  /** Records a write whose content is not shown, after which the lock's state is unknown. */
  missedWrite(): void {
    if (this.last !== null) this.unseen += 1;
    this.last = null;
    this.#sawLastWrite = false;
    this.renewals.restart();
  }

  client(): ElectionClient | null {
    const { lock, lastHeld, agents } = this;
    const onlyMilliseconds = this.#onlyMilliseconds && this.#renewTimes >= renewTimesMin;
    return lastHeld && detectClient({ ...lastHeld, lock, agents, onlyMilliseconds });
  }

  /**
   * How far the holder's clock is ahead of the API server's. If no renewal was observed, it compares `renewTime` with the holder's last
   * managedFields timestamp. If that is from a later write, the holder's clock wrongly appears to be behind.
   */
  clockOffset(): Interval | null {
    const { last, record } = this;
    const watched = this.offset.bounds();
    if (watched !== null || last === null || record?.holder == null) return watched;
    if (last.state.stamps.entries.some((each) => each.ownsRenewTime && isKubectl(each.manager))) return null;
    const stamp = lastRenewalStamp(last.state);
    if (stamp === null || record.renewTime === null) return null;
    return clockOffsetOf(record.renewTime, oneSecondIntervalFrom(stamp));
  }

  /** The holder's pod, which is known only from the facts that replicas share in ConfigMaps. */
  holderPod(): PodRef | null {
    const { stored, known } = this.memory;
    return stored && holderPodOf(stored, known.holderPodFacts);
  }

  /**
   * Adds a write to the history of terms, and returns the term that it has begun or renewed. Null for a release, and for an edit such as a
   * new label.
   */
  #addToTerms(event: LockWriteEvent | null, at: MonotonicMs): LeadershipTerm | null {
    if (event === null || this.#terms === null) return null;
    const earlier = latestTerm(this.#terms);
    this.#terms = nextHistory(this.#terms, this.#sawLastWrite ? event : { ...event, isNext: false });
    const term = leadingTerms(this.#terms).find(
      (each) => each.record === event.record && each.release === null,
    );
    if (term === undefined) return null;
    this.#sawLastWrite = true;
    for (const change of this.#terms.changes) if (change.how === 'shared') this.renewals.shared(change, at);
    if (earlier !== null && earlier.record?.holder !== term.record?.holder) this.holderChanges += 1;
    for (const { from } of this.#terms.changes.filter(isLostToOther))
      this.losses = [...this.losses, { at, holder: from.record?.holder ?? '' }].slice(-lossesMax);
    return term;
  }

  #recordHolder({ object, state }: KnownLockState, agent: string): void {
    const record = lockRecordOf(state);
    // Some clients release a lock only by shortening its lease, so it still names a holder.
    if (record?.holder == null || this.#terms?.term?.release !== null) return;
    if (agent !== '' && this.agents.size < agentsMax) this.agents.add(agent);
    this.lastHeld = { object, record };
  }

  #sampleClock(holder: string, renewTime: ClientWrittenTime, readAt: Interval): void {
    this.#renewTimes += 1;
    this.#onlyMilliseconds &&= /\.\d{3}(000)?Z$/.test(renewTime.raw);
    const sample = clockOffsetOf(renewTime, readAt);
    if (sample !== null) this.offset.renewed(holder, sample, readAt.min);
  }
}

/** Whether the writer is a person's tool, such as kubectl. A time that a person has typed says nothing about the holder's clock. */
function isKubectl(writer: string): boolean {
  return classifyManager(writer) === 'person';
}

/**
 * Turns a watched change into an event for the history of terms. A watch may lag, so a write without a managedFields timestamp is dated by
 * its `renewTime`. A wrong clock does no harm, because only intervals are used.
 */
function watchedEvent(
  { stored: before }: LockMemory,
  { stored: after }: LockMemory,
  at: MonotonicMs,
): LockWriteEvent | null {
  const event = after && watchedWriteOf(before, after, () => lockRecordOf(after.state)?.renewTime?.at ?? at);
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
