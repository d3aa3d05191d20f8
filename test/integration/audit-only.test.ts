/** The audit-only installation, applied once to a cluster that has never seen lockwarden. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import type { KubeClient } from '../../src/kube-client/client.ts';
import type { ControlPlane } from '../../src/commands/start/sandbox/control-plane.ts';
import { failureOf, Namespace, withSpec } from '../unit/kube-client/support/cluster.ts';
import { startCluster } from './support/cluster.ts';
import { Applier, kubeconfigOfServiceAccount, objectsOf } from './support/manifests.ts';
import { ReplicaSet } from './support/replica-set.ts';

/** LIMIT: kustomize is built once, which takes two minutes on a busy machine. */
const buildTimeoutMs = 600_000;

let controlPlane: ControlPlane;
let client: KubeClient;
let replicas: ReplicaSet | null = null;

beforeAll(async () => {
  ({ controlPlane, client } = await startCluster());
});

afterAll(async () => {
  await replicas?.close();
  client.close();
  await controlPlane.stop();
});

test(
  'rejects nothing from the first second, and records what it would have rejected',
  async () => {
    const team = await Namespace.create(client, 'team');
    const applier = new Applier(client);
    for (const object of await objectsOf('overlays/audit-only')) await applier.apply(object);
    const kubeconfig = await kubeconfigOfServiceAccount(controlPlane, client);
    replicas = await ReplicaSet.create({ kubeconfig, client });
    const [replica] = await replicas.start(1);

    const lines = (message: string): number =>
      replica?.process.lines.filter(({ msg }) => msg === message).length ?? 0;
    const now = (): string => new Date().toISOString().replace('Z', '000Z');
    const failures: unknown[] = [];
    let thefts = 0;
    await vi.waitFor(
      async () => {
        const name = `lock-${(thefts += 1)}`;
        const spec = { holderIdentity: 'a', leaseDurationSeconds: 600, renewTime: now(), acquireTime: now() };
        await team.post('leases', name, { spec });
        const taken = { holderIdentity: 'b', renewTime: now(), acquireTime: now() };
        failures.push(await failureOf(team.put('leases', name, (object) => withSpec(object, taken))));
        expect(lines('lock write audited')).toBeGreaterThan(3);
      },
      { timeout: 60_000, interval: 50 },
    );
    expect(failures.filter((failure) => failure !== null)).toEqual([]);
    expect(lines('lock write rejected')).toBe(0);
  },
  buildTimeoutMs,
);
