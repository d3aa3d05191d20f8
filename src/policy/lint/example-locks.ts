/** Example locks that two policies cover. Resolving the settings of an example shows how the policies affect each other. */
import type { LockRef } from '../../core/lock.ts';
import type { Effective } from '../effective.ts';
import type { Policy } from '../policy.ts';
import { resolve } from '../resolve.ts';
import {
  nameLabel,
  requirementsOf,
  selects,
  type Labels,
  type LabelSelector,
  type Requirement,
} from '../selector.ts';
import { intersectPatterns } from '../pattern.ts';
import { haveSamePrefix, nameFor, type NameKind } from './names.ts';

export interface LintContext {
  readonly ownNamespace: string;
  /** Labels of namespaces, by name. */
  readonly namespaces: Pick<ReadonlyMap<string, Labels>, 'get'>;
}

type Example = Effective & { readonly lock: LockRef };

/** LIMIT: two policies may each have 64 patterns for names and for namespaces. Only this many combinations are checked. */
const examplesMax = 256;

/** Resolves one lock for each pair of overlapping patterns, and yields those that both policies cover. */
export function* resolveSharedLocks(a: Policy, b: Policy, context: LintContext): Generator<Example> {
  if (!mayShareLocks(a, b)) return;
  for (const example of sharedLocks([a, b], context)) {
    const effective = resolve({ ...example, policies: [a, b], ownNamespace: context.ownNamespace });
    if (effective?.policies.length === 2) yield { ...effective, lock: example.lock };
  }
}

/** One lock for each combination of overlapping patterns. A policy may still exclude it. */
export function* sharedLocks(
  policies: readonly Policy[],
  context: LintContext,
): Generator<{ readonly lock: LockRef; readonly namespaceLabels: Labels }> {
  const kind = policies[0]?.scope.kinds.find((each) =>
    policies.every(({ scope }) => scope.kinds.includes(each)),
  );
  if (kind === undefined) return;
  const names = sharedNames(
    'lock',
    policies.map(({ spec }) => spec.match?.names),
  );
  let count = 0;
  for (const namespace of sharedNames('namespace', policies.map(namespacesOf))) {
    const namespaceLabels = labelsOf(namespace, policies, context);
    if (namespaceLabels === null) continue;
    for (const name of names) {
      yield { lock: { kind, namespace, name }, namespaceLabels };
      count += 1;
      if (count === examplesMax) return;
    }
  }
}

/** A cheap pre-check: thousands of policies make millions of pairs, and most have nothing in common. */
export function mayShareLocks(a: Policy, b: Policy): boolean {
  return (
    mayOverlap(a.spec.match?.names, b.spec.match?.names) &&
    !disagree(a.spec.match?.namespaceSelector?.matchLabels, b.spec.match?.namespaceSelector?.matchLabels) &&
    mayOverlap(namespacesOf(a), namespacesOf(b))
  );
}

function mayOverlap(a?: readonly string[], b?: readonly string[]): boolean {
  return a === undefined || b === undefined || a.some((one) => b.some((other) => haveSamePrefix(one, other)));
}

/** Whether both have a key with different values. */
export function disagree(a: Labels = {}, b: Labels = {}): boolean {
  for (const key in a) if (Object.hasOwn(b, key) && b[key] !== a[key]) return true;
  return false;
}

function sharedNames(kind: NameKind, lists: readonly (readonly string[] | undefined)[]): ReadonlySet<string> {
  let shared = ['*'];
  for (const list of lists.filter((each) => each !== undefined)) {
    const patterns = shared.flatMap((one) => list.flatMap((other) => intersectPatterns(one, other) ?? []));
    shared = [...new Set(patterns)].slice(0, examplesMax);
  }
  // The shortest name of `orders*` is `orders`, which a policy may exclude or name by itself.
  const longer = shared.map((pattern) => pattern.replaceAll('*', 'x'));
  return new Set([...shared, ...longer].flatMap((pattern) => nameFor(pattern, kind) ?? []));
}

/** The namespace patterns of a policy. Names that its selector asks for take precedence. */
function namespacesOf({ ref, spec: { match } }: Policy): string[] | undefined {
  if (ref.kind === 'LockPolicy') return [ref.namespace];
  if (match?.namespaceSelector === undefined) return match?.namespaces;
  const names = listedValues(requirementsOf(match.namespaceSelector).filter(({ key }) => key === nameLabel));
  return names.length === 0 ? match.namespaces : names;
}

/** The known labels of a namespace. For an unknown namespace and two ClusterLockPolicies, labels that satisfy both selectors. */
function labelsOf(namespace: string, policies: readonly Policy[], context: LintContext): Labels | null {
  const known = context.namespaces.get(namespace);
  const exists = known !== undefined || policies.some(({ ref }) => ref.kind === 'LockPolicy');
  const selectors = policies.map(({ spec }) => spec.match?.namespaceSelector ?? {});
  const name = { [nameLabel]: namespace };
  return exists ? { ...known, ...name } : labelsFor([{ matchLabels: name }, ...selectors]);
}

/** Labels that satisfy all selectors; null if that is impossible. */
export function labelsFor(selectors: readonly LabelSelector[]): Labels | null {
  const labels = {};
  // The requirements of different keys are independent, so each key is solved separately.
  for (const [key, matchExpressions] of Map.groupBy(selectors.flatMap(requirementsOf), (each) => each.key)) {
    const options = ['any-other', ...listedValues(matchExpressions)].map((value) => ({ [key]: value }));
    const solution = [{}, ...options].find((option) => selects({ matchExpressions }, option));
    if (solution === undefined) return null;
    Object.assign(labels, solution);
  }
  return labels;
}

function listedValues(requirements: readonly Requirement[]): string[] {
  return requirements.flatMap(({ operator, values = [] }) => (operator === 'In' ? values : []));
}
