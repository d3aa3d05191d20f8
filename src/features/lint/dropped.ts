/**
 * `exempt`, `leaseDuration` and `candidates` replace the inherited field as a whole, so a policy drops the parts that it does not repeat.
 */
import { quoteUntrustedText } from '../../core/message.ts';
import type { EffectivePolicy } from '../../policy/effective.ts';
import { policyFieldsWithTrait, type PolicyFieldWithTrait } from '../../policy/field-traits.ts';
import type { Policy } from '../../policy/policy.ts';
import { describePolicy } from '../../policy/policy-ref.ts';
import type { LintRemark } from './finding.ts';
import { joinFirstFew } from './values.ts';

export function mayDropInherited(policy: Policy, other: Policy): boolean {
  return policyFieldsWithTrait('hasParts').some(
    (field) => policy.layer[field] !== undefined && droppedParts(field, other, policy).length > 0,
  );
}

export function* lintDroppedValues(
  policy: Policy,
  { replaced = [], overruled = [] }: EffectivePolicy,
): Generator<LintRemark> {
  for (const { field, from, by } of replaced) {
    if (by !== policy) continue;
    // A value that a floor has restored is left to the rule `BelowFloor`.
    const isKept =
      by.ref.kind === 'LockPolicy' &&
      (field === 'exempt' || from.ref.kind !== 'LockPolicy') &&
      overruled.some((each) => each.field === field);
    const parts = isKept ? [] : droppedParts(field, from, by);
    if (parts.length === 0) continue;
    yield {
      rule: 'DropsInherited',
      path: ['spec', field],
      message: `it replaces all of \`${field}\` of ${describePolicy(from.ref)}, and so drops ${joinFirstFew(parts)}`,
      suggestion: 'repeat here what should still apply',
    };
  }
}

function droppedParts(
  field: PolicyFieldWithTrait<'hasParts'>,
  { spec: inherited }: Policy,
  { spec: own }: Policy,
): readonly string[] {
  switch (field) {
    case 'exempt':
      return (['group', 'user'] as const).flatMap((kind) =>
        (inherited.exempt?.[`${kind}s`] ?? [])
          .filter((name) => own.exempt?.[`${kind}s`]?.includes(name) !== true)
          .map((name) => `the ${kind} ${quoteUntrustedText(name)}`),
      );
    case 'leaseDuration':
      return (['min', 'max'] as const).flatMap((key) => {
        const bound = inherited.leaseDuration?.[key];
        return bound === undefined || own.leaseDuration?.[key] !== undefined ? [] : `\`${key}: ${bound}\``;
      });
    case 'candidates':
      // `holder: Any` counts as unset, because it is the CRD's default.
      return (['serviceAccounts', 'holder', 'holderExpression'] as const)
        .filter(
          (key) =>
            (inherited.candidates?.[key] ?? 'Any') !== 'Any' && (own.candidates?.[key] ?? 'Any') === 'Any',
        )
        .map((key) => `\`${key}\``);
  }
}
