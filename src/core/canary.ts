/**
 * The canary is the Lease `lockwarden-canary` in lockwarden's own namespace. lockwarden tries to steal that Lease in dry runs, to check
 * that the API server calls the webhook. Policies do not apply to the canary, because a permissive policy would make the check fail.
 */
import type { LockWrite } from './lock.ts';
import { builtInDefaults, type Settings } from './settings.ts';
import { lockRecordOf } from './stamps.ts';

/** The name of the Lease that lockwarden tries to steal in dry runs, to check that the API server calls the webhook. */
export const canaryLeaseName = 'lockwarden-canary';

/**
 * The holder identities with which lockwarden tries to steal its own canary Lease in dry runs. The identity tells the webhook whether to
 * answer with a rejection or only with a warning, because API servers count and log every rejection.
 */
export const canaryTakeoverIdentities = {
  /**
   * The holder identity whose dry-run takeover of the canary Lease the webhook rejects. Earlier lockwarden releases know no other identity
   * for that test.
   */
  refused: 'lockwarden-canary-rogue',
  /** The webhook allows a dry-run takeover of the canary Lease under this identity, but warns that it would have rejected it. */
  routine: 'lockwarden-canary-probe',
  /**
   * A holder identity whose dry-run takeover of the canary Lease the webhook allows with a warning. The API server skips the webhook for
   * this identity while lockwarden is suspended, so the warning proves that lockwarden is not suspended.
   */
  unlessSuspended: 'lockwarden-canary-probe-unless-suspended',
} as const;

/** The holder identity and the Lease name that `lockwarden suspend` and `lockwarden resume` use in their dry runs. */
export const dryRunHolderIdentity = 'lockwarden-probe';

// The warning by which the webhook proves that it was called for a dry-run takeover of the canary Lease.
// INVARIANT: the text never changes, because replicas and commands of other lockwarden releases compare it.
export const canaryWouldRejectWarning = 'lockwarden was called, and would refuse this takeover of its canary';

export function isWarnOnlyCanaryTakeover({ after }: LockWrite): boolean {
  const holder = lockRecordOf(after)?.holder;
  return holder === canaryTakeoverIdentities.routine || holder === canaryTakeoverIdentities.unlessSuspended;
}

/**
 * The settings for checking takeovers of the canary Lease, which must always be rejected. So the two exceptions for early takeovers are
 * off: for the pod that stored the current holder (U20), and for a holder whose pod has ended (U21).
 */
export const canaryLeasePolicySettings: Settings = {
  ...builtInDefaults,
  policy: 'built-in canary',
  enforcement: { ...builtInDefaults.enforcement, HandedOn: 'Deny', DeadHolderTakeover: 'Deny' },
};

/**
 * Whether a write is a dry-run update of the canary Lease, by which lockwarden tests that its webhook is called. The webhook checks no
 * other write in lockwarden's namespace, so that lockwarden's objects can be changed while it is down.
 */
export function isDryRunTakeoverOfCanary(
  { operation, dryRun, lock }: LockWrite,
  ownNamespace: string,
): boolean {
  const isCanary = lock.kind === 'Lease' && lock.namespace === ownNamespace && lock.name === canaryLeaseName;
  return isCanary && dryRun && operation === 'UPDATE';
}
