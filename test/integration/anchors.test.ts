/** The API server must keep watching Leases after the last mutating policy with a Lease parameter is deleted (kubernetes#130887). */
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import type { KubeClient } from '../../src/kube-client/client.ts';
import { isNotServed } from '../../src/kube-client/errors.ts';
import type { JsonObject } from '../../src/general/json.ts';
import { anchorObjects } from '../../src/webhook/registration/anchors.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { failureOf, Namespace, withSpec } from '../support/kube-client/cluster.ts';
import { startCluster } from './support/cluster.ts';
import { admissionObjectPathOf, admissionCollectionPathOf } from '../support/paths.ts';

const patience = { timeout: 30_000, interval: 100 };

let controlPlane: ControlPlane;
let client: KubeClient;
let team: Namespace;

beforeAll(async () => {
  ({ controlPlane, client } = await startCluster());
  team = await Namespace.create(client, 'team');
});

afterAll(async () => {
  client.close();
  await controlPlane.stop();
});

const create = (object: JsonObject): Promise<unknown> =>
  client.request({ method: 'POST', path: admissionCollectionPathOf(object), body: object });

/** A policy on ConfigMaps that reads the Lease `lock`, and its binding. */
function readerOf(type: 'Validating' | 'Mutating'): readonly JsonObject[] {
  const name = `reader-${type.toLowerCase()}`;
  const behaviour =
    type === 'Mutating'
      ? {
          reinvocationPolicy: 'Never',
          mutations: [{ patchType: 'ApplyConfiguration', applyConfiguration: { expression: 'Object{}' } }],
        }
      : { validations: [{ expression: "params.spec.holderIdentity == 'second'" }] };
  const object = (kind: string, spec: JsonObject): JsonObject => ({
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: `${type}AdmissionPolicy${kind}`,
    metadata: { name },
    spec,
  });
  const rule = { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['configmaps'] };
  return [
    object('', {
      paramKind: { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease' },
      matchConstraints: { resourceRules: [rule] },
      ...behaviour,
    }),
    object('Binding', {
      policyName: name,
      ...(type === 'Validating' && { validationActions: ['Deny'] }),
      paramRef: { name: 'lock', namespace: team.name, parameterNotFoundAction: 'Allow' },
    }),
  ];
}

const rejection = async (): Promise<string | null> =>
  (await failureOf(team.post('configmaps', `map-${String(Math.random()).slice(2)}`, {})))?.message ?? null;

test('with an anchor of each type, Leases are still watched after a mutating policy is deleted', async ({
  skip,
}) => {
  const mutating = readerOf('Mutating');
  await team.post('leases', 'lock', { spec: { holderIdentity: 'first' } });
  try {
    for (const object of mutating) await create(object);
  } catch (error) {
    skip(isNotServed(error), 'this API server has no MutatingAdmissionPolicies');
    throw error;
  }
  // The API server now watches Leases for the mutating policy, and shares that watch with the validating one.
  await sleep(2_000);
  for (const object of [...anchorObjects('Validating'), ...anchorObjects('Mutating')]) await create(object);
  for (const object of readerOf('Validating')) await create(object);
  await vi.waitFor(async () => expect(await rejection()).toContain('reader-validating'), patience);
  for (const object of mutating.toReversed())
    await client.request({ method: 'DELETE', path: admissionObjectPathOf(object) });
  await sleep(3_000);
  await team.put('leases', 'lock', (object) => withSpec(object, { holderIdentity: 'second' }));
  await vi.waitFor(async () => expect(await rejection()).toBeNull(), patience);
});
