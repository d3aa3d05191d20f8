/** A controller with a few pods that elect a leader, with its policy and its fence. */
import type { LockRef } from '../../src/core/lock.ts';
import { fenceObjects } from '../../src/fence/objects.ts';
import { objectAt, type JsonObject } from '../../src/locks/json.ts';
import type { Candidate, Timing } from './candidate.ts';
import type { Cluster } from './cluster.ts';
import { annotationDialects, leaseDialects, readingOf, dualDialects, type Dialect } from './dialects.ts';
import { Pod } from './pod.ts';
import type { Random } from './random.ts';

export interface WorkloadSpec {
  /** The workload and its ServiceAccount have the name of the lock. */
  readonly lock: LockRef;
  readonly dialect: Dialect;
  readonly timing: Timing;
  readonly identity: 'pod name' | 'pod name and UUID' | 'shared name';
  readonly kind: 'Deployment' | 'StatefulSet';
  readonly zoneMs: number;
  /** How far the clocks of its nodes may be off. */
  readonly skewMs: number;
  readonly isFenced: boolean;
  /** The spec of its LockPolicy. */
  readonly policy: JsonObject;
}

export const clientGoTiming: Timing = {
  leaseMs: 15_000,
  deadlineMs: 10_000,
  retryMs: 2_000,
  renewMs: 2_000,
  jitter: 0,
};

const timings: readonly Timing[] = [
  clientGoTiming,
  clientGoTiming,
  { ...clientGoTiming, jitter: 1.2 },
  // One renewal in two thirds of the lease.
  { ...clientGoTiming, renewMs: 10_000, deadlineMs: 4_000, retryMs: 1_000 },
  // As in the recordings.
  { leaseMs: 6_000, deadlineMs: 4_000, retryMs: 1_000, renewMs: 1_000, jitter: 0 },
  { leaseMs: 60_000, deadlineMs: 40_000, retryMs: 12_000, renewMs: 12_000, jitter: 0 },
];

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
    isFenced: random.chance(0.8),
    policy: randomPolicy(random),
  };
}

export function randomPolicy(random: Random): JsonObject {
  return {
    enforcement: random.chance(0.9) ? 'Deny' : 'Warn',
    failurePolicy: random.chance(0.1) ? 'Fail' : 'Ignore',
    deadHolder: {
      action: random.pick(['Wait', 'Record', 'Release', 'Release', 'ReleaseSilent', 'ReleaseSilent']),
    },
  };
}

export function describeWorkload({
  dialect,
  timing,
  identity,
  kind,
  isFenced,
  policy,
  zoneMs,
}: WorkloadSpec): string {
  const rhythm = `${timing.leaseMs / 1000} s lease, renewed every ${timing.renewMs / 1000} s`;
  const traits = [
    dialect.recording,
    rhythm,
    kind,
    identity,
    isFenced && 'fenced',
    zoneMs !== 0 && 'local time',
  ];
  return `${traits.filter(Boolean).join(', ')}; ${JSON.stringify(policy)}`;
}

export class Workload {
  readonly spec: WorkloadSpec;
  readonly lock: LockRef;
  pods: readonly Pod[] = [];
  policyChangedAt = 0;
  /** Whether its policy has ever had `failurePolicy: Fail`. That stays in effect until a replica has seen the change. */
  hasFailedClosed = false;
  readonly #cluster: Cluster;
  /** Includes pods that were deleted by force, and may still run. */
  #everyPod: readonly Pod[] = [];

  constructor(cluster: Cluster, spec: WorkloadSpec) {
    const { namespace, name } = spec.lock;
    this.#cluster = cluster;
    this.spec = spec;
    this.lock = spec.lock;
    cluster.api.store({ kind: 'Namespace', metadata: { name: namespace } });
    cluster.api.store({ kind: 'ServiceAccount', metadata: { namespace, name } });
    this.applyPolicy(spec.policy);
    const fence = {
      namespace,
      name,
      lock: name,
      candidates: { serviceAccount: name },
      writes: [{ resources: ['secrets'] }],
    };
    if (spec.isFenced) for (const object of fenceObjects(fence)) cluster.api.store(object);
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

  /** The spec of the stored LockPolicy. */
  get policy(): JsonObject {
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

  applyPolicy(spec: JsonObject): void {
    this.policyChangedAt = this.#cluster.scheduler.now;
    this.hasFailedClosed ||= spec['failurePolicy'] === 'Fail';
    this.#cluster.api.store({
      kind: 'LockPolicy',
      metadata: { namespace: this.lock.namespace, name: 'policy' },
      spec,
    });
  }

  identityIn({ name }: Pod): string {
    const { identity } = this.spec;
    if (identity === 'shared name') return `the-${this.lock.name}-controller`;
    return identity === 'pod name' ? name : `${name}_${this.#cluster.random.uuid()}`;
  }

  /** Called when the object of a pod is gone. */
  replace(gone: Pod): void {
    this.pods = this.pods.filter((pod) => pod !== gone);
    this.#cluster.scheduler.after(100, () => this.#addPod(gone.name));
  }

  #addPod(statefulName: string): void {
    const { random } = this.#cluster;
    const { kind, skewMs, lock } = this.spec;
    const name =
      kind === 'StatefulSet' ? statefulName : `${lock.name}-7d4b9c-${random.text(5, 'bcdfghjklmnpqrstvwxz')}`;
    const pod = new Pod(this.#cluster, this, name, { aheadMs: random.between(-skewMs, skewMs) });
    this.pods = [...this.pods, pod];
    this.#everyPod = [
      ...this.#everyPod.filter((each) => each.candidate !== null || !each.isTerminating),
      pod,
    ];
  }
}
