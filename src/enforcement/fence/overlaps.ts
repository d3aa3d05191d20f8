/** Finds fences that cover the same writes. Pure. */
import { selectorMatches } from '../../policy/selector.ts';
import { fenceWorkloadOf, type FencedResourceRule, type LockFence } from './api.ts';

/** Whether the fences have entries for the same resources, for which `counts` is true. */
export function fencesOverlap(
  one: LockFence,
  other: LockFence,
  counts: (a: FencedResourceRule, b: FencedResourceRule) => boolean,
): boolean {
  return one.writes.some((a) => other.writes.some((b) => overlap(a, b) && counts(a, b)));
}

/** Whether two fences with different locks protect the same writes of the same pods. If two pods lead, both are then rejected. */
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

/** Whether both entries cover some of the same resources, whatever their labels. */
function overlap(a: FencedResourceRule, b: FencedResourceRule): boolean {
  const intersect = (some?: readonly string[], others?: readonly string[]): boolean =>
    some === undefined || others === undefined || some.some((each) => others.includes(each));
  return (
    intersect(a.apiGroups ?? [''], b.apiGroups ?? ['']) &&
    ([...a.resources, ...b.resources].includes('*') || intersect(a.resources, b.resources)) &&
    intersect(a.namespaces, b.namespaces)
  );
}
