/** Lints a LockPolicy for values that the floor of a ClusterLockPolicy overrules, completely or in part. */
import { allViolationReasons, type ViolationReason } from '../../core/reasons.ts';
import type { Settings } from '../../core/settings.ts';
import type { FieldPath } from '../../text/input/yaml.ts';
import type { EffectivePolicy, OverruledValue } from '../../policy/effective.ts';
import { fieldNames, fields, type FieldName, type FieldValues } from '../../policy/fields.ts';
import type { Policy } from '../../policy/policy.ts';
import { fieldValuesOf } from '../../policy/values.ts';
import type { LintRemark } from './finding.ts';

export function* lintBelowFloor(policy: Policy, effective: EffectivePolicy): Generator<LintRemark> {
  const own = (effective.overruled ?? []).filter((each) => each.policy === policy);
  const values = own.flatMap((each): [FieldPath, string | null][] => {
    const field = fieldNames.find((name) => name === each.field);
    return field === undefined ? [] : [[[field], valueMessage(field, fieldValuesOf(effective)[field], each)]];
  });
  for (const [path, message] of [...ruleMessages(policy, own, effective.settings), ...values])
    if (message !== null)
      yield {
        rule: 'BelowFloor',
        path: ['spec', ...path],
        message,
        suggestion: 'stay within the floor, or ask for a lower one',
      };
}

function* ruleMessages(
  { spec }: Policy,
  own: readonly OverruledValue[],
  settings: Settings,
): Generator<[FieldPath, string]> {
  const { rules = [] } = spec;
  const floorOf = (reason: ViolationReason): string | undefined =>
    own.findLast(({ field }) => field === `rules[${reason}]`)?.floor;
  for (const [index, { reason, enforcement }] of rules.entries()) {
    const floor = floorOf(reason);
    if (floor !== undefined)
      yield [
        ['rules', index],
        `\`${enforcement}\` for ${reason} does not hold: the ${floor} makes it \`${settings.enforcement[reason]}\``,
      ];
  }
  // A rule that `rules` does not list gets its enforcement from `profile` or `enforcement`, so the remark goes to that field.
  const unlisted = allViolationReasons.filter((reason) => !rules.some((rule) => rule.reason === reason));
  const field =
    spec.profile !== undefined && (spec.enforcement ?? 'Deny') === 'Deny' ? 'profile' : 'enforcement';
  for (const [floor, [first = '', ...others]] of Map.groupBy(unlisted, floorOf)) {
    if (floor === undefined) continue;
    const which = others.length === 0 ? first : `${first} and ${others.length} more`;
    const value = spec[field] ?? '';
    const effect = ['Deny', 'Strict'].includes(value) ? 'does not reset' : 'does not hold for';
    yield [[field], `\`${value}\` ${effect} ${which}: the ${floor} is higher`];
  }
}

function valueMessage<F extends FieldName>(
  field: F,
  actual: FieldValues[F],
  { policy: { spec, layer }, floor, cluster }: OverruledValue,
): string | null {
  const { show, isImpossible } = fields[field];
  const wanted = layer[field] as FieldValues[F];
  if (field === 'exempt')
    return JSON.stringify(actual) === JSON.stringify(wanted)
      ? null
      : `nobody is exempt by it: the ${floor} does not allow exemptions`;
  if (actual === wanted || isImpossible !== undefined) {
    const clash = isImpossible?.(actual) === true ? ', and no candidate can meet both' : '';
    return `the ${floor} still checks writes against the cluster’s \`${field}\` (${show(cluster[field])})${clash}`;
  }
  const written: unknown = spec[field];
  return `\`${typeof written === 'string' ? written : show(wanted)}\` does not hold: the ${floor} makes it \`${show(actual)}\``;
}
