/** Everything that goes wrong. Each fault lasts for `ms`, if it has a duration, and then ends by itself. */
import type { KubeRequest } from '../../src/api-server/client.ts';
import { suspensionName } from '../../src/cel/suspension.ts';
import { configurationName } from '../../src/cel/webhook-configuration.ts';
import { authoritySecretName, rotateAnnotation } from '../../src/certificates/secret-store.ts';
import { suspensionObject } from '../../src/judge/suspension.ts';
import { listAt, objectAt } from '../../src/locks/json.ts';
import { secondTime } from '../../src/locks/recorded-time.ts';
import { electionName } from '../../src/stored/names.ts';
import { collectionPath } from './api-server/resources.ts';
import { failure } from './api-server/status.ts';
import type { Cluster } from './cluster.ts';
import type { Mishap } from './network.ts';
import type { Pod } from './pod.ts';
import { Process } from './process.ts';
import { ownNamespace, type Replica } from './replica.ts';
import type { WatchConnection } from './watch-connection.ts';
import { randomPolicy } from './workload.ts';

/** Returns what it has hit, for the trace. */
type Fault = (cluster: Cluster, ms: number) => string | undefined;

export function pause({ scheduler, random }: Cluster, process: Process, ms: number): void {
  process.pause();
  scheduler.after(ms, () => process.resume(random.pick(['timers', 'input'])));
}

export function cutOff({ scheduler, network }: Cluster, process: Process, ms: number): void {
  process.isCutOff = true;
  for (const watch of network.watches) if (watch.process === process) watch.hold(ms);
  scheduler.after(ms, () => Object.assign(process, { isCutOff: false, troubledAt: scheduler.now }));
}

export function crash(cluster: Cluster, replica: Replica, ms: number): void {
  if (replica.process.state === 'ended' || replica.isStopping) return;
  replica.process.end();
  cluster.scheduler.after(ms, () => cluster.restartReplica(replica));
}

/** Sends a request as kubectl would. It may fail. */
export function kubectl({ scheduler, network }: Cluster, request: KubeRequest): Promise<unknown> {
  const process = new Process(scheduler, 'kubectl', { aheadMs: 0 });
  const userInfo = { username: 'admin', groups: ['system:masters', 'system:authenticated'] };
  const actor = { role: 'administrator', identity: 'admin', process, userInfo, manager: 'kubectl' };
  return network
    .clientFor(actor)
    .request(request)
    .catch((error: unknown) => error);
}

/** The leader is hit more often than the others, because it has more to lose. */
function onReplica(hit: (cluster: Cluster, replica: Replica, ms: number) => void): Fault {
  return (cluster, ms) => {
    const { replicas, random } = cluster;
    const replica = random.pick([...replicas, ...replicas.filter(({ leads }) => leads)]);
    hit(cluster, replica, ms);
    return replica.name;
  };
}

function onWatches(hit: (cluster: Cluster, watch: WatchConnection, ms: number) => void): Fault {
  return onReplica((cluster, { process }, ms) => {
    const part = cluster.random.pick([0.4, 1]);
    for (const watch of [...cluster.network.watches])
      if (watch.process === process && cluster.random.chance(part)) hit(cluster, watch, ms);
  });
}

function mishaps(...kinds: readonly Mishap[]): Fault {
  return ({ network, scheduler, random }, ms) => {
    network.mishaps = { kinds, probability: random.pick([0.1, 0.5, 1]) };
    scheduler.after(ms, () => (network.mishaps = null));
    return `${network.mishaps.probability * 100} %`;
  };
}

function restartApiServer(cluster: Cluster, ms: number, whileDown?: () => void): undefined {
  const { network, scheduler, api } = cluster;
  cluster.protection.disturb(ms);
  cluster.incidents.happened(['ControlPlaneUnavailable'], null, ms);
  network.isDown = true;
  for (const watch of [...network.watches]) watch.reset();
  whileDown?.();
  scheduler.after(ms, () => {
    api.etcd.forgetHistory();
    network.isDown = false;
  });
}

function restoreEtcd(cluster: Cluster, ms: number): string {
  const { api, scheduler, workloads, trace, invariants } = cluster;
  // A backup lets the versions leap. So soon after a restore, they would meet those that replicas remember from before it.
  if (scheduler.now - invariants.restoredAt < 200_000) return 'not so soon again';
  const backup = api.etcd.backUp();
  const restore = (): void => {
    trace.note('fault', 'etcd is restored');
    // A suspension in the backup would have nobody to end it.
    api.etcd.restore({ ...backup, objects: backup.objects.filter(({ kind }) => kind !== 'RoleBinding') });
    cluster.protection.noteSuspension();
    cluster.reloadConfiguration();
    invariants.restored();
    // The controllers and kubelets put the pods right.
    for (const pod of api.etcd.list('Pod')) api.etcd.delete(pod);
    for (const workload of workloads) {
      workload.policyChangedAt = scheduler.now;
      for (const pod of workload.pods) api.etcd.put(pod.object());
    }
  };
  cluster.protection.disturb(2 * ms);
  scheduler.after(ms, () => restartApiServer(cluster, ms, restore));
  return 'the backup is made now';
}

/** Faults that weaken lockwarden. */
export const disturbances = {
  'a replica is paused': onReplica((cluster, { process }, ms) => pause(cluster, process, ms)),
  'a replica is cut off': onReplica((cluster, { process }, ms) => cutOff(cluster, process, ms)),
  'a replica crashes': onReplica(crash),
  'all replicas crash': (cluster, ms) => {
    cluster.protection.disturb(ms + 15_000);
    for (const replica of cluster.replicas) crash(cluster, replica, ms + cluster.random.between(0, 15_000));
    return undefined;
  },
  'a replica is replaced': onReplica((cluster, replica) => {
    cluster.addReplica(replica);
    cluster.protection.disturb(10_000);
    replica.stop();
  }),
  'the clock of a replica jumps': onReplica(({ random }, { machine }) => {
    machine.aheadMs = random.pick([-1, 1]) * random.spread(1_000, 86_400_000);
  }),
  'calls of the webhook are dropped': ({ service, scheduler }, ms) => {
    service.isBlocked = true;
    scheduler.after(ms, () => (service.isBlocked = false));
    return undefined;
  },
  'watches stand still': onWatches((_, watch, ms) => watch.hold(ms)),
  'watches lag': onWatches(({ scheduler, protection }, watch, ms) => {
    watch.lagMs = ms / 3;
    protection.disturb(ms + watch.lagMs);
    scheduler.after(ms, () => (watch.lagMs = 0));
  }),
  'watches fall silent': onWatches(({ scheduler, random }, watch, ms) => {
    watch.isSilent = true;
    if (random.chance(0.9)) scheduler.after(ms, () => watch.reset());
  }),
  'watches break': onWatches((_, watch) => watch.reset()),
  'watches expire': onWatches((_, watch) =>
    watch.send({ type: 'ERROR', object: failure(410, 'Expired', 'too old resource version').body }),
  ),
  'requests get 429': mishaps('throttled'),
  'requests get 500': mishaps('server error'),
  'requests time out': mishaps('lost'),
  'writes are stored although they fail': mishaps('stored but failed'),
  'etcd stalls': ({ network, scheduler }, ms) =>
    void (network.stalledUntil = Math.max(network.stalledUntil, scheduler.now + ms)),
  'etcd will be restored': restoreEtcd,
  'the API server restarts': (cluster, ms) => restartApiServer(cluster, ms),
  'the API server loads its webhooks late': (cluster, ms) => {
    cluster.configurationLagMs = 3_000;
    cluster.protection.disturb(ms + 3_000);
    cluster.scheduler.after(ms, () => (cluster.configurationLagMs = 20));
    return undefined;
  },
  'the clock of the API server jumps': ({ machine, invariants, scheduler, random }, ms) => {
    if (scheduler.now - invariants.clockJump.at < 200_000) return 'not so soon again';
    const aheadMs = machine.aheadMs === 0 ? (random.pick([-1, 1]) * ms) / 4 : 0;
    invariants.clockJump = { at: scheduler.now, ms: aheadMs - machine.aheadMs };
    machine.aheadMs = aheadMs;
    return `by ${Math.round(invariants.clockJump.ms)} ms`;
  },
  'the CA bundle is emptied': ({ api, invariants, scheduler }) => {
    const stored = objectAt(api.etcd.get('ValidatingWebhookConfiguration', '', configurationName));
    const webhooks = listAt(stored, 'webhooks').map((entry) => ({
      ...objectAt(entry),
      clientConfig: { ...objectAt(entry, 'clientConfig'), caBundle: '' },
    }));
    invariants.trustEditedAt = scheduler.now;
    api.store({ ...stored, webhooks });
    return undefined;
  },
  'an object of lockwarden is deleted': (cluster) => {
    const path = cluster.random.pick([
      `${collectionPath('Lease', ownNamespace)}/${electionName}`,
      `${collectionPath('Lease', ownNamespace)}/lockwarden-canary`,
      `${collectionPath('ConfigMap', ownNamespace)}/lockwarden-replicas`,
      `${collectionPath('Secret', ownNamespace)}/${authoritySecretName}`,
    ]);
    void kubectl(cluster, { method: 'DELETE', path });
    return path.split('/').slice(-2).join('/');
  },
} satisfies Record<string, Fault>;

/** Mostly hits a leader. */
function onPod(hit: (cluster: Cluster, pod: Pod, ms: number) => void): Fault {
  return (cluster, ms) => {
    const { random, workloads } = cluster;
    const { pods, leaders } = random.pick(workloads);
    if (pods.length === 0) return undefined;
    const pod = random.pick([...pods, ...leaders, ...leaders, ...leaders]);
    hit(cluster, pod, ms);
    return pod.name;
  };
}

/** The daily life of a cluster. lockwarden keeps all its guarantees meanwhile. */
export const incidents = {
  'a candidate crashes': onPod((_, pod) => pod.kill()),
  'a candidate is paused': onPod(
    (cluster, { candidate }, ms) => candidate && pause(cluster, candidate.process, ms),
  ),
  'a candidate is cut off': onPod(
    (cluster, { candidate }, ms) => candidate && cutOff(cluster, candidate.process, ms),
  ),
  'a pod is deleted': onPod((_, pod) => pod.delete(30_000)),
  'a pod is deleted and killed': onPod((_, pod) => pod.delete(10)),
  // Two processes with one identity are a limit of every election, so pods of StatefulSets are spared.
  'a pod is deleted by force': onPod((_, pod) => (/-\d$/.test(pod.name) ? undefined : pod.deleteByForce())),
  'the runtime guesses that a container has ended': onPod((_, pod, ms) => pod.misreport(ms)),
  'the clock of a node jumps': onPod(({ random, scheduler }, { machine }, ms) => {
    const jumpMs = random.pick([-1, 1]) * random.spread(500, 120_000);
    machine.aheadMs += jumpMs;
    scheduler.after(ms, () => (machine.aheadMs -= jumpMs));
  }),
  'a lock is labelled': (cluster) => {
    const { kind, namespace, name } = cluster.random.pick(cluster.workloads).lock;
    const body = { metadata: { labels: { seen: cluster.random.text(4, 'abcd') } } };
    void kubectl(cluster, { method: 'PATCH', path: `${collectionPath(kind, namespace)}/${name}`, body });
    return name;
  },
  'a policy is changed': ({ random, workloads }) => {
    const workload = random.pick(workloads);
    workload.applyPolicy(randomPolicy(random));
    return `${workload.lock.name} ${JSON.stringify(workload.policy)}`;
  },
  'lockwarden is suspended': ({ api, scheduler, random }, ms) => {
    // Either a replica ends the suspension when its time is over, or somebody resumes.
    const until = random.chance(0.5) ? secondTime(api.nowMs() + 2 * ms) : null;
    const stored = api.store(suspensionObject(ownNamespace, { by: 'admin', reason: 'a test', until }));
    const resume = (): void => {
      const found = api.etcd.get('RoleBinding', ownNamespace, suspensionName);
      if (found === stored) api.etcd.delete(found);
    };
    if (until === null) scheduler.after(2 * ms, resume);
    return until === null ? 'until somebody resumes' : 'for some time';
  },
  'a rotation is requested': (cluster) => {
    const what = cluster.random.pick(['leaf', 'authority']);
    const body = { metadata: { annotations: { [rotateAnnotation]: `${what}:${cluster.random.uuid()}` } } };
    void kubectl(cluster, {
      method: 'PATCH',
      path: `${collectionPath('Secret', ownNamespace)}/${authoritySecretName}`,
      body,
    });
    return what;
  },
} satisfies Record<string, Fault>;

export type FaultName = keyof typeof disturbances | keyof typeof incidents;

export function inject(cluster: Cluster, name: FaultName, ms: number): void {
  if (name in disturbances) cluster.protection.disturb(ms);
  const fault: Fault = { ...disturbances, ...incidents }[name];
  const target = fault(cluster, ms);
  cluster.incidents.injected(name, name in incidents ? (target ?? '') : null, ms);
  cluster.trace.note(
    'fault',
    `${name}${target === undefined ? '' : `: ${target}`} (${(ms / 1000).toFixed(1)} s)`,
  );
  cluster.trace.count(`fault: ${name}`);
}
