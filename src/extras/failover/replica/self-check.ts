/** Detects a write by a holder that was declared dead, which shows that the evidence for early releases is unreliable. Pure. */
import { uuidsIn } from '../../../core/holder/pod-names.ts';
import { proveProcessEnded, type PodProcessStatus, type HolderTerm } from '../../../core/holder/process.ts';
import type { ResourceVersion } from '../../../core/memory/resource-version.ts';
import { stampResolutionMs } from '../../../core/time/time.ts';

/** A held lock as one write stored it. */
interface Held {
  readonly holderTerm: HolderTerm;
  readonly version: ResourceVersion | null;
  /**
   * How far the renew time is behind the managedFields timestamp; this differs with each renewal. The times in `holderTerm` are already moved
   * forward by it.
   */
  readonly behindMs?: number | null;
}

export interface HolderDeclaredDead extends Held {
  /** The status from which lockwarden concluded that the holder was dead. */
  readonly report: PodProcessStatus;
}

export interface LaterWrite extends Held {
  /** The pod that wrote under the holder's identity; null if unknown. */
  readonly podUid: string | null;
}

/**
 * Whether a later write shows that the holder was alive. A StatefulSet's replacement pod has the same name, and continues with renewals
 * that skip the webhook, so their pod is unknown. An identity without a unique UUID therefore counts only if the very same pod acquired the
 * lock again.
 */
export function wasWronglyDeclaredDead(declaration: HolderDeclaredDead, later: LaterWrite): boolean {
  const { holderTerm, version, report } = declaration;
  const { holder, container = null } = holderTerm;
  if (later.holderTerm.holder !== holder || (later.version ?? 0) <= (version ?? 0)) return false;
  const isUniqueIdentity = uuidsIn(holder).some(
    (uuid) => uuid === report.uid || !report.uuids.includes(uuid),
  );
  const isReacquired = acquireTimeOf(later) !== acquireTimeOf(declaration) && later.podUid === report.uid;
  if (!isUniqueIdentity && !isReacquired) return false;
  // A renewal from before the process ended may be seen late. So compare it with the time at which the end was reported; the node's clock
  // may date the end itself too early.
  if ((later.holderTerm.renewedAt ?? Infinity) < (report.reportedAt ?? -Infinity) + stampResolutionMs)
    return false;
  return proveProcessEnded(report, { ...later.holderTerm, container }).proof === null;
}

/** The acquire time as the client wrote it, without the correction by `behindMs`. */
function acquireTimeOf({ holderTerm: { acquiredAt }, behindMs }: Held): number | null {
  return acquiredAt === null ? null : acquiredAt - Math.max(0, behindMs ?? 0);
}
