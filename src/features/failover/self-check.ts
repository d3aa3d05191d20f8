/** Detects a write by a holder that was declared dead, which shows that the evidence for early releases is unreliable. Pure. */
import { uuidsIn } from '../../core/pod-names.ts';
import {
  proveHolderProcessEnded,
  type PodProcessStatus,
  type HolderAcquireAndRenewTimes,
} from '../../core/process.ts';
import type { ResourceVersion } from '../../core/resource-version.ts';
import { serverTimestampResolutionMs } from '../../core/time.ts';

/** A held lock as one write stored it: the holder, its acquire and renew times, and the resource version. */
interface Held {
  readonly tenancy: HolderAcquireAndRenewTimes;
  readonly version: ResourceVersion | null;
  /**
   * How far the holder's renew time is behind the API server's managedFields timestamp; this differs with each renewal. The acquire and
   * renew times in `tenancy` are already moved forward by this amount.
   */
  readonly behindMs?: number | null;
}

export interface HolderDeclaredDead extends Held {
  /** The status of the holder's pod from which lockwarden concluded that the holder was dead. */
  readonly report: PodProcessStatus;
}

export interface WriteAfterDeclaredDeath extends Held {
  /** The uid of the pod that made this write under the holder's identity; null if unknown. */
  readonly podUid: string | null;
}

/**
 * Whether a later write to the lock proves that its holder was wrongly declared dead. A StatefulSet's replacement pod has the same name,
 * and continues with renewals that skip the webhook, so their pod is unknown. An identity without a unique UUID therefore counts only if
 * the very same pod acquired the lock again.
 */
export function wasHolderWronglyDeclaredDead(
  declaration: HolderDeclaredDead,
  later: WriteAfterDeclaredDeath,
): boolean {
  const { tenancy, version, report } = declaration;
  const { holder, container = null } = tenancy;
  if (later.tenancy.holder !== holder || (later.version ?? 0) <= (version ?? 0)) return false;
  const isUniqueIdentity = uuidsIn(holder).some(
    (uuid) => uuid === report.uid || !report.uuids.includes(uuid),
  );
  const isReacquired = acquireTimeOf(later) !== acquireTimeOf(declaration) && later.podUid === report.uid;
  if (!isUniqueIdentity && !isReacquired) return false;
  // A renewal from before the holder's process ended may be seen late, and does not show that the holder lives. So the renew time is
  // compared with the time at which the end of the process was reported; the node's clock may date the end itself too early.
  if ((later.tenancy.renewedAt ?? Infinity) < (report.reportedAt ?? -Infinity) + serverTimestampResolutionMs)
    return false;
  return proveHolderProcessEnded(report, { ...later.tenancy, container }).proof === null;
}

/** The acquire time as the client wrote it, without lockwarden's correction for a client clock that is behind. */
function acquireTimeOf({ tenancy: { acquiredAt }, behindMs }: Held): number | null {
  return acquiredAt === null ? null : acquiredAt - Math.max(0, behindMs ?? 0);
}
