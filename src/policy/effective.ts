/** Merges the policies that cover a lock into its effective settings, and records the source of each value. */
import {
  allViolationReasons,
  compatibleEnforcementProfile,
  milderEnforcement,
  enforcementSeverity,
  strictEnforcementProfile,
  type Enforcement,
  type ViolationReason,
} from '../core/reasons.ts';
import type { PolicyFloorSettings, Settings, SettingsBeforeStricterPolicy } from '../core/settings.ts';
import { isObject } from '../core/locks/json.ts';
import { deadHolderActions } from './api.ts';
import { enforcementLabel } from './built-in.ts';
import { configuringFieldByRule, fieldsWithTrait, type FieldWithTrait } from './field-traits.ts';
import {
  clusterValuesToCheckUnderFloor,
  clusterEnforcementKeptByFloor,
  floorEnforcementForRule,
  floorLimiterByField,
  mildestAllowedEnforcement,
  rulesWaivedForHolderRenewals,
  type FieldLimitedByFloor,
  type MergedPolicyValues,
  type FloorWithClusterAndTeamValues,
} from './floor.ts';
import {
  defaultDeadHolderSettings,
  type DeadHolderSettings,
  type ValuesSetByOnePolicy,
  type Policy,
  type SingleValuedPolicyField,
  type PolicyValues,
} from './policy.ts';
import { describePolicy, isPolicyRefString, type PolicyRef } from './policy-ref.ts';

export type PolicyFieldName = keyof PolicyValues | 'conditions';

/** Policies that are equally specific and disagree. */
export interface PolicyFieldConflict {
  readonly field: PolicyFieldName;
  readonly between: readonly PolicyRef[];
  readonly winner: PolicyRef;
}

const compoundFields = fieldsWithTrait('hasParts');

export interface ReplacedInheritedField {
  readonly field: FieldWithTrait<'hasParts'>;
  readonly from: Policy;
  readonly by: Policy;
}

/** A value of a LockPolicy that a floor cancels or restricts. */
export interface ValueOverruledByFloor {
  readonly field: FieldLimitedByFloor | RuleEnforcementFieldName;
  readonly policy: Policy;
  /** The floor's name, as `floor of clusterlockpolicy/NAME`. */
  readonly floor: string;
  readonly cluster: MergedPolicyValues;
}

export interface EffectivePolicy {
  readonly settings: Settings;
  readonly renewals: 'skip' | 'inspect';
  readonly failurePolicy: 'Ignore' | 'Fail';
  readonly deadHolder: DeadHolderSettings;
  /** The policies that cover the lock, from the least to the most specific. */
  readonly policies: readonly PolicyRef[];
  /** The policy or floor that each value comes from. Absent fields come from the built-in defaults. */
  readonly sources: ReadonlyMap<PolicyFieldName, string>;
  /** For rules that no policy sets by name: the policy whose `enforcement` or `profile` last changed them. Absent if none did. */
  readonly changedBy?: ReadonlyMap<ViolationReason, string>;
  readonly conflicts: readonly PolicyFieldConflict[];
  readonly replaced?: readonly ReplacedInheritedField[];
  readonly overruled?: readonly ValueOverruledByFloor[];
}

const rules = allViolationReasons.map((reason) => [reason, `rules[${reason}]`] as const);

const strictness = (enforcement: Enforcement): number => enforcementSeverity[enforcement];

const unordered = (): number => 0;

export type RuleEnforcementFieldName = `rules[${ViolationReason}]`;

/** If equally specific policies disagree, the value with the highest priority wins, then the first policy. */
const priorities: {
  readonly [F in SingleValuedPolicyField | RuleEnforcementFieldName]: (value: PolicyValues[F]) => number;
} = {
  profile: (profile) => Number(profile === 'Strict'),
  enforcement: strictness,
  ...(Object.fromEntries(rules.map(([, field]) => [field, strictness])) as Record<
    RuleEnforcementFieldName,
    typeof strictness
  >),
  tolerance: (ms) => -ms,
  leaseDuration: unordered,
  candidates: unordered,
  deletion: (deletion) => Number(deletion === 'Deny'),
  exempt: unordered,
  message: unordered,
  inspectRenewals: Number,
  // Here the milder value wins: a conflict must neither block a cluster nor release a lock.
  failurePolicy: (policy) => Number(policy === 'Ignore'),
  deadHolder: ({ action }) => -deadHolderActions.indexOf(action),
};

/** The fields that set the enforcement of all rules at once. */
const generalFields = ['profile', 'enforcement'] as const;
const otherFields = (Object.keys(priorities) as (keyof PolicyValues)[]).filter(
  (field) => !generalFields.some((each) => each === field),
);

const limitedFields = Object.keys(floorLimiterByField) as FieldLimitedByFloor[];

const aboutTolerance: readonly ViolationReason[] = ['PrematureTakeover', 'PrematureRecreation'];

type Origins = Partial<Record<ViolationReason, string>>;

interface Snapshot {
  readonly values: MergedPolicyValues;
  readonly origins: Origins;
}

/**
 * Builds the effective settings of a lock. Apply the groups of equally specific policies from the least to the most specific, then call
 * `build` once.
 */
export class EffectivePolicyBuilder {
  readonly #base: Settings;
  readonly #values: ValuesSetByOnePolicy = {};
  /** The values that the last policy to set a field has replaced. */
  readonly #inherited: ValuesSetByOnePolicy = {};
  /** The values of the ClusterLockPolicies alone, if a LockPolicy follows them. */
  #ofCluster: ValuesSetByOnePolicy | undefined;
  readonly #policies: Policy[] = [];
  readonly #sources = new Map<PolicyFieldName, string>();
  readonly #changedBy = new Map<ViolationReason, string>();
  /** The policy that has set each field, whatever a floor makes of it. */
  readonly #setters = new Map<PolicyFieldName, Policy>();
  readonly #conflicts: PolicyFieldConflict[] = [];
  readonly #replaced: ReplacedInheritedField[] = [];
  readonly #overruled: ValueOverruledByFloor[] = [];
  /** The state before the first LockPolicy, if there is a floor. */
  #cluster: Snapshot | undefined;

  /** @param ceiling the strictest enforcement, unless a policy sets another */
  constructor(base: Settings, ceiling: Enforcement) {
    this.#base = base;
    if (ceiling !== 'Deny') {
      const source = `the label ${enforcementLabel} or --enforcement`;
      this.#set('enforcement', ceiling, source);
      for (const [reason] of rules)
        if (enforcementSeverity[base.enforcement[reason]] > enforcementSeverity[ceiling])
          this.#changedBy.set(reason, source);
    }
    // The built-in settings relax some rules for Istio.
    for (const [reason, field] of rules)
      if (base.enforcement[reason] !== compatibleEnforcementProfile[reason])
        this.#values[field] = milderEnforcement(base.enforcement[reason], ceiling);
  }

  applyGroup(group: readonly Policy[]): void {
    if (group[0]?.ref.kind === 'LockPolicy' && this.#policies.some(({ spec }) => spec.floor !== undefined))
      this.#cluster ??= this.#snapshot();
    if (group[0]?.ref.kind === 'LockPolicy') this.#ofCluster ??= { ...this.#values };
    this.#policies.push(...group);
    for (const field of generalFields) this.#pickForAllRules(group, field);
    for (const field of otherFields)
      this.#pick(group, field, priorities[field] as (value: unknown) => number);
  }

  /** @param isKeptInspected whether a floor keeps renewals inspected in the lock's namespace (`keepsInspection`) */
  build(isKeptInspected: boolean): EffectivePolicy {
    const wanted = this.#snapshot();
    const { origins, floors } = this.#applyFloors(wanted);
    const values = this.#merged();
    const floorSpecs = this.#policies.flatMap(({ spec }) => spec.floor ?? []);
    const sparesHolder = rulesWaivedForHolderRenewals(floorSpecs, wanted.values, values, isKeptInspected);
    const tightened = this.#tightened(values);
    const withConditions = this.#policies.filter(({ conditions }) => conditions.length > 0);
    if (withConditions.length > 0)
      this.#sources.set('conditions', withConditions.map(({ ref }) => describePolicy(ref)).join(', '));
    return {
      settings: {
        ...this.#settings(values, origins, floors),
        ...(sparesHolder.length > 0 && { sparesHolder }),
        ...(tightened.length > 0 && { tightened }),
      },
      renewals: values.inspectRenewals ? 'inspect' : 'skip',
      failurePolicy: values.failurePolicy,
      deadHolder: values.deadHolder,
      policies: this.#policies.map(({ ref }) => ref),
      sources: this.#sources,
      ...(this.#changedBy.size > 0 && { changedBy: this.#changedBy }),
      conflicts: this.#conflicts,
      ...(this.#replaced.length > 0 && { replaced: this.#replaced }),
      ...(this.#overruled.length > 0 && { overruled: this.#overruled }),
    };
  }

  /**
   * Whether a policy itself sets `DuplicateIdentity` to `Deny`, or a floor keeps such a rule of the cluster. The built-in value is `Deny`
   * too, so a floor that only restores that value does not count.
   */
  deniesDuplicates(): boolean {
    const field = 'rules[DuplicateIdentity]';
    const isKept = this.#policies.some(
      ({ spec: { floor } }) => floor && floorEnforcementForRule(floor, 'DuplicateIdentity') === 'Deny',
    );
    return (
      this.#setters.get(field)?.layer[field] === 'Deny' || (isKept && this.#ofCluster?.[field] === 'Deny')
    );
  }

  /** The policies that have replaced a longer tolerance, or other exemptions. Values that a floor has restored do not count. */
  #tightened({ tolerance, exempt }: MergedPolicyValues): readonly SettingsBeforeStricterPolicy[] {
    const earlier = [this.#inherited, this.#ofCluster];
    const toleranceMs = Math.max(...earlier.map((layer) => layer?.tolerance ?? 0));
    const lists = new Set(earlier.flatMap((layer) => layer?.exempt ?? []));
    const by = (
      field: PolicyFieldName,
      values: SettingsBeforeStricterPolicy['values'],
    ): readonly SettingsBeforeStricterPolicy[] => {
      const policy = this.#sources.get(field) ?? '';
      return isPolicyRefString(policy) ? [{ policy, values }] : [];
    };
    return [
      ...(toleranceMs > tolerance ? by('tolerance', { toleranceMs }) : []),
      ...[...lists].flatMap((list) => (isSame(list, exempt) ? [] : by('exempt', { exempt: list }))),
    ];
  }

  /** Enforcement and profile override the single rules of less specific policies too. */
  #pickForAllRules(group: readonly Policy[], general: (typeof generalFields)[number]): void {
    if (group.every(({ layer }) => layer[general] === undefined)) return;
    const before = this.#enforcement();
    for (const [, field] of rules) this.#values[field] = undefined;
    this.#pick(group, general, priorities[general] as (value: unknown) => number);
    const after = this.#enforcement();
    for (const [reason, field] of rules) {
      const hadOwnSource = this.#sources.delete(field);
      this.#setters.delete(field);
      if (hadOwnSource || after[reason] !== before[reason])
        this.#changedBy.set(reason, this.#sources.get(general) ?? '');
    }
  }

  /** Sets a field to the group's value, if it has one. */
  #pick<F extends keyof PolicyValues>(
    group: readonly Policy[],
    field: F,
    priority: (value: PolicyValues[F]) => number,
  ): void {
    const setters = group.filter(({ layer }) => layer[field] !== undefined);
    if (setters.length === 0) return;
    const valueOf = ({ layer }: Policy): PolicyValues[F] => layer[field] as PolicyValues[F];
    const winner = setters.reduce((a, b) => (priority(valueOf(b)) > priority(valueOf(a)) ? b : a));
    this.#inherited[field] = this.#values[field];
    this.#set(field, winner.layer[field], describePolicy(winner.ref));
    const [from, compound] = [this.#setters.get(field), compoundFields.find((each) => each === field)];
    if (from !== undefined && compound !== undefined)
      this.#replaced.push({ field: compound, from, by: winner });
    this.#setters.set(field, winner);
    if (setters.some((policy) => !isSame(valueOf(policy), valueOf(winner))))
      this.#conflicts.push({ field, between: setters.map(({ ref }) => ref), winner: winner.ref });
  }

  /** Floors limit the values of LockPolicies, also those that a lower floor has raised. Values of ClusterLockPolicies stay. */
  #applyFloors(wanted: Snapshot): {
    readonly origins: Origins;
    readonly floors: readonly PolicyFloorSettings[];
  } {
    const { values: cluster, origins: inherited } = this.#cluster ?? wanted;
    const floors = this.#policies.flatMap(({ ref, spec: { floor } }) =>
      floor === undefined ? [] : { floor, name: describePolicy(ref) },
    );
    for (const { floor, name } of floors) this.#raiseRules({ floor, cluster, team: this.#merged() }, name);
    const team = this.#merged();
    for (const { floor, name } of floors) this.#limitValues({ floor, cluster, team: this.#merged() }, name);

    const { tolerance } = this.#merged();
    const origins = { ...wanted.origins };
    const checks = floors.flatMap(({ floor, name }) => {
      const under = { floor, cluster, team };
      const ofFloor: Origins = {};
      for (const reason of allViolationReasons) {
        const isConfigured = configuringFieldByRule.has(reason);
        const isImposed =
          !isConfigured &&
          this.#localSetterOf(reason) !== undefined &&
          mildestAllowedEnforcement(floor, reason) === team.rules[reason];
        ofFloor[reason] = isImposed ? name : (inherited[reason] ?? name);
        const isHeld = isImposed || clusterEnforcementKeptByFloor(under, reason) === team.rules[reason];
        if (isHeld && !isConfigured && team.rules[reason] !== 'Audit') origins[reason] = ofFloor[reason];
      }
      return clusterValuesToCheckUnderFloor(under, tolerance, ofFloor) ?? [];
    });
    // A takeover that the floor's check rejects too is blamed on the ClusterLockPolicy. Any other is due to the team's shorter tolerance.
    const setter = team.tolerance < cluster.tolerance ? this.#setters.get('tolerance') : undefined;
    if (setter !== undefined)
      for (const reason of aboutTolerance) origins[reason] = describePolicy(setter.ref);
    return { origins, floors: checks };
  }

  #raiseRules(under: FloorWithClusterAndTeamValues, name: string): void {
    const floor = `floor of ${name}`;
    for (const [reason, field] of rules) {
      const policy = this.#localSetterOf(reason);
      const [own, kept] = [
        mildestAllowedEnforcement(under.floor, reason),
        clusterEnforcementKeptByFloor(under, reason),
      ];
      const least = enforcementSeverity[own] > enforcementSeverity[kept] ? own : kept;
      if (policy === undefined || enforcementSeverity[least] <= enforcementSeverity[under.team.rules[reason]])
        continue;
      this.#set(field, least, floor);
      this.#overruled.push({ field, policy, floor, cluster: under.cluster });
    }
  }

  #limitValues(under: FloorWithClusterAndTeamValues, name: string): void {
    const floor = `floor of ${name}`;
    for (const field of limitedFields) {
      const policy = this.#setters.get(field);
      if (policy?.ref.kind !== 'LockPolicy') continue;
      const value = floorLimiterByField[field](under);
      if (value === undefined) continue;
      if (value !== under.team[field]) this.#set(field, value, floor);
      this.#overruled.push({ field, policy, floor, cluster: under.cluster });
    }
  }

  /** The LockPolicy that determines the enforcement of a rule, if there is one. */
  #localSetterOf(reason: ViolationReason): Policy | undefined {
    const own = this.#setters.get(`rules[${reason}]`);
    const general =
      (this.#values.enforcement ?? 'Deny') === 'Deny' ? generalFields : generalFields.toReversed();
    const setters = own === undefined ? general.map((field) => this.#setters.get(field)) : [own];
    return setters.find((policy) => policy?.ref.kind === 'LockPolicy');
  }

  #set<F extends keyof PolicyValues>(field: F, value: ValuesSetByOnePolicy[F], source: string): void {
    this.#values[field] = value;
    this.#sources.set(field, source);
  }

  #snapshot(): Snapshot {
    const values = this.#merged();
    const isShortened = values.tolerance < this.#base.toleranceMs;
    const origins: Origins = {};
    for (const [reason, field] of rules) {
      const origin = [
        this.#sources.get(configuringFieldByRule.get(reason) ?? field),
        this.#sources.get(field),
        this.#values.profile === 'Strict' &&
        (this.#values.enforcement ?? 'Deny') === 'Deny' &&
        strictEnforcementProfile[reason] !== compatibleEnforcementProfile[reason]
          ? this.#sources.get('profile')
          : undefined,
        this.#sources.get('enforcement'),
        this.#changedBy.get(reason),
        isShortened && aboutTolerance.includes(reason) ? this.#sources.get('tolerance') : undefined,
      ].find((source) => source !== undefined && isPolicyRefString(source));
      if (origin !== undefined) origins[reason] = origin;
    }
    return { values, origins };
  }

  #enforcement(): Settings['enforcement'] {
    const { profile, enforcement: ceiling = 'Deny' } = this.#values;
    const result = { ...(profile === 'Strict' ? strictEnforcementProfile : compatibleEnforcementProfile) };
    for (const [reason, field] of rules)
      result[reason] = this.#values[field] ?? milderEnforcement(result[reason], ceiling);
    return result;
  }

  #merged(): MergedPolicyValues {
    const [values, base] = [this.#values, this.#base];
    return {
      rules: this.#enforcement(),
      tolerance: values.tolerance ?? base.toleranceMs,
      deletion: values.deletion ?? base.deletion,
      exempt: values.exempt ?? base.exempt,
      leaseDuration: values.leaseDuration ?? base.leaseDurationMs,
      candidates: values.candidates ?? base.candidates,
      conditions: this.#policies.flatMap(({ conditions }) => conditions),
      inspectRenewals: values.inspectRenewals ?? false,
      failurePolicy: values.failurePolicy ?? 'Ignore',
      deadHolder: values.deadHolder ?? defaultDeadHolderSettings,
    };
  }

  #settings(values: MergedPolicyValues, origins: Origins, floors: readonly PolicyFloorSettings[]): Settings {
    const { deletion, exempt, candidates, conditions } = values;
    const mostSpecific = this.#policies.at(-1);
    const policy = mostSpecific === undefined ? this.#base.policy : describePolicy(mostSpecific.ref);
    return {
      policy,
      ...(Object.values(origins).some((origin) => origin !== policy) && { origins }),
      ...(floors.length > 0 && { floors }),
      toleranceMs: values.tolerance,
      enforcement: values.rules,
      deletion,
      exempt,
      leaseDurationMs: values.leaseDuration,
      candidates,
      conditions,
      note: this.#values.message ?? this.#base.note,
    };
  }
}

function isSame(a: unknown, b: unknown): boolean {
  return a === b || (isObject(a) && isObject(b) && textOf(a) === textOf(b));
}

/** Caches the JSON of values, which can be long lists, and are compared again for each set of policies. */
const texts = new WeakMap<object, string>();

/**
 * A policy's value as text, for comparison. A holder expression counts only by its source text, which is its message, and not by its name
 * or policy.
 */
function textOf(value: object): string {
  const text =
    texts.get(value) ??
    JSON.stringify(value, (key, child: unknown) => (key === 'name' || key === 'policy' ? undefined : child));
  texts.set(value, text);
  return text;
}
