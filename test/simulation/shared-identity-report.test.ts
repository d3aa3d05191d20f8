/** Two replicas without a policy report two pods that go by one identity, until the policy leaves one leader. */
import { expect, test } from 'vitest';
import { textAt } from '../../src/general/json.ts';
import { play } from './scenario.ts';

test('two replicas keep one Event, and stop updating it while the second pod is rejected', () =>
  play(
    async (scenario) => {
      const events = () =>
        scenario.cluster.api.etcd.list('Event').filter((each) => textAt(each, 'reason') === 'SharedIdentity');
      const workload = await scenario.addWorkload({ identity: 'shared name', policy: {} });
      const isLogged = (): boolean => scenario.logged('shared identity').length === 2;
      await scenario.within(120_000, 'both replicas report it', isLogged, 1_000);
      await scenario.wait(35_000);
      expect(events()).toMatchObject([{ regarding: workload.lock, series: {} }]);

      workload.applyPolicy({
        inspectRenewals: true,
        rules: [{ reason: 'DuplicateIdentity', enforcement: 'Deny' }],
      });
      await scenario.wait(50_000);
      expect(workload.leaders).toHaveLength(1);
      const last = events();
      await scenario.wait(35_000);
      expect(events()).toEqual(last);
    },
    { replicas: 2 },
  ));
