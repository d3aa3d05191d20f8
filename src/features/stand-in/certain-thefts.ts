/**
 * Selects the takeovers that fail if no replica answers in time: those that the stand-in would reject under the cluster's default settings
 * (docs/development/decisions/0018-certain-thefts.md). Pure.
 *
 * INVARIANT: the condition never fails, because that would reject the write even while lockwarden is healthy. So it has no text of a team,
 * and whatever a writer can make large has a limit.
 */
import { isDeepStrictEqual } from 'node:util';
import { serviceAccountOf } from '../../core/holder/identity.ts';
import { isExcludedNamespace, openShiftNamespacePrefix, unenforcedLockNames } from '../../policy/built-in.ts';
import { all, celList, celString, not } from '../../webhook/registration/cel.ts';
import { oldLeaseCel } from '../../webhook/registration/lease-cel.ts';
import { isSuspendedCel } from '../../webhook/registration/suspension.ts';
import type { CertainThefts } from '../../webhook/registration/webhook-configuration.ts';
import { earlyTakeoverCel } from './expressions.ts';
import type { StandInCoverage, StandInScope, StandInSettings } from './scope.ts';
import { hasLockNameCel, ordinaryWriterTerms } from './tables.ts';

interface Installation {
  readonly ownNamespace: string;
  /** lockwarden's own user, or null if it is unknown. */
  readonly username: string | null;
  /** How far the clocks of the API servers differ at most. */
  readonly clockSkewMs: number;
}

/**
 * LIMIT: an expression may cost 1,000,000, of which the two calls of the authorizer take 700,000. With these limits, the name patterns cost
 * at most 130,000, and the groups 100,000.
 * SOURCE: https://github.com/kubernetes/apiserver/blob/v0.36.3/pkg/apis/cel/config.go (PerCallLimit)
 */
const settingsCharactersMax = 20_000;
const groupComparisonsMax = 100_000;
const holderCharactersMax = 512;
/** LIMIT: each override nests the expression deeper, which CEL's parser allows only so far. */
const overridesMax = 24;
/** LIMIT: the webhooks that fail open list these namespaces in their condition, which may have 100,000 characters. */
const leftOutCharactersMax = 50_000;

/** Null if the cluster's default settings reject no takeover, or the policies are too large. */
export function certainTheftsOf(scope: StandInScope, installation: Installation): CertainThefts | null {
  const { others: defaults, unguarded, classes } = scope;
  if (defaults === null || (defaults.overrides?.length ?? 0) > overridesMax) return null;
  if (isForbiddenCel(defaults, () => '').length > settingsCharactersMax) return null;
  const { ownNamespace, clockSkewMs } = installation;
  const condition = all(
    earlyTakeoverCel((isEarly) => isForbiddenCel(defaults, (ms) => isEarly(ms + clockSkewMs))),
    `size(${oldLeaseCel.holder}) <= ${holderCharactersMax}`,
    ...ordinaryWriterTerms,
    // A selector lists these namespaces only once a replica has seen them.
    not(`request.namespace.startsWith(${celString(openShiftNamespacePrefix)})`),
    not(isSuspendedCel(ownNamespace)),
    ...installedTerms(installation),
  );
  const deviating = classes.flatMap(({ coverage, namespaces }) =>
    rejectsAsMuch(coverage, defaults) ? namespaces.filter(isExcludedNamespace) : namespaces,
  );
  const leftOut = [...unguarded, ...deviating].sort();
  return celList(leftOut).length > leftOutCharactersMax ? null : { condition, leftOut };
}

function isForbiddenCel(coverage: StandInCoverage, isEarly: (toleranceMs: number) => string): string {
  const { names, excludeNames, overrides = [] } = coverage;
  const under = ({ toleranceMs, exempt }: StandInSettings): string =>
    all(isEarly(toleranceMs), ...notExemptTerms(exempt));
  const byName = overrides.map((each) => `${hasLockNameCel(each.names)} ? (${under(each.settings)}) : `);
  return all(
    `${byName.join('')}(${under(coverage)})`,
    not(hasLockNameCel([...unenforcedLockNames, ...excludeNames])),
    ...(names === null ? [] : [hasLockNameCel(names)]),
  );
}

function notExemptTerms({ usernames, groups }: StandInSettings['exempt']): readonly string[] {
  const own = 'request.userInfo.?groups.orValue([])';
  const ofUser = [not(`request.userInfo.?username.orValue('') in ${celList(usernames)}`)];
  const ofGroups = [
    `size(${own}) * ${groups.length} <= ${groupComparisonsMax}`,
    not(`${celList(groups)}.exists(group, group in ${own})`),
  ];
  return [...(usernames.length > 0 ? ofUser : []), ...(groups.length > 0 ? ofGroups : [])];
}

/** Once lockwarden's namespace is deleted, its Role is gone, and the webhook that is left behind selects nothing. */
function installedTerms({ ownNamespace, username }: Installation): readonly string[] {
  const account = serviceAccountOf({ username: username ?? '', groups: [], pod: null });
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
