/**
 * Inspects a real cluster before a test suite writes anything, and works out which policies the suite can create without affecting real
 * locks.
 */
import { labelsOf } from '../../../kube-client/resource.ts';
import { namespaces } from '../../../kube-client/resources.ts';
import { describeLock, type LockRef } from '../../../core/lock.ts';
import { policyResources } from '../../../policy/api.ts';
import { describePolicy } from '../../../policy/policy-ref.ts';
import { parsePolicy, type Policy, type UnvalidatedPolicy } from '../../../policy/policy.ts';
import { namespaceNameLabel, type Labels } from '../../../policy/selector.ts';
import { unvalidatedPolicyFromApiObject } from '../../../policy/stored-object.ts';
import { joinAsEnglishList } from '../../../text/print/words.ts';
import type { SuitePolicy } from '../suite.ts';
import {
  policyAffectsLock,
  narrowPoliciesToTestLocks,
  namespacesMatchedByPolicy,
  type TestLocksAndClusterState,
} from './confine.ts';
import { isTerminating, type TestNamespaces } from './namespaces.ts';
import { testSetupError, type TestClusterConnection } from './session.ts';
import { requireSamePolicySpec } from './setup.ts';

/** The namespaces, policies and locks that a test suite needs on a real cluster, with generated namespace names filled in. */
export interface ObjectsNeededBySuite {
  readonly namespaces: ReadonlyMap<string, Labels>;
  readonly policies: readonly SuitePolicy[];
  readonly locks: readonly LockRef[];
}

/**
 * LIMIT: the error about locks in real use that a suite's policies would affect lists at most this many of them, because the test report
 * cuts messages at about a thousand characters.
 */
const namedMax = 10;

/**
 * Returns the policies of a test suite that must be created on the cluster, narrowed to the tests' locks. Policies that exist already are
 * left out.
 *
 * @throws LockwardenError if the policies would affect a lock that the tests did not create, or if a needed namespace or policy exists with
 * other labels or another spec
 */
export async function planPoliciesToCreate(
  needs: ObjectsNeededBySuite,
  session: TestClusterConnection,
  testNamespaces: TestNamespaces,
): Promise<readonly Policy[]> {
  const used = new Map<string, Labels>();
  for (const [name, labels] of needs.namespaces)
    used.set(name, await testNamespaces.labelsDuringSuite(name, labels));
  if (needs.policies.length === 0) return [];

  const all = await session.list(namespaces);
  // A terminating namespace that the suite needs counts as absent: the suite will wait until it is gone, and recreate it.
  const staying = all.filter(({ name, object }) => !used.has(name) || !isTerminating(object));
  const labels = new Map(staying.map(({ name, object }) => [name, labelsOf(object)]));
  const existing = [...labels.keys()];
  const installed = await installedPolicies(
    session,
    existing.filter((name) => used.has(name)),
  );
  const missing: UnvalidatedPolicy[] = [];
  for (const policy of needs.policies) {
    const stored = installed.find(({ ref }) => describePolicy(ref) === describePolicy(policy.ref));
    if (stored === undefined) missing.push({ ...policy, generation: 1 });
    else await requireSamePolicySpec(policy, stored.spec, session);
  }

  const surroundings: TestLocksAndClusterState = {
    locks: needs.locks,
    existing,
    labelsOf: (name) => ({ ...(used.get(name) ?? labels.get(name)), [namespaceNameLabel]: name }),
    installed: valid(installed),
  };
  const policies = narrowPoliciesToTestLocks(valid(missing), surroundings);
  await checkOtherLocks(policies, surroundings, session);
  return policies;
}

export async function nonSuitePoliciesCoveringLock(
  lock: LockRef,
  needs: ObjectsNeededBySuite,
  session: TestClusterConnection,
): Promise<readonly string[]> {
  const labels = labelsOf((await session.get({ ...namespaces, name: lock.namespace })) ?? {});
  const own = needs.policies.map(({ ref }) => describePolicy(ref));
  return valid(await installedPolicies(session, [lock.namespace]))
    .filter(({ scope }) => scope.lockRank(lock, labels) !== null)
    .map(({ ref }) => describePolicy(ref))
    .filter((name) => !own.includes(name));
}

async function installedPolicies(
  session: TestClusterConnection,
  names: readonly string[],
): Promise<UnvalidatedPolicy[]> {
  const collections = [
    policyResources.ClusterLockPolicy,
    ...names.map((namespace) => ({ ...policyResources.LockPolicy, namespace })),
  ];
  const lists = await Promise.all(collections.map((each) => session.list(each)));
  return lists
    .flat()
    .map(({ namespace, name, object }) =>
      unvalidatedPolicyFromApiObject(
        { kind: namespace === '' ? 'ClusterLockPolicy' : 'LockPolicy', namespace, name },
        object,
      ),
    );
}

function valid(objects: readonly UnvalidatedPolicy[]): readonly Policy[] {
  return objects.map(parsePolicy).flatMap((parsed) => (parsed.ok ? parsed.policy : []));
}

async function checkOtherLocks(
  policies: readonly Policy[],
  surroundings: TestLocksAndClusterState,
  session: TestClusterConnection,
): Promise<void> {
  const covered: string[] = [];
  for (const namespace of new Set(
    policies.flatMap((policy) => namespacesMatchedByPolicy(policy, surroundings)),
  ))
    for (const lock of await session.otherLocksIn(namespace))
      if (policies.some((policy) => policyAffectsLock(policy, lock, surroundings)))
        covered.push(describeLock(lock));
  if (covered.length === 0) return;
  const rest = covered.length > namedMax ? [`${covered.length - namedMax} more`] : [];
  throw testSetupError(
    `the suite’s policies would apply to locks that it did not create: ${joinAsEnglishList([...covered.slice(0, namedMax), ...rest])}; they cannot be narrowed to the tested locks, as when an installed policy is equally specific. Use another namespace or cluster, or run it without --cluster`,
  );
}
