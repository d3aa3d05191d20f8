/** Finds fences that cover the same writes. Pure. */
import { selectorMatches } from '../../policy/selector.ts';
import { fenceWorkloadOf, type FencedResourceRule, type LockFence } from './api.ts';

/** Whether two fences cover some of the same resources, in a pair of `writes` items for which `counts` returns true. */
export function fencesOverlap(
  one: LockFence,
  other: LockFence,
  counts: (a: FencedResourceRule, b: FencedResourceRule) => boolean,
): boolean {
  return one.writes.some((a) => other.writes.some((b) => overlap(a, b) && counts(a, b)));
}

/**
 * Whether two fences with different locks cover the same writes of the same workload. If different pods hold the two locks, the writes of
 * both pods are rejected.
 */
export function fencesConflictOverSameWrites(one: LockFence, other: LockFence): boolean {
  return (
    candidatesOf(one) === candidatesOf(other) &&
    one.lock !== other.lock &&
    fencesOverlap(one, other, (a, b) => selectsAllOf(a, b) || selectsAllOf(b, a))
  );
}

const candidatesOf = (fence: LockFence): string =>
  `${fence.namespace}/${fence.candidates.serviceAccount}/${fenceWorkloadOf(fence)}`;

const selectsAllOf = (wide: FencedResourceRule, narrow: FencedResourceRule): boolean =>
  selectorMatches({ matchLabels: wide.objects }, narrow.objects ?? {});

/** Whether two `writes` items cover some of the same resources in the same namespaces, whatever their label selectors. */
function overlap(a: FencedResourceRule, b: FencedResourceRule): boolean {
  const intersect = (some?: readonly string[], others?: readonly string[]): boolean =>
    some === undefined || others === undefined || some.some((each) => others.includes(each));
  return (
    intersect(a.apiGroups ?? [''], b.apiGroups ?? ['']) &&
    ([...a.resources, ...b.resources].includes('*') || intersect(a.resources, b.resources)) &&
    intersect(a.namespaces, b.namespaces)
  );
}
