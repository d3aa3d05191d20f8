/** A lock has moved from a workload in `old` to one in `team`. Only a replica's Event still names the former holder's pod. */
import { expect, it } from 'vitest';
import { createKubeClient } from '../../../../../src/kube-client/client.ts';
import { loadKubeconfig } from '../../../../../src/kube-client/login/kubeconfig.ts';
import { buildDiagnosisReport } from '../../../../../src/extras/diagnosis/command/report.ts';
import { objectAt, type JsonObject } from '../../../../../src/general/json.ts';
import { newLoss } from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import { incidentAnnotation } from '../../../../../src/extras/diagnosis/incidents/incident-record.ts';
import { unknownLockName } from '../../../../../src/extras/diagnosis/evidence/lock-names.ts';
import { systemClock } from '../../../../../src/runtime/clock.ts';
import { leaseObject, podObject, timeAt } from '../../diagnosis/objects.ts';
import { orders } from '../../../../support/inspect/leases.ts';
import { clusterPerTest, type Cluster } from '../../../../support/inspect/cluster.ts';
import { a, b, c, d } from './support/scene.ts';

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => (cluster = started));

function replica(namespace: string, name: string): JsonObject {
  const pod = podObject(name, { namespace });
  const ownerReferences = [{ kind: 'ReplicaSet', name: name.slice(0, -6), controller: true }];
  return { ...pod, metadata: { ...objectAt(pod, 'metadata'), ownerReferences } };
}

it.each([
  [
    'has a pod',
    [b],
    false,
    [expect.stringMatching(/team\/app holds it, .* old\/app held it before, and still has pods/)],
  ],
  ['has left its namespace empty', [], false, []],
  ['has got a lock in its own namespace', [d], true, []],
])('looks whether the former workload %s', async (_, names, hasOwnLock, messages) => {
  const [lostMs = 0, takenMs = 0] = [-620, -600].map((second) => Date.parse(timeAt(second)));
  const term = {
    lock: 'lease/team/orders',
    holder: `${a}_1`,
    pod: `old/${a}`,
    isPodKnown: true,
    isElection: true,
  };
  const loss = newLoss({
    ...term,
    ending: 'expired',
    atMs: lostMs,
    isLastRenewal: true,
    next: { holder: `${c}_1`, atMs: takenMs },
  });
  const annotations = { [incidentAnnotation]: JSON.stringify({ loss, facts: [] }) };
  const metadata = { namespace: 'team', name: 'lost', uid: 'lost', resourceVersion: '1', annotations };
  cluster.lists.set('/api/v1/namespaces/team/events', [{ metadata, involvedObject: orders }]);
  cluster.lists.set('/apis/coordination.k8s.io/v1/namespaces/team/leases', [
    leaseObject(orders, { holder: `${c}_1`, renewed: -1, acquired: -600 }),
  ]);
  cluster.lists.set('/api/v1/namespaces/team/pods', [replica('team', c)]);
  cluster.lists.set(
    '/api/v1/namespaces/old/pods',
    names.map((name) => replica('old', name)),
  );
  const own = leaseObject({ ...orders, namespace: 'old' }, { holder: `${d}_1`, renewed: -1, acquired: -300 });
  const created = { ...objectAt(own, 'metadata'), creationTimestamp: timeAt(-300) };
  cluster.lists.set(
    '/apis/coordination.k8s.io/v1/namespaces/old/leases',
    hasOwnLock ? [{ ...own, metadata: created }] : [],
  );
  const client = createKubeClient(loadKubeconfig({ file: kubeconfig }));
  const { findings } = await buildDiagnosisReport({
    scope: { ...unknownLockName, namespace: 'team' },
    logs: [],
    audit: { files: [], stdin: () => process.stdin },
    cluster: { client, namespace: 'team' },
    ownNamespace: 'lockwarden-system',
    sinceAgoMs: null,
    clock: systemClock(),
  }).finally(() => client.close());
  expect(findings.filter(({ code }) => code === 'two-workloads').map(({ message }) => message)).toEqual(
    messages,
  );
});
