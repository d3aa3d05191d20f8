/** Detects that a holder which was declared dead writes again. The proofs can then no longer be trusted. Pure. */
import { uuidsIn } from '../core/pod-names.ts';
import { processEnd, type PodReport, type Tenancy } from '../core/process.ts';
import type { ResourceVersion } from '../core/resource-version.ts';

export interface DeathDeclaration {
  readonly tenancy: Tenancy;
  /** The lock's resource version. */
  readonly version: ResourceVersion | null;
  /** The pod state that proved the holder dead. */
  readonly report: PodReport;
}

export interface LaterWrite {
  readonly tenancy: Tenancy;
  readonly version: ResourceVersion | null;
  /** The pod that asserts the holder, as far as is known. */
  readonly podUid: string | null;
}

/**
 * Whether a later write proves a declaration wrong. A StatefulSet's replacement pod has the same name, and continues with plain renewals,
 * whose author is unknown. So an identity without a unique UUID counts only if the same pod acquired the lock again.
 */
export function isRefuted({ tenancy, version, report }: DeathDeclaration, later: LaterWrite): boolean {
  const { holder, container = null } = tenancy;
  if (later.tenancy.holder !== holder || (later.version ?? 0) <= (version ?? 0)) return false;
  const isUniqueIdentity = uuidsIn(holder).some(
    (uuid) => uuid === report.uid || !report.uuids.includes(uuid),
  );
  const isReacquired = later.tenancy.acquiredAt !== tenancy.acquiredAt && later.podUid === report.uid;
  if (!isUniqueIdentity && !isReacquired) return false;
  // A renewal from before the process ended may be seen later, and proves nothing.
  return processEnd(report, { ...later.tenancy, container }).proof === null;
}
