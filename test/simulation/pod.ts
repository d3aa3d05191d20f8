/** A pod with one container that runs a candidate, and its kubelet, which reports with some delay what the container does. */
import { withThrottleRetry, type KubeClient } from '../../src/kube-client/client.ts';
import type { JsonObject } from '../../src/general/json.ts';
import { formatMetaV1Time } from '../../src/core/locks/recorded-time.ts';
import { withMetadataChanges } from '../../src/inspect/admission/json.ts';
import { collectionPath } from './api-server/resources.ts';
import { Candidate } from './candidate.ts';
import type { Actor, Cluster } from './cluster.ts';
import type { Dialect } from './dialects.ts';
import { DualLock } from './dual-lock.ts';
import { kubeconfigUser } from './kubectl.ts';
import { LockClient } from './lock-client.ts';
import { epochMs, Process, type Machine } from './process.ts';
import type { Workload } from './workload.ts';

export const containerName = 'manager';
export const sidecarName = 'proxy';

/** The user of a token that is bound to a pod. */
export function podUser(
  namespace: string,
  account: string,
  pod: { readonly name: string; readonly uid: string },
): Actor['userInfo'] {
  return {
    username: `system:serviceaccount:${namespace}:${account}`,
    groups: ['system:serviceaccounts', `system:serviceaccounts:${namespace}`, 'system:authenticated'],
    extra: {
      'authentication.kubernetes.io/pod-name': [pod.name],
      'authentication.kubernetes.io/pod-uid': [pod.uid],
    },
  };
}

export class Pod {
  readonly name: string;
  readonly uid: string;
  readonly machine: Machine;
  /** Null between two runs of the container. */
  candidate: Candidate | null = null;
  isTerminating = false;
  /** When its object was deleted. */
  removedAt = Infinity;
  deletedAt = Infinity;
  /** Whether its kubelet and its clock have always told the truth, and its sidecar has not crashed. */
  isOrdinary = true;
  hasLostSidecar = false;
  readonly #cluster: Cluster;
  readonly #workload: Workload;
  readonly #createdAt: string;
  #actor: Actor | null = null;
  #runs = 0;
  #startedAt = '';
  #state: JsonObject = { waiting: { reason: 'ContainerCreating' } };
  #lastState: JsonObject = {};
  #sidecar: JsonObject = { state: this.#state, lastState: {}, restartCount: 0 };
  #deletionTimestamp: string | null = null;
  /** The kubelet's reports arrive in order. */
  #reportsAt = 0;

  constructor(cluster: Cluster, workload: Workload, name: string, machine: Machine) {
    this.#cluster = cluster;
    this.#workload = workload;
    this.name = name;
    this.uid = cluster.random.uuid();
    this.machine = machine;
    this.#createdAt = formatMetaV1Time(cluster.api.nowMs());
    cluster.api.etcd.put(this.object());
    cluster.scheduler.after(cluster.random.between(500, 3_000), () => this.#start());
  }

  /** The container ends without a chance to release its lock. */
  kill(): void {
    this.#exit(137);
  }

  /** Sends SIGTERM, and SIGKILL after `graceMs`. */
  delete(graceMs: number): void {
    if (this.isTerminating) return;
    this.isTerminating = true;
    this.deletedAt = this.#cluster.scheduler.now;
    this.#report(0);
    const { candidate } = this;
    if (candidate === null) this.#remove(0);
    candidate?.process.receive(50, () => candidate.stop());
    this.#cluster.scheduler.after(graceMs, () => this.kill());
  }

  /** Removes the object at once. The process goes on until the kubelet notices, and its token works for ten more seconds. */
  deleteByForce(): void {
    if (this.isTerminating) return;
    const { scheduler, random } = this.#cluster;
    this.isTerminating = true;
    this.isOrdinary = false;
    this.#remove(0);
    scheduler.after(10_000, () => Object.assign(this.#actor ?? {}, { isRevoked: true }));
    scheduler.after(random.between(2_000, 30_000), () => this.kill());
  }

  /** The runtime loses track of the running container for a while, and guesses that it has ended. */
  misreport(ms: number): void {
    const { candidate } = this;
    if (candidate === null || this.isTerminating) return;
    this.isOrdinary = false;
    const running = { running: { startedAt: this.#startedAt } };
    this.#state = this.#terminated(255, 'Unknown');
    this.#report(0);
    this.#cluster.scheduler.after(ms, () => {
      if (this.candidate !== candidate) return;
      this.#state = running;
      this.#report(0);
    });
  }

  /** The sidecar ends, and runs again after `ms`. The candidate goes on. */
  crashSidecar(ms: number): void {
    if (this.#workload.spec.hasSidecar !== true || this.hasLostSidecar || this.#runs === 0) return;
    const ended = this.#terminated(1, 'Error');
    Object.assign(this, { hasLostSidecar: true, isOrdinary: false });
    this.#sidecar = { ...this.#sidecar, state: ended };
    this.#report(300);
    this.#cluster.scheduler.after(ms, () => {
      if (this.isTerminating) return;
      this.#sidecar = {
        state: { running: { startedAt: this.#nodeTime } },
        lastState: ended,
        restartCount: 1,
      };
      this.#report(300);
    });
  }

  object(): JsonObject {
    const { name, uid, isTerminating } = this;
    const { namespace, name: account } = this.#workload.lock;
    if (isTerminating) this.#deletionTimestamp ??= formatMetaV1Time(this.#cluster.api.nowMs());
    const deletion = isTerminating && { deletionTimestamp: this.#deletionTimestamp };
    const owner = { kind: 'ReplicaSet', name: name.slice(0, name.lastIndexOf('-')), controller: true };
    const owners = this.#workload.spec.isOwned === true && { ownerReferences: [owner] };
    const container = { name: containerName, state: this.#state, lastState: this.#lastState };
    const sidecars = this.#workload.spec.hasSidecar === true ? [{ name: sidecarName }] : [];
    return {
      kind: 'Pod',
      apiVersion: 'v1',
      metadata: { namespace, name, uid, creationTimestamp: this.#createdAt, ...deletion, ...owners },
      spec: {
        nodeName: 'node',
        serviceAccountName: account,
        restartPolicy: 'Always',
        containers: [{ name: containerName, image: 'controller' }, ...sidecars],
      },
      status: {
        phase: isTerminating && 'terminated' in this.#state ? 'Failed' : 'Running',
        containerStatuses: [
          { ...container, restartCount: Math.max(0, this.#runs - 1), containerID: this.#containerId },
          ...sidecars.map((each) => ({ ...each, ...this.#sidecar })),
        ],
      },
    };
  }

  get #containerId(): string {
    return `containerd://${this.uid}-${this.#runs}`;
  }

  get #nodeTime(): string {
    return formatMetaV1Time(epochMs + this.#cluster.scheduler.now + this.machine.aheadMs);
  }

  #start(): void {
    if (this.isTerminating) return;
    const { scheduler, network, random } = this.#cluster;
    const workload = this.#workload;
    const { lock, dialect, timing, zoneMs } = workload.spec;
    this.#runs += 1;
    this.#startedAt = this.#nodeTime;
    if ('terminated' in this.#state) this.#lastState = this.#state;
    this.#state = { running: { startedAt: this.#startedAt } };
    if (this.#runs === 1) this.#sidecar = { ...this.#sidecar, state: this.#state };
    this.#report(random.between(200, 1_200));

    const process = new Process(scheduler, this.name, this.machine);
    const identity = workload.identityIn(this);
    const userInfo =
      workload.spec.hasKubeconfig === true ? kubeconfigUser : podUser(lock.namespace, lock.name, this);
    this.#actor = { role: 'candidate', identity, pod: this, process, userInfo, manager: 'controller' };
    const client = withThrottleRetry(network.clientFor(this.#actor), process);
    const clientOf = ({ kind }: Dialect): LockClient =>
      new LockClient(client, { ...lock, kind }, timing.deadlineMs / 2);
    const lockClient =
      dialect.older === undefined
        ? clientOf(dialect)
        : new DualLock(clientOf(dialect.older), clientOf(dialect), dialect.older, identity);
    const candidate = new Candidate({ identity, dialect, timing, zoneMs, process, random, lock: lockClient });
    this.candidate = candidate;
    if (workload.spec.isFenced || workload.spec.uselessFence !== undefined) this.#work(candidate, client);
    process.timer(random.between(50, 1_000), () => {
      void candidate.run().then((end) => {
        if (end === 'lost') {
          this.#cluster.trace.note(this.name, 'exits: leader election lost');
          this.#cluster.incidents.gaveUp(workload, identity);
        }
        this.#exit(end === 'lost' ? 1 : 0);
      });
    });
  }

  /** Writes what the fence protects. A leader does so for as long as it believes that it leads, and a standby now and then. */
  #work(candidate: Candidate, client: KubeClient): void {
    const { random } = this.#cluster;
    const { namespace, name } = this.#workload.lock;
    candidate.process.timer(random.between(2_000, 20_000), () => {
      this.#work(candidate, client);
      if (!candidate.leads && random.chance(0.5)) return;
      const body = { metadata: { labels: { work: random.uuid() } } };
      client
        .request({ method: 'PATCH', path: `${collectionPath('Secret', namespace)}/${name}`, body })
        .catch(() => undefined);
    });
  }

  #exit(exitCode: number): void {
    if (this.candidate === null) return;
    const { scheduler, random } = this.#cluster;
    this.candidate.process.end();
    this.candidate = null;
    this.#state = this.#terminated(exitCode, exitCode === 0 ? 'Completed' : 'Error');
    if (this.isTerminating) this.#sidecar = { ...this.#sidecar, state: this.#terminated(0, 'Completed') };
    this.#report(random.between(300, 2_000));
    if (this.isTerminating) this.#remove(random.between(100, 1_000));
    else scheduler.after(random.pick([1_000, 2_500, 12_000]), () => this.#start());
  }

  #terminated(exitCode: number, reason: string): JsonObject {
    const times = { startedAt: this.#startedAt, finishedAt: this.#nodeTime };
    return { terminated: { exitCode, reason, ...times, containerID: this.#containerId } };
  }

  #report(delayMs: number): void {
    const object = this.object();
    this.#inOrder(delayMs, () => this.#cluster.api.etcd.put(this.#stamped(object)));
  }

  #remove(delayMs: number): void {
    const object = this.object();
    this.#inOrder(delayMs, () => {
      this.removedAt = this.#cluster.scheduler.now;
      this.#cluster.api.etcd.delete(this.#stamped(object));
      this.#workload.replace(this);
    });
  }

  #stamped(object: JsonObject): JsonObject {
    const time = formatMetaV1Time(this.#cluster.api.nowMs());
    const fieldsV1 = { 'f:status': { 'f:containerStatuses': {} } };
    return withMetadataChanges(object, {
      managedFields: [{ manager: 'kubelet', subresource: 'status', time, fieldsV1 }],
    });
  }

  #inOrder(delayMs: number, write: () => void): void {
    const { scheduler, network } = this.#cluster;
    this.#reportsAt = Math.max(this.#reportsAt + 1, scheduler.now + delayMs, network.stalledUntil);
    scheduler.after(this.#reportsAt - scheduler.now, () => {
      if (this.removedAt === Infinity) write();
    });
  }
}
