/** A load that shows every failed call of the webhook. */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, vi } from 'vitest';
import { listAt, textAt } from '../../../src/general/json.ts';
import { Namespace } from '../../support/kube-client/cluster.ts';
import { configurationPath } from '../../integration/support/authority.ts';
import { Load } from '../../integration/support/load.ts';
import { Applier } from '../../integration/support/manifests.ts';
import type { KindCluster } from './cluster.ts';

const polling = { timeout: 120_000, interval: 500 };
const failing = 'fail.leases.lockwarden.dev';

/** Runs `work` during elections in a namespace that fails closed. None of their writes may fail. */
export async function underLoad(
  cluster: KindCluster,
  callsMin: number,
  work: () => Promise<void>,
): Promise<void> {
  const closed = `closed-${randomUUID().slice(0, 8)}`;
  await Namespace.create(cluster.client, closed);
  await new Applier(cluster.client).apply({
    apiVersion: 'lockwarden.dev/v1alpha1',
    kind: 'LockPolicy',
    metadata: { name: closed, namespace: closed },
    spec: { match: { kinds: ['Lease'] }, failurePolicy: 'Fail' },
  });
  await vi.waitFor(async () => {
    const names = listAt(await cluster.get(configurationPath), 'webhooks').map((each) =>
      textAt(each, 'name'),
    );
    expect(names).toContain(failing);
  }, polling);
  // The API server needs a moment to apply the new configuration.
  await sleep(2_000);
  const load = new Load(cluster.client, closed, { workers: 4, pauseMs: 50 });
  try {
    await work();
    // NB: delayed failures count too.
    await sleep(2_000);
    await vi.waitFor(() => expect(load.calls).toBeGreaterThan(callsMin), polling);
  } finally {
    await load.stop();
    await cluster.kubectl('delete', 'namespace', closed, '--wait=false');
  }
  expect(load.failures).toEqual([]);
  console.log(`kind: ${JSON.stringify(load.done)} under failurePolicy Fail, none failed`);
}
