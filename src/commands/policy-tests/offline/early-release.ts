/** Computes when lockwarden releases the lock of a crashed leader, and with which patch. Pure. */
import type { PodRef } from '../../../core/facts.ts';
import type { LockKind, LockState } from '../../../core/lock.ts';
import {
  proveHolderProcessEnded,
  holderAcquireAndRenewTimesOf,
  type PodProcessStatus,
} from '../../../core/process.ts';
import { lockRecordOf } from '../../../core/stamps.ts';
import { emptyDeadHolderEvidence, planRelease } from '../../../enforcement/failover/plan.ts';
import { releasePatch } from '../../../enforcement/failover/release.ts';
import type { RecentRenewalIntervals } from '../../../enforcement/failover/rhythm.ts';
import type { JsonObject } from '../../../core/locks/json.ts';
import type { DeadHolderSettings } from '../../../policy/policy.ts';

export interface ScheduledEarlyRelease {
  readonly atMs: number;
  readonly patch: JsonObject;
}

/** A crash of the holder's process at `nowMs`. */
interface Crash {
  readonly kind: LockKind;
  readonly pod: PodRef;
  readonly deadHolder: DeadHolderSettings;
  /** The holder's renewals so far, by the API server's clock. */
  readonly rhythm: RecentRenewalIntervals;
  /** The API server's time, and how far the clock of the holder's node is ahead. */
  readonly nowMs: number;
  readonly clockMs: number;
}

/** LIMIT: a kubelet reports the end of a container after one second (median of 69 crashes). */
const kubeletMs = 1_000;

/**
 * The early release that follows a crash; null if the lease expires instead.
 * Assumes that the kubelet restarts the container, as it does after a crash.
 */
export function earlyReleaseAfterCrash(state: LockState, crash: Crash): ScheduledEarlyRelease | null {
  const { kind, pod, deadHolder, rhythm, nowMs, clockMs } = crash;
  const tenancy = holderAcquireAndRenewTimesOf(state);
  if (
    kind !== 'Lease' ||
    !deadHolder.action.startsWith('Release') ||
    tenancy === null ||
    state.version === null
  )
    return null;
  const report = podStatusAfterCrash(pod, deadHolder.container ?? 'main', nowMs + clockMs);
  if (proveHolderProcessEnded(report, tenancy).proof === null) return null;
  const leaseMs = lockRecordOf(state)?.leaseDurationMs ?? 0;
  const situation = { ...emptyDeadHolderEvidence, report, deadHolder, pod, tenancy, leaseMs, rhythm };
  for (let atMs = nowMs + kubeletMs; ;) {
    const step = planRelease(situation, atMs);
    if (step.kind === 'expired') return null;
    if (step.kind === 'release') return { atMs, patch: releasePatch(state.version, atMs) };
    atMs = step.until;
  }
}

/** The kubelet's report about a pod whose container has crashed. */
export function podStatusAfterCrash(
  { name, uid }: PodRef,
  container: string,
  endedAt: number,
): PodProcessStatus {
  const containers = [{ name: container, endedAt, isOver: true, runningSince: null }];
  const flags = { isDeleted: false, isLast: false, isScheduled: true, restartsAll: false };
  return { name, uid, createdAt: null, ...flags, containers, uuids: [], hostNames: [] };
}
