/** Names the policies that let thefts pass, because the user cannot tell from a lock which policy to change. Pure. */
import type { LockRef } from '../../../core/lock.ts';
import { allViolationReasons } from '../../../core/reasons.ts';
import type { ProtectionGap } from '../../../features/protection/gaps.ts';
import { policiesThatWeaken, type Weakness } from '../../../policy/weakening.ts';
import { printable } from '../../../text/print/text.ts';
import { joinWords } from '../../../text/print/words.ts';
import { policyToEdit, type LoadedPolicies } from '../snapshot/loaded-policies.ts';

/** Some gaps in the protection of a lock. */
export interface LockGaps {
  readonly lock: LockRef;
  readonly gaps: readonly ProtectionGap[];
}

/** Lists the policies that cause the gaps. Empty if none does. */
export function describeWeakeningPolicies(policies: LoadedPolicies, { lock, gaps }: LockGaps): string {
  const names = policiesThatWeaken(policies.store, lock, gaps.flatMap(weaknessesBehind));
  return joinWords(names.map((name) => printable(policyToEdit(policies, name))));
}

/** The same as a remark, to append to a clause about the gaps. */
export function setByRemark(policies: LoadedPolicies, lockGaps: LockGaps): string {
  const names = describeWeakeningPolicies(policies, lockGaps);
  return names === '' ? '' : `, as set by ${names}`;
}

function weaknessesBehind({ cause, subjects }: ProtectionGap): readonly Weakness[] {
  if (cause === 'Exempt') return ['exempt'];
  if (cause === 'Tolerance') return ['tolerance'];
  if (cause !== 'MildRule') return [];
  // While a takeover passes in one step, the rules against two steps make no difference.
  if (subjects.includes('PrematureTakeover')) return ['PrematureTakeover'];
  return allViolationReasons.filter((reason) => subjects.includes(reason));
}
