/** Computes when lockwarden releases the lock of a crashed leader, and with which patch. Pure. */
import { tenancyOf } from '../../core/decide.ts';
import type { PodRef } from '../../core/facts.ts';
import type { LockKind, LockState } from '../../core/lock.ts';
import { processEnd } from '../../core/process.ts';
import { recordOf } from '../../core/stamps.ts';
import { isRare, lateAt, type Renewals } from '../../failover/late.ts';
import { outlookOf } from '../../failover/outlook.ts';
import { releasePatch } from '../../failover/release.ts';
import type { JsonObject } from '../../locks/json.ts';
import type { DeadHolder } from '../../policy/policy.ts';

export interface DueRelease {
  readonly atMs: number;
  readonly patch: JsonObject;
}

/** A crash of the holder's process at `nowMs`. */
interface Crash {
  readonly kind: LockKind;
  readonly pod: PodRef;
  readonly deadHolder: DeadHolder;
  /** The holder's renewals so far, by the API server's clock. */
  readonly renewals: Renewals;
  /** The API server's time, and how far the clock of the holder's node is ahead. */
  readonly nowMs: number;
  readonly clockMs: number;
}

/** LIMIT: a kubelet reports the end of a container after one second (median of 69 crashes). */
const kubeletMs = 1_000;

/** Null if the lease runs out instead. Assumes that the kubelet restarts the container, as it does after a crash. */
export function dueRelease(state: LockState, crash: Crash): DueRelease | null {
  const { kind, pod, deadHolder, renewals, nowMs, clockMs } = crash;
  const tenancy = tenancyOf(state);
  const record = recordOf(state);
  if (tenancy === null || record?.renewTime?.at == null || state.version === null) return null;
  const { action } = outlookOf({ kind, holder: tenancy.holder, pod, deadHolder, obstacle: null });
  const name = deadHolder.container ?? 'main';
  const containers = [{ name, endedAt: nowMs + clockMs, isOver: true, runningSince: null }];
  const report = { uid: pod.uid, isDeleted: false, isLast: false, isScheduled: true, uuids: [], containers };
  if (!action.startsWith('Release') || processEnd(report, tenancy).proof === null) return null;
  const leaseMs = record.leaseDurationMs ?? 0;
  const atMs = Math.max(nowMs + kubeletMs, isRare(renewals) ? 0 : lateAt(renewals, leaseMs));
  return atMs < renewals.lastAt + leaseMs ? { atMs, patch: releasePatch(state.version, atMs) } : null;
}
