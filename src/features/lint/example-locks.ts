/** Makes up example locks that several policies cover at once, so that lint can see how the policies affect each other. */
import type { LockRef } from '../../core/lock.ts';
import type { Enforcement } from '../../core/reasons.ts';
import type { EffectivePolicy } from '../../policy/effective.ts';
import { withOverlaps } from '../../policy/overlaps.ts';
import { isPatternSubsetOf, patternsOverlap } from '../../policy/pattern.ts';
import type { Policy } from '../../policy/policy.ts';
import { resolveEffectivePolicy } from '../../policy/resolve.ts';
import {
  namespaceNameLabel,
  selectorAsRequirements,
  selectorMatches,
  type Labels,
  type PolicyNamespaceSelector,
  type LabelSelectorRequirement,
} from '../../policy/selector.ts';
import { exampleNameFor, type NameKind } from '../../policy/names.ts';

export interface LintContext {
  readonly ownNamespace: string;
  readonly namespaces: Pick<ReadonlyMap<string, Labels>, 'get'>;
  /** The cluster's default. Files are linted as for a cluster that enforces. */
  readonly enforcement?: Enforcement;
}

type Example = EffectivePolicy & { readonly lock: LockRef };

/** LIMIT: a policy may have 64 patterns for lock names and 64 for namespaces, too many to check all their combinations. */
const examplesMax = 256;
/** LIMIT: the search for overlapping name patterns may take only milliseconds, because lint checks every pair of policies. */
const overlapLimits = { overlaps: examplesMax, steps: 20_000 };

/** The effective settings of made-up locks that both policies cover. */
export function* resolveExampleLocks(a: Policy, b: Policy, context: LintContext): Generator<Example> {
  if (!policiesMayOverlap(a, b)) return;
  const { ownNamespace, enforcement = 'Deny' } = context;
  for (const example of exampleLocksOf([a, b], context)) {
    const effective = resolveEffectivePolicy({ ...example, policies: [a, b], ownNamespace, enforcement });
    if (effective?.policies.length === 2) yield { ...effective, lock: example.lock };
  }
}

/**
 * Makes up a lock for each combination of overlapping name and namespace patterns. Exclusions are ignored, so a policy may not cover every
 * example.
 */
export function* exampleLocksOf(
  policies: readonly Policy[],
  context: LintContext,
): Generator<{ readonly lock: LockRef; readonly namespaceLabels: Labels }> {
  const kind = policies[0]?.scope.kinds.find((each) =>
    policies.every(({ scope }) => scope.kinds.includes(each)),
  );
  if (kind === undefined) return;
  const names = exampleNames('lock', policies.map(namesOf));
  let count = 0;
  for (const namespace of exampleNames('namespace', policies.map(namespacesOf))) {
    const namespaceLabels = labelsOf(namespace, policies, context);
    if (namespaceLabels === null) continue;
    for (const name of names) {
      yield { lock: { kind, namespace, name }, namespaceLabels };
      count += 1;
      if (count === examplesMax) return;
    }
  }
}

/**
 * Whether two policies may cover the same lock. The check is cheap, because thousands of policies make millions of pairs, and most have
 * nothing in common.
 */
export function policiesMayOverlap(a: Policy, b: Policy): boolean {
  return (
    mayOverlap(namesOf(a), namesOf(b)) &&
    !mapsDisagree(
      a.spec.match?.namespaceSelector?.matchLabels,
      b.spec.match?.namespaceSelector?.matchLabels,
    ) &&
    mayOverlap(namespacesOf(a), namespacesOf(b))
  );
}

function mayOverlap(a: readonly string[], b: readonly string[]): boolean {
  return a.some((one) => b.some((other) => patternsOverlap(one, other)));
}

/** Whether the two maps give some key different values. */
export function mapsDisagree(a: Labels = {}, b: Labels = {}): boolean {
  for (const key in a) if (Object.hasOwn(b, key) && b[key] !== a[key]) return true;
  return false;
}

function exampleNames(kind: NameKind, lists: readonly (readonly string[])[]): ReadonlySet<string> {
  const shared = lists.reduce(sharedPatterns, ['*']);
  // The shortest name that matches `orders*` is `orders`, which a policy may exclude or select by its exact name.
  const longer = shared.map((pattern) => pattern.replaceAll('*', 'x'));
  return new Set([...shared, ...longer].flatMap((pattern) => exampleNameFor(pattern, kind) ?? []));
}

/**
 * Returns patterns for the names that match both lists. `withOverlaps` returns the given patterns and their intersections. An intersection
 * is always shared, and a given pattern only if both lists cover it.
 */
function sharedPatterns(a: readonly string[], b: readonly string[]): readonly string[] {
  // The search drops all overlaps of a pattern in the second list if they exceed its budget. With the shorter list first, each has fewer.
  const lists = a.length <= b.length ? [a, b] : [b, a];
  const given = new Set(lists.flat());
  const isShared = (pattern: string): boolean =>
    !given.has(pattern) || lists.every((list) => list.some((wider) => isPatternSubsetOf(pattern, wider)));
  return withOverlaps(lists, overlapLimits).patterns.filter(isShared).slice(0, examplesMax);
}

export const namesOf = ({ spec }: Policy): readonly string[] => spec.match?.names ?? ['*'];

/**
 * The patterns of the namespaces that a policy may cover. Names that the selector lists for `kubernetes.io/metadata.name` take precedence.
 */
export function namespacesOf({ ref, spec: { match = {} } }: Policy): readonly string[] {
  if (ref.kind === 'LockPolicy') return [ref.namespace];
  const { namespaces = ['*'], namespaceSelector } = match;
  if (namespaceSelector === undefined) return namespaces;
  const names = listedValues(
    selectorAsRequirements(namespaceSelector).filter(({ key }) => key === namespaceNameLabel),
  );
  return names.length === 0 ? namespaces : names;
}

/**
 * The labels of an example's namespace. They are the known ones if the namespace is known or has a LockPolicy. Otherwise they are made up
 * to satisfy all selectors; null if that is impossible.
 */
function labelsOf(namespace: string, policies: readonly Policy[], context: LintContext): Labels | null {
  const known = context.namespaces.get(namespace);
  const exists = known !== undefined || policies.some(({ ref }) => ref.kind === 'LockPolicy');
  const selectors = policies.map(({ spec }) => spec.match?.namespaceSelector ?? {});
  const name = { [namespaceNameLabel]: namespace };
  return exists ? { ...known, ...name } : labelsSatisfying([{ matchLabels: name }, ...selectors]);
}

/** Makes up labels that satisfy all selectors. Null if those contradict each other. */
export function labelsSatisfying(selectors: readonly PolicyNamespaceSelector[]): Labels | null {
  const labels = {};
  // Requirements on different keys are independent.
  for (const [key, matchExpressions] of Map.groupBy(
    selectors.flatMap(selectorAsRequirements),
    (each) => each.key,
  )) {
    const options = ['any-other', ...listedValues(matchExpressions)].map((value) => ({ [key]: value }));
    const solution = [{}, ...options].find((option) => selectorMatches({ matchExpressions }, option));
    if (solution === undefined) return null;
    Object.assign(labels, solution);
  }
  return labels;
}

function listedValues(requirements: readonly LabelSelectorRequirement[]): string[] {
  return requirements.flatMap(({ operator, values = [] }) => (operator === 'In' ? values : []));
}
