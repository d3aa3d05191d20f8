/** Builds the `Ready` condition in the status of a LockFence. Pure. */
import type { Enforcement } from '../../core/reasons.ts';
import { describeFenceGap, findFenceGaps, type StoredFence, type FenceFacts } from './gaps.ts';
import { quotaExemptionLabel } from './limits.ts';
import { uninstalledReason } from '../../policy/api.ts';

export interface ReadyCondition {
  readonly status: 'True' | 'False';
  readonly reason: string;
  readonly message: string;
}

/** The reasons of `Ready` which mean that no admission policy was written for the current spec. */
export const unwrittenReasons: readonly string[] = [
  'Invalid',
  'Refused',
  'OverLimit',
  'AppliedByHand',
  uninstalledReason,
];

/**
 * LIMIT: the first errors are enough. The API server rejects a message over 32 KiB, and that would keep the other fences from being
 * reconciled.
 */
const messageMax = 1_024;

export function notReadyCondition(reason: string, message: string): ReadyCondition {
  return { status: 'False', reason, message: message.slice(0, messageMax) };
}

/** The condition of an invalid fence. `ofLastValid` is the one that its last valid version would have. */
export function lastValidCondition(
  invalid: ReadyCondition,
  generation: number,
  ofLastValid: ReadyCondition,
): ReadyCondition {
  const kept = `lockwarden keeps generation ${generation} until the fence is corrected: ${ofLastValid.message}`;
  return notReadyCondition(invalid.reason, `${invalid.message}; ${kept}`);
}

export function overQuotaCondition(namespace: string, limit: string): ReadyCondition {
  const remedy = `Narrow or merge them, or ask an administrator to put the label \`${quotaExemptionLabel(namespace)}=unlimited\` on lockwarden’s namespace`;
  return notReadyCondition('OverLimit', `it rejects nobody: ${limit}. ${remedy}`);
}

const effects: Readonly<Record<Enforcement, string>> = {
  Deny: 'the API server enforces the fence',
  Warn: 'the API server warns of late writes, and rejects none',
  Audit: 'the API server records late writes in its audit log, and rejects none',
};

const impersonationUnchecked =
  'whether its ServiceAccount may impersonate was not checked: lockwarden may not create SubjectAccessReviews, or got no answer';

/** The `Ready` condition of a fence whose admission policy is stored. `isHeld` is false only if the lock is known to be free or missing. */
export function readyConditionOf(fence: StoredFence, facts: FenceFacts, isHeld: boolean): ReadyCondition {
  const gaps = findFenceGaps(fence, facts);
  const sentences = gaps.map(describeFenceGap);
  const [widest] = gaps;
  if (widest?.isFault === true) return notReadyCondition(widest.kind, sentences.join('; '));
  // A fence with a free lock counts as ready, because it is often applied before its workload, and scripts wait for `Ready`.
  const idle = isHeld ? [] : [`it rejects nobody until somebody holds lease/${fence.lock}`];
  const isLive = isHeld && widest?.kind !== 'LockRunOut';
  const effect = isLive ? effects[fence.enforcement ?? 'Deny'] : 'the fence is applied';
  const unchecked = facts.mayImpersonate === null ? [impersonationUnchecked] : [];
  const message = [effect, ...idle, ...sentences, ...unchecked].join('; ');
  const reason = isHeld ? (widest?.kind ?? 'InForce') : 'NoHolder';
  return { status: 'True', reason, message: message.slice(0, messageMax) };
}
