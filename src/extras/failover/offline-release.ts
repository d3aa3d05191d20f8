/** Computes, for offline policy tests, when and with which patch lockwarden would release a crashed leader's lock early. */
import type { LockState } from '../../core/lock.ts';
import { proveProcessEnded, holderTermOf } from '../../core/holder/process.ts';
import { lockRecordOf } from '../../core/time/stamps.ts';
import { noHolderEvidence, planRelease } from './plan.ts';
import { leaseReleasePatch } from './release.ts';
import { nextRhythm, watchedRenewalOf, type RenewalRhythm } from './rhythm.ts';
import { podStatusAfterCrash } from '../../commands/test/offline/crashed-pod.ts';
import type { Crash, EarlyReleaseModel, ScheduledEarlyRelease } from '../../commands/test/seams.ts';
import { isSameRenewal, type ObservedStoredLock } from '../../core/memory/stored.ts';

/** LIMIT: the kubelet reports a container's exit after this delay, the median of 69 measured crashes. */
const kubeletMs = 1_000;

export class OfflineEarlyRelease implements EarlyReleaseModel {
  /** How regularly the present holder has renewed, on which the time of an early release depends. */
  #rhythm: RenewalRhythm | null = null;

  shown(before: ObservedStoredLock | null, after: ObservedStoredLock | null, nowMs: number): void {
    if (before !== null && after !== null && isSameRenewal(before, after)) return;
    const earlier = before?.holder === after?.holder ? this.#rhythm : null;
    this.#rhythm = after && nextRhythm(earlier, { ...watchedRenewalOf(after), shownAt: nowMs });
  }

  afterCrash(state: LockState, crash: Crash): ScheduledEarlyRelease | null {
    return this.#rhythm && earlyReleaseAfterCrash(state, crash, this.#rhythm);
  }
}

/** Assumes that the kubelet restarts the container. */
function earlyReleaseAfterCrash(
  state: LockState,
  crash: Crash,
  rhythm: RenewalRhythm,
): ScheduledEarlyRelease | null {
  const { kind, pod, deadHolder, nowMs, clockMs } = crash;
  const holderTerm = holderTermOf(state);
  if (kind !== 'Lease' || !deadHolder.action.startsWith('Release')) return null;
  if (holderTerm === null || state.version === null) return null;
  const report = podStatusAfterCrash(pod, deadHolder.container ?? 'main', nowMs + clockMs);
  if (proveProcessEnded(report, holderTerm).proof === null) return null;
  const leaseMs = lockRecordOf(state)?.leaseDurationMs ?? 0;
  const situation = { ...noHolderEvidence, report, deadHolder, pod, holderTerm, leaseMs, rhythm };
  for (let atMs = nowMs + kubeletMs; ;) {
    const step = planRelease(situation, atMs);
    if (step.kind === 'expired') return null;
    if (step.kind === 'release')
      return { atMs, patch: leaseReleasePatch({ ...state, version: state.version }, atMs) };
    atMs = step.until;
  }
}
