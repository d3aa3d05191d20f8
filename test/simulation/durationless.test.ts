import { expect, test } from 'vitest';
import { play } from './scenario.ts';

test('the metric counts a free Lease as protected, unless it is Terraform’s or has never had a record', () =>
  play(async (scenario) => {
    const { lock } = await scenario.addWorkload();
    const protectedWith = async (
      name: string,
      labels: object,
      spec: object = { leaseTransitions: 1 },
    ): Promise<number | undefined> => {
      const metadata = { namespace: lock.namespace, name, labels };
      scenario.cluster.api.store({ apiVersion: 'coordination.k8s.io/v1', kind: 'Lease', metadata, spec });
      await scenario.wait(10_000);
      const { values } = await scenario.leader.metrics.registry
        .getSingleMetric('lockwarden_locks_by_protection')!
        .get();
      return values.find((each) => each.labels['state'] === 'Enforcing')?.value;
    };
    expect(await protectedWith('free', { app: 'other' })).toBe(2);
    expect(await protectedWith('lock-tfstate-default-app', { tfstate: 'true' })).toBe(2);
    expect(await protectedWith('blank', { app: 'other' }, {})).toBe(2);
  }));
