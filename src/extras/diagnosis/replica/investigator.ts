/**
 * Finds out why a leader lost its lock while the evidence still exists. When renewals stop, it measures the API server's latency, checks
 * whether other leaders are late too, and reads the holder's pod. One round of such reads is a look. It reports the loss once the cause is
 * clear.
 *
 * INVARIANT: while no lock is late or lost, it makes no requests. Otherwise their rate is bounded, however many locks are lost, and the
 * looks pause while the API server is overloaded.
 */
import { Backoff } from '../../../runtime/backoff.ts';
import { isTransientError, KubeError } from '../../../kube-client/errors.ts';
import { Loop } from '../../../runtime/loop.ts';
import type { Decision } from '../../../core/decision.ts';
import { parseLockRef, describeLock, type LockRef, type LockWrite } from '../../../core/lock.ts';
import { lockRecordOf } from '../../../core/time/stamps.ts';
import { renewalPairOf, isSameRenewal, type ObservedStoredLock } from '../../../core/memory/stored.ts';
import { rejectsCandidate } from '../../../features/lockouts/lockout.ts';
import { rejectedCandidateFact, replacesLock } from '../candidates/demand.ts';
import { holdsFactFromState } from '../evidence/workloads.ts';
import {
  causesOfLockLoss,
  leaderlessMaxMs,
  isCauseFinal,
  rootCauseOf,
  takeoverDueMs,
} from '../causes/classify.ts';
import type { ApiServerAvailability } from '../evidence/availability.ts';
import {
  foreignReleaserOf,
  failuresFromRejection,
  type LoggedViolatingWrite,
} from '../evidence/checked-writes.ts';
import { guessHolderPod } from '../evidence/pod-facts.ts';
import { afterLeaseMs, circumstancesOf, type Circumstances } from '../causes/circumstances.ts';
import { indexFacts } from '../evidence/fact-index.ts';
import { lossIfLeaderless } from '../evidence/term-losses.ts';
import { lateRenewalThresholdMs } from '../../../history/term.ts';
import { TokenBucket, type RateLimit } from '../../../runtime/token-bucket.ts';
import { TimeSlicer } from '../../../runtime/pacer.ts';
import type { BypassMonitor } from '../../../features/bypasses/replica/bypass-check.ts';
import type { CommonDependencyKeys, PickDependencies } from '../../../webhook/replica/context.ts';
import type { RenewalTracker } from './renewal-tracker.ts';
import type { TrackedLockChange, LockLossInvestigation, TrackedLock, LockTrouble } from './tracked-lock.ts';
import { LossLookups } from './lookups.ts';
import type { LockLossReporter } from './reporter.ts';
import { peerLookupsMax, LatencySampler, type PeerCounts } from './latency-sampler.ts';
import type { DiagnosisFact, LockLoss } from '../../../symptoms/loss.ts';
import { loggedLockName, short } from '../../../webhook/log/record.ts';
import { guessWorkloadKey } from '../../../kube-client/pod-workloads.ts';

interface Options extends PickDependencies<CommonDependencyKeys | 'nowMs' | 'ownNamespace'> {
  readonly renewals: RenewalTracker;
  readonly reporter: Pick<LockLossReporter, 'lost' | 'recovered' | 'dropped'>;
  readonly bypasses: Pick<BypassMonitor, 'recentOf' | 'wasReleasedByStranger'>;
  /** Hears of a term that seemed lost, but ended because its pod was replaced or had finished. */
  readonly onOrderlyEnd?: (tracked: TrackedLock, loss: LockLoss) => void;
}

/** Whether any renewal is late for an unknown reason. `inLease`: the holder may still be trying. `afterLease`: it must have given up. */
type Lateness = 'none' | 'inLease' | 'afterLease';

const tickMs = 1_000;
/** LIMIT: how long latency is measured once a renewal is late. That exceeds the usual renew deadlines; a lease may last for hours. */
const sampledMaxMs = 120_000;
/** LIMIT: if the watch has shown any write this recently, the API server need not be tested. */
const quietMs = 1_000;
/** LIMIT: a look takes at most ten requests. This rate covers the leaders of a failed node in seconds, and those of a zone in minutes. */
const lookRate: RateLimit = { burst: 50, perSecond: 5 };
const looksAtOnce = 8;
/** The time between two looks at a loss. */
const lookEveryMs = 3_000;
/** LIMIT: the looks go on for longer than the 24 s after which a silent node counts as failed. */
const looksMax = 12;
/**
 * LIMIT: the time between looks at a loss that direct reads keep failing to confirm. A lagging watch makes every lock look lost, and may
 * lag for long.
 */
const unconfirmedEveryMs = 60_000;
/** LIMIT: enough for all locks of a large cluster. Each takes about 1 KiB. */
const casesMax = 20_000;
/** LIMIT: classifying this many takes a few milliseconds, so admission requests are not held up. */
const casesPerTick = 200;
/** LIMIT: an outage also ends when its program is removed, so the pods are read again, well before the alert's five minutes are up. */
const recheckMs = 120_000;
/** LIMIT: abandoned locks are many, so only the latest are rechecked. */
const abandonedMax = 100;
/** LIMIT: abandoned locks rarely come back, so they are rechecked slowly. */
const abandonedLookRate = { burst: 1, perSecond: 0.1 };

/** The loop that opens a case for each lost lock, collects its evidence, and passes it to the reporter. */
export class LockLossInvestigator extends Loop {
  readonly #options: Options;
  readonly #lookups: LossLookups;
  readonly #latency: LatencySampler;
  /** The losses under investigation, and the locks that still have no leader. The longest waiting comes first. */
  readonly #cases = new Set<LockLossInvestigation>();
  /** Abandoned locks, which become outages if their program comes back and does not take them. The next to be rechecked comes first. */
  readonly #abandoned = new Set<LockLossInvestigation>();
  readonly #abandonedLooks = new TokenBucket(abandonedLookRate);
  readonly #availability: ApiServerAvailability;
  readonly #looks = new TokenBucket(lookRate);
  readonly #backoff = new Backoff({ baseMs: lookEveryMs, capMs: 30_000 });
  /** After a sign of overload, no look begins before this monotonic time. */
  #pausedUntil = -Infinity;

  constructor(options: Options) {
    super({
      check: (signal) => this.#tick(signal).then(() => tickMs),
      onError: (error) => options.logger.error({ err: error }, 'search for lost locks failed'),
      retryMs: tickMs,
      sleep: options.sleep,
    });
    this.#options = options;
    this.#availability = options.renewals.contact;
    this.#lookups = new LossLookups(options);
    this.#latency = new LatencySampler({
      ...options,
      lookups: this.#lookups,
      contact: this.#availability,
    });
  }

  /** How many locks have no leader, although somebody wants to lead. */
  get leaderless(): number {
    let count = 0;
    for (const { isOutage } of this.#cases) if (isOutage) count += 1;
    return count;
  }

  /**
   * Takes in a change from the tracker. An acquisition or a renewal closes the lock's open case, and opens one for the loss that it
   * reveals.
   */
  changed({ tracked, leaderWrite }: TrackedLockChange): void {
    if (leaderWrite === null && tracked.term !== null) return;
    const { vacancy = null, rejections = [], foreignEnd = null } = tracked.trouble ?? {};
    if (vacancy !== null) this.#remove(vacancy);
    // The watch may lag behind the admission request, so a foreign release or deletion is kept until the watch has delivered it.
    const isForeignEndPending =
      tracked.term !== null && (foreignEnd?.version ?? 0) >= (tracked.latest?.version ?? Infinity);
    tracked.trouble = isForeignEndPending ? { rejections: [], foreignEnd, vacancy: null } : null;
    if (leaderWrite === null) return;
    const { loss, renewed } = leaderWrite;
    if (loss === null || (!loss.isElection && loss.ending !== 'taken' && loss.ending !== 'expired')) return;
    const wasReported = vacancy?.isOutage != null;
    if (!wasReported) this.#open(tracked, renewed, loss, [...(vacancy?.facts ?? []), ...rejections]);
    else this.#options.reporter.recovered(withPod(loss));
  }

  /** Remembers a logged violation, which may explain a later loss. */
  refused(record: LoggedViolatingWrite): void {
    const tracked = this.#options.renewals.get(parseLockRef(loggedLockName(record)));
    const facts = failuresFromRejection(record);
    if (tracked?.term == null || facts.length === 0) return;
    const trouble = troubleOf(tracked);
    trouble.rejections = [...trouble.rejections.slice(0, 2), ...facts];
  }

  decided(write: LockWrite, decision: Decision): void {
    this.#noteForeignEnd(write, decision);
    if (rejectsCandidate(write, decision)) this.#noteCandidate(write.lock);
  }

  /** Remembers that a rejected candidate wants a lock without a leader. If the lock seemed abandoned, it is an outage from now on. */
  #noteCandidate(lock: LockRef): void {
    const open = this.#options.renewals.get(lock)?.trouble?.vacancy ?? null;
    if (open === null) return;
    open.rejectedAtMs = this.#options.nowMs();
    if (this.#abandoned.delete(open)) this.#scheduleRecheck(open, true);
  }

  /** Remembers an allowed release or deletion by somebody else than the holder, which may explain a later loss. */
  #noteForeignEnd({ lock, before, requester, dryRun }: LockWrite, { violations: [first] }: Decision): void {
    const by = first === undefined ? null : foreignReleaserOf({ ...first, dryRun });
    if (by === null || before === null) return;
    const tracked = this.#options.renewals.get(lock);
    if (tracked?.term != null)
      troubleOf(tracked).foreignEnd = {
        by,
        user: short(requester.username),
        atMs: this.#options.nowMs(),
        version: before.version,
      };
  }

  /** Opens a case for a loss. Null if too many are open. */
  #open(
    tracked: TrackedLock,
    renewed: ObservedStoredLock,
    loss: LockLoss,
    facts: readonly DiagnosisFact[],
  ): LockLossInvestigation | null {
    if (this.#cases.size >= casesMax) {
      if (loss.next !== null) this.#options.reporter.dropped();
      return null;
    }
    const state = { dueMs: 0, looks: 0, failedConfirmations: 0, isConfirmed: false, isOutage: null };
    const opened = { tracked, renewed, loss: withPod(loss), facts, ...state };
    this.#cases.add(opened);
    return opened;
  }

  /** Finds new locks without a leader, and then looks into or reports the cases that are due. */
  async #tick(signal: AbortSignal): Promise<void> {
    const { nowMs } = this.#options;
    await this.#checkServer(await this.#findVacancies(signal), signal);
    if (this.#availability.isAway) return;
    const startMs = nowMs();
    const due = [...this.#cases].filter(({ dueMs }) => dueMs <= startMs);
    const looks: Promise<void>[] = [];
    const at = this.#options.clock.monotonicMs();
    const looksNow = at < this.#pausedUntil ? 0 : looksAtOnce;
    for (const each of due.slice(0, casesPerTick)) {
      each.loss = this.#withReleaser(each.loss);
      const { loss } = each;
      const areBypassesKnown = this.#addBypasses(each);
      const causes = causesOfLockLoss(this.#circumstancesOf(each));
      const isTaken = loss.next !== null;
      // A release that bypassed the webhook may be a theft, so it is not called orderly until the replicas have checked that.
      if (causes[0] === 'Released' && !areBypassesKnown) each.dueMs = startMs + tickMs;
      else if (isTaken && causes[0] === 'Released') this.#report(each);
      else if (looks.length < looksNow && this.#looks.take(at)) looks.push(this.#takeLook(each, signal));
      else if (isTaken && causes[0] === 'ControlPlaneUnavailable') this.#report(each);
      else this.#moveToEnd(each);
    }
    const [abandoned] = this.#abandoned;
    if (abandoned && abandoned.dueMs <= startMs && looksNow > 0 && this.#abandonedLooks.take(at))
      looks.push(this.#recheck(abandoned, signal));
    await Promise.all(looks);
    if (looks.length > 0 && this.#pausedUntil <= at) this.#backoff.reset();
  }

  /**
   * Marks a release as a stranger's if the replica that checked it says so. In a watch, a release by another pod of the same program looks
   * like the holder's own.
   */
  #withReleaser(loss: LockLoss): LockLoss {
    const { lock, ending, holder, releasedMs } = loss;
    if (ending !== 'released' || holder === null || releasedMs === null) return loss;
    const isForeign = this.#options.bypasses.wasReleasedByStranger(lock, holder, releasedMs);
    return isForeign ? { ...loss, ending: 'freed', releaser: 'stranger' } : loss;
  }

  /**
   * Adds the lock's recent bypasses to a case. Returns false while the replicas are still checking whether a write to the lock bypassed the
   * webhook.
   */
  #addBypasses(open: LockLossInvestigation): boolean {
    const facts = this.#options.bypasses
      .recentOf(open.loss.lock)
      ?.map((each): DiagnosisFact => ({ kind: 'bypass', ...each }));
    if (facts !== undefined && facts.length > 0) open.facts = distinct([...open.facts, ...facts]);
    return facts !== undefined;
  }

  /** Awaits a read, and returns null if it fails. If the error suggests overload, the looks pause. */
  async #orNull<Found>(lookup: Promise<Found>): Promise<Found | null> {
    try {
      return await lookup;
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      const at = this.#options.clock.monotonicMs();
      if (isTransientError(error) && at >= this.#pausedUntil)
        this.#pausedUntil = at + this.#backoff.nextMs(error.retryAfterMs);
      return null;
    }
  }

  /** Tests the API server with a read while a renewal is late or an outage lasts, and records the result. */
  async #checkServer(late: Lateness, signal: AbortSignal): Promise<void> {
    const { nowMs, ownNamespace } = this.#options;
    const isQuiet =
      (late !== 'none' || this.#availability.isAway) &&
      nowMs() - (this.#availability.servedMs ?? 0) >= quietMs;
    if (!isQuiet && late !== 'inLease') return;
    const read = this.#lookups.isServed(ownNamespace, signal);
    const isServed = await (late === 'inLease' ? this.#latency.sample(this.#peers(nowMs()), read) : read);
    if (!isQuiet || isServed === null) return;
    if (isServed) this.#availability.served(nowMs());
    else this.#availability.failed(nowMs());
  }

  /** Counts the leaders that renew on time, and those that are late. */
  #peers(nowMs: number): PeerCounts {
    const peers = { onTime: 0, late: 0, latePods: [] as PeerCounts['latePods'][number][] };
    for (const { lock: ref, term } of this.#options.renewals.all()) {
      if (term === null) continue;
      const silentMs = nowMs - term.renewedMs;
      if (term.release !== null || term.renewals === 0 || silentMs > 2 * term.leaseMs) continue;
      const isLate = silentMs > lateRenewalThresholdMs(term);
      peers[isLate ? 'late' : 'onTime'] += 1;
      // One more than will be looked up, because the list includes the pod whose loss is being explained.
      if (!isLate || peers.latePods.length > peerLookupsMax) continue;
      const lock = describeLock(ref);
      peers.latePods.push({
        lock,
        pod: term.pod ?? guessHolderPod(lock, term.record?.holder ?? ''),
      });
    }
    return peers;
  }

  /** Opens a case for each expired or released lock without a new holder. */
  async #findVacancies(signal: AbortSignal): Promise<Lateness> {
    const nowMs = this.#options.nowMs();
    const found = new Set<Lateness>();
    await new TimeSlicer(this.#options, signal).forEach(this.#options.renewals.silent(nowMs), (tracked) => {
      found.add(this.#findVacancy(tracked, nowMs));
    });
    if (found.has('inLease')) return 'inLease';
    return found.has('afterLease') ? 'afterLease' : 'none';
  }

  #findVacancy(tracked: TrackedLock, nowMs: number): Lateness {
    const { lock, term, trouble, latest } = tracked;
    // Checked again, because the scan yields, and the lock may have changed meanwhile.
    if (term === null || latest === null || term.renewals === 0) return 'none';
    if (trouble?.vacancy?.isOutage != null) return 'none';
    const renewed = tracked.renewed ?? latest;
    // A whole lease must also have passed since the watch delivered the last renewal. managedFields alone make it look too old if the API
    // server's clock was behind.
    const seenMs =
      renewed.stampedAt === null ? Infinity : this.#options.clock.monotonicMs() - renewed.since.max;
    const mayBeVacant = trouble?.vacancy == null && (term.release !== null || seenMs >= term.leaseMs);
    const loss = mayBeVacant ? lossIfLeaderless(describeLock(lock), term, nowMs) : null;
    const vacancy = loss && this.#open(tracked, renewed, loss, []);
    if (vacancy !== null) troubleOf(tracked).vacancy = vacancy;
    if (vacancy?.loss.ending === 'released')
      vacancy.dueMs = (vacancy.loss.releasedMs ?? 0) + leaderlessMaxMs(term.leaseMs);
    const silentMs = nowMs - term.renewedMs;
    if (term.release !== null || silentMs <= lateRenewalThresholdMs(term)) return 'none';
    return silentMs <= Math.min(term.leaseMs, lateRenewalThresholdMs(term) + sampledMaxMs)
      ? 'inLease'
      : 'afterLease';
  }

  /** Takes one look at a case, and reports it once its cause is final or its looks are used up. */
  async #takeLook(open: LockLossInvestigation, signal: AbortSignal): Promise<void> {
    const { nowMs } = this.#options;
    const { pod, next } = open.loss;
    if (open.isOutage) return this.#recheck(open, signal);
    open.dueMs = nowMs() + lookEveryMs;
    if (next === null && !(await this.#confirm(open, signal))) {
      open.failedConfirmations += 1;
      if (open.failedConfirmations >= looksMax) open.dueMs = nowMs() + unconfirmedEveryMs;
      return;
    }
    const version = String(open.renewed.version);
    const none = { facts: [], node: '' };
    const found = pod === null ? none : await this.#orNull(this.#lookups.factsAbout(pod, version, signal));
    open.facts = distinct([...open.facts, ...(found?.facts ?? [])]);
    if (found !== null && !open.facts.some(({ kind }) => kind === 'meanwhile')) {
      const isCauseVague = ['Unknown', 'HolderStalled'].includes(
        causesOfLockLoss(this.#circumstancesOf(open))[0] ?? 'Unknown',
      );
      const meanwhile = await this.#orNull(this.#latency.during(open.loss, found.node, isCauseVague, signal));
      if (meanwhile !== null) open.facts = [...open.facts, meanwhile];
    }
    const isOverdue = (open.loss.vacantMs ?? 0) >= takeoverDueMs(this.#circumstancesOf(open));
    if (next === null && isOverdue && found !== null) await this.#addCandidates(open, signal);
    if (!this.#cases.has(open)) return;
    const around = this.#circumstancesOf(open);
    if (next === null && (open.loss.vacantMs ?? 0) < takeoverDueMs(around)) {
      open.dueMs = takeoverDueMs(around);
      return;
    }
    const isFinal = found !== null && isCauseFinal(around, nowMs());
    if (!isFinal) open.looks += 1;
    if (isFinal || open.looks >= looksMax) this.#report(open);
  }

  /** Checks again whether anybody wants a lock that was reported as having no leader. */
  async #recheck(open: LockLossInvestigation, signal: AbortSignal): Promise<void> {
    open.loss = { ...open.loss, vacantMs: this.#options.nowMs() };
    await this.#addCandidates(open, signal);
    if (this.#remove(open)) this.#scheduleRecheck(open, this.#circumstancesOf(open).abandonment === null);
  }

  /** Keeps a lock without a leader for its next recheck. */
  #scheduleRecheck(open: LockLossInvestigation, isOutage: boolean): void {
    open.isOutage = isOutage;
    open.dueMs = this.#options.nowMs() + recheckMs;
    (isOutage ? this.#cases : this.#abandoned).add(open);
    const [first] = this.#abandoned;
    if (first && this.#abandoned.size > abandonedMax) this.#abandoned.delete(first);
  }

  #moveToEnd(open: LockLossInvestigation): void {
    if (this.#cases.delete(open)) this.#cases.add(open);
  }

  #remove(open: LockLossInvestigation): boolean {
    return this.#cases.delete(open) || this.#abandoned.delete(open);
  }

  async #addCandidates(open: LockLossInvestigation, signal: AbortSignal): Promise<void> {
    const found =
      (await this.#orNull(this.#lookups.candidatesOf(open.loss, signal))) ??
      open.facts.find(({ kind }) => kind === 'candidates');
    const others = open.facts.filter(({ kind }) => kind !== 'candidates' && kind !== 'holds');
    open.facts = [...others, ...(found ? [found] : []), ...this.#replacementOf(open)];
    if (this.#circumstancesOf(open).abandonment === null) return;
    // Another replica may be the one that rejects its candidates.
    const lockouts = await this.#orNull(this.#lookups.lockouts(this.#options.ownNamespace, signal));
    const lockout = lockouts?.find(({ lock }) => lock === open.loss.lock);
    if (lockout !== undefined) open.rejectedAtMs = lockout.refusedAtMs;
  }

  /** Confirms with a direct read that a lock has no leader, because a lagging watch makes healthy leaders look dead. */
  async #confirm(open: LockLossInvestigation, signal: AbortSignal): Promise<boolean> {
    const { lock, term, latest } = open.tracked;
    if (term === null || latest === null) return false;
    const askedMs = this.#options.nowMs();
    const state = await this.#orNull(this.#lookups.stored(lock, signal));
    if (lockRecordOf(state) === null || !isSameRenewal(renewalPairOf(state), latest)) return false;
    const loss = lossIfLeaderless(open.loss.lock, term, askedMs);
    if (loss === null || open.tracked.trouble?.vacancy !== open) return false;
    open.loss = this.#withReleaser(withPod(loss));
    open.isConfirmed = true;
    return true;
  }

  #factsOf({ loss, facts, tracked, rejectedAtMs }: LockLossInvestigation): readonly DiagnosisFact[] {
    const rejections = loss.next === null ? (tracked.trouble?.rejections ?? []) : [];
    return [
      ...facts,
      ...rejections,
      ...(rejectedAtMs === undefined
        ? []
        : [rejectedCandidateFact({ lock: loss.lock, refusedAtMs: rejectedAtMs })]),
      ...this.#availability.facts(loss.atMs, loss.atMs + (loss.leaseMs ?? 0) + afterLeaseMs),
    ];
  }

  #circumstancesOf(open: LockLossInvestigation): Circumstances {
    return circumstancesOf(open.loss, indexFacts(this.#factsOf(open)));
  }

  /** Looks for a newer lock in the namespace that the workload holds instead, as after a rollout that renames the lock. */
  #replacementOf({ loss, tracked, renewed }: LockLossInvestigation): readonly DiagnosisFact[] {
    for (const { lock, term, latest } of this.#options.renewals.all()) {
      if (lock.namespace !== tracked.lock.namespace || term?.release !== null || latest === null) continue;
      const isLive = this.#options.nowMs() - term.renewedMs <= term.leaseMs;
      const isNewer = (latest.state.createdAt ?? 0) > (renewed.state.createdAt ?? 0);
      if (!isLive || (!isNewer && lock.name !== tracked.lock.name)) continue;
      const pod = term.pod ?? guessHolderPod(describeLock(lock), term.record?.holder ?? '');
      const found = holdsFactFromState(lock, latest.state, pod).filter(
        (each) => each.workload === guessWorkloadKey(loss.pod) && replacesLock(each, loss),
      );
      if (found.length > 0) return found;
    }
    return [];
  }

  #report(open: LockLossInvestigation): void {
    const { loss, tracked, renewed } = open;
    const around = this.#circumstancesOf(open);
    const cause = causesOfLockLoss(around).at(-1) ?? 'Released';
    const isWanted = around.abandonment === null;
    open.isOutage = false;
    this.#cases.delete(open);
    if (loss.next === null && !(isWanted && cause === 'Released')) this.#scheduleRecheck(open, isWanted);
    if (['Released', 'PodDeleted'].includes(rootCauseOf(around))) this.#options.onOrderlyEnd?.(tracked, loss);
    const lock = { ...tracked.lock, uid: renewed.state.uid };
    this.#options.reporter.lost({ loss, facts: this.#factsOf(open) }, lock, String(renewed.version));
  }
}

function troubleOf(tracked: TrackedLock): LockTrouble {
  return (tracked.trouble ??= { rejections: [], foreignEnd: null, vacancy: null });
}

function withPod(loss: LockLoss): LockLoss {
  return { ...loss, pod: loss.pod ?? guessHolderPod(loss.lock, loss.holder ?? '') };
}

/** Drops repeated facts. Of those that differ only in when they were observed, the last is kept. */
function distinct(facts: readonly DiagnosisFact[]): readonly DiagnosisFact[] {
  const keyOf = (fact: DiagnosisFact): string => `${fact.kind} ${'fromMs' in fact ? fact.fromMs : fact.atMs}`;
  return [...new Map(facts.map((fact) => [keyOf(fact), fact])).values()];
}
