/** Tests that play a script in a simulated cluster. The invariants are checked throughout. */
import { expect } from 'vitest';
import type { CaSecretState } from '../../src/certificates/authority-state.ts';
import { splitBundle } from '../../src/certificates/bundle.ts';
import { chainPemOf } from '../../src/certificates/certificate.ts';
import { caBundlesOf } from '../../src/certificates/observed-bundle.ts';
import { parseCaSecret } from '../../src/certificates/read-authority.ts';
import { caSecretName } from '../../src/certificates/secret-store.ts';
import type { RawServeFlags } from '../../src/webhook/replica/config.ts';
import { objectAt, type JsonObject } from '../../src/general/json.ts';
import type { Exposure } from './api-node.ts';
import type { Cluster } from './cluster.ts';
import type { Invariant } from './invariants.ts';
import { ownNamespace, type LogLine, type Replica } from './replica.ts';
import { describeFailure, simulate } from './run.ts';
import { controller, type Workload, type WorkloadSpec } from './workload.ts';

export class Scenario {
  readonly cluster: Cluster;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  get now(): number {
    return this.cluster.scheduler.now;
  }

  get leader(): Replica {
    return this.cluster.replicas.find(({ leads, process }) => leads && process.state === 'running')!;
  }

  get secret(): JsonObject {
    return this.own('Secret', caSecretName) ?? {};
  }

  get authority(): CaSecretState | null {
    const reading = parseCaSecret(objectAt(this.secret, 'data'), this.cluster.api.nowMs());
    return reading.kind === 'state' ? reading.state : null;
  }

  own(kind: string, name: string): JsonObject | null {
    return this.cluster.api.etcd.get(kind, ownNamespace, name);
  }

  wait(ms: number): Promise<void> {
    return this.cluster.scheduler.wait(ms);
  }

  /** Fails unless `condition` comes true within `ms`. */
  async within(ms: number, what: string, condition: () => boolean, stepMs = 50): Promise<void> {
    const endsAt = this.now + ms;
    while (!condition()) {
      if (this.now > endsAt) throw new Error(`not within ${ms} ms: ${what}`);
      await this.wait(stepMs);
    }
  }

  /** Waits until there is one CA, all trust it, and every replica serves its leaf and has no complaint. */
  untilAllIsWell(ms: number): Promise<void> {
    const { api, replicas, protection } = this.cluster;
    return this.within(ms, 'all is well', () => {
      const { current, next, retired = [], leaf, confirmedAtMs } = this.authority ?? {};
      if (leaf == null || next !== null || retired.length > 0 || confirmedAtMs === null) return false;
      const bundles = caBundlesOf(api.etcd.get('ValidatingWebhookConfiguration', '', 'lockwarden')) ?? [''];
      const trusted = bundles.map((bundle) =>
        splitBundle(bundle)
          .map(({ pem }) => pem)
          .join(''),
      );
      const isServed = replicas.every(({ certPem }) => certPem === chainPemOf(leaf));
      return (
        isServed &&
        trusted.every((pem) => pem === current?.certificate.pem) &&
        protection.complaints().length === 0
      );
    });
  }

  /** The lines of the present replicas with this message, from `since` on. */
  logged(message: string, since = 0): readonly LogLine[] {
    return this.cluster.replicas.flatMap(({ log }) =>
      log.filter((line) => line.message === message && line.at >= since),
    );
  }

  /** By default, a controller-runtime Deployment. Resolves once it has a leader. */
  async addWorkload(spec: Partial<WorkloadSpec> = {}): Promise<Workload> {
    const workload = this.cluster.addWorkload({ ...controller('orders'), ...spec });
    await this.within(10_000, 'the workload has a leader', () => workload.leaders.length > 0);
    return workload;
  }
}

/** These must know of every fault, and a script causes some by itself. It has expectations of its own for them. */
const needAllFaults: readonly Invariant[] = [
  'nothing fails or is reported as failing without a fault',
  'no protection is reported that is not there',
  'protection that is there is reported',
  'the gauges are true',
  'a bypass is reported only for a write that no replica has checked',
  'a CA is given up only if its Secret is lost or damaged',
  'no honest write gets a warning',
  'a replica that has seen a renewal knows its age',
  'no incident gets a wrong cause',
  'a lost leader gets an incident',
  'the death of a leader is named as the cause',
  'a dead leader is released in time',
  'a silent leader is released in time',
];

interface Setting {
  readonly replicas?: number;
  /** The number of API servers. */
  readonly nodes?: number;
  readonly exposure?: Exposure;
  readonly flags?: Partial<RawServeFlags>;
  readonly seed?: number;
  /** These have a leader before lockwarden starts. */
  readonly olderWorkloads?: readonly Partial<WorkloadSpec>[];
}

/** Starts lockwarden with certificates that outlast the script, waits until all is well, and plays `script`. */
export async function play(
  script: (scenario: Scenario) => Promise<void>,
  setting: Setting = {},
): Promise<void> {
  const { replicas = 3, nodes = 1, exposure = 'each has an address', flags, seed = 1 } = setting;
  const result = await simulate(seed, async (cluster) => {
    cluster.trace.waived = needAllFaults;
    cluster.flags = { caValidity: '8760h', certificateValidity: '720h', retireAfter: '20s', ...flags };
    cluster.exposure = exposure;
    while (cluster.nodes.length < nodes) cluster.addNode();
    const scenario = new Scenario(cluster);
    for (const spec of setting.olderWorkloads ?? []) await scenario.addWorkload(spec);
    for (let count = 0; count < replicas; count += 1) cluster.addReplica();
    await scenario.within(15_000, 'lockwarden protects', () => cluster.protection.calmAt > 0);
    await script(scenario);
  });
  expect(result.violation, describeFailure(result)).toBeNull();
}
