/** Creates the policies of a suite on a cluster. Existing ones are neither changed nor deleted. */
import { isDeepStrictEqual } from 'node:util';
import { until } from '../../../runtime/until.ts';
import { at, listAt, textAt } from '../../../core/locks/json.ts';
import { apiVersion, clusterLockPolicy, lockPolicy } from '../../../policy/api.ts';
import { describePolicy, type PolicyRef } from '../../../policy/policy-ref.ts';
import type { SuitePolicy } from '../suite.ts';
import type { CreatedObjects } from './created.ts';
import { setupError, type Session } from './session.ts';

/** LIMIT: a policy takes effect within two seconds; its status is written a little later. */
const readyMs = 20_000;

type Wanted = Pick<SuitePolicy, 'ref' | 'spec'>;

export async function createPolicy(
  { ref, spec }: Wanted,
  { admin }: Session,
  created: CreatedObjects,
): Promise<void> {
  const path = collectionOf(ref);
  const body = { apiVersion, kind: ref.kind, metadata: { name: ref.name }, spec };
  await created.create(`${path}/${ref.name}`, () => admin.request({ method: 'POST', path, body }));
}

/** @throws LockwardenError if the stored spec of a policy is not that of the suite */
export async function checkSameSpec(
  { ref, spec }: Wanted,
  stored: unknown,
  { admin }: Session,
): Promise<void> {
  // The API server adds defaults, so compare with the result of a dry run. `generateName` avoids a name conflict.
  const { body: desired } = await admin.request({
    method: 'POST',
    path: collectionOf(ref),
    query: { dryRun: 'All' },
    body: { apiVersion, kind: ref.kind, metadata: { generateName: ref.name }, spec },
  });
  if (isDeepStrictEqual(stored, at(desired, 'spec'))) return;
  throw setupError(
    `${describePolicy(ref)} already exists with another spec; remove it, or use another cluster`,
  );
}

/** Resolves once lockwarden reports that the policy is in force. */
export async function untilInForce(ref: PolicyRef, { admin, signal }: Session): Promise<void> {
  const policy = describePolicy(ref);
  const isReady = async (): Promise<true | null> => {
    const { body } = await admin.request({ method: 'GET', path: `${collectionOf(ref)}/${ref.name}`, signal });
    const ready = listAt(body, 'status', 'conditions').find((each) => at(each, 'type') === 'Ready');
    if (at(ready, 'observedGeneration') !== at(body, 'metadata', 'generation')) return null;
    if (at(ready, 'status') === 'True') return true;
    throw setupError(`lockwarden does not put ${policy} in force: ${textAt(ready, 'message')}`);
  };
  await until(isReady, { what: `lockwarden puts ${policy} in force`, timeoutMs: readyMs, signal });
}

function collectionOf({ kind, namespace }: PolicyRef): string {
  return kind === 'LockPolicy'
    ? `/apis/${apiVersion}/namespaces/${namespace}/${lockPolicy.plural}`
    : `/apis/${apiVersion}/${clusterLockPolicy.plural}`;
}
