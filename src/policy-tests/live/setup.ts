/** Creates the namespaces and policies of a suite on a cluster. Existing ones are neither changed nor deleted. */
import { isDeepStrictEqual } from 'node:util';
import { until } from '../../api-server/until.ts';
import { at, listAt, textAt } from '../../locks/json.ts';
import { apiVersion, clusterLockPolicy, lockPolicy } from '../../policy/api.ts';
import { describePolicy, type PolicyRef } from '../../policy/policy-ref.ts';
import type { Labels } from '../../policy/selector.ts';
import type { SuitePolicy } from '../suite.ts';
import type { CreatedObjects } from './created.ts';
import { setupError, type Session } from './session.ts';

/** LIMIT: the namespace controller takes some seconds to empty a namespace of a few pods. */
const terminationMs = 60_000;
/** LIMIT: a policy takes effect within two seconds; its status is written a little later. */
const readyMs = 20_000;

/** @throws LockwardenError if the namespace exists without these labels */
export async function applyNamespace(
  name: string,
  labels: Labels,
  session: Session,
  created: CreatedObjects,
): Promise<void> {
  const { admin, signal } = session;
  const path = `/api/v1/namespaces/${name}`;
  // The namespace of a previous run may still be terminating.
  const isUsable = async (): Promise<true | null> =>
    textAt(await session.get(path), 'metadata', 'deletionTimestamp') === '' ? true : null;
  const what = `the terminating namespace \`${name}\` is gone`;
  await until(isUsable, { what, timeoutMs: terminationMs, signal });

  const post = { method: 'POST', path: '/api/v1/namespaces', body: { metadata: { name, labels } } } as const;
  if (await created.createIfAbsent(path, () => admin.request(post))) return;
  const existing = at(await session.get(path), 'metadata', 'labels');
  for (const [key, value] of Object.entries(labels))
    if (textAt(existing, key) !== value)
      throw setupError(`the namespace \`${name}\` already exists, without the suite’s label ${key}=${value}`);
}

/** @throws LockwardenError if the policy exists with another spec */
export async function applyPolicy(
  { ref, spec }: SuitePolicy,
  session: Session,
  created: CreatedObjects,
): Promise<void> {
  const { kind, name } = ref;
  const path = `${collectionOf(ref)}/${name}`;
  const body = { apiVersion, kind, metadata: { name }, spec };
  const post = { method: 'POST', path: collectionOf(ref), body } as const;
  if (await created.createIfAbsent(path, () => session.admin.request(post))) return;

  // The API server adds defaults, so compare with the result of a dry run. `generateName` avoids a name conflict.
  const dryRun = { ...post, query: { dryRun: 'All' }, body: { ...body, metadata: { generateName: name } } };
  const { body: desired } = await session.admin.request(dryRun);
  if (isDeepStrictEqual(at(await session.get(path), 'spec'), at(desired, 'spec'))) return;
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
