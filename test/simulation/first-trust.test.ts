/** A replica that starts takes no calls before the API servers trust its CA. */
import { expect, test } from 'vitest';
import { crash, inject } from './faults.ts';
import { play } from './scenario.ts';

test('a replica with a new CA is unready until a slow API server has loaded it', () =>
  play(
    async (scenario) => {
      const { cluster } = scenario;
      inject(cluster, 'the API server loads its webhooks late', 60_000);
      crash(cluster, cluster.replicas[0]!, 20_000);
      cluster.api.etcd.delete(scenario.secret);
      await scenario.wait(21_000);
      const replica = cluster.replicas[0]!;
      await scenario.within(30_000, 'it has a certificate', () => replica.certPem !== null);
      await scenario.wait(2_900);
      expect(replica.isAtWork).toBe(false);
      await scenario.within(1_200, 'it is ready', () => replica.isAtWork);
    },
    { replicas: 1 },
  ));

test('a replica with an old CA does not wait', () =>
  play(async (scenario) => {
    const { cluster } = scenario;
    cluster.addReplica();
    await scenario.within(1_500, 'it is ready', () => cluster.replicas.every(({ isAtWork }) => isAtWork));
  }));
