/**
 * `lockwarden test --cluster` plays each test in namespaces of its own, which stand for those that the suite names. Only the test's policies
 * apply there. A namespace counts as a test's only while lockwarden's own Namespace marks it, so a tenant cannot escape a floor this way.
 */
import type { PolicyRef } from './policy-ref.ts';
import type { Labels } from './selector.ts';

/** The prefix of each namespace that `lockwarden test --cluster` creates. Anybody can use it, so it proves nothing. */
export const testNamespacePrefix = 'locktest-';
/** The prefix of each label on lockwarden's Namespace that marks a lock or a namespace as a test's. */
export const testMarkPrefix = 'test.lockwarden.dev/';
/** The label of a test's namespace that has the name which it stands for. */
export const standsForLabel = 'lockwarden.dev/stands-for';

/** The name that a test's namespace stands for. Null for any other namespace. */
export function nameStoodFor(namespace: string, labels: Labels, ownLabels: Labels): string | null {
  return isMarkedAsTest(namespace, ownLabels) ? (labels[standsForLabel] ?? null) : null;
}

/**
 * Whether lockwarden's Namespace marks a namespace as a test's. The value of a mark is its expiry. It is not read here, so the caller must
 * have dropped the expired marks.
 */
export function isMarkedAsTest(namespace: string, ownLabels: Labels): boolean {
  return namespace.startsWith(testNamespacePrefix) && Object.hasOwn(ownLabels, testMarkPrefix + namespace);
}

/** The prefix of the names of the ClusterLockPolicies of the test that plays in `namespace`. */
export function testPolicyPrefix(namespace: string): string {
  return `${namespace}-`;
}

export function isPolicyOfTest(ref: PolicyRef, namespace: string): boolean {
  return ref.kind === 'LockPolicy'
    ? ref.namespace === namespace
    : ref.name.startsWith(testPolicyPrefix(namespace));
}

const testName = new RegExp(`(${testNamespacePrefix}[0-9a-z]+)(-?)`, 'g');

/** Gives the namespaces and ClusterLockPolicies of tests in `text` the names that they have in their suites. */
export function withSuiteNames(text: string, standsFor: (namespace: string) => string | null): string {
  return text.replaceAll(testName, (found, namespace: string, dash: string) => {
    const named = standsFor(namespace);
    if (named === null) return found;
    // With a dash, the namespace is the prefix of a ClusterLockPolicy's name, and is removed.
    return dash === '' ? named : '';
  });
}
