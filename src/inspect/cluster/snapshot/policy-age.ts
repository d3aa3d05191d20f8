/** Finds out when a policy last changed in what it checks, from its status and its managedFields. Pure. */
import type { ObjectMeta } from '../../../kube-client/objects.ts';
import { timestampToUnixMs } from '../../../kube-client/unix-ms.ts';
import type { LockPolicyObject } from '../../../policy/api.ts';
import { checksSinceOf } from '../../../policy/checks.ts';
import type { Policy } from '../../../policy/policy.ts';

/**
 * The time since which a policy has certainly had its present checks. Its status may show that later edits have left them alone.
 * @param inForce the policy's last valid version
 */
export function checksChangedMs(inForce: Policy | null, object: LockPolicyObject): number {
  const reportedMs = msOf(inForce && checksSinceOf(inForce, object));
  const editedMs = lastChangeMs(object.metadata ?? {});
  return reportedMs === 0 ? editedMs : Math.min(reportedMs, editedMs);
}

/**
 * When a policy was last edited. An edit that only removes fields leaves no time, so lockwarden's last write of the status, which came
 * later, stands for it.
 */
function lastChangeMs({ creationTimestamp, generation, managedFields = [] }: ObjectMeta): number {
  const createdMs = msOf(creationTimestamp);
  const later = generation === 1 ? [] : managedFields.filter(({ time }) => msOf(time) > createdMs);
  const edits = later.filter(({ subresource }) => subresource !== 'status');
  return Math.max(createdMs, ...(edits.length > 0 ? edits : later).map(({ time }) => msOf(time)));
}

/** A time of an object's metadata, or 0 if it has none. */
export function msOf(time: string | null | undefined): number {
  return timestampToUnixMs(time) ?? 0;
}
