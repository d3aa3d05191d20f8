/**
 * Describes each field of a policy once: how it is read, merged, limited by a floor and shown, which checks it adds, and what it requires
 * of candidates. A field of api.ts, a setting of the core, or a rule that needs a `requirement` does not compile until it is described
 * here. `profile`, `enforcement` and `rules` only choose the enforcement of rules, and are merged in effective.ts.
 */
import { quoteUntrustedText } from '../core/message.ts';
import {
  allViolationReasons,
  type Enforcement,
  type RemediedReason,
  type ViolationReason,
} from '../core/reasons.ts';
import type { AllowedCandidates, CompiledPolicyCondition, Settings } from '../core/settings.ts';
import { deadHolderActions, type ClusterLockPolicySpec } from './api.ts';
import { parseDurationMs } from './duration.ts';
import { addsUnrecordedExpression } from './recorded-variables.ts';
import {
  hasCandidateLimits,
  hasDurationBounds,
  intersectBounds,
  intersectCandidates,
  relaxedBounds,
  relaxedCandidates,
} from './requirements.ts';

export type FieldName = Exclude<
  keyof ClusterLockPolicySpec,
  'match' | 'floor' | 'profile' | 'enforcement' | 'rules'
>;

export type FieldSpecs = { readonly [F in FieldName]: NonNullable<ClusterLockPolicySpec[F]> };

/** The fields that rules read, with their names in `Settings`, which has their types and defaults. */
export const settingNames = {
  tolerance: 'toleranceMs',
  candidates: 'candidates',
  leaseDuration: 'leaseDurationMs',
  deletion: 'deletion',
  staleRenewTime: 'staleRenewTime',
  exempt: 'exempt',
  conditions: 'conditions',
  message: 'note',
} as const;

export type SettingField = keyof typeof settingNames;

type SettingValues = { readonly [F in SettingField]: Settings[(typeof settingNames)[F]] };

/** What to do about a dead holder. `container` runs the election; if it is null, all containers must have ended. */
export interface DeadHolderSettings {
  readonly action: (typeof deadHolderActions)[number];
  readonly container: string | null;
}

export const defaultDeadHolder: DeadHolderSettings = { action: 'Wait', container: null };

/** The parsed value of each field of a policy. Durations are in milliseconds. */
export interface FieldValues extends SettingValues {
  readonly inspectRenewals: boolean;
  readonly failurePolicy: 'Ignore' | 'Fail';
  readonly deadHolder: DeadHolderSettings;
}

/** What a field needs while it is parsed: ways to report an error and to compile an expression. Paths begin below the field. */
export interface FieldReader {
  /** The policy's namespace. Empty for a ClusterLockPolicy. */
  readonly namespace: string;
  readonly reject: (why: string, ...path: PropertyKey[]) => void;
  readonly compile: (
    condition: FieldSpecs['conditions'][number],
    ...path: PropertyKey[]
  ) => CompiledPolicyCondition;
}

/** A floor, with the enforcement that it holds if it names none (`floorOf` in floor.ts). */
export type FloorSpec = NonNullable<ClusterLockPolicySpec['floor']> & { readonly enforcement: Enforcement };

/** What one floor demands for one lock. `floorEnforcementOf`, `keptEnforcement` and `capOf` in floor.ts explain its three enforcements. */
interface FloorDemands {
  readonly spec: FloorSpec;
  readonly stated: (reason: ViolationReason) => Enforcement;
  readonly kept: (reason: ViolationReason) => Enforcement;
  readonly cap: (reason: ViolationReason) => Enforcement;
}

/** How one field of a policy is read, shown, merged and limited by a floor. */
interface Field<Spec, Value> {
  /** Undefined if the field sets nothing, and so inherits. */
  readonly read: (spec: Spec, reader: FieldReader) => Value | undefined;
  readonly show: (value: Value) => string;
  /** Ranks a value. Among equally specific policies, the highest wins, and then the first. */
  readonly priority: (value: Value) => number;
  /**
   * The value under a floor, given the ClusterLockPolicies' (`inherited`) and the LockPolicy's (`own`). Undefined if the floor does not
   * restrict the latter. If it returns `own`, that stays, but writes are checked against the inherited value too.
   */
  readonly limit: (inherited: Value, own: Value, floor: FloorDemands) => Value | undefined;
  /** The part of the inherited value that this second check needs. By default it is the whole. */
  readonly leftToCheck?: (inherited: Value, own: Value) => Value;
  /** Whether floors have left a value that nobody can meet. Only for fields in which both policies' values hold. */
  readonly isImpossible?: (value: Value) => boolean;
  /** Names the inherited parts that `own` does not repeat. They are lost, because a field replaces the inherited one as a whole. */
  readonly dropped?: (inherited: Spec, own: Spec) => readonly string[];
  /** Whether the field can allow a takeover that the stand-in would otherwise reject. */
  readonly relaxes: boolean;
  /**
   * Names what `after` may reject, although no record made under `before` could show it. `review --may-enforce` then waits for new
   * evidence. Null if there is nothing, or if the records can be checked again.
   */
  readonly addsChecks: (before: Value, after: Value) => string | null;
  /**
   * What a candidate must meet even after the lease has expired, so that a lock can be left without a leader. Null if the field cannot lock
   * a candidate out.
   */
  readonly requires: null | {
    /** For each rule, the subfield that turns it on, and a phrase for each thing that it asks. Without phrases, the rule is idle. */
    readonly rules: Partial<
      Record<RemediedReason, { readonly part?: string; readonly asks: (value: Value) => readonly string[] }>
    >;
    /** The part that can be checked without knowing who writes. */
    readonly ofAnybody: (value: Value) => Value;
  };
}

type Fields = { readonly [F in FieldName]: Field<FieldSpecs[F], FieldValues[F]> };

/** LIMIT: a longer tolerance would leave the shortest common leases almost unprotected. */
export const toleranceMsMax = 10_000;

/** The check that `inspectRenewals` adds. Unlike the others, it applies to a whole namespace. */
export const inspectedRenewals = 'renewals';

const same = <T>(value: T): T => value;
const unordered = (): number => 0;
const unlimited = (): undefined => undefined;
const noNewChecks = (): null => null;
const seconds = (ms: number): string => `${ms / 1_000}s`;
const listed = (items: readonly string[]): string => items.join(', ') || 'none';
const rankOf = (action: DeadHolderSettings['action']): number => deadHolderActions.indexOf(action);

/**
 * Lets an empty object inherit, as a tool may leave one when the last line in it is deleted. `exempt: {}` and `leaseDuration: {}` do not:
 * stored policies use them to mean "nobody" and "any duration".
 */
function unlessEmpty<Spec extends object, Value>(
  read: (spec: Spec, reader: FieldReader) => Value,
): Field<Spec, Value>['read'] {
  return (spec, reader) => (Object.keys(spec).length === 0 ? undefined : read(spec, reader));
}

/** Describes a field whose value `Deny` rejects writes that a rule otherwise only reports. `checked` names those writes. */
function denyingField<Value extends string>(reason: ViolationReason, checked: string) {
  return {
    read: same<Value>,
    show: same<Value>,
    priority: (value: Value) => Number(value === 'Deny'),
    limit(inherited: Value, own: Value, { cap }: FloorDemands): Value | undefined {
      // A floor of `Audit` does not override the milder value, because the write is recorded anyway.
      if (inherited !== 'Deny' || own === 'Deny' || cap(reason) === 'Audit') return undefined;
      return cap(reason) === 'Deny' ? inherited : own;
    },
    relaxes: false,
    addsChecks: (before: Value, after: Value) => (after === 'Deny' && before !== 'Deny' ? checked : null),
  } as const;
}

const described = {
  tolerance: {
    read(text, { reject }) {
      const ms = parseDurationMs(text) ?? 0;
      if (ms > toleranceMsMax) reject(`at most ${seconds(toleranceMsMax)}`);
      return ms;
    },
    show: seconds,
    priority: (ms) => -ms,
    limit(inherited, own, { spec, cap }) {
      const max = parseDurationMs(spec.toleranceMax ?? '');
      const longest = Math.max(inherited, max ?? 0);
      if (own <= longest) return undefined;
      const isBinding = max !== null || cap('PrematureTakeover') === 'Deny';
      return isBinding ? longest : own;
    },
    relaxes: true,
    addsChecks: (before, after) => (after < before ? 'early takeovers' : null),
    requires: null,
  },
  leaseDuration: {
    read(bounds, { reject }) {
      const min = parseDurationMs(bounds.min ?? '');
      const max = parseDurationMs(bounds.max ?? '');
      if ((min ?? 0) > (max ?? Infinity)) reject('min must not be longer than max');
      return { min, max };
    },
    show: showBounds,
    priority: unordered,
    limit(inherited, own, { cap }) {
      if (!hasDurationBounds(relaxedBounds(inherited, own))) return undefined;
      return cap('LeaseDurationOutOfBounds') === 'Deny' ? intersectBounds(inherited, own) : own;
    },
    leftToCheck: relaxedBounds,
    isImpossible: ({ min, max }) => (min ?? 0) > (max ?? Infinity),
    dropped: (inherited, own) =>
      (['min', 'max'] as const).flatMap((key) =>
        inherited[key] === undefined || own[key] !== undefined ? [] : `\`${key}: ${inherited[key]}\``,
      ),
    relaxes: false,
    addsChecks: noNewChecks,
    requires: {
      rules: {
        LeaseDurationOutOfBounds: {
          asks: (bounds) => (hasDurationBounds(bounds) ? [`its lease is ${showBounds(bounds)}`] : []),
        },
      },
      ofAnybody: same,
    },
  },
  candidates: {
    read: unlessEmpty(readCandidates),
    show: ({ usernames, holder, holderCondition }) =>
      [
        usernames === null ? 'anybody' : showAccounts(usernames),
        ...(holder === 'Any' ? [] : [`holder ${holder}`]),
        ...(holderCondition === null ? [] : [holderCondition.message]),
      ].join('; '),
    priority: unordered,
    limit(inherited, own, { cap }) {
      if (!hasCandidateLimits(relaxedCandidates(inherited, own))) return undefined;
      const holdsFully = cap('CandidateNotAllowed') === 'Deny' && cap('HolderMismatch') === 'Deny';
      return holdsFully ? intersectCandidates(inherited, own) : own;
    },
    leftToCheck: (inherited, own) => ({
      ...relaxedCandidates(inherited, own),
      holderCondition: inherited.holderCondition,
    }),
    isImpossible: ({ usernames }) => usernames?.length === 0,
    // `holder: Any` counts as unset, because it checks nothing.
    dropped: (inherited, own) =>
      (['serviceAccounts', 'holder', 'holderExpression'] as const)
        .filter((key) => (inherited[key] ?? 'Any') !== 'Any' && (own[key] ?? 'Any') === 'Any')
        .map((key) => `\`${key}\``),
    relaxes: false,
    addsChecks: (before, after) =>
      addsUnrecordedExpression(holderExpressionsOf(before), holderExpressionsOf(after)) ? 'conditions' : null,
    requires: {
      rules: {
        CandidateNotAllowed: {
          part: 'serviceAccounts',
          asks: ({ usernames }) =>
            usernames === null ? [] : [`its ServiceAccount is one of: ${showAccounts(usernames)}`],
        },
        HolderMismatch: {
          part: 'holder',
          asks: ({ holder, holderCondition }) => [
            ...(holder === 'PodName' ? ['its identity is the name of its pod'] : []),
            ...(holder === 'PodNamePrefix' ? ['its identity begins with the name of its pod'] : []),
            ...(holderCondition === null ? [] : ['candidates.holderExpression is true']),
          ],
        },
      },
      ofAnybody: ({ holderCondition }) => ({
        usernames: null,
        holder: 'Any' as const,
        holderCondition: holderCondition?.readsRequester === false ? holderCondition : null,
      }),
    },
  },
  deletion: { ...denyingField<FieldValues['deletion']>('LiveLockDeleted', 'deletions'), requires: null },
  staleRenewTime: {
    ...denyingField<FieldValues['staleRenewTime']>('StaleRenewTime', 'stale renew times'),
    requires: {
      rules: {
        StaleRenewTime: {
          asks: (action) =>
            action === 'Deny'
              ? ['it writes a new renew time, or only a new acquire time, that is at most its lease behind']
              : [],
        },
      },
      ofAnybody: same,
    },
  },
  exempt: {
    read: ({ users = [], groups = [] }) => ({ usernames: users, groups }),
    show: ({ usernames, groups }) => listed([...usernames, ...groups]),
    priority: unordered,
    limit: (inherited, _, { spec }) => (spec.exemptions === 'Allowed' ? undefined : inherited),
    dropped: (inherited, own) =>
      (['group', 'user'] as const).flatMap((kind) =>
        (inherited[`${kind}s`] ?? [])
          // An empty list drops them on purpose.
          .filter((name) => own[`${kind}s`]?.length !== 0 && own[`${kind}s`]?.includes(name) !== true)
          .map((name) => `the ${kind} ${quoteUntrustedText(name)}`),
      ),
    relaxes: true,
    addsChecks: (before, after) =>
      dropsAny(before.usernames, after.usernames) || dropsAny(before.groups, after.groups) ? 'users' : null,
    requires: null,
  },
  // The conditions of all policies apply together, so they neither conflict nor need a floor.
  conditions: {
    read: (conditions, { compile }) => conditions.map((each, index) => compile(each, index, 'expression')),
    show: (conditions) => listed(conditions.map(({ name }) => name)),
    priority: unordered,
    limit: unlimited,
    relaxes: false,
    addsChecks: (before, after) => (addsUnrecordedExpression(before, after) ? 'conditions' : null),
    requires: {
      rules: {
        ConditionNotMet: {
          asks: (conditions) => conditions.map(({ name }) => `the condition \`${name}\` is met`),
        },
      },
      ofAnybody: (conditions) => conditions.filter(({ readsRequester }) => readsRequester === false),
    },
  },
  inspectRenewals: {
    read: same,
    show: String,
    priority: Number,
    // No floor lets a LockPolicy turn this off, because a renewal that never reaches the webhook cannot even be recorded.
    limit: (inherited, own) => (inherited && !own ? inherited : undefined),
    relaxes: false,
    addsChecks: (before, after) => (after && !before ? inspectedRenewals : null),
    requires: null,
  },
  failurePolicy: {
    read: same,
    show: same,
    // A conflict must not fail closed.
    priority: (policy) => Number(policy === 'Ignore'),
    // `Fail` is kept only if the floor demands `Deny` for some rule, because failing closed cannot merely warn.
    limit(inherited, own, { stated }) {
      const isRelaxed = inherited === 'Fail' && own !== 'Fail';
      return isRelaxed && allViolationReasons.map(stated).includes('Deny') ? inherited : undefined;
    },
    relaxes: false,
    addsChecks: noNewChecks,
    // `Fail` rejects all candidates alike, and only while lockwarden is down.
    requires: null,
  },
  deadHolder: {
    read: unlessEmpty(({ action = 'Wait', container = null }) => ({ action, container })),
    show: ({ action, container }) => (container === null ? action : `${action}, container ${container}`),
    // A conflict must not release a lock early.
    priority: ({ action }) => -rankOf(action),
    // An early release lets the next candidate in before the lease has expired. So can a `container` that exits early.
    limit(inherited, own, { stated, kept }) {
      const releasesEarly = rankOf(own.action) >= rankOf('Release');
      if (!releasesEarly || kept('PrematureTakeover') !== 'Deny') return undefined;
      const mayRelease = stated('DeadHolderTakeover') !== 'Deny';
      const strongest = mayRelease && inherited.action !== 'ReleaseSilent' ? 'Release' : inherited.action;
      const action = rankOf(own.action) > rankOf(strongest) ? strongest : own.action;
      const container = mayRelease || own.container === null ? own.container : inherited.container;
      return action === own.action && container === own.container ? undefined : { action, container };
    },
    relaxes: false,
    addsChecks: noNewChecks,
    requires: null,
  },
  message: {
    read: oneLine,
    show: (text) => text || 'none',
    priority: unordered,
    limit: unlimited,
    relaxes: false,
    addsChecks: noNewChecks,
    requires: null,
  },
} satisfies Fields;

export const fields: Fields = described;

export const fieldNames = Object.keys(fields) as readonly FieldName[];

type Described = typeof described;

/** The fields that can allow a takeover which the stand-in would otherwise reject. */
export type RelaxingField = { [F in FieldName]: Described[F]['relaxes'] extends true ? F : never }[FieldName];

/** The rules that a field turns on. */
export type DescribedReason = {
  [F in SettingField]: Described[F] extends { requires: { rules: infer Rules } } ? keyof Rules : never;
}[SettingField];

/**
 * Collapses whitespace and control characters into single spaces. A policy's text becomes part of sentences in terminals and logs, and
 * YAML's `>` and `|` end it with a line break.
 */
export function oneLine(text: string): string {
  return text.replaceAll(/[\s\p{C}]+/gu, ' ').trim();
}

function readCandidates(
  { serviceAccounts, holder = 'Any', holderExpression: expression }: FieldSpecs['candidates'],
  reader: FieldReader,
): AllowedCandidates {
  const usernames = serviceAccounts?.map((account, index) => {
    const [name = '', namespace = reader.namespace] = account.split('/').toReversed();
    if (namespace === '')
      reader.reject('a ClusterLockPolicy needs `namespace/name`', 'serviceAccounts', index);
    return `system:serviceaccount:${namespace}:${name}`;
  });
  const name = 'holderExpression';
  const holderCondition = expression === undefined ? null : reader.compile({ name, expression }, name);
  return { usernames: usernames ?? null, holder, holderCondition };
}

function holderExpressionsOf({ holderCondition }: AllowedCandidates): readonly CompiledPolicyCondition[] {
  return holderCondition === null ? [] : [holderCondition];
}

function dropsAny(before: readonly string[], after: readonly string[]): boolean {
  return before.some((each) => !after.includes(each));
}

function showAccounts(usernames: readonly string[]): string {
  return listed(usernames.map((name) => name.replace('system:serviceaccount:', '').replace(':', '/')));
}

function showBounds({ min, max }: Settings['leaseDurationMs']): string {
  if (max === null) return min === null ? 'any' : `at least ${seconds(min)}`;
  return min === null ? `at most ${seconds(max)}` : `${seconds(min)} to ${seconds(max)}`;
}
