/**
 * Most locks differ only in names and times that no rule looks at, so one trial of the thefts answers for all of them. Pure.
 *
 * INVARIANT: locks with the same settings and the same likeness have the same protection. Whatever is unusual has no likeness.
 */
import { expiryOf } from '../../core/expiry.ts';
import type { PodRef } from '../../core/facts.ts';
import { identityLengthMax } from '../../core/holder-pod.ts';
import { isExempt, requesterPodOf } from '../../core/identity.ts';
import type { LockMemory } from '../../core/lock-memory.ts';
import type { Requester } from '../../core/lock.ts';
import { containsNodeName, containsPodName, hostInIdentity, isSameWorkload } from '../../core/pod-names.ts';
import type { Settings } from '../../core/settings.ts';
import { lockRecordOf } from '../../core/stamps.ts';
import { holderPodsOf } from '../../core/stored.ts';
import { isAnonymousThief, type TheftTarget } from './thefts.ts';

export function likenessOf(target: TheftTarget, settings: Settings, thief: Requester): string | null {
  const { lock, memory, holderProcess = 'running' } = target;
  const { stored, known } = memory;
  const record = lockRecordOf(stored?.state ?? null);
  if (stored?.holder == null || record === null || holderProcess !== 'running') return null;
  if (!isAtRest(memory) || !isRenewedInTime(target) || !hasPlainRules(settings, thief)) return null;
  const holder = holderLikenessOf(stored.holder, holderPodsOf(stored, known.asserted), thief);
  return holder && `${lock.kind} ${record.leaseDurationMs} ${record.transitions === null} ${holder}`;
}

/** Nothing is under way, nothing has ended early, and no other replica is ahead. */
function isAtRest({ stored, ending, admitted, known }: LockMemory): boolean {
  if (stored === null || stored.state.terminating || ending !== null || admitted.length > 0) return false;
  return known.deleted === null && known.asserted.every(({ version }) => version <= stored.version);
}

function isRenewedInTime({ memory, now }: TheftTarget): boolean {
  const state = memory.stored?.state ?? null;
  const isAhead = (lockRecordOf(state)?.renewTime?.at ?? Infinity) > (now?.max ?? 0);
  return !isAhead && expiryOf(state, null, now, 0).verdict === 'live';
}

/** No rule can tell this thief from the thief of another lock. */
function hasPlainRules({ conditions, onePodPerIdentity, exempt }: Settings, thief: Requester): boolean {
  return (
    conditions.length === 0 &&
    onePodPerIdentity !== true &&
    isAnonymousThief(thief) &&
    !isExempt(thief, exempt)
  );
}

function holderLikenessOf(holder: string, pods: readonly (PodRef | null)[], thief: Requester): string | null {
  const [pod, ownPod] = [pods[0], requesterPodOf(thief)];
  if (ownPod === null || holder.length > identityLengthMax || pods.length > 1) return null;
  if (containsPodName(holder, ownPod.name) || containsNodeName(holder, thief.pod?.node ?? '')) return null;
  if (pod === undefined) return 'unknown';
  if (pod === null || !containsPodName(holder, pod.name)) return null;
  if (pod.isFound !== true) return 'seen';
  return hostInIdentity(holder) !== null || isSameWorkload(ownPod, pod) ? 'found' : null;
}
