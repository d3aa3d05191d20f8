/**
 * Rewrites a test so that `lockwarden test --cluster` can run it beside real workloads. Each namespace that it names, such as `shop`, is
 * replaced by a new one, such as `locktest-x7k2b`, and the policies are copied so that they apply only there. These namespaces and policies
 * are the test's *stage*. So a test meets no real lock, and two runs share no object. No I/O.
 */
import type { ClusterLockPolicySpec } from '../../../policy/api.ts';
import type { Policy } from '../../../policy/policy.ts';
import { namespaceNameLabel, type Labels } from '../../../policy/selector.ts';
import {
  standsForLabel,
  testNamespacePrefix,
  testPolicyPrefix,
  withSuiteNames,
} from '../../../policy/test-namespaces.ts';
import type { Suite, SuitePolicy } from '../suite.ts';
import type { Actor, Test, Principal } from '../test-case.ts';
import { principalsOf } from './actors.ts';
import { objectNameLengthMax } from '../../../core/names/object-name.ts';
import { policiesIn } from '../../review/held-back.ts';

/** The namespaces and policies that one test gets on a cluster. */
export interface Stage {
  /** The test, with the new namespaces in its lock and its users. */
  readonly test: Test;
  /** The namespaces to create, with their labels. */
  readonly namespaces: ReadonlyMap<string, Labels>;
  readonly policies: readonly SuitePolicy[];
  /** Changes the new names in a message, such as one of the API server, back to those that the user has written. */
  readonly restore: (text: string) => string;
}

/** Returns the new name of a namespace. One that the test does not use keeps its name. */
type Rename = (original: string) => string;

/**
 * Builds a test's stage, with a new namespace for each one that its lock or ServiceAccounts are in.
 * @param newId makes a unique end for a namespace's name. All have the same length.
 */
export function stageOf(test: Test, suite: Suite, newId: () => string): Stage {
  const accounts = principalsOf(test).filter((user) => user.kind === 'account');
  const originals = [...new Set([test.lock, ...accounts].map(({ namespace }) => namespace))];
  const newNames = new Map(originals.map((name) => [name, testNamespacePrefix + newId()]));
  const rename: Rename = (name) => newNames.get(name) ?? name;
  const namespaces = new Map(originals.map((name) => [rename(name), labelsOfCopy(name, suite)]));
  return {
    test: movedTest(test, rename),
    namespaces,
    policies: movedPolicies(test.lock.namespace, suite, rename),
    restore: (text) => withSuiteNames(text, (name) => namespaces.get(name)?.[standsForLabel] ?? null),
  };
}

/** The labels of a new namespace: the original's, and one with the original's name. Kubernetes sets the label with its own name. */
function labelsOfCopy(original: string, suite: Suite): Labels {
  const { [namespaceNameLabel]: _, ...labels } = suite.namespaces.get(original) ?? {};
  return { ...labels, [standsForLabel]: original };
}

function movedTest(test: Test, rename: Rename): Test {
  const move = <T extends { readonly actor: Actor }>(step: T): T => ({
    ...step,
    actor: { ...step.actor, as: movedUser(step.actor.as, rename) },
  });
  const lock = { ...test.lock, namespace: rename(test.lock.namespace) };
  return { ...test, lock, start: test.start && move(test.start), steps: test.steps.map(move) };
}

function movedUser(user: Principal, rename: Rename): Principal {
  if (user.kind === 'account') return { ...user, namespace: rename(user.namespace) };
  const groups = user.groups.map((each) => movedSubject(each, rename));
  return { ...user, name: movedSubject(user.name, rename), groups };
}

/**
 * Copies the policies that select the namespace `original`. A `namespaceSelector` confines each ClusterLockPolicy to the new namespace.
 * It also gets a pattern in `namespaces`, because those patterns decide which of two policies wins, and that must not change.
 */
function movedPolicies(original: string, { store }: Suite, rename: Rename): readonly SuitePolicy[] {
  const namespace = rename(original);
  const policies = policiesIn(store, original);
  const rankOf = ({ scope }: Policy): number => scope.namespaceRank(original, store.labelsOf(original)) ?? 0;
  const ranks = [...new Set(policies.map(rankOf))].sort((a, b) => a - b);
  return policies.map((policy) => {
    const { ref } = policy;
    const spec = movedSettings(policy.spec, rename);
    if (ref.kind === 'LockPolicy') return { ref: { ...ref, namespace }, spec };
    const { excludeNamespaces: _, ...kept } = spec.match ?? {};
    const rank = ranks.indexOf(rankOf(policy));
    const match = {
      ...kept,
      namespaces: [patternWithRank(namespace, rank)],
      namespaceSelector: { matchLabels: { [namespaceNameLabel]: namespace } },
    };
    const name = (testPolicyPrefix(namespace) + ref.name).slice(0, objectNameLengthMax);
    return { ref: { ...ref, name }, spec: { ...spec, match } };
  });
}

/**
 * Makes a pattern that matches a new namespace, and wins over those of a lower rank. The pattern with more literal characters wins, so
 * rank 0 gives `locktest-*`, rank 1 `locktest-x*`, and so on.
 */
function patternWithRank(namespace: string, rank: number): string {
  const literalLength = testNamespacePrefix.length + rank;
  return `${namespace.slice(0, literalLength)}*`;
}

/** Copies a policy's spec, with its ServiceAccounts in the new namespaces. CEL expressions stay, because they see the original names. */
function movedSettings(original: ClusterLockPolicySpec, rename: Rename): ClusterLockPolicySpec {
  const spec = structuredClone(original);
  const { candidates = {}, exempt = {} } = spec;
  candidates.serviceAccounts &&= candidates.serviceAccounts.map((each) =>
    each.replace(/^[^/]+(?=\/)/, rename),
  );
  exempt.users &&= exempt.users.map((each) => movedSubject(each, rename));
  exempt.groups &&= exempt.groups.map((each) => movedSubject(each, rename));
  return spec;
}

/** Replaces the namespace in the user name or group of a ServiceAccount. Other subjects stay as they are. */
function movedSubject(subject: string, rename: Rename): string {
  return subject.replace(/(?<=^system:serviceaccounts?:)[^:]+/, rename);
}
