/** Finds the policies that match no lock. That is no error, because the lock may not exist yet, but it is often a typo. Pure. */
import { describeLock, type LockRef } from '../../../core/lock.ts';
import type { Policy } from '../../../policy/policy.ts';
import { describePolicy } from '../../../policy/policy-ref.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import { nearestName } from '../../../text/input/nearest.ts';
import type { ClusterSnapshot } from '../snapshot/snapshot.ts';
import { realPoliciesIn } from '../snapshot/loaded-policies.ts';

export interface UnmatchedPolicy {
  readonly policy: string;
  /** A lock whose name or namespace is close to one in the policy. */
  readonly nearest: string | null;
}

/**
 * Finds the policies that match none of `locks`. Empty unless all locks were listed.
 *
 * @param namespace the only namespace whose locks were listed, or null if those of all namespaces were
 */
export function unmatchedPoliciesIn(
  { context, lockList }: ClusterSnapshot,
  locks: readonly LockRef[],
  namespace: string | null,
): readonly UnmatchedPolicy[] {
  if (lockList.kind !== 'complete') return [];
  const { store, errors } = context.policies;
  // A ClusterLockPolicy may match a lock anywhere, and select by namespace labels.
  const seesCluster = namespace === null && errors.length === 0;
  const byNamespace = Map.groupBy(locks, (lock) => lock.namespace);
  return realPoliciesIn(store).flatMap(({ ref, inForce }) => {
    if (inForce === null || (ref.kind === 'ClusterLockPolicy' && !seesCluster)) return [];
    const near = ref.kind === 'LockPolicy' ? (byNamespace.get(ref.namespace) ?? []) : locks;
    if (near.some((lock) => inForce.scope.lockRank(lock, store.labelsOf(lock.namespace)) !== null)) return [];
    const meant = meantBy(inForce, near, store);
    return { policy: describePolicy(ref), nearest: meant === undefined ? null : describeLock(meant) };
  });
}

export function describeUnmatchedPolicy({ policy, nearest: lock }: UnmatchedPolicy): string {
  return `${policy} matches no lock${lock === null ? ' yet' : `; did you mean \`${lock}\`?`}`;
}

/** Finds a lock that the policy would match if it had no typo in a lock name or a namespace. */
function meantBy(
  { scope, spec }: Policy,
  locks: readonly LockRef[],
  store: PolicyStore,
): LockRef | undefined {
  const inScope = locks.filter(
    ({ namespace }) => scope.namespaceRank(namespace, store.labelsOf(namespace)) !== null,
  );
  const named = locks.filter(({ name }) => scope.nameRank(name) !== null);
  return (
    nearestBy('name', spec.match?.names, inScope) ?? nearestBy('namespace', spec.match?.namespaces, named)
  );
}

function nearestBy(
  part: 'name' | 'namespace',
  written: readonly string[] | undefined,
  locks: readonly LockRef[],
): LockRef | undefined {
  const byPart = new Map(locks.map((lock) => [lock[part], lock]));
  const [found] = (written ?? []).flatMap((text) => nearestName(text, byPart.keys()) ?? []);
  return found === undefined ? undefined : byPart.get(found);
}
