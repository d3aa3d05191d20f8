/** Merges the policies that cover a lock into its effective settings, and records the source of each value. */
import {
  allViolationReasons,
  compatibleProfile,
  milderEnforcement,
  enforcementSeverity,
  strictProfile,
  type Enforcement,
  type ViolationReason,
} from '../core/reasons.ts';
import type { PolicyFloorSettings, Settings, TightenedSettings } from '../core/settings.ts';
import { isObject } from '../general/json.ts';
import { enforcementLabel } from './built-in.ts';
import {
  fieldNames,
  fields,
  type DeadHolderSettings,
  type FieldName,
  type FieldValues,
  type FloorSpec,
} from './fields.ts';
import {
  floorOf,
  floorSettingsOf,
  keptEnforcement,
  floorEnforcementOf,
  limitedValue,
  ownEnforcementOf,
  rulesSparingHolder,
  type MergedPolicyValues,
  type UnderFloor,
} from './floor.ts';
import type { PolicyLayer, Policy, PolicyValues } from './policy.ts';
import { describePolicy, type PolicyRef } from './policy-ref.ts';
import { belongsToField, fieldValuesOf, requirements, settingsFrom } from './values.ts';

export type PolicyFieldName = keyof PolicyValues;

/** A field for which equally specific policies set different values. */
export interface PolicyFieldConflict {
  readonly field: PolicyFieldName;
  readonly between: readonly PolicyRef[];
  readonly winner: PolicyRef;
}

/** A field that a more specific policy has replaced as a whole, which may drop parts of the inherited value. */
interface ReplacedField {
  readonly field: FieldName;
  readonly from: Policy;
  readonly by: Policy;
}

/** A value of a LockPolicy that a floor restricts. */
export interface OverruledValue {
  readonly field: FieldName | `rules[${ViolationReason}]`;
  readonly policy: Policy;
  /** The floor, as messages name it: `floor of clusterlockpolicy/NAME`. */
  readonly floor: string;
  readonly cluster: MergedPolicyValues;
}

/** The result of merging all policies that cover one lock. */
export interface EffectivePolicy {
  readonly settings: Settings;
  readonly renewals: 'skip' | 'inspect';
  readonly failurePolicy: 'Ignore' | 'Fail';
  readonly deadHolder: DeadHolderSettings;
  /** The policies that cover the lock, from the least to the most specific. */
  readonly policies: readonly PolicyRef[];
  /** The policy or floor that supplied each field. Absent fields come from the built-in defaults. */
  readonly sources: ReadonlyMap<PolicyFieldName, string>;
  /**
   * For each rule that no policy lists in `rules`, the policy whose `enforcement` or `profile` last changed it. Absent if no rule was
   * changed in that way.
   */
  readonly changedBy?: ReadonlyMap<ViolationReason, string>;
  readonly conflicts: readonly PolicyFieldConflict[];
  readonly replaced?: readonly ReplacedField[];
  readonly overruled?: readonly OverruledValue[];
}

/** Each rule, with the name of the field that sets its enforcement. */
const rules = allViolationReasons.map((reason) => [reason, `rules[${reason}]`] as const);

const strictness = (enforcement: Enforcement): number => enforcementSeverity[enforcement];

/** The fields that set the enforcement of all rules at once. */
const generalFields = ['profile', 'enforcement'] as const;

/** The field that a rule enforces under these values, if any. Its rejections name the policy that sets it. Each condition names its own. */
function configuringFieldOf(
  reason: ViolationReason,
  ...values: readonly FieldValues[]
): FieldName | undefined {
  if (reason === 'LiveLockDeleted') return 'deletion';
  const requirement = requirements.find((each) => each.reason === reason && each.field !== 'conditions');
  return requirement && values.some((each) => belongsToField(requirement, each))
    ? requirement.field
    : undefined;
}

const aboutTolerance: readonly ViolationReason[] = ['PrematureTakeover', 'PrematureRecreation'];

type Origins = Partial<Record<ViolationReason, string>>;

interface Snapshot {
  readonly values: MergedPolicyValues;
  readonly origins: Origins;
}

/**
 * Merges the policies of one lock. Call `applyGroup` for each group of equally specific policies, from the least to the most specific, then
 * call `build` once.
 */
export class EffectivePolicyBuilder {
  readonly #base: Settings;
  readonly #defaults: FieldValues;
  readonly #values: PolicyLayer = {};
  /** For each field, the inherited value that its most specific setter has replaced. */
  readonly #inherited: PolicyLayer = {};
  /** The values of the ClusterLockPolicies alone. Undefined if no LockPolicy covers the lock. */
  #ofCluster: PolicyLayer | undefined;
  readonly #policies: Policy[] = [];
  readonly #sources = new Map<PolicyFieldName, string>();
  /** The sources that are policies, and not a floor or the cluster's default. */
  readonly #policyNames = new Set<string>();
  readonly #changedBy = new Map<ViolationReason, string>();
  /** For each field, the most specific policy that has set it, even if a floor later overrules the value. */
  readonly #setters = new Map<PolicyFieldName, Policy>();
  readonly #conflicts: PolicyFieldConflict[] = [];
  readonly #replaced: ReplacedField[] = [];
  readonly #overruled: OverruledValue[] = [];
  /** The values of the ClusterLockPolicies alone, with their origins. Set only if both a floor and a LockPolicy cover the lock. */
  #cluster: Snapshot | undefined;

  /** @param ceiling the cluster's default enforcement. No rule is enforced more strictly, unless a policy says so */
  constructor(base: Settings, ceiling: Enforcement) {
    this.#base = base;
    this.#defaults = fieldValuesOf({ settings: base });
    if (ceiling !== 'Deny') {
      const source = `the label ${enforcementLabel} or --enforcement`;
      this.#set('enforcement', ceiling, source);
      for (const [reason] of rules)
        if (enforcementSeverity[base.enforcement[reason]] > enforcementSeverity[ceiling])
          this.#changedBy.set(reason, source);
    }
    // Keep the rules that the built-in defaults relax for this lock, as they do for Istio's.
    for (const [reason, field] of rules)
      if (base.enforcement[reason] !== compatibleProfile[reason])
        this.#values[field] = milderEnforcement(base.enforcement[reason], ceiling);
  }

  applyGroup(group: readonly Policy[]): void {
    if (group[0]?.ref.kind === 'LockPolicy') {
      const hasFloor = this.#policies.some(({ spec }) => spec.floor !== undefined);
      if (hasFloor) this.#cluster ??= this.#snapshot();
      this.#ofCluster ??= { ...this.#values };
    }
    this.#policies.push(...group);
    for (const field of generalFields) this.#pickForAllRules(group, field);
    for (const [, field] of rules) this.#pick(group, field, strictness);
    for (const field of fieldNames) this.#pickField(group, field);
  }

  /**
   * Applies the floors, and returns the result.
   * @param isKeptInspected whether a floor overrules a LockPolicy's `inspectRenewals: false` in the lock's namespace
   */
  build(isKeptInspected: boolean): EffectivePolicy {
    const beforeFloors = this.#snapshot();
    const { origins, floors } = this.#applyFloors(beforeFloors);
    const values = this.#merged();
    const floorSpecs = this.#floors().map(({ floor }) => floor);
    const sparesHolder = rulesSparingHolder(floorSpecs, beforeFloors.values, values, isKeptInspected);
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
   * Whether a policy explicitly sets `DuplicateIdentity` to `Deny`, or a floor keeps such a rule of a ClusterLockPolicy. The built-in value
   * is `Deny` too, but does not count, even if a floor restores it.
   */
  deniesDuplicates(): boolean {
    const field = 'rules[DuplicateIdentity]';
    const isKept = this.#floors().some(
      ({ floor }) => floorEnforcementOf(floor, 'DuplicateIdentity') === 'Deny',
    );
    const isSetToDeny = this.#setters.get(field)?.layer[field] === 'Deny';
    return isSetToDeny || (isKept && this.#ofCluster?.[field] === 'Deny');
  }

  /**
   * The policies that have shortened the inherited tolerance or replaced the inherited exemptions, each with the value that it replaced.
   * Values that a floor has restored do not count.
   */
  #tightened({ tolerance, exempt }: MergedPolicyValues): readonly TightenedSettings[] {
    const earlier = [this.#inherited, this.#ofCluster];
    const toleranceMs = Math.max(...earlier.map((layer) => layer?.tolerance ?? 0));
    const lists = new Set(earlier.flatMap((layer) => layer?.exempt ?? []));
    const by = (
      field: PolicyFieldName,
      values: TightenedSettings['values'],
    ): readonly TightenedSettings[] => {
      const policy = this.#sources.get(field) ?? '';
      return this.#policyNames.has(policy) ? [{ policy, values }] : [];
    };
    return [
      ...(toleranceMs > tolerance ? by('tolerance', { toleranceMs }) : []),
      ...[...lists].flatMap((list) => (isSame(list, exempt) ? [] : by('exempt', { exempt: list }))),
    ];
  }

  /** Takes `profile` or `enforcement` from a group of policies. Either resets the inherited `rules`. */
  #pickForAllRules(group: readonly Policy[], general: (typeof generalFields)[number]): void {
    if (group.every(({ layer }) => layer[general] === undefined)) return;
    const before = this.#enforcement();
    for (const [, field] of rules) this.#values[field] = undefined;
    if (general === 'profile') this.#pick(group, general, (profile) => Number(profile === 'Strict'));
    else this.#pick(group, general, strictness);
    const after = this.#enforcement();
    for (const [reason, field] of rules) {
      const hadOwnSource = this.#sources.delete(field);
      this.#setters.delete(field);
      if (hadOwnSource || after[reason] !== before[reason])
        this.#changedBy.set(reason, this.#sources.get(general) ?? '');
    }
  }

  #pickField(group: readonly Policy[], field: FieldName): void {
    const from = this.#setters.get(field);
    this.#pick(group, field, fields[field].priority as (value: unknown) => number);
    const by = this.#setters.get(field);
    const isReplaced = from !== undefined && by !== undefined && by !== from;
    if (isReplaced && fields[field].dropped) this.#replaced.push({ field, from, by });
  }

  /**
   * Takes one field's value from a group of equally specific policies. If they disagree, the highest priority wins, and the conflict is
   * recorded.
   */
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
    const source = describePolicy(winner.ref);
    this.#policyNames.add(source);
    this.#set(field, winner.layer[field], source);
    this.#setters.set(field, winner);
    if (setters.some((policy) => !isSame(valueOf(policy), valueOf(winner))))
      this.#conflicts.push({ field, between: setters.map(({ ref }) => ref), winner: winner.ref });
  }

  /**
   * Applies the floors, one after another, to the values that LockPolicies have set. A stricter floor also raises a value that a milder one
   * has raised already. Values of ClusterLockPolicies are never changed.
   */
  #applyFloors(beforeFloors: Snapshot): {
    readonly origins: Origins;
    readonly floors: readonly PolicyFloorSettings[];
  } {
    const { values: cluster, origins: inherited } = this.#cluster ?? beforeFloors;
    const floors = this.#floors();
    for (const { floor, name } of floors) this.#raiseRules({ floor, cluster, team: this.#merged() }, name);
    const team = this.#merged();
    for (const { floor, name } of floors) this.#limitValues({ floor, cluster, team: this.#merged() }, name);

    const { tolerance } = this.#merged();
    const origins = { ...beforeFloors.origins };
    const checks = floors.flatMap(({ floor, name }) => {
      const under = { floor, cluster, team };
      const ofFloor: Origins = {};
      for (const reason of allViolationReasons) {
        // A rejection names the floor's policy if a LockPolicy has set the rule, and the floor's own text demands the enforcement that it
        // now has. Otherwise the floor passes on the origin that the rule has among the ClusterLockPolicies, if it has one.
        const isConfigured = configuringFieldOf(reason, cluster, team) !== undefined;
        const isKeptByFloor = !isConfigured && keptEnforcement(under, reason) === team.rules[reason];
        const isImposed =
          isKeptByFloor &&
          this.#localSetterOf(reason) !== undefined &&
          ownEnforcementOf(floor, reason) === team.rules[reason];
        ofFloor[reason] = isImposed ? name : (inherited[reason] ?? name);
        if (isKeptByFloor && team.rules[reason] !== 'Audit') origins[reason] = ofFloor[reason];
      }
      return floorSettingsOf(under, tolerance, ofFloor) ?? [];
    });
    // Rejections of early takeovers name the LockPolicy that has shortened the tolerance. If a takeover is too early for the
    // ClusterLockPolicy too, the floor's own check names that one.
    const setter = team.tolerance < cluster.tolerance ? this.#setters.get('tolerance') : undefined;
    if (setter !== undefined)
      for (const reason of aboutTolerance) origins[reason] = describePolicy(setter.ref);
    return { origins, floors: checks };
  }

  #floors(): readonly { readonly floor: FloorSpec; readonly name: string }[] {
    return this.#policies.flatMap((policy) => {
      const floor = floorOf(policy);
      return floor === undefined ? [] : { floor, name: describePolicy(policy.ref) };
    });
  }

  #raiseRules(under: UnderFloor, name: string): void {
    const floor = `floor of ${name}`;
    for (const [reason, field] of rules) {
      const policy = this.#localSetterOf(reason);
      const least = keptEnforcement(under, reason);
      const meetsFloor = enforcementSeverity[least] <= enforcementSeverity[under.team.rules[reason]];
      if (policy === undefined || meetsFloor) continue;
      this.#set(field, least, floor);
      this.#overruled.push({ field, policy, floor, cluster: under.cluster });
    }
  }

  #limitValues(under: UnderFloor, name: string): void {
    const floor = `floor of ${name}`;
    for (const field of fieldNames) {
      const policy = this.#setters.get(field);
      if (policy?.ref.kind !== 'LockPolicy') continue;
      const value = limitedValue(under, field);
      if (value === undefined) continue;
      if (value !== under.team[field]) this.#set(field, value, floor);
      this.#overruled.push({ field, policy, floor, cluster: under.cluster });
    }
  }

  /** The LockPolicy that decides how a rule is enforced. Undefined if a ClusterLockPolicy or the defaults decide that. */
  #localSetterOf(reason: ViolationReason): Policy | undefined {
    const own = this.#setters.get(`rules[${reason}]`);
    // An `enforcement` below `Deny` caps the profile, so its setter is tried first.
    const isCapped = (this.#values.enforcement ?? 'Deny') !== 'Deny';
    const general = isCapped ? generalFields.toReversed() : generalFields;
    const setters = own === undefined ? general.map((field) => this.#setters.get(field)) : [own];
    return setters.find((policy) => policy?.ref.kind === 'LockPolicy');
  }

  #set<F extends keyof PolicyValues>(field: F, value: PolicyLayer[F], source: string): void {
    this.#values[field] = value;
    this.#sources.set(field, source);
  }

  /** The values as merged so far, and for each rule the policy that its violations name. */
  #snapshot(): Snapshot {
    const values = this.#merged();
    const isShortened = values.tolerance < this.#base.toleranceMs;
    const isStrictEnforced =
      this.#values.profile === 'Strict' && (this.#values.enforcement ?? 'Deny') === 'Deny';
    const origins: Origins = {};
    for (const [reason, field] of rules) {
      const isDueToProfile = isStrictEnforced && strictProfile[reason] !== compatibleProfile[reason];
      const origin = [
        this.#sources.get(configuringFieldOf(reason, values) ?? field),
        this.#sources.get(field),
        isDueToProfile ? this.#sources.get('profile') : undefined,
        this.#sources.get('enforcement'),
        this.#changedBy.get(reason),
        isShortened && aboutTolerance.includes(reason) ? this.#sources.get('tolerance') : undefined,
      ].find((source) => source !== undefined && this.#policyNames.has(source));
      if (origin !== undefined) origins[reason] = origin;
    }
    return { values, origins };
  }

  #enforcement(): Settings['enforcement'] {
    const { profile, enforcement: ceiling = 'Deny' } = this.#values;
    const result = { ...(profile === 'Strict' ? strictProfile : compatibleProfile) };
    for (const [reason, field] of rules)
      result[reason] = this.#values[field] ?? milderEnforcement(result[reason], ceiling);
    return result;
  }

  #merged(): MergedPolicyValues {
    const values = Object.fromEntries(
      fieldNames.map((field) => [field, this.#values[field] ?? this.#defaults[field]]),
    ) as unknown as FieldValues;
    const conditions = this.#policies.flatMap((policy) => policy.conditions);
    return { ...values, conditions, rules: this.#enforcement() };
  }

  #settings(values: MergedPolicyValues, origins: Origins, floors: readonly PolicyFloorSettings[]): Settings {
    const mostSpecific = this.#policies.at(-1);
    const policy = mostSpecific === undefined ? this.#base.policy : describePolicy(mostSpecific.ref);
    return {
      policy,
      ...(Object.values(origins).some((origin) => origin !== policy) && { origins }),
      ...(floors.length > 0 && { floors }),
      enforcement: values.rules,
      ...settingsFrom((field) => values[field]),
    };
  }
}

function isSame(a: unknown, b: unknown): boolean {
  return a === b || (isObject(a) && isObject(b) && textOf(a) === textOf(b));
}

/** Caches the JSON of values, which can be long lists, and are compared again for each combination of policies. */
const texts = new WeakMap<object, string>();

/**
 * Serialises a value for comparison. The name and policy of a `holderExpression` are left out, so that two policies with the same
 * expression count as equal.
 */
function textOf(value: object): string {
  return texts.getOrInsertComputed(value, () =>
    JSON.stringify(value, (key, child: unknown) => (key === 'name' || key === 'policy' ? undefined : child)),
  );
}

/** Whether the policy has lockwarden release the lock of a dead holder. */
export function releasesEarly(effective: EffectivePolicy | null): boolean {
  const action = effective?.deadHolder.action;
  return action === 'Release' || action === 'ReleaseSilent';
}
