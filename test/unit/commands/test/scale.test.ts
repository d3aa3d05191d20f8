import { afterEach, expect, it, vi } from 'vitest';
import { OfflineCluster } from '../../../../src/commands/test/offline/cluster.ts';
import { smallestScaleOf } from '../../../../src/commands/test/offline/run.ts';
import { TestStepRunner } from '../../../../src/commands/test/play.ts';
import { premature, suiteOf, timeline, removeSuiteFiles } from '../../../support/commands/suites.ts';

afterEach(removeSuiteFiles);

it('scales times, clock offsets and leases, the latter in whole seconds', async () => {
  const steps = ['5s a renew allow, leaseDuration: 2s', '20s b takeOver allow'];
  const text = timeline(steps, { lock: 'namespace: kube-system, start: { holder: a, renewed: 10s }' });
  const suite = suiteOf(`${text}actors: { a: { clock: -20s }, b: { leaseDuration: 30s } }`);
  const cluster = new OfflineCluster(suite.tests[0]!.lock, suite, { phaseMs: 0, delaysMs: [0] }, null);
  const write = vi.spyOn(cluster, 'write');
  await new TestStepRunner(suite.tests[0]!, cluster, 0.25).play();
  expect(write.mock.calls.map(([, request]) => request)).toMatchObject([
    { body: { spec: { leaseDurationSeconds: 4, renewTime: '2025-12-31T23:59:55.000000Z' } } },
    { body: { spec: { leaseDurationSeconds: 1, renewTime: '2025-12-31T23:59:58.750000Z' } } },
    { body: { spec: { leaseDurationSeconds: 8, renewTime: '2026-01-01T00:00:07.500000Z' } } },
  ]);
});

const early = `5s b takeOver ${premature}`;
const late = '15s b takeOver allow';

it.each([
  ['is the requested one if the result stays the same', [early], '', 0.5, [0.5, 0.5]],
  ['keeps a lease long enough to be protected', [early, late], '', 0.01, [0.11, 0.49]],
  // At 0.5, the replica that saw the holder's write would reject, and another one would only warn.
  [
    'suits a replica that has only stamps',
    [`11s b takeOver ${premature}`],
    '{ tolerance: 2s }',
    0.5,
    [0.71, 1],
  ],
  ['is 1 if the policy’s own durations matter', [late], '{ leaseDuration: { min: 15s } }', 0.2, [1, 1]],
])('the fitting scale %s', async (_, steps, spec, requested, [min, max]) => {
  const suite = suiteOf(timeline(steps, { spec }));
  const scale = await smallestScaleOf(suite.tests[0]!, suite, requested);
  expect(scale).toBeGreaterThanOrEqual(min!);
  expect(scale).toBeLessThanOrEqual(max!);
});
