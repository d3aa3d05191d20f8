/**
 * The canary is the Lease `lockwarden-canary` in lockwarden's own namespace. lockwarden tries to steal it, to check that the API server
 * calls the webhook. Policies do not apply to it, because a permissive policy would make the check fail.
 */
import type { LockWrite } from './lock.ts';
import { builtInDefaults, type Settings } from './settings.ts';
import { lockRecordOf } from './stamps.ts';

/** The name of the canary's Lease. */
export const canaryLeaseName = 'lockwarden-canary';

/**
 * The holder identities that a dry run writes into the canary. The identity selects the form of the answer, because API servers count and
 * log every rejection.
 */
export const canaryTakeoverIdentities = {
  /** The webhook rejects this identity. Earlier releases know only this one. */
  refused: 'lockwarden-canary-rogue',
  /** The webhook allows this identity, and answers with `probeWarning` in place of the rejection. */
  routine: 'lockwarden-canary-probe',
  /** Like `routine`, but the API server does not call the webhook for this identity during a suspension. */
  unlessSuspended: 'lockwarden-canary-probe-unless-suspended',
} as const;

/** The holder that `suspend` and `resume` write in their dry runs, and the name of the Lease that they pretend to create. */
export const dryRunHolderIdentity = 'lockwarden-probe';

// INVARIANT: replicas and commands of other releases compare this text, so it keeps its words.
export const canaryWouldRejectWarning = 'lockwarden was called, and would refuse this takeover of its canary';

export function isWarnOnlyCanaryTakeover({ after }: LockWrite): boolean {
  const holder = lockRecordOf(after)?.holder;
  return holder === canaryTakeoverIdentities.routine || holder === canaryTakeoverIdentities.unlessSuspended;
}

/** The canary's takeover must be rejected even if the requester's own pod stored its holder (U20), or that pod has ended (U21). */
export const canaryLeasePolicySettings: Settings = {
  ...builtInDefaults,
  policy: 'built-in canary',
  enforcement: { ...builtInDefaults.enforcement, HandedOn: 'Deny', DeadHolderTakeover: 'Deny' },
};

/**
 * Whether a write is a trial takeover of the canary, which must be a dry run. Other writes in `ownNamespace` are not reviewed, so that
 * lockwarden's objects can be changed while it is down.
 */
export function isDryRunTakeoverOfCanary(
  { operation, dryRun, lock }: LockWrite,
  ownNamespace: string,
): boolean {
  const isCanary = lock.kind === 'Lease' && lock.namespace === ownNamespace && lock.name === canaryLeaseName;
  return isCanary && dryRun && operation === 'UPDATE';
}
