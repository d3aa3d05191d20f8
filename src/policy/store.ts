/** The policies in force and the effective settings of locks. They are kept in memory, so that a decision never waits for them. */
import type { LockRef } from '../core/lock.ts';
import type { Enforcement } from '../core/reasons.ts';
import { defaultEnforcementFromLabels } from './built-in.ts';
import { PoliciesOfOneScope, type StoredPolicy } from './group.ts';
import type { Policy, UnvalidatedPolicy } from './policy.ts';
import type { PolicyRef } from './policy-ref.ts';
import type { EffectivePolicy } from './effective.ts';
import { resolveEffectivePolicy } from './resolve.ts';
import { namespaceNameLabel, type Labels } from './selector.ts';

export type { StoredPolicy };

/**
 * LIMIT: more than the remembered locks and the stand-in's patterns together, or each count of the locks would clear the cache. An entry
 * takes about 150 bytes, because locks with the same policies share one result.
 */
const resolvedMax = 150_000;
/**
 * LIMIT: room for all patterns of a namespace, in at most 20 MiB. A tenant's lock names can select any subset of its policies, and each subset has a result of its own. A result counts
 * as eight, and one more for each of its policies.
 */
const ownWeightMax = 40_000;

interface NamespaceCache {
  /** The policies that may cover the namespace's locks. */
  readonly policies: readonly Policy[];
  /** The settings resolved so far, by the lock's kind and name. */
  readonly resolved: Map<string, EffectivePolicy | null>;
  /** Results that the namespace's locks share, by the key of their inputs; null if it has no LockPolicies. */
  readonly own: Map<string, EffectivePolicy> | null;
  ownWeight: number;
}

export class PolicyStore {
  readonly #ownNamespace: string;
  readonly #unlabelled: Enforcement;
  readonly #inspectsAll: boolean;
  readonly #namespaces = new Map<string, Labels>();
  /** Cached by namespace, so that a change for one tenant does not invalidate ten thousand others. */
  readonly #caches = new Map<string, NamespaceCache>();
  #resolvedCount = 0;
  /** Results that the namespaces without LockPolicies share, by the key of their inputs. */
  readonly #shared = new Map<string, EffectivePolicy>();
  /** Policies by namespace, so that a change need not scan all of them. ClusterLockPolicies are under the empty string. */
  readonly #groups = new Map<string, PoliciesOfOneScope>();
  #version = 0;

  /**
   * @param unlabelled the default enforcement while lockwarden's namespace has no label that sets it
   * @param inspectsAll the value of `--inspect-renewals`
   */
  constructor(ownNamespace: string, unlabelled: Enforcement = 'Deny', inspectsAll = false) {
    this.#inspectsAll = inspectsAll;
    this.#unlabelled = unlabelled;
    this.#ownNamespace = ownNamespace;
  }

  /** A counter that grows with every change of a policy or a namespace. */
  get version(): number {
    return this.#version;
  }

  /** All policies, including invalid ones. */
  get policies(): Iterable<StoredPolicy> {
    return [...this.#groups.values()].flatMap(({ all }) => all);
  }

  /** The strictest enforcement, unless a policy sets another. */
  get enforcement(): Enforcement {
    return defaultEnforcementFromLabels(this.labelsOf(this.#ownNamespace), this.#unlabelled);
  }

  /** The names of all namespaces that have been seen or that contain policies. */
  get namespaces(): Iterable<string> {
    const withPolicies = [...this.#groups.keys()].filter((name) => name !== '');
    return new Set([...this.#namespaces.keys(), ...withPolicies]);
  }

  get(ref: PolicyRef): StoredPolicy | undefined {
    return this.#groups.get(ref.namespace)?.get(ref.name);
  }

  /** The LockPolicies of a namespace that are in force; the ClusterLockPolicies for the empty string. */
  inForceIn(namespace: string): readonly Policy[] {
    return this.#groups.get(namespace)?.inForce ?? [];
  }

  /** Adds or updates a policy. `ok`: this version is in force. */
  put(
    object: UnvalidatedPolicy,
  ): StoredPolicy & ({ readonly ok: true; readonly policy: Policy } | { readonly ok: false }) {
    const { namespace } = object.ref;
    const group = this.#groups.get(namespace) ?? new PoliciesOfOneScope(namespace !== '');
    this.#groups.set(namespace, group);
    const stored = group.put(object);
    this.#changed(namespace);
    const { inForce: policy, faults } = stored;
    return policy !== null && faults.length === 0
      ? { ...stored, ok: true, policy }
      : { ...stored, ok: false };
  }

  delete({ namespace, name }: PolicyRef): void {
    const group = this.#groups.get(namespace);
    if (group?.delete(name) !== true) return;
    if (group.all.length === 0) this.#groups.delete(namespace);
    this.#changed(namespace);
  }

  /** The limit that the namespace of a policy would exceed with it; null: none. */
  exceededWith(object: UnvalidatedPolicy): string | null {
    const { namespace } = object.ref;
    return (this.#groups.get(namespace) ?? new PoliciesOfOneScope(namespace !== '')).exceededWith(object);
  }

  /** Removes all policies of a kind whose CRD is gone. Returns them. */
  deleteAll(kind: PolicyRef['kind']): readonly PolicyRef[] {
    const refs = [...this.policies].map(({ ref }) => ref).filter((ref) => ref.kind === kind);
    for (const ref of refs) this.delete(ref);
    return refs;
  }

  putNamespace(name: string, labels: Labels): void {
    const before = this.#namespaces.get(name);
    this.#namespaces.set(name, labels);
    if (before === undefined || JSON.stringify(before) !== JSON.stringify(labels)) this.#changed(name);
  }

  hasNamespace(name: string): boolean {
    return this.#namespaces.has(name);
  }

  deleteNamespace(name: string): void {
    if (this.#namespaces.delete(name)) this.#changed(name);
  }

  /** The effective settings of a lock; null: it is excluded. */
  effectiveFor(lock: LockRef): EffectivePolicy | null {
    const key = `${lock.kind}/${lock.name}`;
    const known = this.#cacheOf(lock.namespace).resolved.get(key);
    if (known !== undefined) return known;
    const effective = this.resolve(lock);
    if (this.#resolvedCount >= resolvedMax) this.#forgetResults(this.#caches.values());
    this.#resolvedCount += 1;
    this.#cacheOf(lock.namespace).resolved.set(key, effective);
    return effective;
  }

  /** Like `effectiveFor`, for names that should not displace real locks from its cache. */
  resolve(lock: LockRef): EffectivePolicy | null {
    const cache = this.#cacheOf(lock.namespace);
    if (cache.ownWeight > ownWeightMax) this.#forgetResults([cache]);
    const size = cache.own?.size;
    const effective = this.resolveAmong(lock, cache.policies, cache.own ?? this.#shared);
    if (cache.own?.size !== size) cache.ownWeight += 8 + (effective?.policies.length ?? 0);
    return effective;
  }

  /** Resolves a lock as if the cluster's default were Deny. The result is not cached. */
  resolveEnforcing(lock: LockRef): EffectivePolicy | null {
    const [namespaceLabels, policies] = [this.labelsOf(lock.namespace), this.policiesFor(lock.namespace)];
    const [ownNamespace, inspectsAll] = [this.#ownNamespace, this.#inspectsAll];
    return resolveEffectivePolicy({
      lock,
      namespaceLabels,
      policies,
      ownNamespace,
      enforcement: 'Deny',
      inspectsAll,
    });
  }

  /** Resolves locks as if `policy` were in force, without changing the store. Locks that it does not cover give null. */
  resolverWith(policy: Policy): (lock: LockRef) => EffectivePolicy | null {
    const { namespace, name } = policy.ref;
    const shared = new Map<string, EffectivePolicy>();
    return (lock) => {
      if (policy.scope.lockRank(lock, this.labelsOf(lock.namespace)) === null) return null;
      const others = this.policiesFor(lock.namespace).filter(
        ({ ref }) => ref.name !== name || ref.namespace !== namespace,
      );
      const effective = this.resolveAmong(lock, [...others, policy], shared);
      return effective?.policies.includes(policy.ref) === true ? effective : null;
    };
  }

  /** Resolves a lock as if only `policies` were in force. */
  resolveAmong(
    lock: LockRef,
    policies: readonly Policy[],
    shared?: Map<string, EffectivePolicy>,
  ): EffectivePolicy | null {
    const namespaceLabels = this.labelsOf(lock.namespace);
    const [ownNamespace, enforcement, inspectsAll] = [
      this.#ownNamespace,
      this.enforcement,
      this.#inspectsAll,
    ];
    return resolveEffectivePolicy(
      { lock, namespaceLabels, policies, ownNamespace, enforcement, inspectsAll },
      shared,
    );
  }

  /** The policies that may cover locks of a namespace: the same array until one of them, or the namespace, has changed. */
  policiesFor(namespace: string): readonly Policy[] {
    return this.#cacheOf(namespace).policies;
  }

  #cacheOf(namespace: string): NamespaceCache {
    const known = this.#caches.get(namespace);
    if (known !== undefined) return known;
    const labels = this.labelsOf(namespace);
    const local = namespace === '' ? [] : this.inForceIn(namespace);
    const inForce = [...this.inForceIn(''), ...local];
    const policies = inForce.filter(({ scope }) => scope.namespaceRank(namespace, labels) !== null);
    const cache: NamespaceCache = {
      policies,
      resolved: new Map(),
      own: local.length === 0 ? null : new Map(),
      ownWeight: 0,
    };
    this.#caches.set(namespace, cache);
    return cache;
  }

  /** The labels of a namespace. The API server labels each one with its name, so that label is known before the namespace has been seen. */
  labelsOf(namespace: string): Labels {
    return this.#namespaces.get(namespace) ?? { [namespaceNameLabel]: namespace };
  }

  /** Drops the resolved settings. It keeps the lists of policies, because the leader's own caches depend on their identity. */
  #forgetResults(caches: Iterable<NamespaceCache>): void {
    for (const cache of caches) {
      this.#resolvedCount -= cache.resolved.size;
      cache.resolved.clear();
      cache.own?.clear();
      cache.ownWeight = 0;
    }
  }

  /** Invalidates the caches after a change in `namespace`. The empty string means a cluster-wide change. */
  #changed(namespace: string): void {
    this.#version += 1;
    // A label of lockwarden's own namespace sets the default enforcement for all namespaces.
    if (namespace === '' || namespace === this.#ownNamespace) this.#clearCaches();
    else {
      this.#resolvedCount -= this.#caches.get(namespace)?.resolved.size ?? 0;
      this.#caches.delete(namespace);
    }
  }

  #clearCaches(): void {
    this.#caches.clear();
    this.#shared.clear();
    this.#resolvedCount = 0;
  }
}
