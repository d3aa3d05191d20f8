/**
 * Derives the stand-in's scope from the policies, by namespace and name pattern, because the API server has nothing else to tell locks apart.
 * If policies disagree about a name, the milder terms apply: the stand-in must not refuse a takeover that lockwarden itself would allow.
 */
import type { Reason } from '../core/reasons.ts';
import type { Settings } from '../core/settings.ts';
import { isSystemNamespace, takesByPriority, unguardedNamespaces } from '../policy/built-in.ts';
import { typicalName } from '../policy/pattern.ts';
import type { Policy } from '../policy/policy.ts';
import type { PolicyStore } from '../policy/store.ts';
import type { StandInScope, Terms } from './scope.ts';
import { fitToSizeLimit } from './tables.ts';

/** Namespaces with built-in rules. They are included even if they have not been seen yet. */
const builtIn = [...unguardedNamespaces, takesByPriority.namespace];

/** LIMIT: not a valid namespace name, so it can stand for all namespaces that have not been seen yet. */
const unseen = '-';

interface KeyedTerms {
  readonly terms: Terms | null;
  readonly key: string;
}

/** A cache keyed by a namespace's policy array, which is replaced on any change. So one tenant's change recomputes no others. */
const cache = new WeakMap<readonly Policy[], KeyedTerms>();

function cachedTermsIn(store: PolicyStore, namespace: string): KeyedTerms {
  const policies = store.policiesFor(namespace);
  const cached = cache.get(policies);
  if (cached !== undefined) return cached;
  const terms = termsIn(store, namespace);
  const entry = { terms, key: JSON.stringify(terms) };
  cache.set(policies, entry);
  return entry;
}

/** The scope that the policies in force ask for. */
export function standInScope(store: PolicyStore, ownNamespace: string): StandInScope {
  const { terms: others, key: otherKey } = cachedTermsIn(store, unseen);
  const classes = new Map<string, { readonly terms: Terms; readonly namespaces: string[] }>();
  const unguarded = new Set([ownNamespace]);
  for (const namespace of new Set([...builtIn, ...[...store.namespaces].sort()])) {
    if (namespace === ownNamespace) continue;
    const { terms, key } = cachedTermsIn(store, namespace);
    if (terms === null) unguarded.add(namespace);
    else if (key !== otherKey || unguardedNamespaces.includes(namespace)) {
      const same = classes.get(key) ?? { terms, namespaces: [] };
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

/** Terms for the Leases of a namespace; null: the stand-in stands in for none of them. */
function termsIn(store: PolicyStore, namespace: string): Terms | null {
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

  // Names whose settings do not refuse takeovers are excluded, and do not affect the terms of the rest.
  const refusing = ['*', ...guarded, ...excluded].map(settingsFor).filter(refusesTakeovers);
  const denied = (...rules: readonly Reason[]): boolean =>
    refusing.every((each) => rules.every((rule) => each.enforcement[rule] === 'Deny'));
  return {
    toleranceMs: Math.max(...refusing.map((each) => each.toleranceMs)),
    names: isGuarded('*') ? null : guarded.sort(),
    excludeNames: union([
      unguarded,
      excluded.filter((name) => !isGuarded(name)),
      namespace === takesByPriority.namespace ? [takesByPriority.pattern] : [],
    ]),
    exempt: {
      usernames: union(refusing.map((each) => each.exempt.usernames)),
      groups: union(refusing.map((each) => each.exempt.groups)),
    },
    shortening: denied('ForeignRelease'),
    stamps: denied('StrippedTiming', 'EvidenceTampered'),
  };
}

function refusesTakeovers(settings: Settings | undefined): settings is Settings {
  return settings?.enforcement.PrematureTakeover === 'Deny';
}

function union(lists: readonly (readonly string[])[]): readonly string[] {
  return [...new Set(lists.flat())].sort();
}
