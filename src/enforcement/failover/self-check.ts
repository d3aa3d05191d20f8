/** Detects that a holder which was declared dead writes again. The proofs can then no longer be trusted. Pure. */
import { uuidsIn } from '../../core/pod-names.ts';
import {
  proveHolderProcessEnded,
  type PodProcessStatus,
  type HolderAcquireAndRenewTimes,
} from '../../core/process.ts';
import type { ResourceVersion } from '../../core/resource-version.ts';
import { serverTimestampResolutionMs } from '../../core/time.ts';

/** A stored state of a held lock. */
interface Held {
  readonly tenancy: HolderAcquireAndRenewTimes;
  readonly version: ResourceVersion | null;
  /** How far the renew time is behind its stamp. The times of `tenancy` were moved forward by this, and it differs with each renewal. */
  readonly behindMs?: number | null;
}

export interface HolderDeclaredDead extends Held {
  /** The pod state that proved the holder dead. */
  readonly report: PodProcessStatus;
}

export interface WriteAfterDeclaredDeath extends Held {
  /** The uid of the pod that wrote as the holder, as far as is known. */
  readonly podUid: string | null;
}

/**
 * Whether a later write proves that a holder was wrongly declared dead. A StatefulSet's replacement pod has the same name, and continues
 * with plain renewals, whose author is unknown. So an identity without a unique UUID counts only if the same pod acquired the lock again.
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
  // A renewal from before the process ended may be seen later, and proves nothing. The node's clock may date the end too early.
  if ((later.tenancy.renewedAt ?? Infinity) < (report.reportedAt ?? -Infinity) + serverTimestampResolutionMs)
    return false;
  return proveHolderProcessEnded(report, { ...later.tenancy, container }).proof === null;
}

/** The acquire time as the client wrote it, without the correction for its clock. */
function acquireTimeOf({ tenancy: { acquiredAt }, behindMs }: Held): number | null {
  return acquiredAt === null ? null : acquiredAt - Math.max(0, behindMs ?? 0);
}
