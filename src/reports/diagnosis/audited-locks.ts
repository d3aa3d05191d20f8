/**
 * Collects the evidence of lost locks from the requests in an audit log, which must come in time order. Unlike a watch, it shows the
 * requests that failed. Managed clusters log no objects, so that a writer must stand for the holder. Never throws.
 */
import { describeLock, isElectionRecord, type LockRecord, type LockRef } from '../../core/lock.ts';
import { seconds } from '../../core/message.ts';
import { printable } from '../../text/print/text.ts';
import { setNewest } from '../records/lru.ts';
import { holdingOf } from './abandoned.ts';
import { Contact } from './contact.ts';
import { mayElect } from './elections.ts';
import { lossOf, noEvidence, textMax, type Evidence, type Fact, type FactOf, type Loss } from './evidence.ts';
import { errorKindOf, isLasting, type ErrorKind } from './failure.ts';
import { usualGraceMs } from './pod-facts.ts';
import {
  afterWrite,
  endedAs,
  isOutsider,
  lateAfterMs,
  strangerKindOf,
  usualGapMs,
  vacancyOf,
  type WatchedTenure,
  type TenureWrite,
} from './tenure.ts';
import { usualDeadlineMs, usualLeaseMs } from './timing.ts';

type Failure = FactOf<'failed'>;

export interface Client {
  readonly pod: string | null;
  readonly user: string;
  /** These are all that is known of a request whose token was not accepted. */
  readonly address: string;
  readonly agent: string;
}

export interface AuditedRequest {
  readonly lock: LockRef;
  readonly client: Client;
  readonly arrivedMs: number;
  readonly doneMs: number;
  /** Where the API server spent the time. It logs this only for slow requests. */
  readonly spentMs: Readonly<Record<'queue' | 'webhooks' | 'etcd', number>>;
}

export interface AuditedWrite extends AuditedRequest {
  readonly isDeletion: boolean;
  readonly isCreation?: boolean;
  readonly isUpdate?: boolean;
  /** Null if the log has no object. `isNext`: no other write lies before it. `isOfPod`: the identity belongs to the client's pod. */
  readonly content: {
    readonly record: LockRecord | null;
    readonly isNext: boolean;
    readonly isOfPod: boolean;
  } | null;
}

export interface AuditedFailure extends AuditedRequest {
  readonly status: number;
  readonly message: string;
  readonly isRead: boolean;
  /** The holder in the object that was sent; empty if the log has none. */
  readonly sentHolder: string;
}

/** Writes of one client in a row, whose content is not in the log. */
export interface WriterPeriod {
  readonly lock: string;
  readonly writer: string;
  readonly fromMs: number;
  toMs: number;
  writes: number;
}

interface Followed {
  tenure: WatchedTenure | null;
  /** The requester of the last write for the holder. */
  writer: Client | null;
  /** The log has no objects, so the writer stands for the holder. */
  isBlind: boolean;
  /** The latest writes without an object. */
  blind: WriterPeriod | null;
  /** Such a write of another client. It may be a mere label, so it counts only when that client writes again. */
  pending: AuditedWrite | null;
  /** How often in a row the renewals have changed between pods, when they last did, and the last record. */
  turns: { count: number; atMs: number; record: LockRecord | null };
  /** When the lock was created; 0 if the log does not show that. */
  createdMs: number;
  /** The last pods that have written it as holders. */
  pods: readonly string[];
  /** The failed requests since the last write. */
  failures: Failure[];
}

/** LIMIT: as many locks as `replay` follows, and more losses and failures than anybody reads. */
const [locksMax, foundMax] = [20_000, 200_000];
/** LIMIT: more than a leader and a few candidates make within a lease. After them, only the latest is kept. */
const failuresMax = 60;
/** LIMIT: two leaders may stop together by chance, or with their node. */
const silentLeadersMin = 3;
/** LIMIT: the shortest outage that costs a usual leader its lock is twice as long. */
const holeMinMs = 5_000;
/** LIMIT: more than lockwarden's own timeout, and less than the five seconds that client-go waits. */
const slowMs = 3_000;
/** LIMIT: a healthy API server stores a write within a few milliseconds. */
const promptMs = 100;
/** LIMIT: a rollout under one identity changes the pod once, and a stalled request may change it back. */
const turnsMin = 4;
/** LIMIT: enough to reach back over a rollout. */
const podsMax = 8;
/** LIMIT: usual clients renew three to seven times in a lease. */
const renewalsPerLease = 5;

export class AuditedLocks {
  readonly writers: WriterPeriod[] = [];
  readonly #evidence = noEvidence();
  readonly #followed = new Map<string, Followed>();
  /** The pods that have written a lock. The deletions of all others are of no interest. */
  readonly #pods = new Map<string, true>();
  readonly #goneWorkloads = new Map<string, FactOf<'gone'>>();
  readonly #contact = new Contact({ isAudited: true, periodsMax: 100_000 });
  readonly #ownNamespace: string;
  /** When a webhook last refused or failed. It may stop all writes while the API server works. */
  #admissionMs = 0;
  #slowEtcdMs = 0;
  /** Whether requests were left out, because there were too many losses or failures. */
  isCut = false;

  constructor(ownNamespace: string) {
    this.#ownNamespace = ownNamespace;
  }

  get locks(): readonly string[] {
    return [...this.#followed.keys()];
  }

  follows(lock: LockRef): boolean {
    return this.#followed.has(describeLock(lock));
  }

  wrote(write: AuditedWrite): void {
    const { lock, client, content, arrivedMs, doneMs } = write;
    this.#timed(write);
    // A write that took seconds does not show that a leader could have renewed.
    if (doneMs - arrivedMs < slowMs) this.#served(doneMs);
    const key = describeLock(lock);
    if (!this.#followed.has(key) && !mayElect(lock, this.#ownNamespace)) return;
    const followed = this.#open(key);
    if (client.pod !== null) setNewest(this.#pods, client.pod, true, locksMax);
    const { tenure, writer, pending, isBlind } = followed;
    followed.pending = null;
    if (write.isCreation === true) followed.createdMs = doneMs;
    if (content === null) this.#noteWriter(key, followed, write);
    if (pending !== null && isSameClient(writer, client)) this.#countBlindTurn(key, followed, pending, write);
    if (content === null && !write.isDeletion && tenure?.release === null && !isSameClient(writer, client)) {
      // If the holder's writes have objects, the next one will show whether the term has ended.
      if (!isBlind) return;
      if (pending !== null && isSameClient(pending.client, client)) this.#take(key, followed, pending);
      else if (arrivedMs - tenure.renewedMs < usualDeadlineMs) {
        followed.pending = write;
        return;
      }
    }
    this.#take(key, followed, write);
  }

  failed(request: AuditedFailure): void {
    const { lock, client, doneMs: atMs, status, sentHolder, isRead } = request;
    this.#timed(request);
    const { error, spent } = errorOf(request);
    if (error === null || isOutsider(client.agent) || !mayElect(lock, this.#ownNamespace)) return;
    if (error === 'admission') this.#admissionMs = atMs;
    const key = describeLock(lock);
    const { failures, writer, tenure } = this.#open(key);
    const isHolder =
      isSameClient(writer, client) &&
      (sentHolder === '' || sentHolder === tenure?.holder || client.pod !== null);
    const how = { isHolder, isRead, isAfterRead: false, isAudited: true, error };
    const message = printable(`${status} ${request.message}${spent}`.trim(), textMax);
    const failure: Failure = {
      kind: 'failed',
      atMs,
      lock: key,
      pod: client.pod,
      process: null,
      ...how,
      message,
    };
    failures[Math.min(failures.length, failuresMax)] = failure;
  }

  podDeleted(pod: string, reason: string, fromMs: number): void {
    if (this.#pods.has(pod))
      this.#add('facts', { kind: 'deleted', pod, reason, fromMs, toMs: fromMs + usualGraceMs });
  }

  workloadChanged(workload: string, isDeleted: boolean, atMs: number): void {
    const fact = { kind: 'gone', workload, atMs, isScaledDown: false } as const;
    if (isDeleted) setNewest(this.#goneWorkloads, workload, fact, locksMax);
    else this.#goneWorkloads.delete(workload);
  }

  /** Ends the log, whose last event is from `endMs`. */
  evidence(endMs: number): Evidence {
    const { losses, facts } = this.#evidence;
    const all = [...this.#followed];
    return {
      losses: withoutTurns(losses).concat(
        all.flatMap(([key, followed]) => lossAtEnd(key, followed, endMs) ?? []),
      ),
      facts: facts.concat(
        all.flatMap(([, { failures }]) => failures),
        all.flatMap(([key, followed]) => holdingAtEnd(key, followed, endMs)),
        [...this.#goneWorkloads.values()],
        this.#contact.facts(),
      ),
      acquisitions: [],
    };
  }

  #open(key: string): Followed {
    const followed = this.#followed.get(key) ?? {
      tenure: null,
      writer: null,
      isBlind: false,
      blind: null,
      pending: null,
      turns: { count: 0, atMs: 0, record: null },
      createdMs: 0,
      pods: [],
      failures: [],
    };
    setNewest(this.#followed, key, followed, locksMax);
    return followed;
  }

  #add<Key extends 'losses' | 'facts'>(key: Key, item: Evidence[Key][number]): void {
    const list: unknown[] = this.#evidence[key];
    if (list.length < foundMax) list.push(item);
    else this.isCut = true;
  }

  #take(key: string, followed: Followed, write: AuditedWrite): void {
    const { client } = write;
    const isBlind = write.isDeletion ? followed.isBlind : write.content === null;
    const next = tenureWriteOf(write, followed);
    // A change of the audit level would look like a change of holder.
    const { tenure, loss } = afterWrite(key, isBlind === followed.isBlind ? followed.tenure : null, next);
    const isUnblocked = followed.tenure === null && followed.failures.some(({ pod }) => pod === client.pod);
    const blocked = isUnblocked ? blockedLoss(key, followed.failures) : null;
    const found =
      blocked === null
        ? loss
        : lossOf({ ...blocked, next: { holder: tenure?.holder ?? null, atMs: next.atMs } });
    if (found !== null)
      this.#add('losses', isBlind ? withoutContent(found) : withPods(found, followed.writer, client));
    if (tenure?.release === null && !isBlind) this.#countTurn(key, followed, tenure, write);
    if (tenure?.release == null) {
      for (const failure of followed.failures.splice(0)) this.#add('facts', failure);
      followed.writer = client;
      if (client.pod !== null && followed.pods.at(-1) !== client.pod)
        followed.pods = [...followed.pods.filter((pod) => pod !== client.pod), client.pod].slice(-podsMax);
    }
    followed.tenure = tenure;
    followed.isBlind = isBlind;
  }

  /** Two pods that take turns in renewing under one identity both believe that they lead, unless the Lease is a heartbeat. */
  #countTurn(
    key: string,
    { turns, writer, tenure: before }: Followed,
    tenure: WatchedTenure,
    { client, content }: AuditedWrite,
  ): void {
    const record = content?.record ?? null;
    if (record?.renewTime?.at === turns.record?.renewTime?.at) return;
    // Programs that pass a Lease on under one identity count a transition each time.
    const isSameTerm =
      before?.holder === tenure.holder &&
      isElectionRecord(record) &&
      record?.transitions === turns.record?.transitions;
    turns.record = record;
    if (!isSameTerm || tenure.renewedMs - turns.atMs > 2 * tenure.leaseMs) turns.count = 0;
    const otherPod = writer?.pod ?? null;
    if (!isSameTerm || client.pod === null || otherPod === null || otherPod === client.pod) return;
    turns.atMs = tenure.renewedMs;
    turns.count += 1;
    const known = {
      lock: key,
      holder: tenure.holder,
      pod: client.pod,
      otherPod,
      atMs: tenure.renewedMs,
      isElection: true,
    };
    if (turns.count === turnsMin) this.#add('losses', lossOf({ ...known, ending: 'shared' }));
  }

  /** The holder has come back after one write of another client. Electors send updates, while pods that share a heartbeat patch it. */
  #countBlindTurn(lock: string, { turns }: Followed, other: AuditedWrite, write: AuditedWrite): void {
    const { client, doneMs: atMs } = write;
    if (other.isUpdate !== true || write.isUpdate !== true || other.client.user !== client.user) return;
    turns.count = atMs - turns.atMs > 2 * usualLeaseMs ? 1 : turns.count + 1;
    turns.atMs = atMs;
    if (turns.count !== turnsMin) return;
    const pods = { pod: client.pod, writer: nameOf(client), otherPod: nameOf(other.client) };
    this.#add('losses', lossOf({ lock, ending: 'shared', atMs, isElection: true, ...pods }));
  }

  #noteWriter(lock: string, followed: Followed, { client, arrivedMs }: AuditedWrite): void {
    const writer = nameOf(client);
    if (followed.blind?.writer !== writer) {
      followed.blind = { lock, writer, fromMs: arrivedMs, toMs: arrivedMs, writes: 0 };
      if (this.writers.length < foundMax) this.writers.push(followed.blind);
      else this.isCut = true;
    }
    followed.blind.toMs = arrivedMs;
    followed.blind.writes += 1;
  }

  #timed({ spentMs: { etcd }, doneMs }: AuditedRequest): void {
    if (etcd < slowMs || doneMs - this.#slowEtcdMs < slowMs) return;
    this.#slowEtcdMs = doneMs;
    const message = `etcd took ${seconds(etcd)} for one request`;
    this.#add('facts', { kind: 'sign', atMs: doneMs, about: 'etcd', pod: null, message });
  }

  /** A write was stored. If it is the first for a while, and several leaders were due meanwhile, the API server was away. */
  #served(atMs: number): void {
    const lastMs = this.#contact.servedMs ?? atMs;
    if (atMs - lastMs >= holeMinMs && this.#admissionMs < lastMs) {
      const silent = new Set<string>();
      for (const { tenure } of this.#followed.values()) {
        if (tenure?.release !== null || tenure.gapsMs.length === 0) continue;
        const lateMs = tenure.renewedMs + lateAfterMs(tenure);
        if (lateMs > lastMs && lateMs < atMs) silent.add(tenure.pod ?? tenure.holder);
      }
      if (silent.size >= silentLeadersMin) this.#contact.failed(atMs);
    }
    this.#contact.served(atMs);
  }
}

function tenureWriteOf(write: AuditedWrite, { writer, tenure }: Followed): TenureWrite {
  const { client, content, arrivedMs, doneMs, spentMs, isDeletion } = write;
  // Replicas date a write by its stamp, which a slow one got long before it was stored: before its admission and its way to etcd.
  const atMs = doneMs - arrivedMs < promptMs ? doneMs : arrivedMs + spentMs.queue;
  const by = isSameClient(writer, client) ? 'holder' : isDeletion ? 'deleter' : strangerKindOf(client.agent);
  const common = { atMs, acquiredMs: null, isClockOff: false, by } as const;
  const free = { holder: null, leaseDurationMs: null };
  if (isDeletion) return { ...common, record: free, isNext: true, pod: null };
  if (content !== null)
    return {
      ...common,
      record: content.record ?? free,
      isNext: content.isNext,
      pod: content.isOfPod ? client.pod : null,
    };
  const gapMs = tenure === null || by !== 'holder' ? 0 : (usualGapMs(tenure) ?? atMs - tenure.renewedMs);
  const record = {
    holder: nameOf(client),
    leaseDurationMs: Math.max(usualLeaseMs, renewalsPerLease * gapMs),
  };
  return { ...common, record, isNext: true, pod: client.pod };
}

/** An identity that names no pod hides that another pod has taken over. The tokens show it. */
function withPods(loss: Loss, before: Client | null, { pod, user }: Client): Loss {
  const { holder, next } = loss;
  if (loss.pod !== null || next === null || next.holder !== holder) return loss;
  if (pod === null || before?.pod == null || before.pod === pod || before.user !== user) return loss;
  return { ...loss, pod: before.pod, isPodKnown: true, next: { ...next, writer: pod } };
}

/** Without objects, two writes in a row look like a takeover. Between pods that renew in turn, they are none. */
function withoutTurns(losses: readonly Loss[]): readonly Loss[] {
  const sharers = new Set(
    losses.flatMap(({ ending, lock, writer, otherPod }) =>
      ending === 'shared' && writer !== undefined ? [`${lock} ${writer}`, `${lock} ${otherPod ?? ''}`] : [],
    ),
  );
  const isTurn = ({ ending, lock, atMs, next }: Loss): boolean =>
    ending === 'silent' &&
    next !== null &&
    next.atMs - atMs < usualDeadlineMs &&
    sharers.has(`${lock} ${next.writer ?? ''}`);
  return losses.filter((loss) => !isTurn(loss));
}

/** Without objects, a release looks like a renewal, and the lease is only a guess. */
function withoutContent(loss: Loss): Loss {
  if (loss.ending === 'blocked') return loss;
  const isGuessed = loss.releasedMs === null && (loss.ending === 'taken' || loss.ending === 'expired');
  const known = { holder: null, writer: loss.holder ?? '', leaseMs: null, isElection: loss.everyMs !== null };
  const next = loss.next && { atMs: loss.next.atMs, holder: null, writer: loss.next.holder ?? '' };
  return { ...loss, ...known, next, ending: isGuessed ? 'silent' : loss.ending };
}

function holdingAtEnd(lock: string, { tenure, pods, createdMs }: Followed, endMs: number): readonly Fact[] {
  if (tenure?.release !== null || vacancyOf(lock, tenure, endMs) !== null) return [];
  return holdingOf(pods.at(-1) ?? null, { lock, atMs: createdMs, earlierPods: pods.slice(0, -1) });
}

function lossAtEnd(key: string, { tenure, failures, isBlind, blind }: Followed, endMs: number): Loss | null {
  if (tenure === null) return blockedLoss(key, failures);
  // A lock that is deleted and stays so was cleaned up.
  if (tenure.release?.by === 'deleter' || (isBlind && tenure.release !== null)) return null;
  const isHidden = !isBlind && (blind?.toMs ?? 0) >= tenure.renewedMs;
  const vacancy = isHidden ? null : vacancyOf(key, tenure, endMs);
  const failingMs = (failures.findLast(({ isHolder }) => isHolder)?.atMs ?? 0) - tenure.renewedMs;
  const isFailing = failingMs >= (usualDeadlineMs / usualLeaseMs) * tenure.leaseMs;
  const loss = vacancy ?? (isFailing ? endedAs(key, tenure, 'failing') : null);
  return loss && isBlind ? withoutContent(loss) : loss;
}

/** A lock that nobody was seen to hold, and for which a candidate was refused more than once, or failed for a minute. */
function blockedLoss(lock: string, failures: readonly Failure[]): Loss | null {
  const lasting = failures.filter(({ error }) => isLasting(error));
  const recent = failures.slice(-4).map(({ atMs }) => atMs);
  const isLong =
    recent.length === 4 &&
    (recent[3] ?? 0) - (failures[0]?.atMs ?? 0) >= 60_000 &&
    (recent[2] ?? 0) - (recent[0] ?? 0) < 150_000;
  const [first] = lasting.length >= 2 ? lasting : isLong ? failures : [];
  if (first === undefined) return null;
  const failing = { fromMs: first.atMs, toMs: recent.at(-1) ?? first.atMs };
  return lossOf({
    lock,
    ending: 'blocked',
    atMs: first.atMs,
    pod: first.pod,
    failing,
    isElection: lasting.length < 2,
  });
}

const errorsBySpent = [
  ['webhooks', 'admission', 'webhooks took'],
  ['etcd', 'unavailable', 'etcd took'],
  ['queue', 'throttled', 'it was queued for'],
] as const;

/** A client that gives up first never learns where its request hung. Null for a failure that is part of a normal election. */
function errorOf({ status, message, spentMs }: AuditedFailure): {
  readonly error: ErrorKind | null;
  readonly spent: string;
} {
  const slow = status === 504 ? errorsBySpent.find(([where]) => spentMs[where] >= slowMs) : undefined;
  if (slow !== undefined) return { error: slow[1], spent: ` (${slow[2]} ${seconds(spentMs[slow[0]])})` };
  const error = errorKindOf(message, status);
  const isNormal = error === 'conflict' || error === 'noLock' || (error === 'other' && status < 500);
  return { error: isNormal ? null : error, spent: '' };
}

function nameOf({ pod, user, address }: Client): string {
  return printable(pod ?? (address === '' ? user : `${user} at ${address}`), textMax);
}

function isSameClient(writer: Client | null, client: Client): boolean {
  if (writer === null) return false;
  if (client.pod !== null || (writer.pod !== null && client.user !== '')) return client.pod === writer.pod;
  return (
    client.address === writer.address &&
    client.agent === writer.agent &&
    (client.user === '' || client.user === writer.user)
  );
}
