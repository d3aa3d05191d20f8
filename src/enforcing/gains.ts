/**
 * Finds out whether a namespace's checks have *gained* something: whether they may now reject a write of which no record made before could
 * show that. Pure.
 */
import type { LockRef } from '../core/lock.ts';
import { nonElectionLeases } from '../policy/built-in.ts';
import { checksHashOf, shortHashOf } from '../policy/checks.ts';
import type { EffectivePolicy } from '../policy/effective.ts';
import { inspectedRenewals } from '../policy/fields.ts';
import { withOverlaps } from '../policy/overlaps.ts';
import { placeholderNameFor } from '../policy/pattern.ts';
import { describePolicy } from '../policy/policy-ref.ts';
import type { Policy } from '../policy/policy.ts';
import type { Labels } from '../policy/selector.ts';
import type { PolicyStore } from '../policy/store.ts';
import { checksAddedBy } from '../policy/values.ts';

/** What decides how a namespace's locks are checked, apart from the replicas' flags. */
export interface NamespaceChecks {
  readonly policies: readonly Policy[];
  readonly labels: Labels;
  /** Equal for namespaces whose policies have the same names, checks and ranks. */
  readonly hash: string;
}

export interface Gain {
  /** The policy that was created, edited, removed, or selected otherwise. Empty if that is not known. */
  readonly policy: string;
  /** What is checked in addition, such as `locks` or `renewals`. */
  readonly adds: string;
}

const policyHashes = new WeakMap<Policy, string>();

function hashOf(policy: Policy): string {
  return policyHashes.getOrInsertComputed(
    policy,
    ({ ref, spec }) => `${ref.kind} ${ref.name} ${checksHashOf(spec)}`,
  );
}

export function checksIn(store: PolicyStore, namespace: string): NamespaceChecks {
  const policies = store.policiesFor(namespace);
  const labels = store.labelsOf(namespace);
  const ranked = policies.map((each) => `${hashOf(each)} ${each.scope.namespaceRank(namespace, labels)}`);
  return { policies, labels, hash: shortHashOf(ranked.sort().join()) };
}

/** What a namespace's checks have gained by a change. Null if nothing. */
export function gainBetween(
  store: PolicyStore,
  namespace: string,
  before: NamespaceChecks,
  after: NamespaceChecks,
): Gain | null {
  if (before.hash === after.hash) return null;
  const changed = [...onlyIn(after, before), ...onlyIn(before, after)];
  const all = [...before.policies, ...after.policies];
  for (const { ref, scope, spec } of changed)
    for (const lock of exampleLocks(namespace, scope.kinds, spec.match?.names ?? ['*'], all)) {
      const under = ({ policies, labels }: NamespaceChecks) => store.resolveEnforcing(lock, policies, labels);
      const adds = addedChecks(under(before), under(after));
      if (adds !== null) return { policy: isOnePolicy(changed) ? describePolicy(ref) : '', adds };
    }
  return null;
}

function onlyIn({ policies }: NamespaceChecks, other: NamespaceChecks): readonly Policy[] {
  const others = new Set(other.policies.map(hashOf));
  return policies.filter((each) => !others.has(hashOf(each)));
}

function isOnePolicy(versions: readonly Policy[]): boolean {
  return new Set(versions.map(({ ref }) => describePolicy(ref))).size === 1;
}

/** Names what `now` may reject, but no record made under `then` could show. Null if there is nothing. */
function addedChecks(then: EffectivePolicy | null, now: EffectivePolicy | null): string | null {
  if (now === null) return null;
  if (then === null) return 'locks';
  const added = checksAddedBy(then, now);
  return added.includes(inspectedRenewals) ? inspectedRenewals : (added[0] ?? null);
}

/** LIMIT: far more than policies written by hand need. Patterns beyond it are tried without their overlaps. */
const overlapLimits = { overlaps: 256, steps: 50_000 };

/**
 * Makes up locks on which to try policies: one of each kind for each name pattern, each overlap of patterns, and each known Lease that is
 * no election.
 */
export function exampleLocks(
  namespace: string,
  kinds: readonly LockRef['kind'][],
  own: readonly string[],
  others: readonly Policy[],
): readonly LockRef[] {
  const theirs = others.flatMap(({ spec: { match } }) => [match?.names ?? [], match?.excludeNames ?? []]);
  const { patterns, leftOut } = withOverlaps([own, ...theirs], overlapLimits);
  const names = [...patterns, ...leftOut, ...nonElectionLeases.map(({ name }) => name)].map((each) =>
    placeholderNameFor(each),
  );
  return kinds.flatMap((kind) => names.map((name) => ({ kind, namespace, name })));
}
