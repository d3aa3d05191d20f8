/** Replicas report nothing about a lock that a policy test has marked. The same writes to an unmarked lock are the control. */
import { expect, test } from 'vitest';
import { objectAt, textAt } from '../../src/general/json.ts';
import { lockoutMessage } from '../../src/features/lockouts/lockout.ts';
import { bypassMessage } from '../../src/features/bypasses/bypass.ts';
import { testMarkKey, testMarkValue } from '../../src/webhook/policies/test-marks.ts';
import { heldRecord, readingOf, withRecord } from './dialects.ts';
import { Stage } from './habits/stage.ts';
import { ownNamespace } from './replica.ts';
import { play, type Scenario } from './scenario.ts';
import { leaderLostLogMessage } from '../../src/symptoms/loss-record.ts';

const messages = [
  'lock write rejected',
  'shared identity',
  bypassMessage,
  leaderLostLogMessage,
  lockoutMessage,
];
const metrics = [
  'lockwarden_admission_decisions_total',
  'lockwarden_shared_identity_locks',
  'lockwarden_bypasses_total',
  'lockwarden_incidents_total',
  'lockwarden_locked_out_locks',
];

function mark({ cluster: { api }, namespace, name }: Stage): void {
  const own = api.etcd.get('Namespace', '', ownNamespace);
  const labels = {
    ...objectAt(own, 'metadata', 'labels'),
    [testMarkKey({ kind: 'Lease', namespace, name })]: testMarkValue(api.nowMs() + 600_000),
  };
  api.etcd.put({ ...own, metadata: { ...objectAt(own, 'metadata'), labels } });
}

/** Two pods renew as one holder, a theft bypasses the webhook, and after a deletion a bound keeps a candidate out. */
async function misuse(stage: Stage, afterStep: () => Promise<void>): Promise<void> {
  const { cluster, dialect, leaseMs } = stage;
  const first = stage.pod();
  const second = stage.pod();
  const candidate = stage.pod();
  for (let round = 0; round < 3; round += 1) {
    await stage.hold(first, 'shared', 'passes');
    await stage.hold(second, 'shared', 'passes');
  }
  await afterStep();
  const term = { holder: 'thief', leaseMs, nowMs: Math.floor(cluster.api.nowMs()) };
  const record = heldRecord(dialect, readingOf(stage.stored), term);
  cluster.api.store(withRecord(dialect.kind, stage.stored!, record), 'thief');
  await stage.wait(5_000);
  await stage.delete(stage.person('alex'), 'passes');
  await stage.applyPolicy({ leaseDuration: { max: '1m' } }, 'bound');
  stage.betweenStepsMs = 8_000;
  for (let round = 0; round < 7; round += 1)
    await stage.hold(candidate, candidate.name, 'rejects for LeaseDurationOutOfBounds');
  await afterStep();
}

/** Allowed decisions do not count, because lockwarden's own Leases have some. */
async function isRaised({ leader }: Scenario, metric: string): Promise<boolean> {
  const { values } = await leader.metrics.registry.getSingleMetric(metric)!.get();
  return values.some(({ value, labels }) => value > 0 && !Object.values(labels).includes('Allow'));
}

test.for([
  { isMarked: false, expected: [...messages, ...metrics, 'an Event'] },
  { isMarked: true, expected: [] },
])('what is reported about a lock (marked: $isMarked)', ({ isMarked, expected }) =>
  play(
    async (scenario) => {
      const stage = new Stage(scenario.cluster, 'team', 'a policy test');
      if (isMarked) mark(stage);
      await stage.applyPolicy({
        inspectRenewals: true,
        rules: [{ reason: 'DuplicateIdentity', enforcement: 'Audit' }],
      });
      await stage.wait(15_000);
      const reported = new Set<string>();
      await misuse(stage, async () => {
        for (const each of metrics) if (await isRaised(scenario, each)) reported.add(each);
      });
      for (const each of messages) if (scenario.logged(each).length > 0) reported.add(each);
      const events = scenario.cluster.api.etcd.list('Event');
      if (events.some((each) => textAt(each, 'regarding', 'namespace') === 'team')) reported.add('an Event');
      expect(reported).toEqual(new Set(expected));
    },
    { replicas: 1 },
  ),
);
