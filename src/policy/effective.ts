/** Merges the policies that cover a lock into its effective settings, and records the source of each value. */
import { compatible, milder, severity, strict, type Enforcement, type Reason } from '../core/reasons.ts';
import type { Settings } from '../core/settings.ts';
import { isObject } from '../locks/json.ts';
import { deadHolderActions } from './api.ts';
import { enforcementLabel } from './built-in.ts';
import { durationMs } from './duration.ts';
import {
  waiting,
  type DeadHolder,
  type Layer,
  type Policy,
  type SingleField,
  type Values,
} from './policy.ts';
import { describePolicy, type PolicyRef } from './policy-ref.ts';

export type Field = keyof Values | 'conditions';

/** Policies that are equally specific and disagree. */
export interface Conflict {
  readonly field: Field;
  readonly between: readonly PolicyRef[];
  readonly winner: PolicyRef;
}

export interface Effective {
  readonly settings: Settings;
  readonly renewals: 'skip' | 'inspect';
  readonly failurePolicy: 'Ignore' | 'Fail';
  readonly deadHolder: DeadHolder;
  /** The policies that cover the lock, from the least to the most specific. */
  readonly policies: readonly PolicyRef[];
  /** The policy or floor that each value comes from. Absent fields come from the built-in defaults. */
  readonly sources: ReadonlyMap<Field, string>;
  /** For rules that `sources` lacks: the source of the last `enforcement` or `profile` that changed them. Absent if none did. */
  readonly changedBy?: ReadonlyMap<Reason, string>;
  readonly conflicts: readonly Conflict[];
}

const rules = (Object.keys(compatible) as Reason[]).map((reason) => [reason, `rules[${reason}]`] as const);

const strictness = (enforcement: Enforcement): number => severity[enforcement];

const unordered = (): number => 0;

type RuleField = `rules[${Reason}]`;

/** If equally specific policies disagree, the value with the highest priority wins, then the first policy. */
const priorities: { readonly [F in SingleField | RuleField]: (value: Values[F]) => number } = {
  profile: (profile) => Number(profile === 'Strict'),
  enforcement: strictness,
  ...(Object.fromEntries(rules.map(([, field]) => [field, strictness])) as Record<
    RuleField,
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

/** These apply to all rules at once. */
const generalFields = ['profile', 'enforcement'] as const;
const otherFields = (Object.keys(priorities) as (keyof Values)[]).filter(
  (field) => !generalFields.some((each) => each === field),
);

/** Apply the groups of equally specific policies from the least to the most specific, then call `build` once. */
export class SettingsBuilder {
  readonly #base: Settings;
  readonly #values: Layer = {};
  readonly #policies: Policy[] = [];
  readonly #sources = new Map<Field, string>();
  readonly #changedBy = new Map<Reason, string>();
  /** The fields whose values come from a LockPolicy, or from a floor that has raised one. */
  readonly #limited = new Set<Field>();
  readonly #conflicts: Conflict[] = [];
  /** The exemptions from ClusterLockPolicies alone. They are restored if a floor forbids those of a LockPolicy. */
  #clusterExempt: Layer['exempt'];

  /** @param ceiling the strictest enforcement, unless a policy sets another */
  constructor(base: Settings, ceiling: Enforcement) {
    this.#base = base;
    if (ceiling !== 'Deny') {
      const source = `the label ${enforcementLabel} or --enforcement`;
      this.#set('enforcement', ceiling, source, false);
      for (const [reason] of rules)
        if (severity[base.enforcement[reason]] > severity[ceiling]) this.#changedBy.set(reason, source);
    }
    // The built-in settings relax some rules for Istio.
    for (const [reason, field] of rules)
      if (base.enforcement[reason] !== compatible[reason])
        this.#values[field] = milder(base.enforcement[reason], ceiling);
  }

  applyGroup(group: readonly Policy[]): void {
    this.#policies.push(...group);
    for (const field of generalFields) this.#pickForAllRules(group, field);
    for (const field of otherFields)
      this.#pick(group, field, priorities[field] as (value: unknown) => number);
    if (group[0]?.ref.kind === 'ClusterLockPolicy') this.#clusterExempt = this.#values.exempt;
  }

  build(): Effective {
    for (const policy of this.#policies) this.#applyFloor(policy);
    const withConditions = this.#policies.filter(({ conditions }) => conditions.length > 0);
    if (withConditions.length > 0)
      this.#sources.set('conditions', withConditions.map(({ ref }) => describePolicy(ref)).join(', '));
    return {
      settings: this.#settings(),
      renewals: this.#values.inspectRenewals === true ? 'inspect' : 'skip',
      failurePolicy: this.#values.failurePolicy ?? 'Ignore',
      deadHolder: this.#values.deadHolder ?? waiting,
      policies: this.#policies.map(({ ref }) => ref),
      sources: this.#sources,
      ...(this.#changedBy.size > 0 && { changedBy: this.#changedBy }),
      conflicts: this.#conflicts,
    };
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
      this.#limited.delete(field);
      if (hadOwnSource || after[reason] !== before[reason])
        this.#changedBy.set(reason, this.#sources.get(general) ?? '');
    }
  }

  /** Sets a field to the group's value, if it has one. */
  #pick<F extends keyof Values>(
    group: readonly Policy[],
    field: F,
    priority: (value: Values[F]) => number,
  ): void {
    const setters = group.filter(({ layer }) => layer[field] !== undefined);
    if (setters.length === 0) return;
    const valueOf = ({ layer }: Policy): Values[F] => layer[field] as Values[F];
    const winner = setters.reduce((a, b) => (priority(valueOf(b)) > priority(valueOf(a)) ? b : a));
    this.#set(field, winner.layer[field], describePolicy(winner.ref), winner.ref.kind === 'LockPolicy');
    if (setters.some((policy) => !isSame(valueOf(policy), valueOf(winner))))
      this.#conflicts.push({ field, between: setters.map(({ ref }) => ref), winner: winner.ref });
  }

  /** Floors limit the values of LockPolicies, also those that a lower floor has raised. Values of ClusterLockPolicies stay. */
  #applyFloor({ ref, spec: { floor } }: Policy): void {
    if (floor === undefined) return;
    const source = `floor of ${describePolicy(ref)}`;
    const enforcement = this.#enforcement();
    const limitsAllRules = this.#limited.has('enforcement') || this.#limited.has('profile');
    for (const [reason, field] of rules) {
      const least =
        floor.rules?.findLast((rule) => rule.reason === reason)?.enforcement ??
        milder(compatible[reason], floor.enforcement ?? 'Audit');
      const isLimited = this.#sources.has(field) ? this.#limited.has(field) : limitsAllRules;
      if (isLimited && severity[least] > severity[enforcement[reason]]) this.#set(field, least, source);
    }

    const toleranceMax = durationMs(floor.toleranceMax ?? '') ?? Infinity;
    if (this.#limited.has('tolerance') && (this.#values.tolerance ?? 0) > toleranceMax)
      this.#set('tolerance', toleranceMax, source);

    if (floor.exemptions !== 'Allowed' && this.#values.exempt !== this.#clusterExempt)
      this.#set('exempt', this.#clusterExempt, source);
  }

  #set<F extends keyof Values>(field: F, value: Layer[F], source: string, isLimited = true): void {
    this.#values[field] = value;
    this.#sources.set(field, source);
    if (isLimited) this.#limited.add(field);
    else this.#limited.delete(field);
  }

  #enforcement(): Settings['enforcement'] {
    const { profile, enforcement: ceiling = 'Deny' } = this.#values;
    const result = { ...(profile === 'Strict' ? strict : compatible) };
    for (const [reason, field] of rules)
      result[reason] = this.#values[field] ?? milder(result[reason], ceiling);
    return result;
  }

  #settings(): Settings {
    const { tolerance, deletion, exempt, leaseDuration, candidates, message } = this.#values;
    const mostSpecific = this.#policies.at(-1);
    return {
      policy: mostSpecific === undefined ? this.#base.policy : describePolicy(mostSpecific.ref),
      toleranceMs: tolerance ?? this.#base.toleranceMs,
      enforcement: this.#enforcement(),
      deletion: deletion ?? this.#base.deletion,
      exempt: exempt ?? this.#base.exempt,
      leaseDurationMs: leaseDuration ?? this.#base.leaseDurationMs,
      candidates: candidates ?? this.#base.candidates,
      conditions: this.#policies.flatMap(({ conditions }) => conditions),
      note: message ?? this.#base.note,
    };
  }
}

function isSame(a: unknown, b: unknown): boolean {
  return a === b || (isObject(a) && isObject(b) && textOf(a) === textOf(b));
}

/** Values can be long lists, and are compared again for each set of policies. */
const texts = new WeakMap<object, string>();

/** Holder expressions are compared by their text, which is their message. Their name and their policy are left out. */
function textOf(value: object): string {
  const text =
    texts.get(value) ??
    JSON.stringify(value, (key, child: unknown) => (key === 'name' || key === 'policy' ? undefined : child));
  texts.set(value, text);
  return text;
}
