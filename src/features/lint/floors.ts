/** Lints a LockPolicy for values that the floor of a ClusterLockPolicy overrules, completely or in part. */
import { allViolationReasons, type ViolationReason } from '../../core/reasons.ts';
import type { Settings } from '../../core/settings.ts';
import type { FieldPath } from '../../text/input/yaml.ts';
import type { EffectivePolicy, OverruledValue, RuleFieldName } from '../../policy/effective.ts';
import type { Policy } from '../../policy/policy.ts';
import type { LintRemark } from './finding.ts';
import {
  describeDurationBounds,
  describeCandidates,
  describeDeadHolder,
  formatMsAsSeconds,
} from './values.ts';

export function* lintBelowFloor(policy: Policy, effective: EffectivePolicy): Generator<LintRemark> {
  const own = (effective.overruled ?? []).filter((each) => each.policy === policy);
  const values = own.map((each): [FieldPath, string | null] => [[each.field], aboutValue(each, effective)]);
  for (const [path, message] of [...aboutRules(policy, own, effective.settings), ...values])
    if (message !== null)
      yield {
        rule: 'BelowFloor',
        path: ['spec', ...path],
        message,
        suggestion: 'stay within the floor, or ask for a lower one',
      };
}

function* aboutRules(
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

function aboutValue(
  { field, policy: { spec, layer }, floor, cluster }: OverruledValue,
  { settings, deadHolder }: EffectivePolicy,
): string | null {
  const replaced = (wanted: string, actual: string): string =>
    `\`${wanted}\` does not hold: the ${floor} makes it \`${actual}\``;
  const beside = (value: string, isImpossible = false): string =>
    `the ${floor} still checks writes against the cluster’s \`${field}\` (${value})${isImpossible ? ', and no candidate can meet both' : ''}`;
  const {
    toleranceMs,
    leaseDurationMs: { min, max },
    candidates,
    deletion,
    exempt,
  } = settings;
  switch (field) {
    case 'tolerance':
      return toleranceMs === layer.tolerance
        ? beside(formatMsAsSeconds(cluster.tolerance))
        : replaced(spec.tolerance ?? '', formatMsAsSeconds(toleranceMs));
    case 'leaseDuration':
      return beside(describeDurationBounds(cluster.leaseDuration), (min ?? 0) > (max ?? Infinity));
    case 'candidates':
      return beside(describeCandidates(cluster.candidates), candidates.usernames?.length === 0);
    case 'deletion':
      return deletion === 'Deny' ? replaced('Tombstone', deletion) : beside('Deny');
    case 'exempt':
      return JSON.stringify(exempt) === JSON.stringify(layer.exempt)
        ? null
        : `nobody is exempt by it: the ${floor} does not allow exemptions`;
    case 'inspectRenewals':
      return replaced('false', 'true');
    case 'failurePolicy':
      return replaced('Ignore', 'Fail');
    case 'deadHolder':
      return replaced(describeDeadHolder(layer.deadHolder ?? deadHolder), describeDeadHolder(deadHolder));
    default:
      field satisfies RuleFieldName;
      return null;
  }
}
