/** Everything that goes wrong. Each fault lasts for `ms`, if it has a duration, and then ends by itself. */
import { isDeepStrictEqual } from 'node:util';
import type { KubeRequest } from '../../src/kube-client/client.ts';
import { suspensionName } from '../../src/webhook/registration/suspension.ts';
import { webhookConfigurationName } from '../../src/webhook/registration/webhook-configuration.ts';
import { caSecretName, rotateAnnotation } from '../../src/certificates/secret-store.ts';
import { releaseStopName } from '../../src/extras/failover/stop.ts';
import { suspensionRoleBinding } from '../../src/webhook/judge/suspension.ts';
import { listAt, objectAt, textAt, type JsonObject } from '../../src/general/json.ts';
import { formatMetaV1Time } from '../../src/core/locks/recorded-time.ts';
import { standInPolicyNames, ownElectionLeaseName } from '../../src/webhook/replica/names.ts';
import type { Moment } from './aims.ts';
import { configuresMs, type ApiNode } from './api-node.ts';
import { collectionPath } from './api-server/resources.ts';
import { failure } from './api-server/status.ts';
import { garbageCollector, impreciseMs, standInWakesMs } from './checks/check.ts';
import type { Cluster } from './cluster.ts';
import type { Mishap } from './network.ts';
import { nodeFaults } from './node-faults.ts';
import type { Pod } from './pod.ts';
import { randomPolicy, toleranceMsOf } from './policies.ts';
import { probe } from './probes.ts';
import { Process } from './process.ts';
import type { Program } from './programs.ts';
import { ownNamespace, type Replica } from './replica.ts';
import { forgeCalls } from './stranger.ts';
import { steal } from './thief.ts';
import type { WatchConnection } from './watch-connection.ts';
import type { Workload } from './workload.ts';

/** The victim of an aimed fault. By default, each fault picks one. */
export interface Target {
  readonly node?: ApiNode | undefined;
  readonly replica?: Replica | undefined;
  readonly workload?: Workload | undefined;
}

/** Returns what it has hit, for the trace. */
export type Fault = (cluster: Cluster, ms: number, target: Target) => string | undefined;

export function pause({ scheduler, random }: Cluster, process: Process, ms: number): void {
  process.pause();
  scheduler.after(ms, () => process.resume(random.pick(['timers', 'input'])));
}

export function cutOff({ scheduler, network }: Cluster, process: Process, ms: number): void {
  process.isCutOff = true;
  process.cutOffUntil = scheduler.now + ms;
  for (const watch of network.watches) if (watch.process === process) watch.hold(ms);
  scheduler.after(ms, () => Object.assign(process, { isCutOff: false, troubledAt: scheduler.now }));
}

export function crash(cluster: Cluster, replica: Replica, ms: number): void {
  if (replica.process.state === 'ended' || replica.isStopping) return;
  replica.process.end();
  cluster.scheduler.after(ms, () => cluster.restartReplica(replica));
}

/** Sends a request as kubectl would. It may fail. */
function kubectl(
  { scheduler, network }: Cluster,
  request: KubeRequest,
  username = 'admin',
): Promise<unknown> {
  const process = new Process(scheduler, 'kubectl', { aheadMs: 0 });
  const userInfo = { username, groups: ['system:masters', 'system:authenticated'] };
  const actor = { role: 'administrator', identity: username, process, userInfo, manager: 'kubectl' };
  return network
    .clientFor(actor)
    .request(request)
    .catch((error: unknown) => error);
}

/** The leader is hit more often than the others, because it has more to lose. */
function onReplica(hit: (cluster: Cluster, replica: Replica, ms: number) => void): Fault {
  return (cluster, ms, target) => {
    const { replicas, random } = cluster;
    const replica = target.replica ?? random.pick([...replicas, ...replicas.filter(({ leads }) => leads)]);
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
  for (const node of cluster.nodes) {
    node.restarts += 1;
    node.api.cache.catchUp();
  }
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
    cluster.applyManifests();
    cluster.protection.noteSuspension();
    for (const node of cluster.nodes) node.reloadConfiguration();
    invariants.restored();
    // The controllers and kubelets put the pods right.
    for (const pod of api.etcd.list('Pod')) api.etcd.delete(pod);
    for (const workload of workloads) {
      workload.policyChangedAt = scheduler.now;
      workload.applyFence();
      for (const pod of workload.pods) api.etcd.put(pod.object());
    }
  };
  cluster.protection.disturb(2 * ms);
  scheduler.after(ms, () => restartApiServer(cluster, ms, restore));
  return 'the backup is made now';
}

const neverRejects = [{ expression: 'true' }];

function storedStandIn({ api }: Cluster): JsonObject | null {
  return api.etcd.get('ValidatingAdmissionPolicy', '', standInPolicyNames.locks);
}

function emptyStandIn(cluster: Cluster): undefined {
  const { api, workloads, scheduler } = cluster;
  const stored = storedStandIn(cluster);
  if (stored === null) return;
  api.store({ ...stored, spec: { ...objectAt(stored, 'spec'), validations: neverRejects } });
  // Until it is put back, the API server does not act on the policies.
  for (const workload of workloads) workload.policyChangedAt = scheduler.now;
}

export function isStandInEmptied(cluster: Cluster): boolean {
  return isDeepStrictEqual(listAt(storedStandIn(cluster), 'spec', 'validations'), neverRejects);
}

/** Faults that weaken lockwarden. */
export const disturbances = {
  'a replica is paused': onReplica((cluster, { process }, ms) => pause(cluster, process, ms)),
  'a replica stands still for some seconds': onReplica((cluster, { process }) => {
    const { random, scheduler, workloads, protection } = cluster;
    // So briefly that it stays an endpoint, and reads the next reviews right after those that have waited.
    const ms = random.between(3_000, 9_000);
    protection.disturb(ms);
    pause(cluster, process, ms);
    for (const workload of [...workloads, ...workloads])
      scheduler.after(ms + random.between(0, 300), () => void probe(cluster, workload));
  }),
  'a replica is cut off': onReplica((cluster, { process }, ms) => cutOff(cluster, process, ms)),
  'a replica crashes': onReplica(crash),
  'the leading replica is paused': (cluster, ms) => {
    const leader = cluster.replicas.find(({ leads }) => leads);
    // For less than its lease, so that it goes on as the leader.
    if (leader !== undefined) pause(cluster, leader.process, Math.min(ms, 8_500));
    return leader?.name;
  },
  'another replica is cut off': (cluster, ms) => {
    const follower = cluster.replicas.find(({ leads }) => !leads);
    if (follower === undefined) return undefined;
    // For so long that the leader stops waiting for it. Calls reach it again before its watches recover.
    cluster.protection.disturb(ms + 30_000);
    cutOff(cluster, follower.process, ms + 20_000);
    for (const watch of cluster.network.watches)
      if (watch.process === follower.process) watch.hold(ms + 30_000);
    return follower.name;
  },
  'all replicas are stopped': (cluster, ms) => {
    cluster.protection.disturb(ms + 10_000);
    for (const replica of cluster.replicas.filter(({ isStopping }) => !isStopping)) {
      replica.stop();
      cluster.scheduler.after(ms, () => cluster.replicas.includes(replica) && cluster.addReplica(replica));
    }
    return undefined;
  },
  'all replicas crash': (cluster, ms) => {
    cluster.protection.disturb(ms + 15_000);
    for (const replica of cluster.replicas) crash(cluster, replica, ms + cluster.random.between(0, 15_000));
    return undefined;
  },
  'a replica is replaced': onReplica((cluster, replica) => {
    if (!cluster.replicas.includes(replica)) return;
    cluster.addReplica(replica);
    cluster.protection.disturb(10_000);
    replica.stop();
  }),
  'a replica starts without a permission': (cluster, ms) => {
    cluster.unreadable.add('endpoints');
    cluster.scheduler.after(ms, () => cluster.unreadable.delete('endpoints'));
    // A watch that was rejected waits before it tries again.
    cluster.protection.disturb(ms + 30_000);
    inject(cluster, 'a replica is replaced', 0);
    return undefined;
  },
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
    const node = cluster.random.pick(cluster.nodes);
    node.configurationLagMs = 3_000;
    cluster.protection.disturb(ms + 3_000);
    cluster.scheduler.after(ms, () => (node.configurationLagMs = configuresMs));
    return node.name;
  },
  'the clock of the API server jumps': ({ machine, invariants, scheduler, random }, ms) => {
    if (scheduler.now - invariants.clockJump.at < 200_000) return 'not so soon again';
    const aheadMs = machine.aheadMs === 0 ? (random.pick([-1, 1]) * ms) / 4 : 0;
    invariants.clockJump = { at: scheduler.now, ms: aheadMs - machine.aheadMs };
    machine.aheadMs = aheadMs;
    return `by ${Math.round(invariants.clockJump.ms)} ms`;
  },
  'the CA bundle is emptied': ({ api, invariants, scheduler }) => {
    const stored = api.etcd.get('ValidatingWebhookConfiguration', '', webhookConfigurationName);
    if (stored === null) return 'there is none';
    const webhooks = listAt(stored, 'webhooks').map((entry) => ({
      ...objectAt(entry),
      clientConfig: { ...objectAt(entry, 'clientConfig'), caBundle: '' },
    }));
    invariants.certificates.trustEditedAt = scheduler.now;
    api.store({ ...stored, webhooks });
    return undefined;
  },
  'the stand-in is emptied': emptyStandIn,
  'an object of lockwarden is deleted': (cluster) => {
    const path = cluster.random.pick([
      `${collectionPath('Lease', ownNamespace)}/${ownElectionLeaseName}`,
      `${collectionPath('Lease', ownNamespace)}/lockwarden-canary`,
      `${collectionPath('ConfigMap', ownNamespace)}/lockwarden-replicas`,
    ]);
    void kubectl(cluster, { method: 'DELETE', path });
    return path.split('/').slice(-2).join('/');
  },
  'the Secret is lost': (cluster) => {
    void kubectl(cluster, {
      method: 'DELETE',
      path: `${collectionPath('Secret', ownNamespace)}/${caSecretName}`,
    });
    cluster.aims.reached('the Secret is lost');
    return undefined;
  },
  'the Secret is damaged': (cluster) => {
    const { random, api } = cluster;
    const key = random.pick(['ca.crt', 'ca.key', 'tls.crt', 'tls.key', 'state.json']);
    const read = (name: string): string =>
      atob(textAt(api.etcd.get('Secret', ownNamespace, caSecretName), 'data', name));
    const counterpart = key.replace(/^(ca|tls)/, (name) => (name === 'ca' ? 'tls' : 'ca'));
    const text = random.pick(['damaged', read(key).slice(0, -40), read(counterpart), read(counterpart)]);
    const path = `${collectionPath('Secret', ownNamespace)}/${caSecretName}`;
    void kubectl(cluster, { method: 'PATCH', path, body: { data: { [key]: btoa(text) } } });
    cluster.aims.reached('the Secret is lost');
    return key;
  },
  'a broken certificate is brought': ({ brought, scheduler }, ms) => {
    void brought?.renew({ isBroken: true });
    scheduler.after(ms, () => void brought?.renew());
    return undefined;
  },
  'lockwarden is turned off': (cluster, ms) => {
    const { api, scheduler, protection, invariants } = cluster;
    const stored = api.etcd.get('ValidatingWebhookConfiguration', '', webhookConfigurationName);
    if (stored === null) return 'it is off already';
    api.etcd.delete(stored);
    protection.turnedOff = { from: scheduler.now, until: scheduler.now + ms };
    invariants.certificates.trustEditedAt = scheduler.now + ms;
    scheduler.after(ms, () => cluster.applyManifests());
    return undefined;
  },
} satisfies Record<string, Fault>;

/** Mostly hits a leader. */
function onPod(hit: (cluster: Cluster, pod: Pod, ms: number) => void, moment?: Moment): Fault {
  return (cluster, ms, target) => {
    const { random, workloads } = cluster;
    const workload = target.workload ?? random.pick(workloads);
    const { pods, leaders } = workload;
    if (pods.length === 0) return undefined;
    const pod = random.pick(
      leaders.length > 0 && (target.workload !== undefined || random.chance(0.85)) ? leaders : pods,
    );
    hit(cluster, pod, ms);
    if (moment !== undefined && leaders.includes(pod)) cluster.aims.reached(moment, { workload });
    return pod.name;
  };
}

function onWorkload(hit: (cluster: Cluster, workload: Workload, ms: number) => unknown): Fault {
  return (cluster, ms, { workload = cluster.random.pick(cluster.workloads) }) => {
    hit(cluster, workload, ms);
    return workload.lock.name;
  };
}

/** Mostly hits the leader. */
function onProgram(hit: (cluster: Cluster, program: Program, ms: number) => void): Fault {
  return (cluster, ms) => {
    const { programs, random } = cluster;
    if (programs.length === 0) return undefined;
    const program = programs.find(({ leads }) => leads && random.chance(0.8)) ?? random.pick(programs);
    hit(cluster, program, ms);
    return program.identity;
  };
}

/** The leader freezes. One thief comes just before the last moment that is certainly protected, and one just after the first that is not. */
function probeEndOfLease(cluster: Cluster, workload: Workload): void {
  const { scheduler } = cluster;
  const { dialect, timing } = workload.spec;
  inject(cluster, 'a candidate is paused', Math.min(timing.leaseMs, 15_000), { workload });
  scheduler.after(100, () => {
    const renewedAt = workload.ledgerOf(dialect.kind).latest?.at ?? -Infinity;
    const endsInMs = renewedAt + timing.leaseMs - toleranceMsOf(workload.policy) - scheduler.now;
    for (const ms of [endsInMs - impreciseMs - 200, endsInMs + 150])
      if (ms > 0 && ms < 15_000)
        scheduler.after(ms, () => void steal(cluster, workload, 'takes the lock', dialect));
  });
}

/** A policy that names the sidecar takes this for the death of the leader, which comes back before its successor. */
function feignDeath(cluster: Cluster): string | undefined {
  // lockwarden must know the leader's rhythm to see that it is late.
  const isSuited = (each: Workload): boolean => {
    const { latest, term } = each.ledgerOf('Lease');
    const isSteady = term.isRegular && cluster.scheduler.now - term.since > 10_000;
    return each.spec.hasSidecar === true && latest?.actor.pod?.isOrdinary === true && isSteady;
  };
  const workload = cluster.random.shuffled(cluster.workloads).find(isSuited);
  if (workload === undefined) return undefined;
  void workload
    .ledgerOf('Lease')
    .nextRenewal()
    .then(() => cluster.scheduler.wait(1_500))
    .then(() => {
      inject(cluster, 'a sidecar crashes', 20_000, { workload });
      inject(cluster, 'a candidate is paused', 1_800, { workload });
    });
  return workload.lock.name;
}

/** The daily life of a cluster. lockwarden keeps all its guarantees meanwhile. */
export const incidents = {
  'a candidate crashes': onPod((_, pod) => pod.kill(), 'a leader dies'),
  'a candidate is paused': onPod(
    (cluster, { candidate }, ms) => candidate && pause(cluster, candidate.process, ms),
    'a leader falls silent',
  ),
  'a candidate is cut off': onPod(
    (cluster, { candidate }, ms) => candidate && cutOff(cluster, candidate.process, ms),
    'a leader falls silent',
  ),
  'all leaders are paused': (cluster, ms) => {
    for (const workload of cluster.workloads) inject(cluster, 'a candidate is paused', ms, { workload });
    return undefined;
  },
  'a leader stalls while its sidecar is down': feignDeath,
  'thieves wait for the end of a lease': onWorkload(probeEndOfLease),
  'a thief tries the stand-in': onWorkload((cluster, workload) => {
    // Any earlier, it would get the lock, and leave nothing to try.
    const isAwake = cluster.scheduler.now - cluster.service.answeredAt > standInWakesMs;
    return isAwake && steal(cluster, workload, 'cuts the lease to one second');
  }),
  'a silent leader goes on': onWorkload(({ scheduler }, { leaders }) => {
    for (const { process } of leaders.flatMap(({ candidate }) => candidate ?? [])) {
      if (process.isCutOff) Object.assign(process, { isCutOff: false, troubledAt: scheduler.now });
      process.resume('timers');
    }
  }),
  'a sidecar crashes': onPod((_, pod, ms) => pod.crashSidecar(ms)),
  'a pod is deleted': onPod((_, pod) => pod.delete(30_000)),
  'a pod is deleted and killed': onPod((_, pod) => pod.delete(10)),
  // Two processes with one identity are a limit of every election, so pods of StatefulSets are spared.
  'a pod is deleted by force': onPod((_, pod) => (/-\d$/.test(pod.name) ? undefined : pod.deleteByForce())),
  'the runtime guesses that a container has ended': onPod((_, pod, ms) => pod.misreport(ms)),
  'the clock of a node jumps': onPod(({ random, scheduler }, pod, ms) => {
    const { machine } = pod;
    pod.isOrdinary = false;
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
  'the garbage collector deletes a lock': onWorkload((cluster, { lock }) => {
    const path = `${collectionPath(lock.kind, lock.namespace)}/${lock.name}`;
    return kubectl(cluster, { method: 'DELETE', path }, garbageCollector);
  }),
  'a program is paused': onProgram((cluster, { process }, ms) => pause(cluster, process, ms)),
  'a program is cut off': onProgram((cluster, { process }, ms) => cutOff(cluster, process, ms)),
  'a program is stopped': onProgram((_, program) => program.stop()),
  'the clock of a program jumps': onProgram(({ random, scheduler }, program) => {
    // A leader renews early only once until its next regular renewal.
    if (scheduler.now - program.jumpedAt > 5_000)
      program.jumpClock(random.pick([-1, 1]) * random.spread(11_000, 3_600_000));
  }),
  'a thief comes while pod lookups are slow': onWorkload((cluster, workload) => {
    const { scheduler, random } = cluster;
    workload.slowLookupsUntil = scheduler.now + 500;
    workload.obstructedUntil = Math.max(workload.obstructedUntil, scheduler.now + 2_000);
    return steal(
      cluster,
      workload,
      random.pick(['releases it for the holder', 'cuts the lease to one second', 'deletes the lock']),
    );
  }),
  'a stranger sends fake calls': onWorkload(forgeCalls),
  'another webhook rejects writes': onWorkload(({ scheduler }, workload, ms) => {
    workload.otherWebhookUntil = Math.max(workload.otherWebhookUntil, scheduler.now + ms);
    workload.obstructedUntil = Math.max(workload.obstructedUntil, scheduler.now + ms);
  }),
  'a fence is removed': onWorkload(({ scheduler }, workload, ms) => {
    workload.applyFence({ isBound: false });
    scheduler.after(ms, () => workload.applyFence());
  }),
  'early releases are stopped': onWorkload(({ api, scheduler }, workload, ms) => {
    const metadata = {
      namespace: ownNamespace,
      name: releaseStopName(workload.lock.namespace),
    };
    const stored = api.store({ kind: 'ConfigMap', metadata, data: { reason: 'a test' } });
    workload.obstructedUntil = Math.max(workload.obstructedUntil, scheduler.now + ms);
    scheduler.after(
      ms + 10_000,
      () => api.etcd.get('ConfigMap', ownNamespace, metadata.name) && api.etcd.delete(stored),
    );
  }),
  'a policy forbids releases': onWorkload(({ random, scheduler }, workload, ms) => {
    workload.applyPolicy({ ...workload.policy, deadHolder: { action: random.pick(['Wait', 'Record']) } });
    scheduler.after(ms, () => workload.applyPolicy(workload.spec.policy));
  }),
  'a policy is changed': ({ random, workloads }, _, { workload = random.pick(workloads) }) => {
    const next = randomPolicy(random, workload.lock.name);
    // The CRD rejects an edit that removes `names`.
    const names = workload.policy.match?.names && ['*'];
    workload.applyPolicy(names ? { ...next, match: { names, ...next.match } } : next);
    return `${workload.lock.name} ${JSON.stringify(workload.policy)}`;
  },
  'lockwarden is suspended': ({ api, scheduler, random }, ms) => {
    // Either a replica ends the suspension when its time is over, or somebody resumes.
    const until = random.chance(0.7) ? formatMetaV1Time(api.nowMs() + 2 * ms) : null;
    const stored = api.store(suspensionRoleBinding(ownNamespace, { by: 'admin', reason: 'a test', until }));
    const resume = (): void => {
      const found = api.etcd.get('RoleBinding', ownNamespace, suspensionName);
      if (found === stored) api.etcd.delete(found);
    };
    if (until === null) scheduler.after(2 * ms, resume);
    return until === null ? 'until somebody resumes' : 'for some time';
  },
  'a new certificate is brought': ({ brought }) => void brought?.renew(),
  'a rotation is requested': (cluster) => {
    const what = cluster.random.pick(['leaf', 'authority']);
    const body = {
      metadata: { annotations: { [rotateAnnotation]: `${what}:${cluster.random.uuid()}` } },
    };
    void kubectl(cluster, {
      method: 'PATCH',
      path: `${collectionPath('Secret', ownNamespace)}/${caSecretName}`,
      body,
    });
    return what;
  },
} satisfies Record<string, Fault>;

export type FaultName = keyof typeof disturbances | keyof typeof nodeFaults | keyof typeof incidents;

const ofCalls: readonly FaultName[] = ['calls of the webhook are dropped', 'lockwarden is turned off'];

export function inject(cluster: Cluster, name: FaultName, ms: number, aimedAt: Target = {}): void {
  if (name in disturbances) cluster.protection.disturb(ms, { hitsOnlyCalls: ofCalls.includes(name) });
  const fault: Fault = { ...disturbances, ...nodeFaults, ...incidents }[name];
  const target = fault(cluster, ms, aimedAt);
  cluster.incidents.injected(name, name in incidents ? (target ?? '') : null, ms);
  cluster.trace.note(
    'fault',
    `${name}${target === undefined ? '' : `: ${target}`} (${(ms / 1000).toFixed(1)} s)`,
  );
  cluster.trace.count(`fault: ${name}`);
}
