/** Example locks that two policies cover. Resolving the settings of an example shows how the policies affect each other. */
import type { LockRef } from '../../core/lock.ts';
import type { EffectivePolicy } from '../effective.ts';
import { patternsWithTheirOverlaps } from '../overlaps.ts';
import { isPatternSubsetOf, patternsOverlap } from '../pattern.ts';
import type { Policy } from '../policy.ts';
import { resolveEffectivePolicy } from '../resolve.ts';
import {
  namespaceNameLabel,
  selectorAsRequirements,
  selectorMatches,
  type Labels,
  type PolicyNamespaceSelector,
  type LabelSelectorRequirement,
} from '../selector.ts';
import { exampleNameForPattern, type LockOrNamespace } from './names.ts';

export interface LintContext {
  readonly ownNamespace: string;
  /** Labels of namespaces, by name. */
  readonly namespaces: Pick<ReadonlyMap<string, Labels>, 'get'>;
}

type Example = EffectivePolicy & { readonly lock: LockRef };

/** LIMIT: two policies may each have 64 patterns for names and for namespaces. Only this many combinations are checked. */
const examplesMax = 256;
/** LIMIT: a few milliseconds, because every pair of policies is checked. */
const overlapLimits = { overlaps: examplesMax, steps: 20_000 };

/** Resolves one lock for each pair of overlapping patterns, and yields those that both policies cover. */
export function* resolveExampleLocksOfPolicyPair(
  a: Policy,
  b: Policy,
  context: LintContext,
): Generator<Example> {
  if (!policiesMayCoverSameLock(a, b)) return;
  for (const example of exampleLocksMatchingAllPolicies([a, b], context)) {
    const effective = resolveEffectivePolicy({
      ...example,
      policies: [a, b],
      ownNamespace: context.ownNamespace,
    });
    if (effective?.policies.length === 2) yield { ...effective, lock: example.lock };
  }
}

/** One lock for each combination of overlapping patterns. A policy may still exclude it. */
export function* exampleLocksMatchingAllPolicies(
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
 * Whether two policies may cover a common lock. This check is cheap: thousands of policies make millions of pairs, and most have nothing in
 * common.
 */
export function policiesMayCoverSameLock(a: Policy, b: Policy): boolean {
  return (
    mayOverlap(namesOf(a), namesOf(b)) &&
    !mapsDisagreeOnSomeKey(
      a.spec.match?.namespaceSelector?.matchLabels,
      b.spec.match?.namespaceSelector?.matchLabels,
    ) &&
    mayOverlap(namespacesOf(a), namespacesOf(b))
  );
}

function mayOverlap(a: readonly string[], b: readonly string[]): boolean {
  return a.some((one) => b.some((other) => patternsOverlap(one, other)));
}

/** Whether two maps have a common key with different values. */
export function mapsDisagreeOnSomeKey(a: Labels = {}, b: Labels = {}): boolean {
  for (const key in a) if (Object.hasOwn(b, key) && b[key] !== a[key]) return true;
  return false;
}

function exampleNames(kind: LockOrNamespace, lists: readonly (readonly string[])[]): ReadonlySet<string> {
  const shared = lists.reduce(sharedPatterns, ['*']);
  // Also try a longer name: the shortest name of `orders*` is `orders`, which a policy may exclude or name by itself.
  const longer = shared.map((pattern) => pattern.replaceAll('*', 'x'));
  return new Set([...shared, ...longer].flatMap((pattern) => exampleNameForPattern(pattern, kind) ?? []));
}

function sharedPatterns(a: readonly string[], b: readonly string[]): readonly string[] {
  // A pattern of the second list keeps all of its overlaps or none, so the shorter list goes first.
  const lists = a.length <= b.length ? [a, b] : [b, a];
  const given = new Set(lists.flat());
  const isShared = (pattern: string): boolean =>
    !given.has(pattern) || lists.every((list) => list.some((wider) => isPatternSubsetOf(pattern, wider)));
  return patternsWithTheirOverlaps(lists, overlapLimits).patterns.filter(isShared).slice(0, examplesMax);
}

const namesOf = ({ spec }: Policy): readonly string[] => spec.match?.names ?? ['*'];

/** The namespace patterns of a policy. Names that its selector asks for take precedence. */
function namespacesOf({ ref, spec: { match = {} } }: Policy): readonly string[] {
  if (ref.kind === 'LockPolicy') return [ref.namespace];
  const { namespaces = ['*'], namespaceSelector } = match;
  if (namespaceSelector === undefined) return namespaces;
  const names = listedValues(
    selectorAsRequirements(namespaceSelector).filter(({ key }) => key === namespaceNameLabel),
  );
  return names.length === 0 ? namespaces : names;
}

/** The known labels of a namespace. For an unknown namespace and two ClusterLockPolicies, labels that satisfy both selectors. */
function labelsOf(namespace: string, policies: readonly Policy[], context: LintContext): Labels | null {
  const known = context.namespaces.get(namespace);
  const exists = known !== undefined || policies.some(({ ref }) => ref.kind === 'LockPolicy');
  const selectors = policies.map(({ spec }) => spec.match?.namespaceSelector ?? {});
  const name = { [namespaceNameLabel]: namespace };
  return exists ? { ...known, ...name } : labelsSatisfyingSelectors([{ matchLabels: name }, ...selectors]);
}

/** Labels that satisfy all selectors; null if that is impossible. */
export function labelsSatisfyingSelectors(selectors: readonly PolicyNamespaceSelector[]): Labels | null {
  const labels = {};
  // The requirements of different keys are independent, so each key is solved separately.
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
