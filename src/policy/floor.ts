/**
 * Under a floor of `Deny`, no LockPolicy lets a write pass that the ClusterLockPolicies reject, except as the floor allows by its tolerance,
 * rules and exemptions. Under a milder floor, such a write at least gets a warning or a record.
 *
 * A floor replaces the values that a LockPolicy must not have. That is not always enough: under `Warn`, a team's bounds reject while the
 * cluster's bounds warn. So a decision also checks the write against the cluster's values (`FloorCheck`).
 */
import {
  allViolationReasons,
  compatibleEnforcementProfile,
  milderEnforcement,
  enforcementSeverity,
  type Enforcement,
  type ViolationReason,
} from '../core/reasons.ts';
import type { PolicyFloorSettings, Settings } from '../core/settings.ts';
import { deadHolderActions, type ClusterLockPolicySpec } from './api.ts';
import { parseDurationToMs } from './duration.ts';
import { fieldsWithTrait } from './field-traits.ts';
import type { DeadHolderSettings, Policy, SingleValuedPolicyField, PolicyValues } from './policy.ts';
import {
  intersectLeaseDurationBounds,
  intersectCandidateLimits,
  hasLeaseDurationBounds,
  hasCandidateLimits,
  durationBoundsRelaxedByOverride,
  candidateLimitsRelaxedByOverride,
} from './requirements.ts';

export type FloorSpec = NonNullable<ClusterLockPolicySpec['floor']>;

/** The policy fields whose values a floor limits. `profile` and `enforcement` are limited through the rules that they set. */
export type FieldLimitedByFloor = Exclude<SingleValuedPolicyField, 'profile' | 'enforcement' | 'message'>;

/** The values of some policies, completed by the defaults. */
export interface MergedPolicyValues extends Pick<PolicyValues, FieldLimitedByFloor> {
  readonly rules: Settings['enforcement'];
  readonly conditions: Settings['conditions'];
}

/** A floor, the values of the ClusterLockPolicies alone, and the values with the LockPolicies. */
export interface FloorWithClusterAndTeamValues {
  readonly floor: FloorSpec;
  readonly cluster: MergedPolicyValues;
  readonly team: MergedPolicyValues;
}

function ruleOf({ rules }: FloorSpec, reason: ViolationReason): Enforcement | undefined {
  return rules?.findLast((rule) => rule.reason === reason)?.enforcement;
}

export function floorEnforcementForRule(floor: FloorSpec, reason: ViolationReason): Enforcement {
  return ruleOf(floor, reason) ?? floor.enforcement ?? 'Audit';
}

/** The mildest enforcement that a LockPolicy may set, whatever the ClusterLockPolicies set. */
export function mildestAllowedEnforcement(floor: FloorSpec, reason: ViolationReason): Enforcement {
  return (
    ruleOf(floor, reason) ??
    milderEnforcement(compatibleEnforcementProfile[reason], floorEnforcementForRule(floor, reason))
  );
}

/** The enforcement of a rule by the ClusterLockPolicies, as far as the floor keeps LockPolicies from relaxing it. */
export function clusterEnforcementKeptByFloor(
  { floor, cluster }: FloorWithClusterAndTeamValues,
  reason: ViolationReason,
): Enforcement {
  return milderEnforcement(cluster.rules[reason], floorEnforcementForRule(floor, reason));
}

/**
 * The strictest enforcement for a write that breaks only the cluster's values. If the cluster warns of long leases and a team rejects short
 * ones, the team's `Deny` is meant for its own bounds, so a long lease still only gets a warning.
 */
function capOf(under: FloorWithClusterAndTeamValues, reason: ViolationReason): Enforcement {
  const isStricter =
    enforcementSeverity[under.team.rules[reason]] > enforcementSeverity[under.cluster.rules[reason]];
  return isStricter
    ? clusterEnforcementKeptByFloor(under, reason)
    : floorEnforcementForRule(under.floor, reason);
}

function holdsFully(under: FloorWithClusterAndTeamValues, ...reasons: readonly ViolationReason[]): boolean {
  return reasons.every((reason) => capOf(under, reason) === 'Deny');
}

/**
 * For each field, the value that holds under the floor; undefined if the floor does not restrict the team's value. If the result is the team's
 * value, writes are checked against the cluster's value too (`FloorCheck`). A new field does not compile until it is listed here.
 */
export const floorLimiterByField: {
  readonly [F in FieldLimitedByFloor]: (under: FloorWithClusterAndTeamValues) => PolicyValues[F] | undefined;
} = {
  tolerance(under) {
    const { floor, cluster, team } = under;
    const max = parseDurationToMs(floor.toleranceMax ?? '');
    if (team.tolerance <= (max ?? cluster.tolerance)) return undefined;
    return max ?? (holdsFully(under, 'PrematureTakeover') ? cluster : team).tolerance;
  },
  leaseDuration(under) {
    const [inherited, own] = [under.cluster.leaseDuration, under.team.leaseDuration];
    if (!hasLeaseDurationBounds(durationBoundsRelaxedByOverride(inherited, own))) return undefined;
    return holdsFully(under, 'LeaseDurationOutOfBounds') ? intersectLeaseDurationBounds(inherited, own) : own;
  },
  candidates(under) {
    const [inherited, own] = [under.cluster.candidates, under.team.candidates];
    if (!hasCandidateLimits(candidateLimitsRelaxedByOverride(inherited, own))) return undefined;
    return holdsFully(under, 'CandidateNotAllowed', 'HolderMismatch')
      ? intersectCandidateLimits(inherited, own)
      : own;
  },
  deletion(under) {
    const { cluster, team } = under;
    // A floor of `Audit` asks for nothing here, because `Tombstone` records a deletion anyway.
    if (
      cluster.deletion !== 'Deny' ||
      team.deletion === 'Deny' ||
      capOf(under, 'LiveLockDeleted') === 'Audit'
    )
      return undefined;
    return holdsFully(under, 'LiveLockDeleted') ? 'Deny' : team.deletion;
  },
  exempt: ({ floor, cluster }) => (floor.exemptions === 'Allowed' ? undefined : cluster.exempt),
  // Every floor keeps `inspectRenewals`, because a renewal that is not inspected cannot even be recorded.
  inspectRenewals: ({ cluster, team }) => (cluster.inspectRenewals && !team.inspectRenewals) || undefined,
  // `Fail` can only reject, so a floor that asks for no rejection does not impose it.
  failurePolicy({ floor, cluster, team }) {
    const isRelaxed = cluster.failurePolicy === 'Fail' && team.failurePolicy !== 'Fail';
    return isRelaxed &&
      allViolationReasons.some((reason) => floorEnforcementForRule(floor, reason) === 'Deny')
      ? 'Fail'
      : undefined;
  },
  deadHolder: limitDeadHolder,
};

const rankOf = (action: DeadHolderSettings['action']): number => deadHolderActions.indexOf(action);

/**
 * Limits a team's `deadHolder` under a floor, because an early release lets the next candidate in before the lease has expired. A team
 * could also cause one by naming a container that ends early.
 */
function limitDeadHolder(under: FloorWithClusterAndTeamValues): DeadHolderSettings | undefined {
  const [inherited, own] = [under.cluster.deadHolder, under.team.deadHolder];
  if (
    rankOf(own.action) < rankOf('Release') ||
    clusterEnforcementKeptByFloor(under, 'PrematureTakeover') !== 'Deny'
  )
    return undefined;
  const mayRelease = floorEnforcementForRule(under.floor, 'DeadHolderTakeover') !== 'Deny';
  const most = mayRelease && inherited.action !== 'ReleaseSilent' ? 'Release' : inherited.action;
  const action = rankOf(own.action) > rankOf(most) ? most : own.action;
  const container = mayRelease || own.container === null ? own.container : inherited.container;
  return action === own.action && container === own.container ? undefined : { action, container };
}

const seenIfInspected: readonly ViolationReason[] = ['TransitionsOdd', 'AcquireTimeChanged'];
const aboutRenewals: readonly ViolationReason[] = [
  'RenewTimeSkewed',
  'RenewTimeBackward',
  ...seenIfInspected,
];

/** Whether a floor may overrule a team's `inspectRenewals: false`. All locks of the namespace are then inspected, also those outside the floor. */
export function floorForcesRenewalInspection(ofNamespace: readonly Policy[]): boolean {
  const sets = (kind: Policy['ref']['kind'], value: boolean): boolean =>
    ofNamespace.some(({ ref, layer }) => ref.kind === kind && layer.inspectRenewals === value);
  const hasFloor = ofNamespace.some(({ spec }) => spec.floor !== undefined);
  return hasFloor && sets('ClusterLockPolicy', true) && sets('LockPolicy', false);
}

/**
 * The rules that would reject a holder's renewals only because the floors have turned the `wanted` values into the `actual` ones. A client
 * that breaks such a rule does so in every renewal, and would lose its lock. A floor can still ask for that by naming the rule.
 */
export function rulesWaivedForHolderRenewals(
  floors: readonly FloorSpec[],
  wanted: MergedPolicyValues,
  actual: MergedPolicyValues,
  isKeptInspected: boolean,
): readonly ViolationReason[] {
  const isNewlyInspected = isKeptInspected && !wanted.inspectRenewals;
  return aboutRenewals.filter(
    (reason) =>
      actual.rules[reason] === 'Deny' &&
      (wanted.rules[reason] !== 'Deny' || (isNewlyInspected && seenIfInspected.includes(reason))) &&
      floors.every((floor) => ruleOf(floor, reason) !== 'Deny'),
  );
}

const checkedFields = fieldsWithTrait('isChecked');

/**
 * The cluster's values against which a write is also checked under a floor. Null if the team has replaced none of the values that rules
 * read. `toleranceMs` is the tolerance after all floors.
 */
export function clusterValuesToCheckUnderFloor(
  under: FloorWithClusterAndTeamValues,
  toleranceMs: number,
  origins: NonNullable<Settings['origins']>,
): PolicyFloorSettings | null {
  const { floor, cluster, team } = under;
  if (toleranceMs === cluster.tolerance && checkedFields.every((field) => team[field] === cluster[field]))
    return null;
  const { candidates, deletion, conditions } = cluster;
  return {
    atMost: Object.fromEntries(
      allViolationReasons.map((reason) => [reason, capOf(under, reason)]),
    ) as PolicyFloorSettings['atMost'],
    values: {
      toleranceMs: Math.max(cluster.tolerance, floor.toleranceMax === undefined ? 0 : toleranceMs),
      leaseDurationMs: durationBoundsRelaxedByOverride(cluster.leaseDuration, team.leaseDuration),
      candidates: {
        ...candidateLimitsRelaxedByOverride(candidates, team.candidates),
        holderCondition: candidates.holderCondition,
      },
      deletion,
      conditions,
      origins,
    },
  };
}
