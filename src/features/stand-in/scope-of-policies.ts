/**
 * Derives from the lock policies which locks the stand-in covers, by namespace and name pattern, because the API server has nothing else to
 * tell locks apart. Where patterns cannot express the settings of each lock, milder ones apply: the stand-in must not reject a takeover
 * that the webhook would allow.
 */
import {
  isExcludedOrOwn,
  istioPreemptibleLocks,
  isExcludedNamespace,
  excludedNamespaces,
} from '../../policy/built-in.ts';
import type { EffectivePolicy } from '../../policy/effective.ts';
import { placeholderNameFor } from '../../policy/pattern.ts';
import type { Policy } from '../../policy/policy.ts';
import type { PolicyStore } from '../../policy/store.ts';
import { standInCoverageOf, groupPatterns, type SettingsForPattern } from './coverage.ts';
import { coverageAtFloor, fallsBelowFloor, isClusterPolicy } from './floors.ts';
import { policyAffectsStandIn, mildestPolicyOf } from './mildest-policy.ts';
import { sortedUnion, type StandInCoverage, type StandInScope } from './scope.ts';
import { fitScope } from './tables.ts';

/** The namespaces with built-in rules. They are listed even if the replica has not seen them. */
const builtInNamespaces = [...excludedNamespaces, istioPreemptibleLocks.namespace];

/** LIMIT: a placeholder for all namespaces that the replica has not seen yet. It is no valid name, so it collides with none. */
const unseenNamespace = '-';

interface KeyedCoverage {
  readonly coverage: StandInCoverage | null;
  /** The coverage as JSON, by which namespaces with equal ones are grouped. */
  readonly key: string;
  /**
   * A simpler coverage that ignores the patterns of LockPolicies but respects the floors, in case the exact one does not fit into the
   * admission policy.
   */
  readonly atFloor?: KeyedCoverage;
}

/**
 * Caches the coverage of each namespace by its policies. A namespace's array of policies is replaced on any change, so one tenant's change
 * recomputes no other namespace.
 */
const cache = new WeakMap<readonly Policy[], KeyedCoverage>();

type Coverages = (namespace: string) => KeyedCoverage;

/**
 * Returns a function that gives a namespace's coverage. Namespaces with equal policies share one result, because a change of a
 * ClusterLockPolicy concerns thousands of them.
 */
function coveragesIn(store: PolicyStore): Coverages {
  const byPolicies = new Map<string, KeyedCoverage>();
  return (namespace) => {
    const policies = store.policiesFor(namespace);
    const cached = cache.get(policies);
    if (cached !== undefined) return cached;
    const sorted = relevantOf(policies, namespace);
    const texts = sorted.map((each) =>
      isClusterPolicy(each)
        ? [each.ref.name, each.scope.namespaceRank(namespace, store.labelsOf(namespace))]
        : each.spec,
    );
    const named = store.standsFor(namespace) ?? namespace;
    const key =
      builtInNamespaces.includes(named) || isExcludedNamespace(named) ? namespace : JSON.stringify(texts);
    const entry = byPolicies.getOrInsertComputed(key, () => coverageWithFloors(store, namespace, sorted));
    cache.set(policies, entry);
    return entry;
  };
}

function keyed(wanted: StandInCoverage | null, namespace: string): KeyedCoverage {
  const istioPatterns = namespace === istioPreemptibleLocks.namespace ? [istioPreemptibleLocks.pattern] : [];
  const coverage = wanted && { ...wanted, excludeNames: sortedUnion([wanted.excludeNames, istioPatterns]) };
  return { coverage, key: JSON.stringify(coverage) };
}

/**
 * The policies that matter to the stand-in: ClusterLockPolicies first, and then by name. So any patterns that are dropped for having too
 * many intersections are a team's, and the same in every replica.
 */
function relevantOf(policies: readonly Policy[], namespace: string): readonly Policy[] {
  // In a namespace that is excluded by default, such as kube-system, even an empty policy turns protection on.
  const matters = (policy: Policy) => policyAffectsStandIn(policy) || isExcludedNamespace(namespace);
  return policies
    .filter((policy) => policy.scope.kinds.includes('Lease') && matters(policy))
    .sort(
      (a, b) => Number(isClusterPolicy(b)) - Number(isClusterPolicy(a)) || (a.ref.name < b.ref.name ? -1 : 1),
    );
}

function coverageWithFloors(
  store: PolicyStore,
  namespace: string,
  policies: readonly Policy[],
): KeyedCoverage {
  const settingsAmong = (among: readonly Policy[]): SettingsForPattern => {
    const shared = new Map<string, EffectivePolicy>();
    return (pattern) => {
      // The real locks are not known here.
      const lock = { kind: 'Lease', namespace, name: placeholderNameFor(pattern) } as const;
      const settings = store.resolveAmong(lock, among, shared)?.settings;
      return settings?.enforcement.PrematureTakeover === 'Deny' ? settings : undefined;
    };
  };
  const extremes = [[], mildestPolicyOf(policies)].map(settingsAmong);
  const groups = groupPatterns(policies, settingsAmong(policies));
  const exact = keyed(standInCoverageOf(groups, extremes), namespace);
  const atFloor = keyed(coverageAtFloor(policies, settingsAmong), namespace);
  if (atFloor.coverage === null) return exact;
  return fallsBelowFloor(exact.coverage, atFloor.coverage, policies) ? atFloor : { ...exact, atFloor };
}

/** Derives the stand-in's scope from the policies, and reduces it until it fits into one admission policy. */
export function standInScopeOf(store: PolicyStore, ownNamespace: string): StandInScope {
  const coverageIn = coveragesIn(store);
  const wanted = scopeOf(store, ownNamespace, coverageIn);
  const fitted = fitScope(wanted);
  const intact = new Set(fitted.classes.map(({ coverage }) => coverage));
  const cut = new Set(
    wanted.classes.flatMap(({ coverage, namespaces }) => (intact.has(coverage) ? [] : namespaces)),
  );
  const reducedIn = (namespace: string) => (cut.has(namespace) ? coverageIn(namespace).atFloor : undefined);
  if (![...cut].some((namespace) => reducedIn(namespace) !== undefined)) return fitted;
  return fitScope(scopeOf(store, ownNamespace, (namespace) => reducedIn(namespace) ?? coverageIn(namespace)));
}

function scopeOf(store: PolicyStore, ownNamespace: string, coverageIn: Coverages): StandInScope {
  const { coverage: others, key: otherKey } = coverageIn(unseenNamespace);
  const classes = new Map<string, { readonly coverage: StandInCoverage; readonly namespaces: string[] }>();
  const unguarded = new Set([ownNamespace]);
  for (const namespace of new Set([...builtInNamespaces, ...[...store.namespaces].sort()])) {
    if (namespace === ownNamespace) continue;
    const { coverage, key } = coverageIn(namespace);
    if (coverage === null) unguarded.add(namespace);
    else if (key !== otherKey || isExcludedNamespace(namespace))
      classes.getOrInsert(key, { coverage, namespaces: [] }).namespaces.push(namespace);
  }
  return {
    // If unlisted namespaces are not covered anyway, only lockwarden's own and those excluded by default stay listed.
    unguarded: [...unguarded].filter((name) => others !== null || isExcludedOrOwn(name, ownNamespace)).sort(),
    others,
    classes: [...classes].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, each]) => each),
    leftOut: [],
  };
}
