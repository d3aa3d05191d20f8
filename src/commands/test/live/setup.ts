/** Creates the policies of a test suite on a real cluster. Policies that exist already are neither changed nor deleted. */
import { isDeepStrictEqual } from 'node:util';
import { objectPath, type ResourceCollection } from '../../../kube-client/paths.ts';
import { create, getOrThrow } from '../../../kube-client/requests.ts';
import { pollUntil } from '../../../runtime/until.ts';
import { apiVersion, policyResources, type LockPolicyObject } from '../../../policy/api.ts';
import { describePolicy, type PolicyRef } from '../../../policy/policy-ref.ts';
import type { SuitePolicy } from '../suite.ts';
import type { CreatedObjectTracker } from './created.ts';
import { testSetupError, type TestClusterConnection } from './session.ts';

/** LIMIT: the longest wait for a policy's Ready condition. A policy takes effect within two seconds, and its status follows. */
const readyMs = 20_000;

type Wanted = Pick<SuitePolicy, 'ref' | 'spec'>;

export async function createPolicy(
  { ref, spec }: Wanted,
  { admin }: TestClusterConnection,
  created: CreatedObjectTracker,
): Promise<void> {
  const collection = collectionOf(ref);
  const body = { apiVersion, kind: ref.kind, metadata: { name: ref.name }, spec };
  await created.create(objectPath({ ...collection, name: ref.name }), () => create(admin, collection, body));
}

/**
 * Checks that a policy which exists in the cluster has the same spec as the test suite's policy of that name.
 *
 * @throws LockwardenError if the specs differ
 */
export async function requireSamePolicySpec(
  { ref, spec }: Wanted,
  stored: unknown,
  { admin }: TestClusterConnection,
): Promise<void> {
  // The stored policy includes the API server's defaults, so compare it with a dry-run creation of the suite's policy. `generateName` keeps
  // the dry run from conflicting with the stored policy.
  const body = { apiVersion, kind: ref.kind, metadata: { generateName: ref.name }, spec };
  const desired = await create(admin, collectionOf(ref), body, { query: { dryRun: 'All' } });
  if (isDeepStrictEqual(stored, desired.spec)) return;
  throw testSetupError(
    `${describePolicy(ref)} already exists with another spec; remove it, or use another cluster`,
  );
}

/** Waits until a policy's Ready condition is True for its current generation. Throws if lockwarden reports it as not ready. */
export async function waitUntilPolicyReady(
  ref: PolicyRef,
  { admin, signal }: TestClusterConnection,
): Promise<void> {
  const policy = describePolicy(ref);
  const isReady = async (): Promise<true | null> => {
    const { metadata, status } = await getOrThrow(
      admin,
      { ...collectionOf(ref), name: ref.name },
      { signal },
    );
    const ready = status?.conditions?.find(({ type }) => type === 'Ready');
    if (ready?.observedGeneration !== metadata?.generation) return null;
    if (ready?.status === 'True') return true;
    throw testSetupError(`lockwarden does not put ${policy} in force: ${ready?.message ?? ''}`);
  };
  await pollUntil(isReady, { what: `lockwarden puts ${policy} in force`, timeoutMs: readyMs, signal });
}

function collectionOf({ kind, namespace }: PolicyRef): ResourceCollection<LockPolicyObject> {
  return { ...policyResources[kind], namespace: kind === 'LockPolicy' ? namespace : null };
}
