/**
 * Policies with slips that 0.9.0 has really stored: the upgrades, a restore and going back change nothing that is in force.
 * Like a user's cluster, this one goes through each release since.
 */
// @module-tag trial
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';

import { objectsIn } from '../../tools/render.ts';
import { failureOf, microTime, Namespace } from '../support/kube-client/cluster.ts';
import {
  buildRelease,
  isInHistory,
  lastRelease,
  lastReleaseWithoutScopes,
  lastReleaseWithSlips,
  type BuiltRelease,
} from '../support/releases.ts';
import { withScopes } from '../support/scope.ts';
import { auditing, byHelm, byKubectl, kubectl } from '../support/slips.ts';
import { startCluster, type Cluster } from './support/cluster.ts';
import { patience, thisCheckout } from './support/fail-closed.ts';
import { Applier, kubeconfigOfServiceAccount } from './support/manifests.ts';
import { quickElection, ReplicaSet } from './support/replica-set.ts';

const timeout = 900_000;
/** As Argo CD applies. */
const sync = byKubectl('apply', '--validate=false');

/** Each policy is limited to the lock of its own name. A slip in its namespaces would let a theft of that lock pass in `shop`. */
const policyOf = (name: string, match: object) => auditing(name, { match: { names: [name], ...match } });
const inLab = { namespaces: ['lab'] };
const misspelt = { namespace: ['lab'] };

/** The namespaces in which each policy lets a theft pass. */
const stored = {
  correct: ['lab'],
  'new-misspelt': [],
  'edit-misspelt': ['lab'],
  'line-added': ['lab'],
  blank: ['lab', 'shop'],
  'helm-misspelt': ['lab', 'shop'],
};

let cluster: Cluster;
let kubeconfig: string;
let replicas: ReplicaSet;
let previous: BuiltRelease;

async function applyManifests({ manifests }: BuiltRelease): Promise<void> {
  const applier = new Applier(cluster.client);
  for (const object of objectsIn(manifests)) await vi.waitFor(() => applier.apply(object), patience);
}

/** Applies a version's manifests, and replaces the replica. Resolves once the new one leads, and has described the policies. */
async function changeTo(version: BuiltRelease): Promise<void> {
  await applyManifests(version);
  const old = [...replicas.replicas];
  const [replica] = await replicas.start(1, version.program);
  for (const { name } of old) await replicas.end(name);
  await replica!.process.untilLine('canary proven');
  const probe = `probe-${replica!.name}`;
  await sync(kubeconfig, policyOf(probe, inLab));
  await untilChecked(probe);
}

async function untilChecked(name: string): Promise<void> {
  const path = '-o=jsonpath={.metadata.generation} {.status.observedGeneration}';
  const generations = () => kubectl(kubeconfig, ['get', `clusterlockpolicy/${name}`, path]);
  await vi.waitFor(async () => expect(await generations()).toMatch(/^(\d+) \1$/), patience);
}

async function passesIn(name: string): Promise<readonly string[]> {
  const passing: string[] = [];
  for (const namespace of ['lab', 'shop']) {
    const theft = cluster.client.request({
      method: 'PATCH',
      path: `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases/${name}`,
      query: { dryRun: 'All' },
      contentType: 'application/merge-patch+json',
      body: { spec: { holderIdentity: 'thief', renewTime: microTime() } },
    });
    if ((await failureOf(theft)) === null) passing.push(namespace);
  }
  return passing;
}

async function expectAsStored(): Promise<void> {
  const found = async () =>
    Object.fromEntries(
      await Promise.all(Object.keys(stored).map(async (name) => [name, await passesIn(name)] as const)),
    );
  await vi.waitFor(async () => expect(await found()).toEqual(stored), patience);
}

async function holdLocks(): Promise<void> {
  for (const namespace of ['lab', 'shop']) {
    await kubectl(kubeconfig, ['create', 'namespace', namespace]);
    const spec = { holderIdentity: 'leader', leaseDurationSeconds: 3_600, renewTime: microTime() };
    for (const name of Object.keys(stored))
      await new Namespace(cluster.client, namespace).post('leases', name, { spec });
  }
}

async function storeSlips(): Promise<void> {
  for (const name of ['correct', 'edit-misspelt', 'line-added']) {
    await sync(kubeconfig, policyOf(name, inLab));
    await untilChecked(name);
  }
  await sync(kubeconfig, policyOf('new-misspelt', misspelt));
  await sync(kubeconfig, policyOf('edit-misspelt', misspelt));
  await sync(kubeconfig, policyOf('line-added', { ...inLab, kind: ['Lease'] }));
  await sync(kubeconfig, policyOf('blank', { namespaces: null }));
  await byHelm(kubeconfig, policyOf('helm-misspelt', misspelt));
  for (const name of Object.keys(stored)) await untilChecked(name);
}

// Each test goes on from the one before it.
describe.runIf(isInHistory(lastReleaseWithSlips))('slips that 0.9.0 has stored', { timeout }, () => {
  beforeAll(async () => {
    const withSlips = await buildRelease(lastReleaseWithSlips);
    previous = await buildRelease(lastRelease);
    cluster = await startCluster();
    ({ kubeconfig } = cluster.controlPlane);
    await applyManifests(withSlips);
    const ofAccount = await kubeconfigOfServiceAccount(cluster.controlPlane, cluster.client);
    const args = [...quickElection, '--shutdown-grace-period=5s'];
    replicas = await ReplicaSet.create({ kubeconfig: ofAccount, client: cluster.client, args });
    await holdLocks();
    await changeTo(withSlips);
    await storeSlips();
    await expectAsStored();
  }, timeout);

  afterAll(async () => {
    await replicas.close();
    cluster.client.close();
    await cluster.controlPlane.stop();
  });

  test('mean the same in 0.10.0 and in the last release', async () => {
    await changeTo(await buildRelease(lastReleaseWithoutScopes));
    await expectAsStored();
    await changeTo(previous);
    await expectAsStored();
  });

  test('mean the same after the upgrade, and after a restart', async () => {
    await changeTo(thisCheckout);
    await expectAsStored();
    await changeTo(thisCheckout);
    await expectAsStored();
  });

  test('mean the same after going back to the last release', async () => {
    await changeTo(previous);
    await expectAsStored();
    await changeTo(thisCheckout);
  });

  test.each(['create', 'apply'])('that are valid can be restored with `kubectl %s`', async (verb) => {
    const valid = ['correct', 'blank', 'helm-misspelt'];
    const backup = await kubectl(kubeconfig, ['get', 'clusterlockpolicies', ...valid, '-o=yaml']);
    await kubectl(kubeconfig, ['delete', 'clusterlockpolicies', ...valid]);
    await kubectl(kubeconfig, [verb, '-f', '-'], await withScopes(backup));
    for (const name of valid) await untilChecked(name);
    await expectAsStored();
  });

  test('that are invalid cannot be restored from their export', async () => {
    const backup = await kubectl(kubeconfig, ['get', 'clusterlockpolicy/line-added', '-o=yaml']);
    const restore = kubectl(kubeconfig, ['create', '--dry-run=server', '-f', '-'], backup);
    await expect(restore).rejects.toThrow('this is the export of an invalid object');
  });

  test('end with the corrected file', async () => {
    await sync(kubeconfig, policyOf('new-misspelt', inLab));
    await vi.waitFor(async () => expect(await passesIn('new-misspelt')).toEqual(['lab']), patience);
  });
});
