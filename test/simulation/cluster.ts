/** A simulated cluster: one to three API servers, the replicas of lockwarden, and workloads that elect leaders. */
import type { KubeRequest } from '../../src/kube-client/client.ts';
import { webhookConfigurationName } from '../../src/webhook/registration/webhook-configuration.ts';
import type { RawServeFlags } from '../../src/webhook/replica/config.ts';
import { noOpStandInObjects } from '../../src/features/stand-in/policies.ts';
import { Aims } from './aims.ts';
import { ApiNode, apiPort, balancerIp, type Exposure } from './api-node.ts';
import { admit } from './api-server/admission.ts';
import { ApiServer, type Admitted, type Attempt } from './api-server/api-server.ts';
import { failure } from './api-server/status.ts';
import type { BroughtCertificates } from './brought-certificates.ts';
import { Incidents } from './incidents.ts';
import { Invariants } from './invariants.ts';
import { Network, type Peer } from './network.ts';
import type { Pod } from './pod.ts';
import { epochMs, type Machine } from './process.ts';
import type { Intent } from './probes.ts';
import type { Program } from './programs.ts';
import { Protection } from './protection.ts';
import { Random } from './random.ts';
import { ownNamespace, Replica } from './replica.ts';
import { Scheduler } from './scheduler.ts';
import { Service } from './service.ts';
import { Trace } from './trace.ts';
import { Workload, type WorkloadSpec } from './workload.ts';

/** Everybody who sends requests. */
export interface Actor extends Peer {
  readonly role: 'candidate' | 'thief' | 'lockwarden' | 'administrator';
  readonly identity: string;
  readonly pod?: Pod;
  /** What a thief is trying. */
  readonly intent?: Intent;
}

/** LIMIT: an API server keeps the history of a watch for 75 seconds. */
const historyMs = 75_000;

/** Admission waits for 800 ms, and the next step of a thief comes 1.2 s after that. */
const slowLookupMs = 1_000;

const otherRejection = failure(403, 'Forbidden', 'admission webhook "rules.example.com" denied the request');

/** SOURCE: test/kind/firewall.test.ts, where a takeover is not stored if its client leaves during admission. */
const clientHasLeft = failure(504, 'Timeout', 'request did not complete within requested timeout');

export class Cluster {
  readonly seed: number;
  readonly scheduler = new Scheduler();
  readonly trace = new Trace(this.scheduler);
  readonly random: Random;
  /** The clock of the control plane. That of each API server may differ from it. */
  readonly machine: Machine = { aheadMs: 0 };
  /** Scripts and checks read and store objects through this one, which has no admission and no faults. */
  readonly api: ApiServer;
  readonly nodes: ApiNode[] = [];
  readonly network: Network;
  readonly service: Service;
  readonly protection: Protection;
  readonly invariants: Invariants;
  readonly incidents: Incidents = new Incidents(this);
  readonly aims: Aims = new Aims(this);
  readonly workloads: Workload[] = [];
  /** One for each pod of lockwarden. Its process may have ended. */
  readonly replicas: Replica[] = [];
  readonly programs: Program[] = [];
  /** The number of locks that belong to no workload, and not to lockwarden. */
  otherLocks = 0;
  /** Null if lockwarden runs its own CA. */
  brought: BroughtCertificates | null = null;
  /** The resources that lockwarden has no permission to read. */
  readonly unreadable = new Set<string>();
  /** It is set before the second API server is added. */
  exposure: Exposure = 'each has an address';
  flags: Partial<RawServeFlags> = {};
  #pods = 0;

  constructor(seed: number) {
    const { scheduler } = this;
    this.seed = seed;
    this.random = new Random(seed);
    this.api = new ApiServer({
      nowMs: () => epochMs + scheduler.now + this.machine.aheadMs,
      // GKE has versions of 19 digits.
      firstVersion: this.random.pick([1n, 1_750_000_000_000_000_000n]),
    });
    this.network = new Network(scheduler, this.random, this.nodes);
    this.service = new Service(this);
    this.protection = new Protection(this);
    this.invariants = new Invariants(this);
    this.network.onSend = (peer, request) => {
      this.invariants.sent(peer as Actor, request);
      return this.aims.sent(peer as Actor, request) + this.#lookupDelayMs(request);
    };
    this.network.onThrottled = (request) => this.#noteThrottledLookup(request);
    const { etcd } = this.api;
    this.addNode();
    scheduler.every(historyMs / 3, () => {
      const { version } = etcd;
      scheduler.after(historyMs, () => etcd.compact(version < etcd.version ? version : 0n));
    });
    for (const name of ['default', 'kube-system', ownNamespace])
      this.api.store({ kind: 'Namespace', metadata: { name } });
    this.applyManifests();
  }

  /** Starts one more API server. */
  addNode(): ApiNode {
    const node = new ApiNode(this.nodes.length, {
      exposure: () => this.exposure,
      scheduler: this.scheduler,
      etcd: this.api.etcd,
      nowMs: this.api.nowMs,
      admit: (attempt, through) => this.#admit(attempt, through),
      // As in the manifests, lockwarden may not create what an administrator has deleted to turn it off.
      isForbidden: (caller, verb, { plural }) =>
        (caller as Actor).role === 'lockwarden' &&
        (verb === 'create' ? plural.startsWith('validating') : this.unreadable.has(plural)),
    });
    this.nodes.push(node);
    this.publishEndpoints();
    return node;
  }

  /** Lists the healthy API servers in the Endpoints `kubernetes`. */
  publishEndpoints(): void {
    const healthy = this.nodes.filter(({ isHealthy }) => isHealthy).map(({ ip }) => ip);
    const addresses = (this.exposure === 'each has an address' ? healthy : [balancerIp]).map((ip) => ({
      ip,
    }));
    this.api.store({
      kind: 'Endpoints',
      metadata: { namespace: 'default', name: 'kubernetes' },
      subsets: [{ addresses, ports: [{ name: 'https', port: apiPort, protocol: 'TCP' }] }],
    });
  }

  /** Creates the objects that lockwarden fills in, unless they exist. */
  applyManifests(): void {
    const configuration = {
      kind: 'ValidatingWebhookConfiguration',
      metadata: { name: webhookConfigurationName, labels: { 'app.kubernetes.io/name': 'lockwarden' } },
    };
    for (const object of [configuration, ...noOpStandInObjects] as {
      kind: string;
      metadata: { name: string };
    }[])
      if (this.api.etcd.get(object.kind, '', object.metadata.name) === null) this.api.store(object);
  }

  addWorkload(spec: WorkloadSpec): Workload {
    const workload = new Workload(this, spec);
    this.workloads.push(workload);
    return workload;
  }

  /** Starts a new pod, in the place of `old` if that is given. */
  addReplica(old?: Replica): Replica {
    const replica = new Replica(this, `lockwarden-${(this.#pods += 1)}`, this.flags);
    if (old === undefined) this.replicas.push(replica);
    else this.replicas[this.replicas.indexOf(old)] = replica;
    return replica;
  }

  /** Starts the container of a replica again, after its process has ended. */
  restartReplica(old: Replica): void {
    const index = this.replicas.indexOf(old);
    if (index !== -1) this.replicas[index] = new Replica(this, old.name, this.flags);
  }

  /** The workload whose lock a request of lockwarden releases. */
  releasedBy({ role }: Actor, { method, path }: KubeRequest): Workload | undefined {
    if (role !== 'lockwarden' || method === 'GET') return undefined;
    return this.workloads.find(({ lock }) => path.endsWith(`/${lock.namespace}/leases/${lock.name}`));
  }

  #lookupDelayMs({ path }: KubeRequest): number {
    const isSlow = ({ lock, slowLookupsUntil }: Workload): boolean =>
      this.scheduler.now < slowLookupsUntil && path.includes(`/${lock.namespace}/pods`);
    return this.workloads.some(isSlow) ? slowLookupMs : 0;
  }

  /** It is repeated after a second, and a call does not wait for that long. */
  #noteThrottledLookup({ path }: KubeRequest): void {
    for (const workload of this.workloads.filter(({ lock }) => path.includes(`/${lock.namespace}/pods`)))
      workload.slowLookupsUntil = Math.max(workload.slowLookupsUntil, this.scheduler.now);
  }

  async #admit(attempt: Attempt, node: ApiNode): Promise<Admitted> {
    const check = this.invariants.before(attempt, node);
    const givesUpAt = this.scheduler.now + (attempt.timeoutMs ?? Infinity);
    const verdict = await admit(attempt, node.configuration, {
      cache: node.api.cache,
      call: (webhook, review) => this.service.call(node, webhook, review),
    });
    // Nobody learns of this verdict.
    if (attempt.isStale) return verdict;
    const onStore = check(verdict);
    if (this.scheduler.now > givesUpAt) return { rejection: clientHasLeft, warnings: [] };
    const isRejected =
      verdict.rejection === null && verdict.calls.length > 0 && this.#isRejectedByOther(attempt);
    return isRejected ? { rejection: otherRejection, warnings: [] } : { ...verdict, onStore };
  }

  /** lockwarden has admitted the write, and never learns of this rejection. */
  #isRejectedByOther({ namespace, caller, dryRun }: Attempt): boolean {
    const { now } = this.scheduler;
    const workload = this.workloads.find(({ lock }) => lock.namespace === namespace);
    if (workload === undefined || dryRun || now >= workload.otherWebhookUntil || this.random.chance(0.5))
      return false;
    const { process } = caller as Actor;
    if ((caller as Actor).role === 'candidate') process.troubledAt = now;
    this.trace.note(process.name, 'is rejected by another webhook');
    this.trace.count('writes rejected by another webhook');
    this.incidents.happened(['BlockedByAdmission', 'HolderStalled', 'NoCandidate'], workload.lock.name);
    this.aims.reached('another webhook rejects a write', { workload });
    return true;
  }
}
