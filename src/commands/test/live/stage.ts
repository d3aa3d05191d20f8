/**
 * Moves a test to its stage: new namespaces that stand for those which the suite names, with copies of the policies that cover nothing
 * else. So a test meets no real lock, and two runs share no object. No I/O.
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
  /** The test with the names of the stage. */
  readonly test: Test;
  readonly namespaces: ReadonlyMap<string, Labels>;
  readonly policies: readonly SuitePolicy[];
  /** Puts the suite's names into a message that lacks them, such as one of the API server. */
  readonly restore: (text: string) => string;
}

/** The name that a namespace of the suite has on the stage. */
type Staged = (named: string) => string;

/**
 * Builds a test's stage, with a new namespace for each one that its lock or ServiceAccounts are in.
 * @param newId makes a unique end for a namespace's name. All have the same length.
 */
export function stageOf(test: Test, suite: Suite, newId: () => string): Stage {
  const accounts = principalsOf(test).filter((as) => as.kind === 'account');
  const named = new Set([test.lock, ...accounts].map(({ namespace }) => namespace));
  const names = new Map([...named].map((name) => [name, testNamespacePrefix + newId()]));
  const staged: Staged = (name) => names.get(name) ?? name;
  const labelsOf = (name: string): Labels => {
    const { [namespaceNameLabel]: _, ...labels } = suite.namespaces.get(name) ?? {};
    return { ...labels, [standsForLabel]: name };
  };
  const namespaces = new Map([...named].map((name) => [staged(name), labelsOf(name)]));
  return {
    test: movedTest(test, staged),
    namespaces,
    policies: movedPolicies(test.lock.namespace, suite, staged),
    restore: (text) => withSuiteNames(text, (name) => namespaces.get(name)?.[standsForLabel] ?? null),
  };
}

function movedTest(test: Test, staged: Staged): Test {
  const moveUser = (as: Principal): Principal =>
    as.kind === 'account'
      ? { ...as, namespace: staged(as.namespace) }
      : {
          ...as,
          name: movedSubject(as.name, staged),
          groups: as.groups.map((each) => movedSubject(each, staged)),
        };
  const move = <T extends { readonly actor: Actor }>(owner: T): T => ({
    ...owner,
    actor: { ...owner.actor, as: moveUser(owner.actor.as) },
  });
  const lock = { ...test.lock, namespace: staged(test.lock.namespace) };
  return { ...test, lock, start: test.start && move(test.start), steps: test.steps.map(move) };
}

/**
 * Copies the policies that select the namespace `named`. A selector confines each ClusterLockPolicy to the stage. Its namespace pattern only
 * keeps the order of precedence.
 */
function movedPolicies(named: string, { store }: Suite, staged: Staged): readonly SuitePolicy[] {
  const namespace = staged(named);
  const policies = policiesIn(store, named);
  const rankOf = ({ scope }: Policy): number => scope.namespaceRank(named, store.labelsOf(named)) ?? 0;
  const ranks = [...new Set(policies.map(rankOf))].sort((a, b) => a - b);
  return policies.map((policy) => {
    const { ref } = policy;
    const spec = movedSettings(policy.spec, staged);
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
 * A pattern that matches a stage's namespace, and takes precedence over those of a lower rank. Ranks count from 0. A policy has no field for
 * its rank: the pattern with more literal characters wins.
 */
function patternWithRank(namespace: string, rank: number): string {
  const literalLength = testNamespacePrefix.length + rank;
  return `${namespace.slice(0, literalLength)}*`;
}

/**
 * Copies a policy's spec, with its ServiceAccounts moved to the stage. Expressions stay as they are, because lockwarden shows them the
 * suite's names.
 */
function movedSettings(original: ClusterLockPolicySpec, staged: Staged): ClusterLockPolicySpec {
  const spec = structuredClone(original);
  const { candidates = {}, exempt = {} } = spec;
  candidates.serviceAccounts &&= candidates.serviceAccounts.map((each) =>
    each.replace(/^[^/]+(?=\/)/, staged),
  );
  exempt.users &&= exempt.users.map((each) => movedSubject(each, staged));
  exempt.groups &&= exempt.groups.map((each) => movedSubject(each, staged));
  return spec;
}

/** Replaces the namespace in the user name or group of a ServiceAccount. Other subjects stay as they are. */
function movedSubject(subject: string, staged: Staged): string {
  return subject.replace(/(?<=^system:serviceaccounts?:)[^:]+/, staged);
}
