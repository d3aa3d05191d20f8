/** Predicts whether a lock would be released early if its holder died now, and says why. Pure. */
import type { PodRef } from '../../core/facts.ts';
import type { LockKind, LockState } from '../../core/lock.ts';
import {
  renewTimeBehindStampMs,
  isIdentityOfOneProcess,
  holderTermOf,
  whyCrashUnprovable,
  type HolderTerm,
  type PodProcessStatus,
} from '../../core/holder/process.ts';
import { lockRecordOf } from '../../core/time/stamps.ts';
import type { DeadHolderSettings } from '../../policy/policy.ts';
import { slowRhythmMessage, dualLockMessage, type FenceCheckResult } from './plan.ts';
import { leastSilenceMs } from './rhythm.ts';
import type { FailoverForecast } from '../../policy/dead-holder.ts';

export interface FailoverForecastInput {
  readonly kind: LockKind;
  readonly state: LockState;
  /** Null if the holder is no pod, or its pod is not known. */
  readonly pod: PodRef | null;
  readonly deadHolder: DeadHolderSettings;
  /** What blocks a release at present, such as a missing permission. */
  readonly obstacle: string | null;
  /** The kind of a same-named lock that the holder holds too, if one is known. */
  readonly olderKind?: LockKind | null;
  /** The holder's pod, if it was read. */
  readonly report?: PodProcessStatus | null;
  readonly fencing?: FenceCheckResult | null;
  /** One of the holder's recent gaps between renewals was at least this long. */
  readonly gapMs?: number;
}

/**
 * LIMIT: a holder's clock counts as wrong only if its renew time is further than this from the managedFields timestamp. That has whole
 * seconds, and a slow write adds some more.
 */
const clockOffMs = 5_000;

/** Predicts what would happen if the holder died now. Null if nobody holds the lock. */
export function forecastFailover(held: FailoverForecastInput): FailoverForecast | null {
  const { kind, state, deadHolder, obstacle, olderKind = null } = held;
  const { action, container } = deadHolder;
  const holderTerm = holderTermOf(state);
  if (holderTerm === null) return null;
  if (action === 'Wait') return waits('no policy releases it early');
  if (kind !== 'Lease') return waits('only Leases are released early');
  if (olderKind !== null) return waits(dualLockMessage(olderKind));
  if (action !== 'Record' && obstacle !== null) return waits(obstacle);
  if (held.pod === null) return waits('lockwarden has not seen a pod take it');

  const proof = forecastProof(held.report ?? held.pod, { ...holderTerm, container }, state);
  if (action !== 'ReleaseSilent') return { action: proof.isPossible ? action : 'Wait', why: proof.why };
  const noSilence = whySilenceFails(held);
  if (noSilence !== null)
    return proof.isPossible
      ? { action: 'Release', why: `${proof.why}; silence is not enough, because ${noSilence}` }
      : waits(`${proof.why}; and ${noSilence}`);
  const otherwise = proof.isPossible ? `else once ${proof.why}` : `else not at all: ${proof.why}`;
  return {
    action,
    why: `after two missed renewals if a fence rejects its late writes and its recent renewals were frequent and regular, ${otherwise}`,
  };
}

/** Whether the status of the holder's pod could prove a crash, with a clause that says how, or why not. */
function forecastProof(pod: PodRef | PodProcessStatus, term: HolderTerm, state: LockState) {
  const reason = whyCrashUnprovable(pod, term);
  if (reason !== null) return { isPossible: false, why: `no proof of a crash will come, because ${reason}` };
  const what = term.container == null ? 'every container of its pod' : `container ${term.container}`;
  // An identity without a generated UUID is usually the pod's name, which a restarted container uses again. Such a holder counts as dead
  // only if the container will not restart.
  const restart = isIdentityOfOneProcess(pod, term.holder) ? '' : ' and will not be started again';
  const why = `the kubelet reports within seconds that ${what} has ended${restart}${clockRemarks[holderClockOf(state)]}`;
  return { isPossible: true, why };
}

/** Why missed renewals alone cannot lead to a release. Null if they can. */
function whySilenceFails({ fencing, state, gapMs = 0 }: FailoverForecastInput): string | null {
  if (fencing?.rejects === false) return fencing.why;
  return leastSilenceMs(gapMs) >= (lockRecordOf(state)?.leaseDurationMs ?? Infinity)
    ? slowRhythmMessage
    : null;
}

export type NeededTermination = 'container' | 'pod';

/**
 * What must end to prove the holder dead: its container, or its whole pod. Null if the holder's clock is wrong, which may prevent a proof.
 */
export function neededTermination(pod: PodProcessStatus, state: LockState): NeededTermination | null {
  if (holderClockOf(state) !== 'right') return null;
  return isIdentityOfOneProcess(pod, holderTermOf(state)?.holder ?? '') ? 'container' : 'pod';
}

function holderClockOf(state: LockState): keyof typeof clockRemarks {
  const behindMs = renewTimeBehindStampMs(state) ?? 0;
  if (Math.abs(behindMs) <= clockOffMs) return 'right';
  return behindMs > 0 ? 'behind' : 'ahead';
}

/**
 * What to append about the holder's clock. A container's termination proves the holder dead only if it lies after the last renewal by both
 * the holder's clock and the API server's, and the node's clock may agree with either.
 */
const clockRemarks = {
  right: '',
  behind: ', but no proof will come if its node’s clock is as far behind as the times that it writes',
  ahead: ', but no proof will come unless its node’s clock is as far ahead as the times that it writes',
};

function waits(why: string): FailoverForecast {
  return { action: 'Wait', why };
}
