/** Finds fences that cover the same writes. Pure. */
import { selectorMatches } from '../../policy/selector.ts';
import { fenceWorkloadOf, type FenceEntry, type LockFence } from './api.ts';

/** Whether two fences cover the same writes. Only pairs of entries that `counts` accepts are considered. */
export function fencesOverlap(
  one: LockFence,
  other: LockFence,
  counts: (a: FenceEntry, b: FenceEntry) => boolean,
): boolean {
  return one.writes.some((a) => other.writes.some((b) => overlap(a, b) && counts(a, b)));
}

/**
 * Whether two fences cover the same writes of one workload by different locks. If different pods hold those, the writes of both are
 * rejected.
 */
export function fencesConflict(one: LockFence, other: LockFence): boolean {
  return (
    candidatesOf(one) === candidatesOf(other) &&
    one.lock !== other.lock &&
    fencesOverlap(one, other, (a, b) => selectsAllOf(a, b) || selectsAllOf(b, a))
  );
}

const candidatesOf = (fence: LockFence): string =>
  `${fence.namespace}/${fence.candidates.serviceAccount}/${fenceWorkloadOf(fence)}`;

const selectsAllOf = (wide: FenceEntry, narrow: FenceEntry): boolean =>
  selectorMatches({ matchLabels: wide.objects }, narrow.objects ?? {});

/** Whether two entries share a resource in some namespace. It ignores label selectors. */
function overlap(a: FenceEntry, b: FenceEntry): boolean {
  const intersect = (some?: readonly string[], others?: readonly string[]): boolean =>
    some === undefined || others === undefined || some.some((each) => others.includes(each));
  return (
    intersect(a.apiGroups ?? [''], b.apiGroups ?? ['']) &&
    ([...a.resources, ...b.resources].includes('*') || intersect(a.resources, b.resources)) &&
    intersect(a.namespaces, b.namespaces)
  );
}
