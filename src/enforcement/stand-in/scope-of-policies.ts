/**
 * Derives the stand-in's scope from the policies, by namespace and name pattern, because the API server has nothing else to tell locks apart.
 * If policies disagree about a name, the milder settings apply: the stand-in must not refuse a takeover that lockwarden itself would allow.
 */
import type { Settings } from '../../core/settings.ts';
import {
  isSystemNamespace,
  takesByPriority,
  isUnguardedNamespace,
  unguardedNamespaces,
} from '../../policy/built-in.ts';
import { intersectPatterns, typicalName } from '../../policy/pattern.ts';
import { isWithin } from '../../policy/lint/names.ts';
import type { Policy } from '../../policy/policy.ts';
import type { PolicyStore } from '../../policy/store.ts';
import {
  coverageAtFloor,
  fallsBelow,
  hasRefusingFloor,
  isOfCluster,
  type NamespacePolicies,
} from './floors.ts';
import { settingsByName } from './overrides.ts';
import { union, type NamespaceSettings, type StandInScope } from './scope.ts';
import { fitToSizeLimit } from './tables.ts';

/** Namespaces with built-in rules. They are included even if they have not been seen yet. */
const builtIn = [...unguardedNamespaces, takesByPriority.namespace];

/** LIMIT: not a valid namespace name, so it can stand for all namespaces that have not been seen yet. */
const unseen = '-';

interface KeyedCoverage {
  readonly coverage: NamespaceSettings | null;
  readonly key: string;
  /** A smaller coverage that keeps the namespace's floors, for when this one does not fit. */
  readonly atFloor?: KeyedCoverage;
}

/** A cache keyed by a namespace's policy array, which is replaced on any change. So one tenant's change recomputes no others. */
const cache = new WeakMap<readonly Policy[], KeyedCoverage>();

function cachedCoverageIn(store: PolicyStore, namespace: string): KeyedCoverage {
  const policies = store.policiesFor(namespace);
  const cached = cache.get(policies);
  if (cached !== undefined) return cached;
  const entry = coverageWithFloors(store, namespace);
  cache.set(policies, entry);
  return entry;
}

function keyed(coverage: NamespaceSettings | null): KeyedCoverage {
  return { coverage, key: JSON.stringify(coverage) };
}

function coverageWithFloors(store: PolicyStore, namespace: string): KeyedCoverage {
  const policies = store.policiesFor(namespace).filter(({ scope }) => scope.kinds.includes('Lease'));
  const settingsFor: NamespacePolicies['settingsFor'] = (pattern, among) => {
    // The real locks are not known here, so a made-up name stands for each pattern.
    const lock = { kind: 'Lease', namespace, name: typicalName(pattern) } as const;
    return (among === policies ? store.effectiveFor(lock) : store.resolveAmong(lock, among))?.settings;
  };
  const exact = coverageIn({ policies, settingsFor }, namespace);
  if (policies.every(isOfCluster) || !policies.some(hasRefusingFloor)) return keyed(exact);
  const inherited = coverageIn({ policies: policies.filter(isOfCluster), settingsFor }, namespace);
  const atFloor = inherited && coverageAtFloor({ policies, settingsFor }, inherited);
  if (atFloor === null) return keyed(exact);
  return fallsBelow(exact, atFloor, policies) ? keyed(atFloor) : { ...keyed(exact), atFloor: keyed(atFloor) };
}

/** The scope that the policies in force ask for. */
export function standInScope(store: PolicyStore, ownNamespace: string): StandInScope {
  const wanted = scopeOf(store, ownNamespace, new Set());
  const fitted = fitToSizeLimit(wanted);
  const intact = new Set(fitted.classes.map(({ coverage }) => coverage));
  const reduced = wanted.classes
    .flatMap(({ coverage, namespaces }) => (intact.has(coverage) ? [] : namespaces))
    .filter((namespace) => cachedCoverageIn(store, namespace).atFloor !== undefined);
  return reduced.length === 0 ? fitted : fitToSizeLimit(scopeOf(store, ownNamespace, new Set(reduced)));
}

function scopeOf(store: PolicyStore, ownNamespace: string, reduced: ReadonlySet<string>): StandInScope {
  const { coverage: others, key: otherKey } = cachedCoverageIn(store, unseen);
  const classes = new Map<string, { readonly coverage: NamespaceSettings; readonly namespaces: string[] }>();
  const unguarded = new Set([ownNamespace]);
  for (const namespace of new Set([...builtIn, ...[...store.namespaces].sort()])) {
    if (namespace === ownNamespace) continue;
    const own = cachedCoverageIn(store, namespace);
    const { coverage, key } = reduced.has(namespace) ? (own.atFloor ?? own) : own;
    if (coverage === null) unguarded.add(namespace);
    else if (key !== otherKey || isUnguardedNamespace(namespace)) {
      const same = classes.get(key) ?? { coverage, namespaces: [] };
      same.namespaces.push(namespace);
      classes.set(key, same);
    }
  }
  return {
    // If unlisted namespaces are not covered anyway, only lockwarden's own and the built-in exclusions stay listed.
    unguarded: [...unguarded]
      .filter((name) => others !== null || isSystemNamespace(name, ownNamespace))
      .sort(),
    others,
    classes: [...classes].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, each]) => each),
    leftOut: [],
  };
}

/** The coverage of the Leases of a namespace; null: the stand-in stands in for none of them. */
function coverageIn(given: NamespacePolicies, namespace: string): NamespaceSettings | null {
  const { policies } = given;
  const settingsFor = (pattern: string): Settings | undefined => given.settingsFor(pattern, policies);
  const isGuarded = (pattern: string): boolean => refusesTakeovers(settingsFor(pattern));

  const matches = policies.map(({ spec }) => spec.match ?? {});
  const nameLists = matches
    .filter((match) => match.names ?? match.excludeNames)
    .map(({ names = ['*'] }) => names);
  const guarded = nameLists.filter((names) => names.every(isGuarded)).flat();
  if (!isGuarded('*') && guarded.length === 0) return null;
  const unguarded = nameLists.filter((names) => !names.every(isGuarded)).flat();
  const excluded = withOverlaps(matches.map(({ excludeNames = [] }) => excludeNames));

  // Names whose settings do not refuse takeovers are excluded, and do not affect the settings of the rest.
  const refusing = union([['*'], guarded, excluded]).flatMap((pattern) => {
    const settings = settingsFor(pattern);
    return refusesTakeovers(settings) ? { pattern, settings } : [];
  });
  return {
    names: isGuarded('*') ? null : guarded.sort(),
    excludeNames: union([
      unguarded,
      excluded.filter((name) => !isGuarded(name)),
      namespace === takesByPriority.namespace ? [takesByPriority.pattern] : [],
    ]),
    ...settingsByName(refusing),
  };
}

/** LIMIT: each policy can double the number of overlaps, and each overlap costs as much as a pattern. */
const overlapsMax = 64;

/** A name that several policies exclude may have milder settings than a name that only one of them excludes. */
function withOverlaps(lists: readonly (readonly string[])[]): readonly string[] {
  const earlier: string[] = [];
  let overlaps: readonly string[] = [];
  for (const list of lists) {
    if (overlaps.length === overlapsMax) break;
    const patterns = list.filter((pattern) => pattern.includes('*'));
    const added = [...earlier, ...overlaps].flatMap((a) =>
      patterns.flatMap((b) => {
        const both = intersectPatterns(a, b);
        return both === null || isWithin(a, b) || isWithin(b, a) ? [] : both;
      }),
    );
    overlaps = union([overlaps, added]).slice(0, overlapsMax);
    earlier.push(...patterns);
  }
  return [...lists.flat(), ...overlaps];
}

function refusesTakeovers(settings: Settings | undefined): settings is Settings {
  return settings?.enforcement.PrematureTakeover === 'Deny';
}
