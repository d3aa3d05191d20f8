/**
 * Narrows the `match` of a test suite's policies before they are created on a real cluster, so that they cover only the tests' locks.
 * `match` also decides which policy takes precedence, so a narrowed form is used only if each tested lock keeps the same policies in the
 * same order. These functions do no I/O.
 */
import type { LockRef } from '../../../core/lock.ts';
import type { ClusterLockPolicySpec } from '../../../policy/api.ts';
import { isExcludedNamespace } from '../../../policy/built-in.ts';
import { describePolicy } from '../../../policy/policy-ref.ts';
import { parsePolicy, type Policy } from '../../../policy/policy.ts';
import { resolveEffectivePolicy } from '../../../policy/resolve.ts';
import { namespaceNameLabel, type Labels } from '../../../policy/selector.ts';

export interface TestLocksAndClusterState {
  readonly locks: readonly LockRef[];
  /** The names of the namespaces that exist in the cluster before the test suite starts. */
  readonly existing: readonly string[];
  readonly labelsOf: (namespace: string) => Labels;
  /** The policies that exist in the cluster before the test suite starts. */
  readonly installed: readonly Policy[];
}

type Match = NonNullable<ClusterLockPolicySpec['match']>;
type Narrowing = (policy: Policy, surroundings: TestLocksAndClusterState) => Match;

/** Narrows a suite's policies to the tests' locks. They may still cover real locks, which the caller must check. */
export function narrowPoliciesToTestLocks(
  policies: readonly Policy[],
  surroundings: TestLocksAndClusterState,
): readonly Policy[] {
  const inNamespaces =
    narrowed(policies, toTestedNamespaces, surroundings) ??
    narrowed(policies, withoutOtherNamespaces, surroundings) ??
    policies;
  return narrowed(inNamespaces, toTestedNames, surroundings) ?? inNamespaces;
}

/**
 * Whether creating a policy would change how a lock is treated. Webhooks select whole namespaces, so `failurePolicy: Fail` and
 * `inspectRenewals` also affect locks that the policy does not cover. A policy's floor also affects a whole namespace if it overrides a
 * LockPolicy there that turned those settings off.
 */
export function policyAffectsLock(
  policy: Policy,
  lock: LockRef,
  surroundings: TestLocksAndClusterState,
): boolean {
  const { spec, scope } = policy;
  const { namespace } = lock;
  const turnsOff = ({ ref, spec: own }: Policy): boolean =>
    ref.namespace === namespace && (own.failurePolicy === 'Ignore' || own.inspectRenewals === false);
  const restores = spec.floor !== undefined && surroundings.installed.some(turnsOff);
  const changesCalls =
    (spec.failurePolicy === 'Fail' || spec.inspectRenewals === true || restores) &&
    !isExcludedNamespace(namespace);
  return changesCalls
    ? scope.namespaceRank(namespace, surroundings.labelsOf(namespace)) !== null
    : covers(policy, lock, surroundings);
}

function covers(policy: Policy, lock: LockRef, { labelsOf }: TestLocksAndClusterState): boolean {
  const request = { lock, namespaceLabels: labelsOf(lock.namespace), policies: [policy], ownNamespace: '' };
  return resolveEffectivePolicy(request)?.policies.length === 1;
}

export function namespacesMatchedByPolicy(
  { scope }: Policy,
  { existing, labelsOf }: TestLocksAndClusterState,
): readonly string[] {
  return existing.filter((name) => scope.namespaceRank(name, labelsOf(name)) !== null);
}

/**
 * Applies one way of narrowing `match` to all policies of a suite. Null if a narrowed policy is invalid because a list in it is too long,
 * or if the precedence of the policies would change for a tested lock.
 */
function narrowed(
  policies: readonly Policy[],
  narrowing: Narrowing,
  surroundings: TestLocksAndClusterState,
): readonly Policy[] | null {
  const result: Policy[] = [];
  for (const policy of policies) {
    const match = { ...policy.spec.match, ...narrowing(policy, surroundings) };
    const parsed = parsePolicy({ ...policy, spec: { ...policy.spec, match } });
    if (!parsed.ok) return null;
    result.push(parsed.policy);
  }
  const keepsOrder = (lock: LockRef): boolean =>
    orderOf(result, lock, surroundings) === orderOf(policies, lock, surroundings);
  return surroundings.locks.every(keepsOrder) ? result : null;
}

/**
 * Encodes the precedence of the policies that cover a lock as a string, for comparison before and after narrowing. Each policy's name is
 * followed by the number of less specific policies.
 */
function orderOf(policies: readonly Policy[], lock: LockRef, surroundings: TestLocksAndClusterState): string {
  const labels = surroundings.labelsOf(lock.namespace);
  const ranked = [...policies, ...surroundings.installed]
    .filter((policy) => covers(policy, lock, surroundings))
    .map(({ ref, scope }) => ({ name: describePolicy(ref), rank: scope.lockRank(lock, labels) ?? 0 }));
  return ranked.map(({ name, rank }) => `${name} ${ranked.filter((each) => each.rank < rank).length}`).join();
}

function toTestedNamespaces({ ref, spec }: Policy, { locks }: TestLocksAndClusterState): Match {
  if (ref.kind === 'LockPolicy') return {};
  const selector = spec.match?.namespaceSelector;
  const values = [...new Set(locks.map(({ namespace }) => namespace))];
  const tested = { key: namespaceNameLabel, operator: 'In' as const, values };
  return {
    namespaceSelector: { ...selector, matchExpressions: [...(selector?.matchExpressions ?? []), tested] },
  };
}

/**
 * Narrows a policy by adding the namespaces that the tests do not use to `excludeNamespaces`, which never changes the precedence of
 * policies. Short prefix patterns keep that list within its size limit in a cluster with thousands of namespaces.
 */
function withoutOtherNamespaces(policy: Policy, surroundings: TestLocksAndClusterState): Match {
  const tested = surroundings.locks.map(({ namespace }) => namespace);
  const others = namespacesMatchedByPolicy(policy, surroundings).filter((name) => !tested.includes(name));
  if (policy.ref.kind === 'LockPolicy' || others.length === 0) return {};
  const patterns = others.map((name) => widestPattern(name, tested));
  return { excludeNamespaces: [...new Set([...(policy.spec.match?.excludeNamespaces ?? []), ...patterns])] };
}

/**
 * The shortest prefix pattern, such as `ku*`, that matches the namespace `name` but none of the namespaces in `spared`; `name` itself if
 * there is no such pattern.
 */
function widestPattern(name: string, spared: readonly string[]): string {
  for (let length = 1; length <= name.length; length += 1) {
    const prefix = name.slice(0, length);
    if (!spared.some((each) => each.startsWith(prefix))) return `${prefix}*`;
  }
  return name;
}

function toTestedNames(policy: Policy, surroundings: TestLocksAndClusterState): Match {
  if (namespacesMatchedByPolicy(policy, surroundings).length === 0) return {};
  const names = surroundings.locks
    .filter((lock) => covers(policy, lock, surroundings))
    .map(({ name }) => name);
  // A policy that covers no tested lock gets a placeholder lock name, because the schema forbids an empty `match.names`.
  return { names: names.length === 0 ? ['locktest-none'] : [...new Set(names)] };
}
