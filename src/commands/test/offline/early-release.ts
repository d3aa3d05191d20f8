/** Computes, for offline policy tests, when and with which patch lockwarden would release a crashed leader's lock early. */
import type { PodRef } from '../../../core/facts.ts';
import type { LockKind, LockState } from '../../../core/lock.ts';
import { proveProcessEnded, holderTermOf, type PodProcessStatus } from '../../../core/holder/process.ts';
import { lockRecordOf } from '../../../core/time/stamps.ts';
import { noHolderEvidence, planRelease } from '../../../features/failover/plan.ts';
import { leaseReleasePatch } from '../../../features/failover/release.ts';
import type { RenewalRhythm } from '../../../features/failover/rhythm.ts';
import type { JsonObject } from '../../../core/locks/json.ts';
import type { DeadHolderSettings } from '../../../policy/policy.ts';

export interface ScheduledEarlyRelease {
  readonly atMs: number;
  readonly patch: JsonObject;
}

interface Crash {
  readonly kind: LockKind;
  readonly pod: PodRef;
  readonly deadHolder: DeadHolderSettings;
  /** How the holder has been renewing, by the API server's clock. */
  readonly rhythm: RenewalRhythm;
  /** The time of the crash by the API server's clock, and how far the clock of the holder's node is ahead of that. */
  readonly nowMs: number;
  readonly clockMs: number;
}

/** LIMIT: the kubelet reports a container's exit after this delay, the median of 69 measured crashes. */
const kubeletMs = 1_000;

/**
 * Plans the release of a lock whose holder has crashed. Null if lockwarden would let the lease expire instead. Assumes that the kubelet
 * restarts the container.
 */
export function earlyReleaseAfterCrash(state: LockState, crash: Crash): ScheduledEarlyRelease | null {
  const { kind, pod, deadHolder, rhythm, nowMs, clockMs } = crash;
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

/** The status of a pod whose only container ended at `endedAt`, and has not yet been restarted. */
export function podStatusAfterCrash(
  { name, uid }: PodRef,
  container: string,
  endedAt: number,
): PodProcessStatus {
  const containers = [{ name: container, endedAt, isOver: true, runningSince: null }];
  const flags = { isDeleted: false, isLast: false, isScheduled: true, restartsAll: false };
  return { name, uid, createdAt: null, ...flags, containers, uuids: [], hostNames: [] };
}
