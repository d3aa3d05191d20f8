/** How `explain` and `release` read a lock. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { createKubeClient } from '../../../../../src/kube-client/client.ts';
import { loadKubeconfig } from '../../../../../src/kube-client/login/kubeconfig.ts';
import { lockLocation } from '../../../../../src/kube-client/lock-resources.ts';
import { objectPath } from '../../../../../src/kube-client/paths.ts';
import { fetchLock } from '../../../../../src/inspect/cluster/reading/one-lock.ts';
import { systemClock } from '../../../../../src/runtime/clock.ts';
import { lease, orders } from '../../../../support/inspect/leases.ts';
import { clusterPerTest } from '../../../../support/inspect/cluster.ts';

const shards = '/api/v1/namespaces/own/configmaps';

const { kubeconfig } = clusterPerTest((cluster) => {
  cluster.objects.set(objectPath(lockLocation(orders)), lease(orders, {}));
  cluster.forbidden.add(shards);
});

it('reads the lock and its facts in one round trip, and reports facts that it may not read', async () => {
  const client = createKubeClient(loadKubeconfig({ file: kubeconfig }));
  onTestFinished(() => client.close());
  const request = vi.spyOn(client, 'request');

  const finding = fetchLock({ client, clock: systemClock(), namespace: 'team', ownNamespace: 'own' }, orders);
  const sentAtOnce = request.mock.calls.map(([{ path }]) => path);
  const { state, caveat } = await finding;

  expect(sentAtOnce).toEqual(expect.arrayContaining([objectPath(lockLocation(orders)), shards]));
  expect(state?.uid).toBe('uid-orders');
  expect(caveat).toContain('what lockwarden has seen of this lock is not known: ');
});
