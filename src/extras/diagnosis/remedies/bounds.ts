/** Checks an advised lease against the lock's policies. If one rejected it, nobody could lead after the rollout. Pure. */
import { parseLockRef } from '../../../core/lock.ts';
import { formatSeconds } from '../../../core/message.ts';
import { floorAndOwnSettings } from '../../../core/settings.ts';
import type { EffectivePolicy } from '../../../policy/effective.ts';
import type { Policy } from '../../../policy/policy.ts';
import { describePolicy } from '../../../policy/policy-ref.ts';
import { joinWords } from '../../../text/print/words.ts';
import { buildRemedyStep, type RemedyStep } from './step.ts';
import type { RemedyInputs } from './inputs.ts';

const possibleLimitWarning =
  'If a lock policy limits `leaseDuration`, raise that limit first, or nobody can lead.';

/**
 * The step that advises raising the policies' limit on the lease. Null if the policies allow the lease, or the lock was not read from a
 * cluster. A maximum that is only audited counts too, because it may be enforced later.
 */
export function leaseLimitStep({ live, around }: RemedyInputs, leaseMs: number): RemedyStep | null {
  if (live?.setup === null)
    return buildRemedyStep([
      possibleLimitWarning,
      'To check that, run `diagnose` as a user who may list both kinds of policy and get the namespace.',
    ]);
  const store = live?.setup.policies;
  const effective = store?.resolve(parseLockRef(around.loss.lock));
  if (effective == null) return null;
  const policies = effective.policies.flatMap((ref) => store?.get(ref)?.inForce ?? []);
  const limits = limitsBelow(leaseMs, effective, policies);
  // An expression may also depend on the requester and the time, so only its author can tell whether it allows the lease.
  const conditional = policies
    .filter(({ spec }) => JSON.stringify(spec).includes('leaseDurationSeconds'))
    .map(({ ref }) => describePolicy(ref));
  if (limits.length + conditional.length === 0) return null;
  return buildRemedyStep([
    limits.length > 0 && `Raise \`leaseDuration.max\` to ${formatSeconds(leaseMs)} in ${joinWords(limits)}.`,
    conditional.length > 0 &&
      `Check that the expressions of ${joinWords(conditional)} allow a lease of ${formatSeconds(leaseMs)}.`,
    'If you cannot, leave the durations as they are: a policy that rejects the longer lease leaves the program without a leader.',
  ]);
}

/**
 * Names the policies with a lower maximum; empty if the lease is allowed. That includes maximums that would apply only later, such as a
 * floor's after the team has raised its own.
 */
function limitsBelow(leaseMs: number, { settings }: EffectivePolicy, policies: readonly Policy[]): string[] {
  const isLower = (maxMs?: number | null): maxMs is number => maxMs != null && maxMs < leaseMs;
  if (!floorAndOwnSettings(settings).some(({ leaseDurationMs }) => isLower(leaseDurationMs.max))) return [];
  // Without a floor, a LockPolicy's own `leaseDuration` replaces that of the cluster's policies.
  const overridesClusterLimit =
    policies.every(({ spec }) => spec.floor === undefined) &&
    policies.some(({ ref, spec }) => ref.kind === 'LockPolicy' && spec.leaseDuration !== undefined);
  return policies.flatMap(({ ref, layer }) => {
    const maxMs = overridesClusterLimit && ref.kind !== 'LockPolicy' ? null : layer.leaseDuration?.max;
    return isLower(maxMs) ? `${describePolicy(ref)} (now ${formatSeconds(maxMs)})` : [];
  });
}

/** A warning that a policy may limit the lease. Null if the lock was read from a cluster, where `leaseLimitStep` checks that. */
export function leaseLimitWarning({ live }: RemedyInputs): string | null {
  return live === null ? possibleLimitWarning : null;
}
