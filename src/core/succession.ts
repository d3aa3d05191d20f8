/**
 * The early takeovers whose refusal would protect nobody (U20, U21). Each rests on who took the lock, which no renewal changes, so a thief
 * cannot prepare one with a harmless write. If the settings deny one, it is an early takeover like any other.
 */
import type { Context } from './context.ts';
import type { PodRef } from './facts.ts';
import { isOfOnePod, podOf } from './identity.ts';
import { hasPodName, hostOf, uuidsIn } from './pod-names.ts';

/**
 * Longhorn keeps a Lease for each shared volume, in the name of a node. Its servers overwrite the holder, and its managers remove the times.
 * SOURCE: https://github.com/longhorn/longhorn-share-manager/blob/master/pkg/server/share_manager.go (takeLease)
 * SOURCE: https://github.com/longhorn/longhorn-manager/blob/master/controller/share_manager_controller.go
 */
export const longhornAccount = 'longhorn-service-account';

/** Whether Longhorn writes such a Lease. Anybody can create its ServiceAccount elsewhere, so it counts only in the Lease's namespace. */
export function isLonghornShare({ write, before, facts, settings }: Context): boolean {
  const { lock, requester } = write;
  if (settings.enforcement.HandedOn === 'Deny' || lock.kind !== 'Lease') return false;
  if (requester.username !== `system:serviceaccount:${lock.namespace}:${longhornAccount}`) return false;
  const holder = before?.holder ?? '';
  // Its own elections are guarded like any other.
  return hostOf(holder) === null && !hasPodName(holder, facts.bindings.holderPod?.name ?? '');
}

/** Whether the requester's pod keeps the lock for others, and replaces the holder that it stored itself. */
export function handsOn(context: Context): boolean {
  const { write, before, after, facts, settings } = context;
  if (settings.enforcement.HandedOn === 'Deny') return false;
  if (isLonghornShare(context)) return true;
  const pod = podOf(write.requester);
  if (pod === null || pod.uid !== facts.bindings.takenBy?.uid) return false;
  return !mayBeItself(before?.holder ?? '', after?.holder ?? '', pod, write.requester.pod?.node ?? '');
}

/** Whether a pod that replaces `holder` by `next` may be a candidate itself, which returns under a new identity. */
function mayBeItself(holder: string, next: string, pod: PodRef, node: string): boolean {
  if (hasPodName(holder, pod.name) || hasPodName(next, pod.name)) return true;
  // On the host's network, a process goes by the name of its node.
  if (uuidsIn(holder).length === 0) return hasPodName(holder, node) && hasPodName(next, node);
  // A process that starts again makes a new UUID, but keeps its host name.
  const [host, nextHost] = [hostOf(holder), hostOf(next)];
  return host === null || nextHost === null || host === nextHost || host === node;
}

/** Whether a takeover would pass if the process in the holder's pod had ended. That process must be the holder itself. */
export function passesOnceEnded({ before, facts, settings }: Context): boolean {
  const { holderPod, takenBy } = facts.bindings;
  if (settings.enforcement.DeadHolderTakeover === 'Deny') return false;
  if (holderPod === null || before?.holder == null) return false;
  // A decision knows the state of one process only.
  if (facts.tombstone !== null && facts.tombstone.holderPod?.uid !== holderPod.uid) return false;
  if (hasPodName(before.holder, holderPod.name)) return true;
  return isOfOnePod(before.holder, holderPod) && takenBy?.uid === holderPod.uid;
}
