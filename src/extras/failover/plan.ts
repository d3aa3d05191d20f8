/**
 * Decides whether a late holder's lock is released now, or which evidence must be collected first. Times are on the monotonic clock. Pure.
 */
import type { PodRef } from '../../core/facts.ts';
import { containsPodName, workloadOf } from '../../core/holder/pod-names.ts';
import {
  isHeldOnPurpose,
  isHolderPod,
  proveProcessEnded,
  type ProcessEndProof,
  type PodProcessStatus,
  type HolderTerm,
} from '../../core/holder/process.ts';
import type { DeadHolderSettings } from '../../policy/policy.ts';
import { provenSilenceMs, type ReadChain } from './read-chain.ts';
import { renewalDeadlinesOf, podWatchStartsAt, type RenewalDeadlines, type RenewalRhythm } from './rhythm.ts';
import type { LockKind } from '../../core/lock.ts';

/** Whether a fence would reject the writes of the holder's pod after it has lost the lock; if not, why. */
export type FenceCheckResult = { readonly rejects: true } | { readonly rejects: false; readonly why: string };

/** The evidence about a late holder. A field is null until that evidence arrives. */
export interface DeadHolderEvidence {
  readonly report: PodProcessStatus | null;
  readonly fencing: FenceCheckResult | null;
  readonly reads: ReadChain | null;
  /** Whether several fenced locks stopped being renewed together, which suggests an outage, not a dead holder. */
  readonly isOutageSuspected: boolean;
}

export const noHolderEvidence: DeadHolderEvidence = {
  report: null,
  fencing: null,
  reads: null,
  isOutageSuspected: false,
};

interface ReleasePlanInput extends DeadHolderEvidence {
  readonly deadHolder: DeadHolderSettings;
  /** The pod that lockwarden saw take the lock, or has found from the holder's identity; null if unknown. */
  readonly pod: PodRef | null;
  readonly holderTerm: HolderTerm;
  readonly leaseMs: number;
  readonly rhythm: RenewalRhythm;
}

/** The ground for a release: a proof that the holder's process has ended, or `Silent` for a fenced holder that has missed two renewals. */
export type EarlyReleaseReason = ProcessEndProof | 'Silent';
/**
 * `pod`: watch the holder's pod. `fence`: look for a fence that would reject its writes. `lock`: read the lock repeatedly, to prove that it
 * is not renewed.
 */
export type Inquiry = 'pod' | 'fence' | 'lock';

export type ReleaseStep =
  | { readonly kind: 'release'; readonly ground: EarlyReleaseReason }
  | Wait
  /** An early release would gain nothing any more. */
  | { readonly kind: 'expired' };

interface Wait {
  readonly kind: 'wait';
  /** When to decide again, even without new evidence. */
  readonly until: number;
  readonly inquiries: readonly Inquiry[];
  /** For the log. Null if there is nothing to report, as when no renewal is missing. */
  readonly why: string | null;
}

/**
 * LIMIT: if the renewals of this many fenced locks stop together, none is released for missed renewals alone. Three leaders rarely die at
 * once: the fault is more likely between them and etcd, and their successors would fare no better.
 */
export const outageLocksMin = 3;
/** LIMIT: clients that lose the API server notice it, and return, within a few seconds of each other. */
const outageSlackMs = 5_000;
/** LIMIT: how often a release is reconsidered, to notice a changed policy, or a holder's pod that another replica reports. */
const recheckMs = (leaseMs: number): number => Math.min(Math.max(1_000, leaseMs / 15), 10_000);

/** The time within which a holder stopped renewing: after its last renewal, and before the next one counted as late. */
export interface StopWindow {
  readonly renewedAt: number;
  readonly lateAt: number;
}

/** Whether one event may have stopped two locks' renewals: neither had been late for long when the other was last renewed. */
export function stoppedTogether(a: StopWindow, b: StopWindow): boolean {
  return Math.max(a.renewedAt, b.renewedAt) <= Math.min(a.lateAt, b.lateAt) + outageSlackMs;
}

/** The next step for a late holder's lock: release it, wait for evidence or for a time, or give up because the lease has expired. */
export function planRelease(situation: ReleasePlanInput, now: number): ReleaseStep {
  const { deadHolder, pod, rhythm, leaseMs } = situation;
  const endsAt = rhythm.last.shownAt + leaseMs;
  if (now >= endsAt) return { kind: 'expired' };
  const from = podWatchStartsAt(rhythm, leaseMs);
  if (now < from) return wait(Math.min(from, endsAt));
  const soon = Math.min(now + recheckMs(leaseMs), endsAt);
  if (deadHolder.action === 'Wait') return wait(soon);
  if (pod === null) return wait(soon, [], 'lockwarden has not seen a pod take it');

  const deadlines = renewalDeadlinesOf(rhythm, leaseMs);
  const dead = planByProof(situation, deadlines, now);
  if (dead.kind === 'release') return dead;
  const silent =
    deadHolder.action === 'ReleaseSilent' ? planBySilence(situation, deadlines, endsAt, now) : wait(soon);
  if (silent.kind === 'release') return silent;
  const why = [...new Set([dead.why, silent.why])].filter((each) => each !== null).join('; ');
  return wait(Math.min(soon, dead.until, silent.until), [...dead.inquiries, ...silent.inquiries], why);
}

type Verdict = Exclude<ReleaseStep, { kind: 'expired' }>;

export const slowRhythmMessage = 'its recent renewals were too far apart to tell before the lease expires';
const unknownRhythmMessage = 'it has not renewed often enough to tell when it is late';

function planByProof(situation: ReleasePlanInput, deadlines: RenewalDeadlines | null, now: number): Verdict {
  const { report, pod, holderTerm, deadHolder } = situation;
  if (report === null || pod === null || !isHolderPod(report, pod, holderTerm))
    return wait(Infinity, ['pod'], 'nobody has reported that its process has ended');
  const end = proveProcessEnded(report, {
    ...holderTerm,
    container: deadHolder.container,
    renewsRegularly: deadlines !== null,
  });
  if (end.proof === null) return wait(Infinity, ['pod'], end.why);
  if (isHeldOnPurpose(report, holderTerm))
    return wait(Infinity, [], 'its pod has completed without renewing, and may have locked for later steps');
  // A terminated container may not be the holder: a policy may name the wrong container, a UUID may be shared, and another pod may have the
  // same name. Unless all of that is ruled out, the lock is released only once a renewal is missing too.
  const isBeyondDoubt =
    isOnlyPodOf(holderTerm.holder, pod) && proveProcessEnded(report, holderTerm).proof !== null;
  if (isBeyondDoubt || (deadlines !== null && now >= deadlines.lateAt))
    return { kind: 'release', ground: end.proof };
  return wait(deadlines?.lateAt ?? Infinity, ['pod'], deadlines === null ? unknownRhythmMessage : null);
}

/**
 * Whether the identity can belong to this pod alone. A pod that was merely found by a name such as `db-0` may share it with the real holder
 * in another namespace or cluster.
 */
function isOnlyPodOf(holder: string, { name, isFound }: PodRef): boolean {
  const hasRandomName = ![undefined, 'StatefulSet'].includes(workloadOf(name)?.kind);
  return (isFound !== true || hasRandomName) && containsPodName(holder, name);
}

function planBySilence(
  { fencing, reads, isOutageSuspected }: ReleasePlanInput,
  deadlines: RenewalDeadlines | null,
  endsAt: number,
  now: number,
): Verdict {
  if (deadlines === null) return wait(Infinity, [], unknownRhythmMessage);
  const { lateAt, silentAt, periodMs } = deadlines;
  if (now < lateAt) return wait(lateAt);
  if (isOutageSuspected) return wait(Infinity, [], 'several locks fell silent together');
  if (fencing === null) return wait(Infinity, ['fence'], 'its fences are not known');
  if (!fencing.rejects) return wait(Infinity, [], fencing.why);
  if (silentAt >= endsAt) return wait(Infinity, [], slowRhythmMessage);
  // The reads must prove one whole period without a renewal. To leave a margin, they start two periods before the earliest release.
  const readFrom = silentAt - 2 * periodMs;
  if (now < readFrom) return wait(readFrom);
  if (provenSilenceMs(reads, now) < periodMs)
    return wait(Infinity, ['lock'], 'lockwarden may not have heard a renewal');
  return now < silentAt ? wait(silentAt, ['lock']) : { kind: 'release', ground: 'Silent' };
}

function wait(until: number, inquiries: readonly Inquiry[] = [], why: string | null = null): Wait {
  return { kind: 'wait', until, inquiries, why: why === '' ? null : why };
}

export function dualLockMessage(olderKind: LockKind): string {
  return `its holder also holds the ${olderKind} lock of the same name, and only Leases are released early`;
}
