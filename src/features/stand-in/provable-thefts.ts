/**
 * Builds the match condition of the webhook that fails closed. It selects the takeovers that are provably early, as the stand-in would, so
 * that these fail if no replica answers in time (docs/development/decisions/0018-certain-thefts.md). The settings of each namespace are a
 * row in a table inside the condition (`theft-table.ts`). Pure.
 *
 * INVARIANT: the condition never fails, because that would reject the write even while lockwarden is healthy. So policies are only data in
 * it, and whatever a writer can make large has a limit.
 */
import { isDeepStrictEqual } from 'node:util';
import { serviceAccountOf } from '../../core/holder/identity.ts';
import {
  excludedNamespaces,
  isExcludedNamespace,
  openShiftNamespacePrefix,
  unenforcedLockNames,
} from '../../policy/built-in.ts';
import type { LockRef } from '../../core/lock.ts';
import { matchesPattern } from '../../policy/pattern.ts';
import { limitsNamespaces } from '../../policy/namespace-scope.ts';
import type { Policy } from '../../policy/policy.ts';
import type { PolicyStore } from '../../policy/store.ts';
import { all, celList, celString, not } from '../../webhook/registration/cel.ts';
import { oldLeaseCel } from '../../webhook/registration/lease-cel.ts';
import { isClusterSuspendedCel, isNamespaceSuspendedCel } from '../../webhook/registration/suspension.ts';
import type { ProvableThefts } from '../../webhook/registration/webhook-configuration.ts';
import { earlyTakeoverCel, mayBeEarlyTakeoverCel } from './expressions.ts';
import { isClusterPolicy } from './floors.ts';
import { policyAffectsStandIn } from './mildest-policy.ts';
import { sortedUnion, type StandInCoverage, type StandInScope, type StandInSettings } from './scope.ts';
import { hasLockNameCel, ordinaryWriterTerms } from './tables.ts';
import {
  charactersOf,
  isForbiddenCel,
  rowOf,
  settingsInTable,
  type TheftSettings,
  type TheftTable,
} from './theft-table.ts';

interface Installation {
  readonly ownNamespace: string;
  /** lockwarden's own user, or null if it is unknown. */
  readonly username: string | null;
  /** How far the clocks of the API servers differ at most. */
  readonly clockSkewMs: number;
}

/**
 * LIMIT: an expression may cost 1,000,000, of which the two calls of the authorizer take 700,000. A table of this size costs at most
 * 160,000, and the groups 100,000.
 * SOURCE: https://github.com/kubernetes/apiserver/blob/v0.36.3/pkg/apis/cel/config.go (PerCallLimit)
 */
const tableCharactersMax = 20_000;
export const holderCharactersMax = 512;
/**
 * The longest row that a team's policies may add.
 * LIMIT: no team may fill the table. This fits about 20 of the exemptions that `review` prints.
 */
const teamCharactersMax = 2_000;
/** LIMIT: the webhooks that fail open list these namespaces in their condition, which may have 100,000 characters. */
const leftOutCharactersMax = 50_000;

type Store = Pick<PolicyStore, 'policiesFor'>;

/**
 * Builds the match condition for provable thefts, and lists the namespaces that it leaves out. Null if no takeover is rejected outside the
 * system namespaces, or if the cluster's policies or that list are too large.
 */
export function provableTheftsOf(
  scope: StandInScope,
  store: Store,
  installation: Installation,
): ProvableThefts | null {
  const defaults = rowOf(scope.others);
  if (defaults === null || charactersOf(defaults) > tableCharactersMax) return null;
  const { rows, unlisted } = fillTable(scope, store, defaults);
  if (scope.others === null && rows.size === 0) return null;
  const { ownNamespace, clockSkewMs } = installation;
  const condition = all(
    earlyTakeoverCel((isEarly) =>
      isForbiddenCel(defaults, rows, (tolerance) => isEarly(`(${tolerance} + duration('${clockSkewMs}ms'))`)),
    ),
    not(hasLockNameCel(unenforcedLockNames)),
    `size(${oldLeaseCel.holder}) <= ${holderCharactersMax}`,
    ...ordinaryWriterTerms,
    // A selector lists these namespaces only once a replica has seen them.
    not(`request.namespace.startsWith(${celString(openShiftNamespacePrefix)})`),
    not(isClusterSuspendedCel(ownNamespace)),
    ...installedTerms(installation),
  );
  const ofSystem = scope.classes.flatMap(({ namespaces }) => namespaces.filter(isExcludedNamespace));
  const leftOut = sortedUnion([scope.unguarded, excludedNamespaces, ofSystem, unlisted]);
  if (celList(leftOut).length > leftOutCharactersMax) return null;
  const isSuspended = isNamespaceSuspendedCel(ownNamespace, 'request.namespace');
  const unlessSuspended = not(all(mayBeEarlyTakeoverCel, isSuspended));
  return {
    condition,
    unlessSuspended,
    leftOut,
    ...(scope.others && { defaults: `${defaults} ${clockSkewMs}` }),
  };
}

/** The settings that the condition has for a lock, unless its namespace is left out. */
export function theftSettingsFor(table: TheftTable, lock: LockRef): TheftSettings | null {
  const isSkipped =
    lock.kind !== 'Lease' ||
    isExcludedNamespace(lock.namespace) ||
    unenforcedLockNames.some((pattern) => matchesPattern(pattern, lock.name));
  return isSkipped ? null : settingsInTable(table, lock);
}

/**
 * Chooses the rows that fit into the table, and lists the namespaces that must be left out. The rows of administrators' policies come
 * first, and then the shortest. A namespace that is only stricter than the defaults comes last, because it keeps them if there is no room,
 * while any other is left out.
 */
function fillTable({ classes, others }: StandInScope, store: Store, defaults: string) {
  const wanted = classes
    .flatMap(({ coverage, namespaces }) => {
      const row = rowOf(coverage);
      if (row === defaults) return [];
      const characters = row === null ? tableCharactersMax : charactersOf(row);
      const isStricter = others !== null && rejectsAsMuch(coverage, others);
      return namespaces
        .filter((name) => !isExcludedNamespace(name))
        .map((name) => ({ name, row, characters, isStricter, rank: rankOf(store.policiesFor(name)) }));
    })
    .sort(
      (a, b) => Number(a.isStricter) - Number(b.isStricter) || a.rank - b.rank || a.characters - b.characters,
    );
  const rows = new Map<string, string[]>();
  const unlisted = [] as string[];
  let room = tableCharactersMax - charactersOf(defaults);
  for (const { name, row, characters, isStricter, rank } of wanted) {
    const sharing = rows.get(row ?? '');
    const needed = charactersOf(name) + (sharing ? 0 : characters);
    const isWithinTeamLimit = rank === 0 || characters <= teamCharactersMax;
    if (row !== null && needed <= room && isWithinTeamLimit) {
      rows.set(row, [...(sharing ?? []), name]);
      room -= needed;
    } else if (!isStricter) unlisted.push(name);
  }
  return { rows, unlisted };
}

/**
 * The priority of a namespace's row: 0 if only ClusterLockPolicies shape the row, 1 if one of them selects the namespace beside a team's
 * policy, and otherwise 2.
 */
function rankOf(policies: readonly Policy[]): number {
  const shaping = policies.filter(policyAffectsStandIn);
  if (shaping.every(isClusterPolicy)) return 0;
  return shaping.some(({ spec }) => limitsNamespaces(spec)) ? 1 : 2;
}

/**
 * The CEL terms that test whether lockwarden is still installed. Once lockwarden's namespace is deleted, its Role is gone, and the webhook
 * that is left behind selects nothing.
 */
function installedTerms({ ownNamespace, username }: Installation): readonly string[] {
  const account = serviceAccountOf({ username: username ?? '' });
  if (account === null) return [];
  const asked = `authorizer.serviceAccount(${celString(account.namespace)}, ${celString(account.name)})`;
  return [
    `${asked}.group('').resource('configmaps').namespace(${celString(ownNamespace)}).check('create').allowed()`,
  ];
}

/** Whether a namespace rejects every takeover that the defaults reject. False in doubt. */
function rejectsAsMuch(own: StandInCoverage, defaults: StandInCoverage): boolean {
  const settingsIn = (coverage: StandInCoverage) => [
    coverage,
    ...(coverage.overrides ?? []).map(({ settings }) => settings),
  ];
  return (
    (own.names === null || isDeepStrictEqual(own.names, defaults.names)) &&
    isSubset(own.excludeNames, defaults.excludeNames) &&
    settingsIn(own).every((each) => settingsIn(defaults).every((other) => isAsStrict(each, other)))
  );
}

function isAsStrict(a: StandInSettings, b: StandInSettings): boolean {
  return (
    a.toleranceMs <= b.toleranceMs &&
    isSubset(a.exempt.usernames, b.exempt.usernames) &&
    isSubset(a.exempt.groups, b.exempt.groups)
  );
}

function isSubset(part: readonly string[], whole: readonly string[]): boolean {
  return part.every((each) => whole.includes(each));
}
