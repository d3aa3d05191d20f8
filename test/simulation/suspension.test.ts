/** Each replica learns of a suspension by itself: from a watch, or else by reading. */
import { expect, test } from 'vitest';
import { suspensionRoleBinding } from '../../src/webhook/judge/suspension.ts';
import { cutOff, inject } from './faults.ts';
import { ownNamespace } from './replica.ts';
import { play } from './scenario.ts';
import { steal } from './thief.ts';

test('a replica that has missed the end of a suspension says that it is suspended', () =>
  play(
    async (scenario) => {
      const { cluster } = scenario;
      const suspended = (): readonly boolean[] =>
        cluster.replicas.map(({ server }) =>
          server.readiness.details().some(({ name, fine }) => name === 'suspension' && !fine),
        );
      const stored = cluster.api.store(
        suspensionRoleBinding(ownNamespace, { by: 'admin', reason: 'a test', until: null }),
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

test('replicas whose watches hang are suspended and resumed within three seconds, and late events do not undo that', () =>
  play(
    async (scenario) => {
      const { cluster } = scenario;
      const workload = await scenario.addWorkload();
      const suspend = () =>
        cluster.api.store(
          suspensionRoleBinding(ownNamespace, { by: 'admin', reason: 'a test', until: null }),
        );
      for (const watch of cluster.network.watches)
        if (watch.path.endsWith('rolebindings')) watch.hold(15_000);
      const stored = suspend();
      await scenario.wait(3_000);
      expect(scenario.logged('lockwarden suspended')).toHaveLength(2);
      cluster.api.etcd.delete(stored);
      await scenario.wait(3_000);
      expect(await steal(cluster, workload, 'takes the lock')).toBe(false);
      await scenario.wait(15_000);
      expect(scenario.logged('lockwarden suspended')).toHaveLength(2);
    },
    { replicas: 2 },
  ));

test('replicas stay ready while they cannot read the suspension', () =>
  play(async (scenario) => {
    const { cluster } = scenario;
    cluster.api.store(suspensionRoleBinding(ownNamespace, { by: 'admin', reason: 'a test', until: null }));
    await scenario.wait(1_000);
    inject(cluster, 'the API server restarts', 60_000);
    await scenario.wait(59_000);
    expect(cluster.replicas.map(({ server }) => server.readiness.ready)).toEqual([true, true, true]);
  }));
