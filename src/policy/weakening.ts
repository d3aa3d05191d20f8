/** Finds the policies that make a lock's settings milder than the built-in defaults, so that reports can name what to change. */
import type { LockRef } from '../core/lock.ts';
import type { ViolationReason } from '../core/reasons.ts';
import type { EffectivePolicy, PolicyFieldName } from './effective.ts';
import { describePolicy, isPolicyRefString } from './policy-ref.ts';
import type { PolicyStore } from './store.ts';

/** A made-up lock that shows the default. No namespace can have this name, so only policies for all namespaces cover it. */
export const anyLock = { kind: 'Lease', namespace: '-', name: '-' } as const;

/** A setting that can let a theft pass: the enforcement of a rule, or a field. */
export type Weakness = ViolationReason | 'exempt' | 'tolerance';

/**
 * Names the policies that have set these settings of a lock. The cluster's mode is left aside, so a policy counts if thefts would still
 * pass after the step to enforce.
 */
export function policiesThatWeaken(
  store: PolicyStore,
  lock: LockRef,
  weaknesses: readonly Weakness[],
): readonly string[] {
  const effective = store.resolveEnforcing(lock);
  if (effective === null) return [];
  const sources = weaknesses.flatMap((each) => sourceOf(effective, each) ?? []);
  return [...new Set(sources)].filter(isPolicyRefString);
}

function sourceOf(effective: EffectivePolicy, weakness: Weakness): string | undefined {
  if (weakness === 'exempt' || weakness === 'tolerance') return setterOf(effective, weakness);
  if (effective.settings.enforcement[weakness] === 'Deny') return undefined;
  return setterOf(effective, `rules[${weakness}]`) ?? effective.changedBy?.get(weakness);
}

/** The source of a field. If a floor has only limited a LockPolicy's value, that policy is still the one that has weakened it. */
function setterOf({ overruled = [], sources }: EffectivePolicy, field: PolicyFieldName): string | undefined {
  const limited = overruled.find((each) => each.field === field);
  return limited === undefined ? sources.get(field) : describePolicy(limited.policy.ref);
}
