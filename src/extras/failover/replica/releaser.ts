/** Releases the lock of a dead holder, reports the release, and checks afterwards that the holder does not write again. */
import { isKubeError, isTransientError, isOutcomeUnknown } from '../../../kube-client/errors.ts';
import type { EventContent } from '../../../kube-client/event.ts';
import type { PickDependencies } from '../../../webhook/replica/context.ts';
import type { PodRef } from '../../../core/facts.ts';
import { describeLock, type LockRef, type LockKind, type LockState } from '../../../core/lock.ts';
import { quoteUntrustedText, formatSeconds, truncateText } from '../../../core/message.ts';
import { renewTimeBehindStampMs, holderTermOf } from '../../../core/holder/process.ts';
import { messageOf } from '../../../runtime/errors.ts';
import type { DeadHolderSettings } from '../../../policy/policy.ts';
import type { HolderFenceChecker } from '../fences.ts';
import type { CoveredLock, Investigation } from './investigation.ts';
import type { ReleaseBlockers, ReleaseBlockersOptions } from '../blockers.ts';
import { dualLockMessage, type EarlyReleaseReason, type ReleaseStep } from '../plan.ts';
import { releaseLease } from '../release.ts';
import { wasWronglyDeclaredDead } from './self-check.ts';
import { releaseStopName } from '../stop.ts';

/**
 * How the investigation of a late holder ended, for the metric. `recorded`: the policy only asks for a log line. `unproven`: the lease
 * expired first. `wrong`: a holder that was declared dead wrote again.
 */
type EarlyReleaseOutcome = 'released' | 'recorded' | 'unproven' | 'conflict' | 'prevented' | 'wrong';

export interface ReleaserOptions extends ReleaseBlockersOptions, PickDependencies<'nowMs' | 'sleep'> {
  readonly deadHolderFor: (lock: LockRef) => DeadHolderSettings;
  /** The pod of a lock's holder. Null if it is not known. */
  readonly holderPodOf: (lock: LockRef) => PodRef | null;
  /** The kind of a same-named lock that the holder holds too, if any. */
  readonly olderKindOf: (lock: LockRef) => LockKind | null;
  readonly recordEvent: (event: EventContent) => void;
  readonly count: (outcome: EarlyReleaseOutcome) => void;
}

interface Parts {
  readonly blockers: ReleaseBlockers;
  readonly fences: HolderFenceChecker;
  /** Decides again, from the current evidence. */
  readonly plan: (investigation: Investigation) => ReleaseStep;
}

/** LIMIT: after transient errors, a release is tried at most this often in one lease, and at most once a second. */
const attemptsMax = 15;
const retryMs = 1_000;
/** LIMIT: a tenant's own webhook or admission policy may reject a release with a message of any length, so the log cuts it. */
const whyLengthMax = 1_024;

export class DeadHolderReleaser {
  readonly #options: ReleaserOptions;
  readonly #parts: Parts;

  constructor(options: ReleaserOptions, parts: Parts) {
    this.#options = options;
    this.#parts = parts;
  }

  /**
   * Releases the lock, or only logs that it could if the policy says `Record`. After a conflict or a transient error, a later attempt stays
   * possible. Never throws.
   */
  async release(
    investigation: Investigation,
    ground: EarlyReleaseReason,
    signal: AbortSignal,
  ): Promise<void> {
    const { deadHolderFor, olderKindOf, sleep, count } = this.#options;
    const { version } = investigation.state;
    const olderKind = olderKindOf(investigation.lock);
    try {
      if (olderKind !== null) this.notReleased(investigation, 'prevented', dualLockMessage(olderKind));
      else if (deadHolderFor(investigation.lock).action === 'Record')
        this.#conclude(investigation, ground, 'recorded');
      else await this.#write(investigation, ground, signal);
    } catch (error) {
      if (isKubeError(error, 'conflict')) {
        investigation.conflictVersion = version;
        count('conflict');
      } else if (isTransientError(error)) {
        investigation.why = error.message;
        // Discard the reads, because the holder's renewals may have hit the same error.
        investigation.evidence = { ...investigation.evidence, reads: null };
        await sleep(Math.max(retryMs, investigation.leaseMs / attemptsMax, error.retryAfterMs), signal);
      } else if (!signal.aborted) this.notReleased(investigation, 'prevented', messageOf(error));
    }
  }

  /**
   * Checks the fences, the blockers and the plan once more, and then writes the release.
   * @throws KubeError
   */
  async #write(investigation: Investigation, ground: EarlyReleaseReason, signal: AbortSignal): Promise<void> {
    const { client, deadHolderFor, holderPodOf, nowMs, logger } = this.#options;
    const { blockers, fences, plan } = this.#parts;
    const { lock, holderTerm } = investigation;
    const pod = holderPodOf(lock);
    if (ground === 'Silent' && pod !== null) {
      const fencing = await fences.of({ lock, holder: holderTerm.holder, pod, isFresh: true }, signal);
      investigation.evidence = { ...investigation.evidence, fencing };
    }
    const obstacle = await blockers.current(lock);
    // A renewal, a process pause or a policy change may have come during the requests above. INVARIANT: nothing is awaited between this
    // decision and the write.
    const step = plan(investigation);
    const isWanted =
      step.kind === 'release' && step.ground === ground && deadHolderFor(lock).action !== 'Record';
    if (signal.aborted || !isWanted) return;
    // INVARIANT: the release always has a version as its precondition, or it could overwrite a renewal.
    const { version } = investigation.state;
    if (obstacle !== null || version === null) {
      this.notReleased(investigation, 'prevented', obstacle ?? 'the lock has no resource version');
      return;
    }
    // The watch may show the release before the answer arrives. `signal` is then aborted, and the replica forgets the holder's pod. So the
    // request does not use `signal`, and the pod was noted beforehand.
    await releaseLease(client, lock, { ...investigation.state, version }, nowMs()).catch((error: unknown) => {
      if (isOutcomeUnknown(error)) {
        const fields = this.#logFields(investigation, pod);
        const reason = truncateText(error.message, whyLengthMax);
        logger.warn({ ...fields, proof: ground, reason }, 'release of a lock not confirmed');
      }
      throw error;
    });
    blockers.released(lock);
    this.#conclude(investigation, ground, 'released', pod);
  }

  #conclude(
    investigation: Investigation,
    proof: EarlyReleaseReason,
    outcome: 'released' | 'recorded',
    pod = this.#options.holderPodOf(investigation.lock),
  ): void {
    const { recordEvent, count, logger, deadHolderFor } = this.#options;
    const { lock, state, evidence } = investigation;
    investigation.settle();
    if (evidence.report !== null && proof !== 'Silent') {
      const holderTerm = { ...investigation.holderTerm, container: deadHolderFor(lock).container };
      investigation.covered.declaration = {
        holderTerm,
        version: state.version,
        behindMs: renewTimeBehindStampMs(state),
        report: evidence.report,
      };
    }
    const fields = this.#logFields(investigation, pod);
    const savedMs = Math.max(0, Math.round(investigation.leaseMs - fields.silentMs));
    if (outcome === 'released')
      logger.info({ ...fields, proof, savedMs }, 'lock released for its dead holder');
    else logger.info({ ...fields, proof, savedMs }, 'lock could have been released for its dead holder');
    count(outcome);
    if (outcome === 'recorded') return;
    const what = proof === 'Silent' ? 'has missed two renewals' : 'has died';
    recordEvent({
      regarding: { apiVersion: 'coordination.k8s.io/v1', ...lock, uid: state.uid },
      type: 'Normal',
      reason: 'DeadHolderReleased',
      action: 'Release',
      note: `its holder ${quoteUntrustedText(fields.holder)} ${what}; released ${formatSeconds(savedMs)} before its lease would have expired`,
    });
  }

  notReleased(investigation: Investigation, outcome: 'unproven' | 'prevented', why: string | null): void {
    const { count, logger, holderPodOf } = this.#options;
    investigation.settle();
    count(outcome);
    if (why === null) return;
    const fields = this.#logFields(investigation, holderPodOf(investigation.lock));
    logger.info({ ...fields, why: truncateText(why, whyLengthMax) }, 'silent holder not released');
  }

  #logFields({ lock, holderTerm, rhythm }: Investigation, pod: PodRef | null) {
    return {
      lock: describeLock(lock),
      pod: pod === null ? null : `${pod.namespace}/${pod.name}`,
      holder: truncateText(holderTerm.holder),
      silentMs: Math.round(this.#options.clock.monotonicMs() - rhythm.last.shownAt),
    };
  }

  /** Stops early releases in the lock's namespace if a holder that was declared dead has written the lock again. */
  checkWrite(covered: CoveredLock, state: LockState): void {
    const { holderPodOf, count, logger } = this.#options;
    const { lock, declaration } = covered;
    const holderTerm = declaration && holderTermOf(state);
    if (declaration === null || holderTerm === null) return;
    const key = describeLock(lock);
    const podUid = holderPodOf(lock)?.uid ?? null;
    const write = { holderTerm, version: state.version, behindMs: renewTimeBehindStampMs(state), podUid };
    if (!wasWronglyDeclaredDead(declaration, write)) return;
    covered.declaration = null;
    count('wrong');
    const { namespace } = lock;
    const holder = truncateText(holderTerm.holder);
    logger.error(
      { lock: key, holder, namespace, configMap: releaseStopName(namespace) },
      'dead holder writes again: no lock is released early any more',
    );
    this.#parts.blockers.stop(namespace, `${holder} had been declared dead, and has written ${key} again`);
  }
}
