/** A controller with a few pods that elect a leader, with its policy and its fence. */
import type { LockRef } from '../../src/core/lock.ts';
import type { LockFence } from '../../src/extras/fences/api.ts';
import { fenceObjects } from '../../src/extras/fences/objects.ts';
import { listAt, objectAt, textAt, type JsonObject } from '../../src/general/json.ts';
import type { Candidate, Timing } from './candidate.ts';
import type { Cluster } from './cluster.ts';
import { annotationDialects, leaseDialects, readingOf, dualDialects, type Dialect } from './dialects.ts';
import { Ledger } from './ledger.ts';
import { Pod } from './pod.ts';
import { ownValues, policyOfNamespace, policyOfNeighbours, randomPolicy, type Policy } from './policies.ts';
import type { Random } from './random.ts';
import { ownNamespace } from './replica.ts';

export interface WorkloadSpec {
  /** The workload and its ServiceAccount have the name of the lock. */
  readonly lock: LockRef;
  readonly dialect: Dialect;
  readonly timing: Timing;
  readonly identity: 'pod name' | 'pod name and UUID' | 'shared name' | 'node name';
  /** Its pods write with a kubeconfig, so no token names them. */
  readonly hasKubeconfig?: boolean;
  readonly kind: 'Deployment' | 'StatefulSet';
  readonly zoneMs: number;
  /** How far the clocks of its nodes may be off. */
  readonly skewMs: number;
  readonly isFenced: boolean;
  /** Without `isFenced`, it may have a fence that stops nothing. */
  readonly uselessFence?: 'warns' | 'has another ServiceAccount' | undefined;
  readonly hasSidecar?: boolean;
  /** Its pods name their ReplicaSet as their owner. */
  readonly isOwned?: boolean;
  /** A chart has created its Lease without any field, so that it never gets stamps. */
  readonly isUntracked?: boolean;
  /** Its namespace has a lax policy for other locks. */
  readonly hasNeighbours?: boolean;
  /** A ClusterLockPolicy gives its namespace lax defaults. */
  readonly hasLaxNamespace?: boolean;
  readonly policy: Policy;
}

export const clientGoTiming: Timing = {
  leaseMs: 15_000,
  deadlineMs: 10_000,
  retryMs: 2_000,
  renewMs: 2_000,
  jitter: 0,
};

/** One renewal in two thirds of the lease. A write that waits for a webhook which hangs gets through between two renewals. */
export const slowTiming: Timing = { ...clientGoTiming, renewMs: 10_000, deadlineMs: 4_000, retryMs: 1_000 };

/** Its requests end after one second, before the API server has given up on a webhook that hangs. */
export const hastyTiming: Timing = {
  leaseMs: 6_000,
  deadlineMs: 2_000,
  retryMs: 1_000,
  renewMs: 1_000,
  jitter: 0,
};

const timings: readonly Timing[] = [
  clientGoTiming,
  clientGoTiming,
  { ...clientGoTiming, jitter: 1.2 },
  slowTiming,
  // As in the recordings.
  { leaseMs: 6_000, deadlineMs: 4_000, retryMs: 1_000, renewMs: 1_000, jitter: 0 },
  { leaseMs: 60_000, deadlineMs: 40_000, retryMs: 12_000, renewMs: 12_000, jitter: 0 },
];

/** A controller-runtime Deployment. */
export function controller(name: string): WorkloadSpec {
  return {
    lock: { kind: 'Lease', namespace: name, name },
    dialect: leaseDialects[0]!,
    timing: clientGoTiming,
    identity: 'pod name and UUID',
    kind: 'Deployment',
    zoneMs: 0,
    skewMs: 0,
    isFenced: false,
    policy: { enforcement: 'Deny' },
  };
}

export function randomWorkload(random: Random, namespace: string): WorkloadSpec {
  const dialect = random.pick(random.chance(0.8) ? leaseDialects : [...annotationDialects, ...dualDialects]);
  const isShared = random.chance(0.15);
  // A client that compares clocks needs them to be right.
  const mayBeOff = dialect.waits === 'since seen';
  return {
    lock: { kind: dialect.kind, namespace, name: namespace },
    dialect,
    timing: random.pick(timings),
    identity: isShared ? 'shared name' : random.pick(['pod name', 'pod name and UUID', 'pod name and UUID']),
    kind: random.pick(['Deployment', 'Deployment', 'StatefulSet']),
    zoneMs: mayBeOff && random.chance(0.1) ? random.pick([-5, 2]) * 3_600_000 : 0,
    skewMs: mayBeOff ? random.pick([50, 50, 3_000]) : 50,
    isFenced: random.chance(0.4),
    uselessFence: random.pick([undefined, 'warns', 'has another ServiceAccount'] as const),
    hasSidecar: random.chance(0.3),
    hasNeighbours: random.chance(0.3),
    hasLaxNamespace: random.chance(0.4),
    policy: randomPolicy(random, namespace),
  };
}

export function describeWorkload({
  dialect,
  timing,
  identity,
  kind,
  isFenced,
  uselessFence,
  hasKubeconfig,
  hasSidecar,
  isUntracked,
  hasNeighbours,
  hasLaxNamespace,
  skewMs,
  policy,
  zoneMs,
}: WorkloadSpec): string {
  const rhythm = `${timing.leaseMs / 1000} s lease, renewed every ${timing.renewMs / 1000} s`;
  const traits = [
    dialect.recording,
    rhythm,
    kind,
    identity,
    isFenced ? 'fenced' : uselessFence && `its fence ${uselessFence}`,
    hasKubeconfig === true && 'kubeconfig',
    hasSidecar === true && 'sidecar',
    isUntracked === true && 'no stamps',
    hasNeighbours === true && 'lax neighbours',
    hasLaxNamespace === true && 'lax namespace',
    skewMs > 100 && 'skewed clocks',
    zoneMs !== 0 && 'local time',
  ];
  return `${traits.filter(Boolean).join(', ')}; ${JSON.stringify(policy)}`;
}

export class Workload {
  readonly spec: WorkloadSpec;
  readonly lock: LockRef;
  /** One more pod of the workload, which sends dry runs. */
  readonly probingPodName: string;
  pods: readonly Pod[] = [];
  /** The Deployment of the next pod. A script may change it, so that several want the lock. */
  deployment: string;
  policyChangedAt = 0;
  /** Whether its policy has ever had `failurePolicy: Fail`. That stays in effect until a replica has seen the change. */
  hasFailedClosed = false;
  /** Whether a fence stops late writes now. */
  isFenced = false;
  fenceChangedAt = 0;
  /** Until then, a second webhook rejects some of the writes that lockwarden admits. */
  otherWebhookUntil = -Infinity;
  /** Until then, a release may be slow or rejected. */
  obstructedUntil = -Infinity;
  /** Until then, the answer about one of its pods comes too late for admission. */
  slowLookupsUntil = -Infinity;
  readonly #ledgers = new Map<string, Ledger>();
  readonly #cluster: Cluster;
  /** Includes pods that were deleted by force, and may still run. */
  #everyPod: readonly Pod[] = [];

  constructor(cluster: Cluster, spec: WorkloadSpec) {
    const { namespace, name } = spec.lock;
    this.#cluster = cluster;
    this.spec = spec;
    this.lock = spec.lock;
    this.deployment = name;
    this.probingPodName = this.anotherPodName();
    cluster.api.store({ kind: 'Namespace', metadata: { name: namespace } });
    cluster.api.store({ kind: 'ServiceAccount', metadata: { namespace, name } });
    this.applyPolicy(spec.policy);
    if (spec.hasNeighbours === true)
      cluster.api.store({
        kind: 'LockPolicy',
        metadata: { namespace, name: 'neighbours' },
        spec: policyOfNeighbours,
      });
    if (spec.hasLaxNamespace === true)
      cluster.api.store({
        kind: 'ClusterLockPolicy',
        metadata: { name },
        spec: policyOfNamespace(namespace),
      });
    cluster.api.store({ kind: 'Secret', metadata: { namespace, name, labels: { work: 'none' } } });
    if (spec.isUntracked === true) cluster.api.store({ kind: 'Lease', metadata: { namespace, name } });
    this.applyFence();
    for (const ordinal of [0, 1]) this.#addPod(`${name}-${ordinal}`);
  }

  /** One for each lock that its candidates write. */
  get dialects(): readonly Dialect[] {
    const { dialect } = this.spec;
    return dialect.older === undefined ? [dialect] : [dialect, dialect.older];
  }

  get stored(): JsonObject | null {
    return this.storedAs(this.lock.kind);
  }

  storedAs(kind: string): JsonObject | null {
    return this.#cluster.api.etcd.get(kind, this.lock.namespace, this.lock.name);
  }

  get isStamped(): boolean {
    return this.dialects.every(
      ({ kind }) => listAt(this.storedAs(kind), 'metadata', 'managedFields').length > 0,
    );
  }

  /** The spec of the stored LockPolicy. */
  get policy(): Policy {
    return objectAt(this.#cluster.api.etcd.get('LockPolicy', this.lock.namespace, 'policy'), 'spec');
  }

  /** The processes that exist. */
  get candidates(): readonly Candidate[] {
    return this.#everyPod.flatMap(({ candidate }) => candidate ?? []);
  }

  /** The pods that lead, and that the lock names. With a shared name there may be several. */
  get leaders(): readonly Pod[] {
    const { holder } = readingOf(this.stored);
    return this.pods.filter(({ candidate }) => candidate?.leads === true && candidate.identity === holder);
  }

  /** The pods whose process leads under this identity, whatever the lock says. Their objects may be gone. */
  leadingAs(identity: string): readonly Pod[] {
    return this.#everyPod.filter(
      ({ candidate }) => candidate?.leads === true && candidate.identity === identity,
    );
  }

  ledgerOf(kind: string): Ledger {
    const ledger = this.#ledgers.get(kind) ?? new Ledger();
    this.#ledgers.set(kind, ledger);
    return ledger;
  }

  /** Applies its fence, if it has one, or deletes the binding. */
  applyFence({ isBound = true } = {}): void {
    const { api, scheduler } = this.#cluster;
    const { lock, isFenced, uselessFence } = this.spec;
    const { namespace, name } = lock;
    const flaw = isFenced ? null : uselessFence;
    if (flaw === undefined) return;
    const fence: LockFence = {
      namespace,
      name,
      lock: name,
      candidates: { serviceAccount: flaw === 'has another ServiceAccount' ? 'other' : name },
      writes: [{ resources: ['secrets'] }],
      enforcement: flaw === 'warns' ? 'Warn' : 'Deny',
    };
    for (const object of fenceObjects(fence, ownNamespace)) {
      const stored = api.store(object);
      if (!isBound && textAt(object, 'kind').endsWith('Binding')) api.etcd.delete(stored);
    }
    this.isFenced = isFenced && isBound;
    this.fenceChangedAt = scheduler.now;
  }

  applyPolicy(spec: Policy): void {
    this.policyChangedAt = this.#cluster.scheduler.now;
    this.hasFailedClosed ||= spec.failurePolicy === 'Fail';
    this.#cluster.api.store({
      kind: 'LockPolicy',
      metadata: { namespace: this.lock.namespace, name: 'policy' },
      spec: { ...(this.spec.hasLaxNamespace === true && ownValues), ...spec },
    });
  }

  identityIn({ name, uid }: Pod): string {
    const { identity } = this.spec;
    if (identity === 'shared name') return `the-${this.lock.name}-controller`;
    if (identity === 'node name') return `node-${uid.slice(0, 8)}`;
    return identity === 'pod name' ? name : `${name}_${this.#cluster.random.uuid()}`;
  }

  /** The name that one more pod would get. */
  anotherPodName(): string {
    const suffix = this.#cluster.random.text(5, 'bcdfghjklmnpqrstvwxz');
    return `${this.deployment}-${this.spec.kind === 'StatefulSet' ? '2' : `7d4b9c-${suffix}`}`;
  }

  /** Called when the object of a pod is gone. */
  replace(gone: Pod): void {
    this.pods = this.pods.filter((pod) => pod !== gone);
    this.#cluster.scheduler.after(100, () => this.#addPod(gone.name));
  }

  #addPod(statefulName: string): void {
    const { random } = this.#cluster;
    const { kind, skewMs } = this.spec;
    const name = kind === 'StatefulSet' ? statefulName : this.anotherPodName();
    const pod = new Pod(this.#cluster, this, name, { aheadMs: random.between(-skewMs, skewMs) });
    this.pods = [...this.pods, pod];
    this.#everyPod = [
      ...this.#everyPod.filter((each) => each.candidate !== null || !each.isTerminating),
      pod,
    ];
  }
}
