/**
 * The policies in force and the effective settings of locks. They are kept in memory, so that a decision never waits for them.
 *
 * If a policy becomes invalid, its last valid version stays in force: a bad edit must not remove protection. A policy that was never
 * valid has no effect.
 */
import type { LockRef } from '../core/lock.ts';
import type { Enforcement } from '../core/reasons.ts';
import { labelledEnforcement } from './built-in.ts';
import { parsePolicy, type Fault, type ParsedPolicy, type Policy, type PolicyObject } from './policy.ts';
import { describePolicy, type PolicyRef } from './policy-ref.ts';
import type { Effective } from './effective.ts';
import { resolve } from './resolve.ts';
import { nameLabel, type Labels } from './selector.ts';

export interface StoredPolicy {
  readonly ref: PolicyRef;
  /** The latest generation seen. */
  readonly generation: number;
  /** The last valid version; null: the policy was never valid. */
  readonly inForce: Policy | null;
  /** The faults of the latest generation. */
  readonly faults: readonly Fault[];
}

/**
 * LIMIT: the same as the number of remembered locks. An entry takes about 150 bytes, because locks with the same policies share one result.
 * At the limit the cache is cleared, and locks are resolved again on demand.
 */
const resolvedMax = 100_000;

interface NamespaceCache {
  /** The policies that may cover its locks. */
  readonly policies: readonly Policy[];
  /** The settings resolved so far, by the lock's kind and name. */
  readonly resolved: Map<string, Effective | null>;
}

export class PolicyStore {
  readonly #ownNamespace: string;
  readonly #policies = new Map<string, StoredPolicy>();
  readonly #namespaces = new Map<string, Labels>();
  /** Cached by namespace, so that a change for one tenant does not invalidate ten thousand others. */
  readonly #caches = new Map<string, NamespaceCache>();
  #resolvedCount = 0;
  /** Results that locks share, by the key of their inputs. */
  readonly #shared = new Map<string, Effective>();
  /** Policies by namespace, so that a change need not scan all of them. ClusterLockPolicies are under the empty string. */
  readonly #inForce = new Map<string, Map<string, Policy>>();
  #version = 0;

  constructor(ownNamespace: string) {
    this.#ownNamespace = ownNamespace;
  }

  /** Grows with every change. */
  get version(): number {
    return this.#version;
  }

  /** All policies, including invalid ones. */
  get policies(): Iterable<StoredPolicy> {
    return this.#policies.values();
  }

  /** The strictest enforcement, unless a policy sets another. */
  get enforcement(): Enforcement {
    return labelledEnforcement(this.labelsOf(this.#ownNamespace));
  }

  /** The names of all namespaces that have been seen or that contain policies. */
  get namespaces(): Iterable<string> {
    const withPolicies = [...this.#inForce.keys()].filter((name) => name !== '');
    return new Set([...this.#namespaces.keys(), ...withPolicies]);
  }

  /** Adds or updates a policy, and returns the result of parsing it. */
  put(object: PolicyObject): ParsedPolicy {
    const parsed = parsePolicy(object);
    const key = describePolicy(object.ref);
    const inForce = parsed.ok ? parsed.policy : (this.#policies.get(key)?.inForce ?? null);
    const faults = parsed.ok ? [] : parsed.faults;
    this.#policies.set(key, { ref: object.ref, generation: object.generation, inForce, faults });
    if (inForce !== null) this.#groupOf(object.ref.namespace).set(key, inForce);
    this.#changed(object.ref.namespace);
    return parsed;
  }

  delete(ref: PolicyRef): void {
    const key = describePolicy(ref);
    if (!this.#policies.delete(key)) return;
    const group = this.#groupOf(ref.namespace);
    group.delete(key);
    if (group.size === 0) this.#inForce.delete(ref.namespace);
    this.#changed(ref.namespace);
  }

  /** Removes all policies of a kind whose CRD is gone. Returns them. */
  deleteAll(kind: PolicyRef['kind']): readonly PolicyRef[] {
    const refs = [...this.#policies.values()].map(({ ref }) => ref).filter((ref) => ref.kind === kind);
    for (const ref of refs) this.delete(ref);
    return refs;
  }

  putNamespace(name: string, labels: Labels): void {
    const before = this.#namespaces.get(name);
    this.#namespaces.set(name, labels);
    if (before === undefined || JSON.stringify(before) !== JSON.stringify(labels)) this.#changed(name);
  }

  deleteNamespace(name: string): void {
    if (this.#namespaces.delete(name)) this.#changed(name);
  }

  /** The settings of a lock; null: it is not judged. */
  effectiveFor(lock: LockRef): Effective | null {
    const key = `${lock.kind}/${lock.name}`;
    const known = this.#cacheOf(lock.namespace).resolved.get(key);
    if (known !== undefined) return known;
    const effective = this.resolve(lock);
    if (this.#resolvedCount >= resolvedMax) this.#clearCaches();
    this.#resolvedCount += 1;
    this.#cacheOf(lock.namespace).resolved.set(key, effective);
    return effective;
  }

  /** Like `effectiveFor`, for names that should not displace real locks from its cache. */
  resolve(lock: LockRef): Effective | null {
    const request = {
      lock,
      namespaceLabels: this.labelsOf(lock.namespace),
      policies: this.policiesFor(lock.namespace),
      ownNamespace: this.#ownNamespace,
      enforcement: this.enforcement,
    };
    return resolve(request, this.#shared);
  }

  /** The policies that may cover locks of a namespace: the same array until one of them, or the namespace, has changed. */
  policiesFor(namespace: string): readonly Policy[] {
    return this.#cacheOf(namespace).policies;
  }

  #cacheOf(namespace: string): NamespaceCache {
    const known = this.#caches.get(namespace);
    if (known !== undefined) return known;
    const labels = this.labelsOf(namespace);
    const inForce = [...this.#groupOf('').values(), ...(this.#inForce.get(namespace)?.values() ?? [])];
    const policies = inForce.filter(({ scope }) => scope.namespaceRank(namespace, labels) !== null);
    const cache = { policies, resolved: new Map<string, Effective | null>() };
    this.#caches.set(namespace, cache);
    return cache;
  }

  /** The API server labels each namespace with its name, so that label is known before the namespace has been seen. */
  labelsOf(namespace: string): Labels {
    return this.#namespaces.get(namespace) ?? { [nameLabel]: namespace };
  }

  #groupOf(namespace: string): Map<string, Policy> {
    const group = this.#inForce.get(namespace) ?? new Map<string, Policy>();
    this.#inForce.set(namespace, group);
    return group;
  }

  /** Invalidates the caches after a change in `namespace`. The empty string means a cluster-wide change. */
  #changed(namespace: string): void {
    this.#version += 1;
    // The keys contain the names of policies but not their content, so any entry may be stale.
    this.#shared.clear();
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
