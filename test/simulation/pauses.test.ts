/** A paused replica reads reviews that the API server has given up on. */
import { expect, test } from 'vitest';
import { withMetadataChanges } from '../../src/inspect/admission/json.ts';
import { pause } from './faults.ts';
import { play } from './scenario.ts';
import { steal } from './thief.ts';

test('a review that is read late does not make a lock without stamps look younger', () =>
  play(
    async (scenario) => {
      const { cluster } = scenario;
      const workload = await scenario.addWorkload();
      cluster.api.etcd.put(withMetadataChanges(workload.stored!, { managedFields: undefined }));
      for (const { process } of workload.candidates) pause(cluster, process, 120_000);
      await scenario.wait(20_000);
      pause(cluster, scenario.leader.process, 8_000);
      expect(await steal(cluster, workload, 'takes the lock')).toBe(true);
      await scenario.wait(workload.spec.timing.leaseMs);
      expect(await steal(cluster, workload, 'takes the lock')).toBe(true);
    },
    { replicas: 1 },
  ));
