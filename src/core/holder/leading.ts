/**
 * Answers whether a holder may still lead, after a lookup of its pod. The rules, `lockwarden release` and the reports all ask here, so that
 * no write frees a lock that the command leaves held.
 */
import type { KnownHolderPods } from '../facts.ts';
import type { LockState } from '../lock.ts';
import { lockRecordOf } from '../time/stamps.ts';
import { isIdentityOfOnePod, mayBeResourceUid } from './identity.ts';
import type { HolderProcessState } from './process.ts';
import { electionLeaseMsOf, mayBeTaskMutex } from './running-election.ts';

/**
 * Whether a holder has stopped. Only its container runtime proves that. A pod that is terminating, was deleted by force, has lost its node or
 * cannot be found may still work.
 */
export function hasStopped(process: HolderProcessState | 'unasked'): process is 'ended' {
  return process === 'ended';
}

/**
 * Whether a lock outlives the pod that took it by design, so that another pod may be its holder once that pod is not found. No running
 * election does. But an operator's next pod goes on under the UID of a resource, and a task leaves its mutex to a clean-up that may come
 * long after the last trace of its pod.
 */
export function mayOutliveItsPod(state: LockState | null, pods: KnownHolderPods): boolean {
  const holder = lockRecordOf(state)?.holder ?? null;
  const { holderPod, electionLeaseMs, isUnread = false } = pods;
  if (state === null || holder === null || holderPod === null) return true;
  if (!isIdentityOfOnePod(holder, holderPod)) return true;
  if (electionLeaseMsOf(state, electionLeaseMs) !== null) return false;
  // A slow read says nothing about the task's pod, and the next attempt reads it again.
  return mayBeResourceUid(holder, holderPod) || (mayBeTaskMutex(state) && !isUnread);
}
