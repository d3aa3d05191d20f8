/** The rules of managed clusters, as admission policies: each rejects the installation without its component, and admits it with. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import type { KubeClient } from '../../src/kube-client/client.ts';
import type { JsonObject } from '../../src/general/json.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { objectsIn, objectsWith } from '../../tools/render.ts';
import { read } from '../project/style/tree.ts';
import { startCluster } from './support/cluster.ts';
import { Applier } from './support/manifests.ts';
import { createOwnNamespace } from './support/requests.ts';

/** LIMIT: kustomize is built once, which takes two minutes on a busy machine. */
const timeout = 600_000;
const patience = { timeout: 30_000, interval: 200 };

let controlPlane: ControlPlane;
let client: KubeClient;
let applier: Applier;

beforeAll(async () => {
  ({ controlPlane, client } = await startCluster());
  applier = new Applier(client);
  await createOwnNamespace(client);
});

afterAll(async () => {
  client.close();
  await controlPlane.stop();
});

/** As Flux does, tries all objects before any exists. The rules concern only these kinds. */
async function dryRun(objects: readonly JsonObject[]): Promise<void> {
  for (const object of objects.filter(({ kind }) => kind === 'FlowSchema' || kind === 'Deployment'))
    await applier.apply(object, { dryRun: 'All' });
}

test.each([
  ['gke', [], 'no params found'],
  ['autopilot', ['ha', 'gke'], 'needs 500m'],
  ['openshift', ['no-flow-control'], 'runAsUser'],
])('the component %s meets the rule of its platform', { timeout }, async (platform, others, rejection) => {
  const rules = objectsIn(read(`test/fixtures/platforms/${platform}.yaml`));
  for (const rule of rules) await applier.apply(rule);
  const without = await objectsWith(others);
  await vi.waitFor(() => expect(dryRun(without)).rejects.toThrow(rejection), patience);
  await dryRun(await objectsWith([...others, platform]));
  for (const rule of rules) await applier.delete(rule);
});
