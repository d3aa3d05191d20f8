/**
 * Derives the stand-in's scope from the policies, by namespace and name pattern, because the API server has nothing else to tell locks apart.
 * If policies disagree about a name, the milder settings apply: the stand-in must not refuse a takeover that lockwarden itself would allow.
 */
import type { Settings } from '../core/settings.ts';
import {
  isSystemNamespace,
  takesByPriority,
  isUnguardedNamespace,
  unguardedNamespaces,
} from '../policy/built-in.ts';
import { typicalName } from '../policy/pattern.ts';
import type { Policy } from '../policy/policy.ts';
import type { PolicyStore } from '../policy/store.ts';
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
}

/** A cache keyed by a namespace's policy array, which is replaced on any change. So one tenant's change recomputes no others. */
const cache = new WeakMap<readonly Policy[], KeyedCoverage>();

function cachedCoverageIn(store: PolicyStore, namespace: string): KeyedCoverage {
  const policies = store.policiesFor(namespace);
  const cached = cache.get(policies);
  if (cached !== undefined) return cached;
  const coverage = coverageIn(store, namespace);
  const entry = { coverage, key: JSON.stringify(coverage) };
  cache.set(policies, entry);
  return entry;
}

/** The scope that the policies in force ask for. */
export function standInScope(store: PolicyStore, ownNamespace: string): StandInScope {
  const { coverage: others, key: otherKey } = cachedCoverageIn(store, unseen);
  const classes = new Map<string, { readonly coverage: NamespaceSettings; readonly namespaces: string[] }>();
  const unguarded = new Set([ownNamespace]);
  for (const namespace of new Set([...builtIn, ...[...store.namespaces].sort()])) {
    if (namespace === ownNamespace) continue;
    const { coverage, key } = cachedCoverageIn(store, namespace);
    if (coverage === null) unguarded.add(namespace);
    else if (key !== otherKey || isUnguardedNamespace(namespace)) {
      const same = classes.get(key) ?? { coverage, namespaces: [] };
      same.namespaces.push(namespace);
      classes.set(key, same);
    }
  }
  return fitToSizeLimit({
    // If unlisted namespaces are not covered anyway, only lockwarden's own and the built-in exclusions stay listed.
    unguarded: [...unguarded]
      .filter((name) => others !== null || isSystemNamespace(name, ownNamespace))
      .sort(),
    others,
    classes: [...classes].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, each]) => each),
    leftOut: [],
  });
}

/** The coverage of the Leases of a namespace; null: the stand-in stands in for none of them. */
function coverageIn(store: PolicyStore, namespace: string): NamespaceSettings | null {
  const policies = store.policiesFor(namespace).filter(({ scope }) => scope.kinds.includes('Lease'));
  // The real locks are not known here, so a made-up name stands for each pattern.
  const settingsFor = (pattern: string): Settings | undefined =>
    store.effectiveFor({ kind: 'Lease', namespace, name: typicalName(pattern) })?.settings;
  const isGuarded = (pattern: string): boolean => refusesTakeovers(settingsFor(pattern));

  const matches = policies.map(({ spec }) => spec.match ?? {});
  const nameLists = matches
    .filter((match) => match.names ?? match.excludeNames)
    .map(({ names = ['*'] }) => names);
  const guarded = nameLists.filter((names) => names.every(isGuarded)).flat();
  if (!isGuarded('*') && guarded.length === 0) return null;
  const unguarded = nameLists.filter((names) => !names.every(isGuarded)).flat();
  const excluded = matches.flatMap(({ excludeNames = [] }) => excludeNames);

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

function refusesTakeovers(settings: Settings | undefined): settings is Settings {
  return settings?.enforcement.PrematureTakeover === 'Deny';
}
