/** The end of a suspension reaches each replica through a watch of its own. */
import { expect, test } from 'vitest';
import { suspensionObject } from '../../src/judge/suspension.ts';
import { cutOff } from './faults.ts';
import { ownNamespace } from './replica.ts';
import { play } from './scenario.ts';

test('a replica that has missed the end of a suspension says that it is suspended', () =>
  play(
    async (scenario) => {
      const { cluster } = scenario;
      const suspended = (): readonly boolean[] =>
        cluster.replicas.map(({ server }) =>
          server.readiness.details().some(({ name, fine }) => name === 'suspension' && !fine),
        );
      const stored = cluster.api.store(
        suspensionObject(ownNamespace, { by: 'admin', reason: 'a test', until: null }),
      );
      await scenario.wait(1_000);
      cluster.protection.disturb(5_000);
      cutOff(cluster, cluster.replicas[1]!.process, 5_000);
      cluster.api.etcd.delete(stored);
      await scenario.wait(3_000);
      expect(suspended()).toEqual([false, true]);
      await scenario.wait(5_000);
      expect(suspended()).toEqual([false, false]);
    },
    { replicas: 2 },
  ));
