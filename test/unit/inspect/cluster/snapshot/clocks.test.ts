/** The commands talk to one API server, whose clock may be ahead of the one that stamped a lock. */
import { expect, it, onTestFinished } from 'vitest';
import { createKubeClient } from '../../../../../src/kube-client/client.ts';
import { loadKubeconfig } from '../../../../../src/kube-client/login/kubeconfig.ts';
import { lockLocation } from '../../../../../src/kube-client/lock-resources.ts';
import { objectPath } from '../../../../../src/kube-client/paths.ts';
import { readCertObjects } from '../../../../../src/inspect/cluster/reading/installation.ts';
import { fetchLock } from '../../../../../src/inspect/cluster/reading/one-lock.ts';
import { readClusterSnapshot } from '../../../../../src/inspect/cluster/reading/read-cluster.ts';
import type { ReadScope } from '../../../../../src/inspect/cluster/reading/read.ts';
import { lockRowsOf } from '../../../../../src/inspect/cluster/rows/lock-rows.ts';
import { readLockExplanation } from '../../../../../src/commands/explain/read-explanation.ts';
import { holderStatusOf } from '../../../../../src/commands/release/holding.ts';
import { withServerReport } from '../../../../../src/webhook/heartbeat/server-report.ts';
import { systemClock } from '../../../../../src/runtime/clock.ts';
import { lease, orders, t0 } from '../../../../support/inspect/leases.ts';
import { clusterPerTest, type Cluster } from '../../../../support/inspect/cluster.ts';
import { heartbeat, install, ownNamespace, proof } from '../../../../support/inspect/installed.ts';

let cluster: Cluster;

const { kubeconfig } = clusterPerTest((started) => install((cluster = started)));

/** The command's API server shows `t0`, and the slowest one `slowestMs`. Null: their clocks agree. */
function scopeWith(renewedAgoMs: number, slowestMs: number | null): ReadScope {
  const clockSkewMs = slowestMs === null ? null : { min: 19_000, max: 21_000 };
  const report = { count: 2, proven: 2, uncalled: [], isViewStale: false, by: 'replica-a' };
  cluster.objects.set(
    heartbeat,
    withServerReport(proof(1), { ...report, clockSkewMs, atMs: slowestMs ?? t0 }),
  );
  cluster.objects.set(objectPath(lockLocation(orders)), lease(orders, { renewedAgoMs }));
  cluster.objects.set('/api/v1/namespaces/team', { metadata: { name: 'team' } });
  cluster.leases('team', { orders: { renewedAgoMs } });
  const client = createKubeClient(loadKubeconfig({ file: kubeconfig }));
  onTestFinished(() => client.close());
  return { client, clock: systemClock(), namespace: 'team', ownNamespace };
}

it.for([
  ['has expired if the clocks agree', 22_000, null, 'expired'],
  ['is in doubt if only the fast clock says that it has expired', 22_000, t0 - 20_000, 'doubt'],
  ['has expired if every clock says so', 60_000, t0 - 20_000, 'expired'],
] as const)('for `locks` and `release`, a lease %s', async ([, renewedAgoMs, slowestMs, verdict]) => {
  const scope = scopeWith(renewedAgoMs, slowestMs);
  expect(lockRowsOf((await readClusterSnapshot(scope)).snapshot)).toMatchObject([{ lease: verdict }]);
  expect(holderStatusOf(await fetchLock(scope, orders))?.lease).toBe(verdict);
});

it('`explain` promises no rejection that a faster clock prevents', async () => {
  expect((await readLockExplanation(scopeWith(1_000, null), orders)).takeover?.outcome).toBe('Deny');
  expect((await readLockExplanation(scopeWith(1_000, t0), orders)).takeover?.outcome).toBe('Warn');
});

it('the reports of replicas are dated by the slowest clock', async () => {
  const { client } = scopeWith(1_000, t0 - 20_000);
  expect((await readCertObjects(client, ownNamespace)).nowMs).toBe(t0 - 20_000);
});
