/** A lock that the page calls protected: a running election, whose holder's pod runs, and is known to the replicas. */
import type { Cluster } from '../../../support/inspect/cluster.ts';
import { encodeFactLine } from '../../../../src/webhook/facts/fact-entry.ts';
import { shardNameOf } from '../../../../src/webhook/facts/fact-shard.ts';
import { ownNamespace } from '../../../support/inspect/installed.ts';
import { orders } from '../../../support/inspect/leases.ts';

const metadata = { name: 'orders-0', namespace: 'team', uid: 'uid-orders-0', resourceVersion: '1' };
const pod = { metadata, spec: { serviceAccountName: 'orders' }, status: { phase: 'Running' } };

export function holdProtectedLock(cluster: Cluster): void {
  cluster.lists.set('/api/v1/namespaces/team/pods', [pod]);
  cluster.objects.set('/api/v1/namespaces/team/pods/orders-0', pod);
  const holder = 'orders-0_5b1c2d3e-7f5a-4a51-9d0e-2f3a7728950e';
  cluster.leases('team', { orders: { holder, durationS: 180, renewedAgoMs: 0, acquiredAgoMs: 60_000 } });
  const { name, namespace, uid } = metadata;
  const taken = {
    uid: 'uid-orders',
    version: 1,
    acquireTime: null,
    transitions: null,
    holder,
    pod: { name, namespace, uid },
  };
  const facts = `${encodeFactLine(orders, { holderPodFacts: [taken], deleted: null })}\n`;
  const shard = { name: shardNameOf(orders), namespace: ownNamespace, resourceVersion: '1' };
  cluster.lists.set(`/api/v1/namespaces/${ownNamespace}/configmaps`, [{ metadata: shard, data: { facts } }]);
}
