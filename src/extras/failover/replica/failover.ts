/**
 * Releases the lock of a leader that has died, so that the next leader need not wait for the lease to expire.
 *
 * From when a renewal is late until the lease expires, this controller asks `../plan.ts` for the next step. For a holder that renews rarely,
 * it begins at each renewal. `inquiries.ts` collects the evidence that the plan asks for, and `releaser.ts` writes the release.
 */
import { Loop } from '../../../runtime/loop.ts';
import type { LockRef } from '../../../core/lock.ts';
import { holderTermOf } from '../../../core/holder/process.ts';
import { isSameRenewal, type ObservedStoredLock } from '../../../core/memory/stored.ts';
import { isKubeError } from '../../../kube-client/errors.ts';
import type { LeaderTask } from '../../../election/leader-task.ts';
import type { Term } from '../../../election/term.ts';
import { HolderFenceChecker } from '../fences.ts';
import { CoveredLocks } from './covered-locks.ts';
import { Investigation, type CoveredLock } from './investigation.ts';
import { EvidenceCollector } from './inquiries.ts';
import { ReleaseBlockers } from '../blockers.ts';
import { forecastFailover } from '../outlook.ts';
import {
  outageLocksMin,
  stoppedTogether,
  planRelease,
  type DeadHolderEvidence,
  type StopWindow,
  type ReleaseStep,
} from '../plan.ts';
import { DeadHolderReleaser, type ReleaserOptions } from './releaser.ts';
import { renewalDeadlinesOf } from '../rhythm.ts';
import { HolderCache } from './holder-cache.ts';
import type { FailoverForecast } from '../../../policy/dead-holder.ts';

/** LIMIT: the shortest pause between scans for late renewals. Scanning 10,000 locks takes a fraction of a millisecond. */
const scanPauseMinMs = 100;
/** LIMIT: the longest pause, and so the longest time for which a late renewal goes unnoticed. */
const scanPauseMaxMs = 1_000;

/**
 * Watches for late renewals, and investigates each late holder. Only the leading replica releases, but every replica tracks renewals, so
 * that a new leader already knows how often each holder renews.
 */
export class FailoverController implements LeaderTask {
  readonly #options: ReleaserOptions;
  readonly #covered = new CoveredLocks((lock) => this.#options.deadHolderFor(lock).action !== 'Wait');
  /** The late holders that a fence would stop, so that a release needs no proof of their death. */
  readonly #fencedAndLate = new Map<Investigation, StopWindow>();
  readonly #blockers: ReleaseBlockers;
  readonly #collector: EvidenceCollector;
  readonly #releaser: DeadHolderReleaser;
  readonly #holderCache: HolderCache;
  readonly #loop: Loop;
  #isLeading = false;

  constructor(options: ReleaserOptions) {
    const { logger, sleep } = options;
    const fences = new HolderFenceChecker(options);
    const blockers = new ReleaseBlockers(options);
    const logDefect = (err: unknown): void => logger.error({ err }, 'search for dead holders failed');
    this.#options = options;
    this.#blockers = blockers;
    this.#holderCache = new HolderCache({ ...options, fences });
    this.#releaser = new DeadHolderReleaser(options, {
      blockers,
      fences,
      plan: (investigation) => this.#plan(investigation),
    });
    this.#collector = new EvidenceCollector({
      ...options,
      fences,
      lastWriteAt: () => this.#covered.lastWriteAt,
      onEvidence: (investigation, evidence) => this.#takeEvidence(investigation, evidence),
      onError: (investigation, error) => {
        if (isKubeError(error, 'forbidden')) investigation.forbiddenMessage = error.message;
        else logDefect(error);
      },
    });
    this.#loop = new Loop({ check: () => Promise.resolve(this.#scan()), onError: logDefect, sleep });
  }

  async run(term: Term): Promise<void> {
    this.#isLeading = true;
    await this.#loop.run(term.signal);
    this.#isLeading = false;
    for (const { investigation } of this.#covered.all()) investigation?.pause();
    this.#holderCache.clear();
  }

  wake(): void {
    this.#loop.wake();
  }

  /** Whether the lock would be released early if its holder died now, and why; null unless it is held and covered. */
  outlook(lock: LockRef): FailoverForecast | null {
    const { renewed, rhythm } = this.#covered.get(lock)?.pace ?? {};
    if (renewed?.holder == null) return null;
    const pod = this.#options.holderPodOf(lock);
    const deadHolder = this.#options.deadHolderFor(lock);
    const survey =
      pod === null ? null : this.#holderCache.cached({ lock, holder: renewed.holder, pod }, deadHolder);
    return forecastFailover({
      kind: lock.kind,
      state: renewed.state,
      pod,
      deadHolder,
      gapMs: Math.max(0, ...(rhythm?.gapsMs ?? [])),
      obstacle: this.#blockers.cached(lock),
      olderKind: this.#options.olderKindOf(lock),
      ...survey,
    });
  }

  /** Whether lockwarden may not patch the lock's Lease. False until `outlook` has started the check, and that has finished. */
  lacksPermission({ namespace }: LockRef): boolean {
    return this.#blockers.lacksPermission(namespace);
  }

  /** Takes in a change that the watch shows. A renewal ends the investigation. */
  shown(lock: LockRef, before: ObservedStoredLock | null, latest: ObservedStoredLock | null): void {
    const covered = this.#covered.shown(lock, before, latest);
    if (covered === undefined) return;
    const { pace, investigation } = covered;
    if (before !== null && latest !== null && isSameRenewal(before, latest)) {
      if (investigation === null) return;
      investigation.state = latest.state;
      if (investigation.isExamined) this.#check(investigation);
      return;
    }
    if (investigation !== null) this.#end(investigation);
    covered.investigation = null;
    if (pace === null) this.#holderCache.forget(lock);
    else this.#releaser.checkWrite(covered, pace.renewed.state);
  }

  /** Checks each lock whose renewal is due, and returns the milliseconds until the next scan. */
  #scan(): number {
    const now = this.#options.clock.monotonicMs();
    let next = now + scanPauseMaxMs;
    for (const covered of this.#covered.all()) {
      if (dueAtOf(covered) <= now) {
        covered.investigation ??= newInvestigationOf(covered);
        if (covered.investigation !== null) this.#check(covered.investigation);
      }
      next = Math.min(next, dueAtOf(covered));
    }
    return Math.max(scanPauseMinMs, next - now);
  }

  #plan({ lock, holderTerm, leaseMs, rhythm, evidence }: Investigation): ReleaseStep {
    const { deadHolderFor, holderPodOf, clock } = this.#options;
    const known = { deadHolder: deadHolderFor(lock), pod: holderPodOf(lock), holderTerm, leaseMs, rhythm };
    return planRelease({ ...known, ...evidence }, clock.monotonicMs());
  }

  #check(investigation: Investigation): void {
    if (!this.#isLeading || investigation.isSettled) return;
    const step = this.#plan(investigation);
    if (step.kind === 'expired') {
      this.#end(investigation);
      const why = investigation.forbiddenMessage ?? investigation.why;
      // Locks that expired before this replica became leader are not reported, because it never examined them.
      if (investigation.isExamined) this.#releaser.notReleased(investigation, 'unproven', why);
    } else if (step.kind === 'wait') {
      investigation.dueAt = step.until;
      investigation.why = step.why;
      investigation.isExamined ||= step.why !== null;
      this.#collector.keep(investigation, this.#options.holderPodOf(investigation.lock), step.inquiries);
    } else {
      // Every scan now checks this lock, until it is released or no longer needs to be.
      investigation.dueAt = 0;
      const hadConflict = (investigation.conflictVersion ?? 0) === investigation.state.version;
      if (hadConflict || investigation.isRunning('release')) return;
      investigation.why = null;
      void investigation.run('release', (signal) =>
        this.#releaser.release(investigation, step.ground, signal),
      );
    }
  }

  #takeEvidence(investigation: Investigation, evidence: Partial<DeadHolderEvidence>): void {
    if (investigation.isSettled) return;
    investigation.evidence = { ...investigation.evidence, ...evidence };
    if (evidence.fencing?.rejects === true) this.#markOutage(investigation);
    this.#check(investigation);
  }

  /**
   * Marks fenced locks whose renewals stopped at about the same time. That suggests an outage, so a marked lock is not released for missed
   * renewals alone. The mark stays until the lock is renewed; otherwise the slowest holder to recover would lose its lock.
   */
  #markOutage(investigation: Investigation): void {
    const { rhythm, leaseMs } = investigation;
    const silence = {
      renewedAt: rhythm.last.shownAt,
      lateAt: renewalDeadlinesOf(rhythm, leaseMs)?.lateAt ?? Infinity,
    };
    this.#fencedAndLate.set(investigation, silence);
    const together = [...this.#fencedAndLate].filter(([, other]) => stoppedTogether(silence, other));
    if (together.length < outageLocksMin) return;
    for (const [each] of together) each.evidence = { ...each.evidence, isOutageSuspected: true };
  }

  #end(investigation: Investigation): void {
    investigation.settle();
    this.#fencedAndLate.delete(investigation);
  }
}

function dueAtOf({ investigation, pace }: CoveredLock): number {
  return (investigation ?? pace)?.dueAt ?? Infinity;
}

function newInvestigationOf(covered: CoveredLock): Investigation | null {
  const { pace } = covered;
  const holderTerm = pace && holderTermOf(pace.renewed.state);
  return pace && holderTerm && new Investigation(covered, pace, holderTerm);
}
