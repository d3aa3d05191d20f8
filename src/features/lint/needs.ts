/** Finds policy values that have little or no effect without another setting, such as a rule about renewals without `inspectRenewals`. */
import { hasRecordInAnnotation, type LockKind } from '../../core/lock.ts';
import {
  milderEnforcement,
  enforcementSeverity,
  reasonNeeds,
  type Enforcement,
  type Need,
  type ViolationReason,
} from '../../core/reasons.ts';
import type { FieldPath } from '../../text/input/yaml.ts';
import { isExcludedNamespace, nonElectionLeases } from '../../policy/built-in.ts';
import { parseDurationMs } from '../../policy/duration.ts';
import type { EffectivePolicy } from '../../policy/effective.ts';
import { toleranceMsMax } from '../../policy/fields.ts';
import { matchesEveryName, matchesPattern } from '../../policy/pattern.ts';
import type { Policy } from '../../policy/policy.ts';
import { fieldValuesOf, requirements } from '../../policy/values.ts';
import { policiesMayOverlap } from './example-locks.ts';
import type { LintRemark } from './finding.ts';

/** The values of one policy, or a lock's effective settings. */
type Given = Pick<Policy, 'layer'> & { readonly kinds: readonly LockKind[] };

interface RequiredSetting {
  /** Whether the values have the setting. Undefined if they leave that field to other policies. */
  readonly isMet: (given: Given, wanted: Enforcement) => boolean | undefined;
  readonly isMetByDefault?: true;
  /** The rule is still useful without the setting, so only `lockwarden explain` mentions it. */
  readonly isMinor?: true;
  /** As messages name it, such as `inspectRenewals: true`. */
  readonly setting: string;
  /** How the rule behaves without the setting, such as "never applies". */
  readonly without: string;
}

const neverApplies = 'never applies';

const inspection = (without: string): RequiredSetting => ({
  isMet: ({ layer }) => layer.inspectRenewals,
  setting: '`inspectRenewals: true`',
  without,
});

const needs: Readonly<Record<Exclude<Need, 'requirement'>, RequiredSetting>> = {
  takeovers: {
    isMet: ({ layer }, wanted) => {
      const takeovers = layer['rules[PrematureTakeover]'] ?? layer.enforcement;
      return takeovers && enforcementSeverity[takeovers] >= enforcementSeverity[wanted];
    },
    isMetByDefault: true,
    setting: 'a PrematureTakeover that is as strict',
    without: 'is only as strict as PrematureTakeover',
  },
  deletion: {
    isMet: ({ layer }, wanted) => wanted === 'Audit' || (layer.deletion && layer.deletion === 'Deny'),
    setting: '`deletion: Deny`',
    without: 'only records',
  },
  lease: { isMet: ({ kinds }) => kinds.includes('Lease'), setting: 'a Lease', without: neverApplies },
  annotation: {
    isMet: ({ kinds }) => kinds.some(hasRecordInAnnotation),
    setting: 'a ConfigMap or Endpoints lock',
    without: neverApplies,
  },
  renewals: inspection('sees only unusual renewals'),
  leaseRenewals: inspection('misses renewals of a Lease'),
  oddRenewals: { ...inspection('misses renewals of a Lease'), isMinor: true },
  slowRenewals: { ...inspection('misses renewals by a slow clock'), isMinor: true },
};

function needOf(reason: ViolationReason): RequiredSetting | null {
  const need = reasonNeeds[reason];
  if (need !== 'requirement') return need && needs[need];
  const { field, path, asks } = requirements.find((each) => each.reason === reason) ?? {};
  const isMet: RequiredSetting['isMet'] = ({ layer }) =>
    field && layer[field] !== undefined ? asks?.(layer[field]).length !== 0 : undefined;
  return { isMet, setting: `\`${path ?? ''}\``, without: neverApplies };
}

/**
 * Whether to report a missing setting. A rule that is set to `Audit` still records as asked, even if it sees fewer writes. It is reported
 * only if it never applies.
 */
function isWorthSaying({ without }: RequiredSetting, wanted: Enforcement): boolean {
  return wanted !== 'Audit' || without === neverApplies;
}

/**
 * Reports the rules of a policy that lack a setting which they need.
 * @param others the policies that may supply the setting
 */
export function* lintRequiredSettings(policy: Policy, others: readonly Policy[]): Generator<LintRemark> {
  // An empty list of `conditions` counts as not set, because the conditions of all matching policies apply.
  const givenBy = ({ layer, conditions, scope }: Policy): Given => ({
    layer: conditions.length > 0 ? { ...layer, conditions } : layer,
    kinds: scope.kinds,
  });
  const lists: [FieldPath, Policy['spec']['rules']][] = [
    [['spec', 'rules'], policy.spec.rules],
    [['spec', 'floor', 'rules'], policy.spec.floor?.rules],
  ];
  for (const [path, rules = []] of lists)
    for (const [index, { reason, enforcement }] of rules.entries()) {
      const need = needOf(reason);
      if (need === null || need.isMinor || !isWorthSaying(need, enforcement)) continue;
      const supplies = (other: Policy): boolean =>
        need.isMet(givenBy(other), enforcement) === true && policiesMayOverlap(policy, other);
      // The policy's own value counts. If it has none, the default or another policy may meet the need.
      const isMetByOwn = need.isMet(givenBy(policy), enforcement);
      if (isMetByOwn ?? need.isMetByDefault ?? others.some(supplies)) continue;
      const suggestion = 'add that, unless another policy or a flag of the replicas sets it for these locks';
      yield {
        rule: 'NeedsSetting',
        path: [...path, index],
        message: describeRequiredSetting(reason, need),
        suggestion,
      };
    }
}

/** Reports the values that have no effect, whatever other policies set. */
export function* lintNoEffect({ spec }: Policy): Generator<LintRemark> {
  const noEffect = (path: FieldPath, message: string, suggestion: string): LintRemark => ({
    rule: 'NoEffect',
    path: ['spec', ...path],
    message,
    suggestion,
  });
  const { deadHolder, floor, inspectRenewals, match } = spec;
  if (deadHolder?.container !== undefined && (deadHolder.action ?? 'Wait') === 'Wait')
    yield noEffect(
      ['deadHolder', 'container'],
      'with the action `Wait`, no container is looked at',
      'set `deadHolder.action`',
    );
  const system = match?.namespaces?.find(isExcludedNamespace);
  if (inspectRenewals === true && system !== undefined)
    yield noEffect(
      ['inspectRenewals'],
      `renewals in \`${system}\` are never inspected`,
      `leave \`${system}\` to another policy`,
    );
  if ((parseDurationMs(floor?.toleranceMax ?? '') ?? 0) > toleranceMsMax)
    yield noEffect(
      ['floor', 'toleranceMax'],
      `no policy may have a tolerance above ${toleranceMsMax / 1_000}s anyway`,
      'give a shorter one',
    );
}

/** Reports an exclusion that is written as an exemption: in a policy that sets nothing, and so has nothing to exclude locks from. */
export function* lintIdleExclusion(policy: Policy): Generator<LintRemark> {
  const field = (['excludeNamespaces', 'excludeNames'] as const).find((each) => policy.spec.match?.[each]);
  if (field === undefined || setsAnything(policy) || namesExceptedLocks(policy)) return;
  yield {
    rule: 'NoEffect',
    path: ['spec', 'match', field],
    message: `the policy sets nothing, and \`${field}\` only narrows this policy, so it exempts no lock`,
    suggestion: `to stop rejections, list the same in \`${field === 'excludeNames' ? 'names' : 'namespaces'}\`, and set \`enforcement: Audit\``,
  };
}

function setsAnything({ spec, layer, conditions }: Policy): boolean {
  return (
    spec.floor !== undefined ||
    conditions.length > 0 ||
    Object.values(layer).some((value) => value !== undefined)
  );
}

/** Whether a policy may select locks that the defaults leave out. It protects them even if it sets nothing. */
function namesExceptedLocks({ spec: { match = {} } }: Policy): boolean {
  const { namespaces = [], names = [] } = match;
  const isExcepted = (name: string): boolean =>
    !matchesEveryName(name) && nonElectionLeases.some((lease) => matchesPattern(name, lease.name));
  return namespaces.some(isExcludedNamespace) || names.some(isExcepted);
}

export function describeRequiredSetting(
  reason: ViolationReason,
  { without, setting }: RequiredSetting,
): string {
  return `\`${reason}\` ${without} without ${setting}`;
}

/** How strictly a rule is really enforced for a lock. `need` is the missing setting that keeps the rule from taking full effect. */
export function actualEnforcementOf(
  reason: ViolationReason,
  effective: EffectivePolicy,
  kind: LockKind,
): { readonly enforcement: Enforcement; readonly need: RequiredSetting | null } {
  const { PrematureTakeover: takeovers, [reason]: wanted } = effective.settings.enforcement;
  const layer = { ...fieldValuesOf(effective), enforcement: takeovers };
  const need = needOf(reason);
  if (need === null || !isWorthSaying(need, wanted) || need.isMet({ layer, kinds: [kind] }, wanted) === true)
    return { enforcement: wanted, need: null };
  if (need === needs.deletion) return { enforcement: milderEnforcement(wanted, 'Audit'), need };
  const atMost = need === needs.takeovers ? takeovers : wanted;
  return { enforcement: milderEnforcement(wanted, atMost), need };
}
