/** Tells from the replicas' reports and lockwarden's pods which replicas are gone, and which may still answer. */
import type { Pod } from '../../../../kube-client/objects.ts';
import type { ReplicaReport } from '../../../../webhook/replica/presence.ts';

/** The pods that have not ended, by name. */
export type ReplicaPods = ReadonlyMap<string, Pod>;

/**
 * Whether a replica's pod is known to be gone. A replica that still reports is not gone, because a process can outlive a pod that was
 * deleted by force.
 */
export function isGone(
  name: string,
  pods: ReplicaPods | undefined,
  live: readonly Pick<ReplicaReport, 'name'>[],
): boolean {
  return pods !== undefined && !pods.has(name) && !live.some((each) => each.name === name);
}

/**
 * The reports of the replicas that may still get calls. A replica that is cut off from the API server cannot report, but API servers may
 * still call it.
 */
export function replicasThatMayAnswer(
  reports: readonly ReplicaReport[],
  pods: ReplicaPods | undefined,
  live: readonly ReplicaReport[],
): readonly ReplicaReport[] {
  return reports.filter(({ name, leaves: isShuttingDown }) => {
    if (live.some((each) => each.name === name)) return true;
    // Only a running replica removes old reports. Without one, they may be from long ago.
    return pods === undefined ? live.length > 0 && !isShuttingDown : pods.has(name);
  });
}
