/** Faults of one API server, while the others are well. There is one at a time, so that the checks know what lockwarden must have noticed. */
import type { ApiNode } from './api-node.ts';
import { resources } from './api-server/resources.ts';
import type { Cluster } from './cluster.ts';
import type { Fault } from './faults.ts';

/** Begins a fault, and returns a function that ends it. */
type Hit = (cluster: Cluster, node: ApiNode, ms: number) => () => void;

export interface NodeFault {
  readonly of: 'webhook' | 'etcd' | 'clock' | 'cache' | 'load' | 'process';
  readonly node: ApiNode;
  readonly since: number;
  readonly until: number;
}

/** A load balancer needs some failed health checks. */
const healthCheckMs = 5_000;

function onNode(of: NodeFault['of'], hit: Hit): Fault {
  return (cluster, ms, target) => {
    const { nodes, protection, scheduler, random } = cluster;
    const { now } = scheduler;
    if (nodes.length === 1) return 'there is only one';
    if (now <= (protection.nodeFault?.until ?? -Infinity)) return 'not while another lasts';
    const node = target.node ?? random.pick(nodes);
    protection.disturbNode({ of, node, since: now, until: now + ms });
    scheduler.after(ms, hit(cluster, node, ms));
    return node.name;
  };
}

/** The load balancer notices it if the fault lasts. Returns a function that puts the API server back. */
function failHealthChecks(cluster: Cluster, node: ApiNode): () => void {
  const set = (isHealthy: boolean): void => {
    node.isHealthy = isHealthy;
    cluster.publishEndpoints();
  };
  const timer = cluster.scheduler.after(healthCheckMs, () => set(false));
  return () => {
    timer.run = null;
    set(true);
  };
}

export const nodeFaults = {
  'one API server cannot reach the webhook': onNode('webhook', (_, node) => {
    node.isCutOffFromPods = true;
    return () => (node.isCutOffFromPods = false);
  }),
  // It still sends bookmarks, so its watches look healthy.
  'one API server is cut off from etcd': onNode('etcd', (cluster, node, ms) => {
    const putBack = failHealthChecks(cluster, node);
    node.stalledUntil = cluster.scheduler.now + ms;
    node.api.cache.standStill(resources.map(({ kind }) => kind));
    return () => {
      node.api.cache.catchUp();
      putBack();
    };
  }),
  'the clock of one API server is wrong': onNode(
    'clock',
    ({ random, invariants, scheduler, trace }, node, ms) => {
      const aheadMs = random.pick([-1, 1]) * random.pick([4_000, 20_000]);
      trace.note(node.name, `is ${aheadMs} ms ahead`);
      node.machine.aheadMs = aheadMs;
      // For the other checks, the clock jumps for as long as the fault lasts.
      invariants.clockJump = { at: scheduler.now + ms, ms: aheadMs };
      return () => (node.machine.aheadMs = 0);
    },
  ),
  // Its reads and writes work, so it passes its health checks.
  'the cache of one API server lags': onNode('cache', (_, { api }) => {
    api.cache.standStill(['Lease']);
    return () => api.cache.catchUp();
  }),
  'one API server is overloaded': onNode('load', ({ random }, node) => {
    node.overload = random.pick([0.5, 1]);
    return () => (node.overload = 0);
  }),
  'one API server restarts': onNode('process', (cluster, node) => {
    const putBack = failHealthChecks(cluster, node);
    node.isDown = true;
    node.restarts += 1;
    for (const watch of [...cluster.network.watches]) if (watch.node === node) watch.reset();
    return () => {
      node.isDown = false;
      putBack();
    };
  }),
} satisfies Record<string, Fault>;
