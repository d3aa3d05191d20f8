/**
 * Keeps the evidence of lost locks that would be gone by the morning. It follows all renewals that the watch shows. If they stop, it
 * samples the API server and the other leaders, reads the holder's pod, and reports the incident once its cause is settled.
 *
 * INVARIANT: while all renewals come in time, it makes no request. Otherwise its requests have a fixed rate, however many locks are lost.
 */
import { KubeError } from '../../api-server/errors.ts';
import { Loop } from '../../api-server/loop.ts';
import type { Logger, MonotonicClock } from '../../api-server/ports.ts';
import type { Decision } from '../../core/decision.ts';
import type { PodRef } from '../../core/facts.ts';
import { isOfOnePod } from '../../core/identity.ts';
import { describeLock, type LockRef, type LockWrite } from '../../core/lock.ts';
import type { ResourceVersion } from '../../core/resource-version.ts';
import { recordOf } from '../../core/stamps.ts';
import { pairOf, samePair, type Stored } from '../../core/stored.ts';
import { causesOf, graceMs, isSettled, overdueMs } from '../../diagnosis/classify.ts';
import { Contact } from '../../diagnosis/contact.ts';
import type { Fact, Loss } from '../../diagnosis/evidence.ts';
import { mayElect } from '../../diagnosis/elections.ts';
import { foreignEndIn, lockOfRecord, refusalFacts, type Refusal } from '../../diagnosis/judged-writes.ts';
import { podOfHolder } from '../../diagnosis/pod-facts.ts';
import { afterLeaseMs, FactIndex, type Circumstances } from '../../diagnosis/circumstances.ts';
import {
  afterWrite,
  lateAfterMs,
  vacancyOf,
  type WatchedTenure,
  type TenureWrite,
} from '../../diagnosis/tenure.ts';
import { tenureWriteOf } from '../../diagnosis/watched-write.ts';
import { TokenBucket, type RateLimit } from '../../api-server/token-bucket.ts';
import { Pacer } from '../pacer.ts';
import { IncidentLookups, type LookupOptions } from './lookups.ts';
import type { IncidentReporter } from './reporter.ts';
import { peersLookedUp, Surroundings, type Peers } from './surroundings.ts';

export interface IncidentRecorderOptions extends LookupOptions {
  readonly clock: MonotonicClock;
  readonly logger: Logger;
  readonly ownNamespace: string;
  readonly holderPodOf: (lock: LockRef) => PodRef | null;
  readonly reporter: Pick<IncidentReporter, 'lost' | 'recovered' | 'dropped'>;
}

interface Followed {
  readonly lock: LockRef;
  tenure: WatchedTenure;
  /** The state of the last renewal, and the latest one. They differ after a release. */
  renewed: Stored;
  latest: Stored;
  /** The writes that this replica has refused since the last one that was stored. */
  refusals: readonly Fact[];
  /** The last write by another than the holder that this replica has let release or delete the lock. */
  foreignEnd?: ForeignEnd;
  /** Set while nobody leads. */
  vacancy: Case | null;
}

interface ForeignEnd {
  readonly by: 'stranger' | 'deleter';
  readonly atMs: number;
  /** The version that it replaces. Its time would not identify it, because such a write may have no stamp, and the watch may lag. */
  readonly version: ResourceVersion | null;
}

/** A loss whose cause is being looked for. */
interface Case {
  readonly followed: Followed;
  readonly renewed: Stored;
  loss: Loss;
  facts: readonly Fact[];
  /** When it is looked at next, and how often it was, since the lock was taken or due to be. */
  dueMs: number;
  looks: number;
  /** A read past the watch has shown that the lock ran out. */
  isConfirmed: boolean;
  /** Set once it is reported: until when a lock that stays without a leader counts as such. */
  countsUntilMs: number | null;
}

/** Whether a renewal is late that has not been explained, and whether its holder may still be trying. */
type Lateness = 'none' | 'inLease' | 'afterLease';

const tickMs = 1_000;
/** LIMIT: longer than the usual renew deadlines. A lease may be hours. */
const sampledMaxMs = 120_000;
/** LIMIT: if another lock was written this recently, the API server works and need not be asked. */
const quietMs = 1_000;
/** LIMIT: a look is at most seven requests. The leaders of a lost node are looked at within seconds, those of a zone within minutes. */
const lookRate: RateLimit = { burst: 50, perSecond: 5 };
const looksAtOnce = 8;
/** LIMIT: a silent node counts as lost after 24 s, and is looked at every few seconds until then. */
const [lookEveryMs, looksMax] = [3_000, 12];
/** LIMIT: about 1 KiB each, and as many as the locks of a large cluster. */
const casesMax = 20_000;
/** LIMIT: classifying these takes a few milliseconds, so that reviews do not wait. */
const casesPerTick = 200;
/** LIMIT: an uninstalled program leaves its lock behind, which looks like a pod that was not replaced. It must not alert for ever. */
const [leaderlessMaxMs, afterDeletionMaxMs] = [86_400_000, 3_600_000];

/** LIMIT: a pod that releases a lock after a short time, and keeps running, may have used it as a mutex. That must not alert. */
const mutexMaxMs = 600_000;

export class IncidentRecorder {
  readonly #options: IncidentRecorderOptions;
  readonly #lookups: IncidentLookups;
  readonly #surroundings: Surroundings;
  readonly #followed = new Map<string, Followed>();
  /** The cases that are not reported yet, the longest waiting first. */
  readonly #cases = new Set<Case>();
  readonly #contact = new Contact({ isAudited: false, periodsMax: 256 });
  readonly #looks = new TokenBucket(lookRate);
  readonly #loop: Loop;

  constructor(options: IncidentRecorderOptions) {
    this.#options = options;
    this.#lookups = new IncidentLookups(options);
    this.#surroundings = new Surroundings(this.#lookups, options);
    this.#loop = new Loop({
      check: (signal) => this.#tick(signal).then(() => tickMs),
      onError: (error) => options.logger.error({ err: error }, 'search for lost locks failed'),
      retryMs: tickMs,
      sleep: options.sleep,
    });
  }

  start(): void {
    this.#loop.start();
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  /** How many locks have lost their leader and have no new one. */
  get leaderless(): number {
    const nowMs = this.#options.nowMs();
    let count = 0;
    for (const { vacancy } of this.#followed.values()) if ((vacancy?.countsUntilMs ?? 0) > nowMs) count += 1;
    return count;
  }

  /** Takes each change of a lock. It runs for every renewal, so it must be fast. */
  shown(lock: LockRef, before: Stored | null, after: Stored | null): void {
    const key = describeLock(lock);
    const known = this.#followed.get(key);
    if (after === null) {
      this.#deleted(key, known, before);
      return;
    }
    const write = tenureWriteOf(before, after, this.#options.nowMs);
    if (write === null) return;
    if (after.stampedAt !== null) this.#contact.served(write.atMs, known?.tenure.renewedMs);
    if (known === undefined && !mayElect(lock, this.#options.ownNamespace)) return;
    const { tenure, loss } = afterWrite(
      key,
      known?.tenure ?? null,
      known === undefined ? write : withKnown(write, known, before),
    );
    if (tenure === null) {
      this.#forget(key);
      return;
    }
    const followed = known ?? { lock, tenure, renewed: after, latest: after, refusals: [], vacancy: null };
    if (tenure.release === null) this.#close(followed, loss);
    // The pod is known soon after it has taken the lock, and no longer once another has.
    followed.tenure = tenure.pod === null && tenure.gapsMs.length < 3 ? this.#withPod(lock, tenure) : tenure;
    followed.latest = after;
    if (followed.refusals.length > 0 && tenure.release === null) followed.refusals = [];
    if (tenure.release === null) followed.renewed = after;
    if (known === undefined) this.#followed.set(key, followed);
  }

  /** Takes each violation that this replica has logged. */
  refused(record: Refusal): void {
    const followed = this.#followed.get(lockOfRecord(record));
    if (followed === undefined) return;
    const facts = refusalFacts(record);
    if (facts.length > 0) followed.refusals = [...followed.refusals.slice(0, 2), ...facts];
  }

  /** Takes each decision of this replica. */
  judged({ lock, before, dryRun }: LockWrite, { violations: [first] }: Decision): void {
    const by = first === undefined ? null : foreignEndIn({ ...first, dryRun });
    if (by === null || before === null) return;
    const followed = this.#followed.get(describeLock(lock));
    if (followed !== undefined)
      followed.foreignEnd = { by, atMs: this.#options.nowMs(), version: before.version };
  }

  /** A deletion may be a release, a theft or a cleanup. Only its review can tell, and only the next holder makes it an incident. */
  #deleted(key: string, known: Followed | undefined, before: Stored | null): void {
    const { by, atMs = 0 } = foreignEndAfter(before, known) ?? {};
    if (by === 'deleter' && known?.vacancy === null)
      known.tenure = { ...known.tenure, release: { atMs, isNext: true, by } };
    else this.#forget(key);
  }

  #withPod(lock: LockRef, tenure: WatchedTenure): WatchedTenure {
    const pod = tenure.release === null ? this.#options.holderPodOf(lock) : null;
    // A pod may also write a lock for somebody else.
    return pod !== null && isOfOnePod(tenure.holder, pod)
      ? { ...tenure, pod: `${pod.namespace}/${pod.name}` }
      : tenure;
  }

  #forget(key: string): void {
    const vacancy = this.#followed.get(key)?.vacancy;
    if (vacancy != null) this.#cases.delete(vacancy);
    this.#followed.delete(key);
  }

  /** Somebody leads again, after `loss` if there was one. */
  #close(followed: Followed, loss: Loss | null): void {
    const { vacancy } = followed;
    followed.vacancy = null;
    if (vacancy !== null) this.#cases.delete(vacancy);
    if (loss === null || (!loss.isElection && loss.ending !== 'taken' && loss.ending !== 'expired')) return;
    if (vacancy?.countsUntilMs == null)
      this.#open(followed, loss, [...(vacancy?.facts ?? []), ...followed.refusals]);
    else this.#options.reporter.recovered(withPod(loss));
  }

  #open(followed: Followed, loss: Loss, facts: readonly Fact[]): Case | null {
    if (this.#cases.size >= casesMax) {
      if (loss.next !== null) this.#options.reporter.dropped();
      return null;
    }
    const state = { dueMs: 0, looks: 0, isConfirmed: false, countsUntilMs: null };
    const opened = { followed, renewed: followed.renewed, loss: withPod(loss), facts, ...state };
    this.#cases.add(opened);
    return opened;
  }

  async #tick(signal: AbortSignal): Promise<void> {
    const { nowMs } = this.#options;
    await this.#checkServer(await this.#findVacancies(signal), signal);
    if (this.#contact.isAway) return;
    const startMs = nowMs();
    const due = [...this.#cases].filter(({ dueMs }) => dueMs <= startMs);
    const looks: Promise<void>[] = [];
    for (const each of due.slice(0, casesPerTick)) {
      const { loss } = each;
      const causes = causesOf(this.#circumstancesOf(each));
      const isTaken = loss.next !== null;
      if (isTaken && causes[0] === 'Released') this.#report(each);
      else if (looks.length < looksAtOnce && this.#looks.take(this.#options.clock.monotonicMs()))
        looks.push(this.#look(each, signal));
      else if (isTaken && causes[0] === 'ControlPlaneUnavailable') this.#report(each);
      else if (this.#cases.delete(each)) this.#cases.add(each);
    }
    await Promise.all(looks);
  }

  async #checkServer(late: Lateness, signal: AbortSignal): Promise<void> {
    const { nowMs, ownNamespace } = this.#options;
    const isQuiet =
      (late !== 'none' || this.#contact.isAway) && nowMs() - (this.#contact.servedMs ?? 0) >= quietMs;
    if (!isQuiet && late !== 'inLease') return;
    const read = this.#lookups.isServed(ownNamespace, signal);
    const isServed = await (late === 'inLease'
      ? this.#surroundings.sample(this.#peers(nowMs()), read)
      : read);
    if (isQuiet && isServed === true) this.#contact.served(nowMs());
    else if (isQuiet && isServed === false) this.#contact.failed(nowMs());
  }

  #peers(nowMs: number): Peers {
    const peers = { onTime: 0, late: 0, latePods: [] as Peers['latePods'][number][] };
    for (const [lock, { tenure }] of this.#followed) {
      const silentMs = nowMs - tenure.renewedMs;
      if (tenure.release !== null || tenure.gapsMs.length === 0 || silentMs > 2 * tenure.leaseMs) continue;
      const isLate = silentMs > lateAfterMs(tenure);
      peers[isLate ? 'late' : 'onTime'] += 1;
      // One of them is the holder that a later case is about.
      if (isLate && peers.latePods.length <= peersLookedUp)
        peers.latePods.push({ lock, pod: tenure.pod ?? podOfHolder(lock, tenure.holder) });
    }
    return peers;
  }

  /** Opens a case for each lock that has run out or is free. */
  async #findVacancies(signal: AbortSignal): Promise<Lateness> {
    const nowMs = this.#options.nowMs();
    const found = new Set<Lateness>();
    await new Pacer(this.#options, signal).forEach(this.#followed, ([key, followed]) => {
      found.add(this.#findVacancy(key, followed, nowMs));
    });
    return found.has('inLease') ? 'inLease' : found.has('afterLease') ? 'afterLease' : 'none';
  }

  #findVacancy(key: string, followed: Followed, nowMs: number): Lateness {
    const { tenure, vacancy } = followed;
    const silentMs = nowMs - tenure.renewedMs;
    if (tenure.release?.by === 'deleter') {
      if (silentMs > tenure.leaseMs) this.#forget(key);
      return 'none';
    }
    if (silentMs < tenure.leaseMs / 3 || tenure.gapsMs.length === 0 || vacancy?.countsUntilMs != null)
      return 'none';
    const loss = vacancy === null ? vacancyOf(key, tenure, nowMs) : null;
    if (loss !== null) followed.vacancy = this.#open(followed, loss, []);
    if (followed.vacancy !== null && loss?.ending === 'released')
      followed.vacancy.dueMs = (loss.releasedMs ?? 0) + graceMs(tenure.leaseMs);
    if (tenure.release !== null || silentMs <= lateAfterMs(tenure)) return 'none';
    return silentMs <= Math.min(tenure.leaseMs, lateAfterMs(tenure) + sampledMaxMs)
      ? 'inLease'
      : 'afterLease';
  }

  async #look(open: Case, signal: AbortSignal): Promise<void> {
    const { nowMs } = this.#options;
    const { pod, next } = open.loss;
    open.dueMs = nowMs() + lookEveryMs;
    if (next === null && !(await this.#confirm(open, signal))) return;
    const version = String(open.renewed.version);
    const none = { facts: [], place: null };
    const found = pod === null ? none : await this.#lookups.factsAbout(pod, version, signal).catch(orNull);
    open.facts = distinct([...open.facts, ...(found?.facts ?? [])]);
    if (found !== null && !open.facts.some(({ kind }) => kind === 'meanwhile')) {
      const isOpen = ['Unknown', 'HolderStalled'].includes(
        causesOf(this.#circumstancesOf(open))[0] ?? 'Unknown',
      );
      const meanwhile = await this.#surroundings.during(open.loss, found.place, isOpen, signal).catch(orNull);
      if (meanwhile !== null) open.facts = [...open.facts, meanwhile];
    }
    if (!this.#cases.has(open)) return;
    const around = this.#circumstancesOf(open);
    if (next === null && (open.loss.vacantMs ?? 0) < overdueMs(around)) open.dueMs = overdueMs(around);
    else if ((found !== null && isSettled(around, nowMs())) || ++open.looks >= looksMax) this.#report(open);
  }

  /** Whether the lock really has no leader. A watch that lags shows healthy leaders as silent. */
  async #confirm(open: Case, signal: AbortSignal): Promise<boolean> {
    const { lock, tenure, latest } = open.followed;
    const askedMs = this.#options.nowMs();
    const state = await this.#lookups.stored(lock, signal).catch(orNull);
    if (recordOf(state) === null || !samePair(pairOf(state), latest)) return false;
    const loss = vacancyOf(open.loss.lock, tenure, askedMs);
    if (loss === null || open.followed.vacancy !== open) return false;
    open.loss = withPod(loss);
    open.isConfirmed = true;
    return true;
  }

  #factsOf({ loss, facts, followed }: Case): readonly Fact[] {
    const refusals = loss.next === null ? followed.refusals : [];
    return [
      ...facts,
      ...refusals,
      ...this.#contact.facts(loss.atMs, loss.atMs + (loss.leaseMs ?? 0) + afterLeaseMs),
    ];
  }

  #circumstancesOf(open: Case): Circumstances {
    return new FactIndex(this.#factsOf(open)).circumstancesOf(open.loss);
  }

  #report(open: Case): void {
    const { loss, followed, renewed } = open;
    const cause = causesOf(this.#circumstancesOf(open)).at(-1) ?? 'Released';
    const forMs = cause === 'PodDeleted' ? afterDeletionMaxMs : leaderlessMaxMs;
    const heldForMs = loss.atMs - (recordOf(renewed.state)?.acquireTime?.at ?? 0);
    const mayBeMutex = loss.ending === 'released' && cause === 'NoCandidate' && heldForMs < mutexMaxMs;
    open.countsUntilMs = cause === 'Released' || mayBeMutex ? 0 : loss.atMs + forMs;
    this.#cases.delete(open);
    const lock = { ...followed.lock, uid: renewed.state.uid };
    this.#options.reporter.lost({ loss, facts: this.#factsOf(open) }, lock, String(renewed.version));
  }
}

function foreignEndAfter(before: Stored | null, followed: Followed | undefined): ForeignEnd | undefined {
  const { foreignEnd } = followed ?? {};
  return foreignEnd?.version === before?.state.version ? foreignEnd : undefined;
}

/** Adds what the watch does not show. */
function withKnown(write: TenureWrite, followed: Followed, before: Stored | null): TenureWrite {
  const { vacancy } = followed;
  const isForeign = foreignEndAfter(before, followed)?.by === 'stranger';
  if (!isForeign && vacancy?.isConfirmed !== true) return write;
  return {
    ...write,
    isNext: write.isNext || vacancy?.isConfirmed === true,
    // The watch cannot tell the pods of one program apart.
    by: isForeign && write.by === 'holder' ? 'stranger' : write.by,
  };
}

function withPod(loss: Loss): Loss {
  return { ...loss, pod: loss.pod ?? podOfHolder(loss.lock, loss.holder ?? '') };
}

function orNull(error: unknown): null {
  if (error instanceof KubeError) return null;
  throw error;
}

/** Of facts that differ only in when they were seen, the last one stays. */
function distinct(facts: readonly Fact[]): readonly Fact[] {
  const keyOf = (fact: Fact): string => `${fact.kind} ${'fromMs' in fact ? fact.fromMs : fact.atMs}`;
  return [...new Map(facts.map((fact) => [keyOf(fact), fact])).values()];
}
