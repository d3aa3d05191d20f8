/**
 * Lints a policy for inherited values that it drops. A field replaces the inherited one as a whole, so a policy drops the parts that it
 * does not repeat.
 */
import type { EffectivePolicy } from '../../policy/effective.ts';
import { fieldNames, fields, type FieldName, type FieldSpecs } from '../../policy/fields.ts';
import type { Policy } from '../../policy/policy.ts';
import { describePolicy } from '../../policy/policy-ref.ts';
import type { LintRemark } from './finding.ts';

/** LIMIT: a policy may name 128 users and groups, and a lint message has room for only a few. */
const shownMax = 8;

const compoundFields = fieldNames.filter((field) => fields[field].dropped);

/** Whether `policy` would drop a part of a field of `other`, if it replaced that field. */
export function mayDropInherited(policy: Policy, other: Policy): boolean {
  return compoundFields.some(
    (field) => droppedParts(field, other.spec[field], policy.spec[field]).length > 0,
  );
}

export function* lintDroppedValues(
  policy: Policy,
  { replaced = [], overruled = [] }: EffectivePolicy,
): Generator<LintRemark> {
  for (const { field, from, by } of replaced) {
    if (by !== policy) continue;
    // A value that a floor has restored is left to the rule `BelowFloor`.
    const mayBeRestored =
      by.ref.kind === 'LockPolicy' && (field === 'exempt' || from.ref.kind !== 'LockPolicy');
    if (mayBeRestored && overruled.some((each) => each.field === field)) continue;
    const parts = droppedParts(field, from.spec[field], by.spec[field]);
    if (parts.length === 0) continue;
    const more = parts.length > shownMax ? ` and ${parts.length - shownMax} more` : '';
    yield {
      rule: 'DropsInherited',
      path: ['spec', field],
      message: `it replaces all of \`${field}\` of ${describePolicy(from.ref)}, and so drops ${parts.slice(0, shownMax).join(', ')}${more}`,
      suggestion: 'repeat here what should still apply',
    };
  }
}

function droppedParts<F extends FieldName>(
  field: F,
  inherited?: FieldSpecs[F],
  own?: FieldSpecs[F],
): readonly string[] {
  return inherited === undefined || own === undefined ? [] : (fields[field].dropped?.(inherited, own) ?? []);
}
