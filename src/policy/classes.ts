/**
 * Works out, for each namespace, whether the API server sends renewals to the webhook and whether the webhook fails closed. A webhook
 * configuration selects namespaces, not single locks. So if the policy of one lock sets `inspectRenewals` or `failurePolicy: Fail`, that
 * setting applies to the lock's whole namespace.
 */
import { lockKinds, type LockKind } from '../core/lock.ts';
import { isExcludedOrOwn, isExcludedNamespace, nonElectionLeases, excludedNamespaces } from './built-in.ts';
import type { EffectivePolicy } from './effective.ts';
import { withOverlaps } from './overlaps.ts';
import { placeholderNameFor } from './pattern.ts';
import type { Policy } from './policy.ts';
import type { PolicyStore } from './store.ts';

/** The namespaces that the webhook configuration treats alike. */
export interface NamespaceClass extends Pick<EffectivePolicy, 'renewals' | 'failurePolicy'> {
  readonly namespaces: readonly string[];
}

/** The namespaces that deviate from the default, under which the webhook fails open, and gets renewals only with `--inspect-renewals`. */
export interface NamespaceClasses {
  /** The namespaces for which the API server does not call the webhook at all. They include lockwarden's own. */
  readonly unguarded: readonly string[];
  readonly special: readonly NamespaceClass[];
}

/**
 * Groups the namespaces by what their policies ask of the webhook. The result is sorted, so that the same policies always give the same
 * webhook configuration.
 */
export function classifyNamespaces(
  store: PolicyStore,
  kinds: readonly LockKind[],
  ownNamespace: string,
): NamespaceClasses {
  const known = byStore.get(store);
  const classes = known?.version === store.version ? known.classes : new Map<string, NamespaceClasses>();
  byStore.set(store, { version: store.version, classes });
  return classes.getOrInsertComputed(`${ownNamespace} ${kinds.join()}`, () =>
    classesOf(store, kinds, ownNamespace),
  );
}

/**
 * Caches the classes of each store, because the leading replica asks every second. A change of a LockPolicy recomputes only its
 * namespace.
 */
const byStore = new WeakMap<
  PolicyStore,
  { readonly version: number; readonly classes: Map<string, NamespaceClasses> }
>();
/** The store returns the same list for a namespace until one of its policies changes. */
const byPolicies = new WeakMap<readonly Policy[], Map<string, Treatment>>();

/** What the policies of one namespace ask of the webhook. */
type Treatment = Omit<NamespaceClass, 'namespaces'>;

const defaultTreatment: Treatment = { renewals: 'skip', failurePolicy: 'Ignore' };
/** All other treatments, in the order of their webhooks in the configuration. */
const specialTreatments: readonly Treatment[] = [
  { renewals: 'inspect', failurePolicy: 'Fail' },
  { renewals: 'skip', failurePolicy: 'Fail' },
  { renewals: 'inspect', failurePolicy: 'Ignore' },
];

function classesOf(store: PolicyStore, kinds: readonly LockKind[], ownNamespace: string): NamespaceClasses {
  const guarded = [...store.namespaces].filter((name) => !isExcludedOrOwn(name, ownNamespace)).sort();
  const byTreatment = Map.groupBy(guarded, (namespace) => {
    const policies = store.policiesFor(namespace);
    const mayBeSpecial = policies.some(
      ({ spec }) => spec.inspectRenewals === true || spec.failurePolicy === 'Fail',
    );
    if (!mayBeSpecial) return defaultTreatment;
    const treatments = byPolicies.getOrInsertComputed(policies, () => new Map<string, Treatment>());
    return treatments.getOrInsertComputed(kinds.join(), () => treatmentOf(store, namespace, kinds));
  });
  const special = specialTreatments.map((each) => ({ ...each, namespaces: byTreatment.get(each) ?? [] }));
  // A selector cannot match the prefix `openshift-`, so each such namespace is excluded by name. Until a new one is listed, the API server
  // calls the webhook for it, which allows every write.
  const system = new Set([...excludedNamespaces, ...[...store.namespaces].filter(isExcludedNamespace)]);
  return {
    unguarded: [
      ...[...system].filter((name) => !isNamespaceListedFor(store, name, lockKinds)),
      ownNamespace,
    ].sort(),
    special: special.filter(({ namespaces }) => namespaces.length > 0),
  };
}

/** Returns one of the constant treatments, so that namespaces can be grouped by it. */
function treatmentOf(store: PolicyStore, namespace: string, kinds: readonly LockKind[]): Treatment {
  const policies = store
    .policiesFor(namespace)
    .filter(({ scope }) => scope.kinds.some((kind) => kinds.includes(kind)));
  const has = (pattern: string, field: 'renewals' | 'failurePolicy', value: string): boolean =>
    kinds.some(
      (kind) => store.resolve({ kind, namespace, name: placeholderNameFor(pattern) })?.[field] === value,
    );
  const inspects =
    store.inspectsAll || isOn(policies, 'inspectRenewals', (pattern) => has(pattern, 'renewals', 'inspect'));
  const fails = isOn(policies, 'failurePolicy', (pattern) => has(pattern, 'failurePolicy', 'Fail'));
  const renewals = inspects ? 'inspect' : 'skip';
  const failurePolicy = fails ? 'Fail' : 'Ignore';
  const special = specialTreatments.find(
    (each) => each.renewals === renewals && each.failurePolicy === failurePolicy,
  );
  return special ?? defaultTreatment;
}

/**
 * Whether the option applies to at least one possible lock name in a namespace: a policy turns it on for the name, and every overriding
 * policy excludes the name or is overruled by a floor. If the patterns overlap in too many ways to check, the option counts as on, so that
 * no team escapes a floor by adding patterns.
 */
function isOn(
  policies: readonly Policy[],
  option: 'inspectRenewals' | 'failurePolicy',
  isOnFor: (pattern: string) => boolean,
): boolean {
  const turningOn = policies.filter(({ spec }) => spec[option] === true || spec[option] === 'Fail');
  const turningOff = policies.filter(({ spec }) => spec[option] === false || spec[option] === 'Ignore');
  const named = new Set(turningOn.flatMap(({ spec }) => spec.match?.names ?? '*'));
  if (named.size === 0) return false;
  if ([...named].some(isOnFor)) return true;
  // The option is off for these patterns in general, but may be on where they overlap a floor's names or an overriding policy's exclusions.
  const ofFloors = turningOff.some(({ ref }) => ref.kind === 'LockPolicy')
    ? policies.flatMap(({ spec }) => (spec.floor && spec.match?.names) ?? [])
    : [];
  const lists = [[...named], ofFloors, ...turningOff.map(({ spec }) => spec.match?.excludeNames ?? [])];
  // LIMIT: each overlap is resolved against all policies. This adds a sixteenth to the work that the quotas in limits.ts allow a namespace
  // to cause.
  const limits = { overlaps: Math.min(256, 2_048 / policies.length), steps: 50_000 };
  const { patterns, leftOut } = withOverlaps(lists, limits);
  return leftOut.length > 0 || patterns.some((pattern) => !named.has(pattern) && isOnFor(pattern));
}

/**
 * Whether a ClusterLockPolicy for one of these kinds lists the namespace by its exact name. Only that turns on protection in a namespace
 * that is excluded by default, like `kube-system`.
 */
export function isNamespaceListedFor(
  store: PolicyStore,
  namespace: string,
  kinds: readonly LockKind[],
): boolean {
  const naming = store
    .policiesFor(namespace)
    .filter(({ spec }) => spec.match?.namespaces?.includes(namespace));
  return naming.some(({ scope }) => scope.kinds.some((kind) => kinds.includes(kind)));
}

/**
 * The Leases that elect nobody, and that no policy selects by name. An item has only a `name` if no policy selects it in any namespace. If
 * policies select it, but not where its program is usually installed, the item has that `namespace` too.
 */
export function ignoredLeases(store: PolicyStore): readonly { namespace?: string; name: string }[] {
  const all = [...store.policies].flatMap(({ inForce }) => inForce ?? []);
  return nonElectionLeases.flatMap(({ namespace, name }) => {
    const namesIt = ({ scope }: Policy): boolean =>
      scope.kinds.includes('Lease') && (scope.nameRank(name) ?? 0) > 0;
    if (!all.some(namesIt)) return [{ name }];
    return store.policiesFor(namespace).some(namesIt) ? [] : [{ namespace, name }];
  });
}
