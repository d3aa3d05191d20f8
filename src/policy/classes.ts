/**
 * Works out, for each namespace, whether the API server sends renewals to the webhook and whether the webhook fails closed. A webhook
 * configuration selects namespaces, not single locks. So if the policy of one lock sets `inspectRenewals` or `failurePolicy: Fail`, that
 * setting applies to the lock's whole namespace.
 */
import { lockKinds, type LockKind } from '../core/lock.ts';
import {
  isExcludedOrOwnNamespace,
  isExcludedNamespace,
  nonElectionLeases,
  excludedNamespaces,
} from './built-in.ts';
import type { EffectivePolicy } from './effective.ts';
import { patternsWithTheirOverlaps } from './overlaps.ts';
import { placeholderNameForPattern } from './pattern.ts';
import type { Policy } from './policy.ts';
import type { PolicyStore } from './store.ts';

export interface NamespacesWithWebhookSettings extends Pick<EffectivePolicy, 'renewals' | 'failurePolicy'> {
  readonly namespaces: readonly string[];
}

/** The namespaces that deviate from the default webhook settings, under which renewals are not sent and the webhook fails open. */
export interface NamespacesByWebhookSettings {
  /** The namespaces for which the API server does not call the webhook at all, including lockwarden's own namespace. */
  readonly unguarded: readonly string[];
  readonly special: readonly NamespacesWithWebhookSettings[];
}

/**
 * Groups namespaces by the webhook settings (`inspectRenewals` and `failurePolicy`) that their policies require for the given kinds of
 * lock. The result is sorted, so that the same policies always give the same webhook configuration.
 */
export function groupNamespacesByWebhookSettings(
  store: PolicyStore,
  kinds: readonly LockKind[],
  ownNamespace: string,
): NamespacesByWebhookSettings {
  const known = byStore.get(store);
  const classes =
    known?.version === store.version ? known.classes : new Map<string, NamespacesByWebhookSettings>();
  byStore.set(store, { version: store.version, classes });
  return remembered(classes, `${ownNamespace} ${kinds.join()}`, () => classesOf(store, kinds, ownNamespace));
}

/**
 * Caches the grouping of namespaces by webhook settings, because the leading replica asks for it every second. Nothing is recomputed while
 * the policies are unchanged, and a change recomputes only the affected namespace.
 */
const byStore = new WeakMap<
  PolicyStore,
  { readonly version: number; readonly classes: Map<string, NamespacesByWebhookSettings> }
>();
const byPolicies = new WeakMap<readonly Policy[], Map<string, string>>();

function remembered<Value>(cache: Map<string, Value>, key: string, compute: () => Value): Value {
  const value = cache.get(key) ?? compute();
  cache.set(key, value);
  return value;
}

function classesOf(
  store: PolicyStore,
  kinds: readonly LockKind[],
  ownNamespace: string,
): NamespacesByWebhookSettings {
  const guarded = [...store.namespaces]
    .filter((name) => !isExcludedOrOwnNamespace(name, ownNamespace))
    .sort();
  const byClass = Object.groupBy(guarded, (namespace) => {
    const policies = store.policiesFor(namespace);
    if (!policies.some(({ spec }) => spec.inspectRenewals === true || spec.failurePolicy === 'Fail'))
      return 'skip Ignore';
    const classes = byPolicies.get(policies) ?? new Map<string, string>();
    byPolicies.set(policies, classes);
    return remembered(classes, kinds.join(), () => classOf(store, namespace, kinds));
  });
  const special: NamespacesWithWebhookSettings[] = [
    { renewals: 'inspect', failurePolicy: 'Fail', namespaces: byClass['inspect Fail'] ?? [] },
    { renewals: 'skip', failurePolicy: 'Fail', namespaces: byClass['skip Fail'] ?? [] },
    { renewals: 'inspect', failurePolicy: 'Ignore', namespaces: byClass['inspect Ignore'] ?? [] },
  ];
  // A namespace selector cannot match the prefix `openshift-`, so each such namespace is excluded by name. Until a new OpenShift namespace
  // is in that list, the API server calls the webhook for it, and the webhook allows every write.
  const system = new Set([...excludedNamespaces, ...[...store.namespaces].filter(isExcludedNamespace)]);
  return {
    unguarded: [...[...system].filter((name) => !isNamed(store, name, lockKinds)), ownNamespace].sort(),
    special: special.filter(({ namespaces }) => namespaces.length > 0),
  };
}

function classOf(store: PolicyStore, namespace: string, kinds: readonly LockKind[]): string {
  const policies = store
    .policiesFor(namespace)
    .filter(({ scope }) => scope.kinds.some((kind) => kinds.includes(kind)));
  const has = (pattern: string, field: 'renewals' | 'failurePolicy', value: string): boolean =>
    kinds.some(
      (kind) =>
        store.resolve({ kind, namespace, name: placeholderNameForPattern(pattern) })?.[field] === value,
    );
  const inspects = isOn(policies, 'inspectRenewals', (pattern) => has(pattern, 'renewals', 'inspect'));
  const fails = isOn(policies, 'failurePolicy', (pattern) => has(pattern, 'failurePolicy', 'Fail'));
  return `${inspects ? 'inspect' : 'skip'} ${fails ? 'Fail' : 'Ignore'}`;
}

/**
 * Whether `inspectRenewals` or `failurePolicy: Fail` applies to at least one possible lock name in a namespace. That is so if a policy
 * turns the option on for the name, and every overriding policy excludes the name or is overruled by a floor. If the name patterns overlap
 * in too many ways to check, the option counts as on, so that no team escapes a floor by adding patterns.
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
  const ofFloors = turningOff.some(({ ref }) => ref.kind === 'LockPolicy')
    ? policies.flatMap(({ spec }) => (spec.floor && spec.match?.names) ?? [])
    : [];
  const lists = [[...named], ofFloors, ...turningOff.map(({ spec }) => spec.match?.excludeNames ?? [])];
  // LIMIT: only this many overlaps of name patterns are checked, because each overlap is resolved against all policies. The check then adds
  // a sixteenth to the work that the quotas in limits.ts allow a namespace to cause.
  const limits = { overlaps: Math.min(256, 2_048 / policies.length), steps: 50_000 };
  const { patterns, leftOut } = patternsWithTheirOverlaps(lists, limits);
  return leftOut.length > 0 || patterns.some((pattern) => !named.has(pattern) && isOnFor(pattern));
}

/**
 * Whether a ClusterLockPolicy that covers Leases lists this namespace by its exact name. Only such a policy turns on protection in a
 * namespace that is excluded by default, like `kube-system`.
 */
export function isNamespaceNamedByLeasePolicy(store: PolicyStore, namespace: string): boolean {
  return isNamed(store, namespace, ['Lease']);
}

function isNamed(store: PolicyStore, namespace: string, kinds: readonly LockKind[]): boolean {
  const naming = store
    .policiesFor(namespace)
    .filter(({ spec }) => spec.match?.namespaces?.includes(namespace));
  return naming.some(({ scope }) => scope.kinds.some((kind) => kinds.includes(kind)));
}

/**
 * The well-known Leases that are not used for leader election, and that no policy selects by name. An item has only a `name` if no policy
 * selects that name in any namespace. If policies select the name, but not in the namespace where its program is usually installed, the
 * item has that `namespace` too.
 */
export function nonElectionLeasesWithoutPolicy(
  store: PolicyStore,
): readonly { namespace?: string; name: string }[] {
  const all = [...store.policies].flatMap(({ inForce }) => inForce ?? []);
  return nonElectionLeases.flatMap(({ namespace, name }) => {
    const namesIt = ({ scope }: Policy): boolean =>
      scope.kinds.includes('Lease') && (scope.nameRank(name) ?? 0) > 0;
    if (!all.some(namesIt)) return [{ name }];
    return store.policiesFor(namespace).some(namesIt) ? [] : [{ namespace, name }];
  });
}
