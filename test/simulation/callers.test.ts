/** Only the calls of API servers count, and a replica that cannot recognise them says so. */
import { expect, test } from 'vitest';
import { objectAt, type JsonObject } from '../../src/general/json.ts';
import { notedGaps } from '../../src/features/summary/notes.ts';
import { parseSummary } from '../../src/features/summary/summary.ts';
import { keyMissedLogMessage, writeRejectedLogMessage } from '../../src/webhook/log/record.ts';
import { storedCallKeyOf } from '../../src/webhook/registration/call-key.ts';
import { summaryConfigMapName } from '../../src/webhook/replica/names.ts';
import { readReplicaReports, replicasConfigMapName } from '../../src/webhook/replica/presence.ts';
import type { Replica } from './replica.ts';
import { play, type Scenario } from './scenario.ts';
import { forgeCalls, forgedUser } from './stranger.ts';
import { steal } from './thief.ts';

const configurationOf = ({ cluster }: Scenario) =>
  cluster.api.etcd.get('ValidatingWebhookConfiguration', '', 'lockwarden');
const keyOf = (scenario: Scenario) => storedCallKeyOf(configurationOf(scenario));
const isOfConfiguration = ({ path }: { path: string }) => path.includes('validatingwebhookconfigurations');

function withoutIdentity(object: JsonObject): JsonObject {
  const { uid: _, resourceVersion: __, ...metadata } = objectAt(object, 'metadata');
  return { ...object, metadata };
}

function failingTasks(scenario: Scenario): readonly string[] {
  const reports = readReplicaReports(scenario.own('ConfigMap', replicasConfigMapName));
  return reports.flatMap(({ failures = [] }) => failures.map(({ task }) => task));
}

function gapCauses(scenario: Scenario): readonly string[] {
  const summary = parseSummary(scenario.own('ConfigMap', summaryConfigMapName) ?? {});
  return notedGaps(summary?.dropped ?? [], 'violations', null).map(({ cause }) => cause);
}

const followerOf = ({ cluster }: Scenario): Replica => cluster.replicas.find(({ leads }) => !leads)!;

/** Deletes the configuration and applies it again, while a follower's watch of it stands still. API servers then call only that one. */
async function replaceKeyUnseen(scenario: Scenario): Promise<void> {
  const { cluster } = scenario;
  const follower = followerOf(scenario);
  const former = keyOf(scenario);
  for (const watch of cluster.network.watches)
    if (watch.process === follower.process && isOfConfiguration(watch)) watch.hold(120_000);
  cluster.api.etcd.delete(configurationOf(scenario)!);
  await scenario.wait(100);
  cluster.applyManifests();
  await scenario.within(10_000, 'a new key', () => ![null, former].includes(keyOf(scenario)));
  await scenario.wait(20_000);
  cluster.service.pinned = follower;
}

test.for([
  ['one API server', { nodes: 1 }, {}],
  ['two API servers', { nodes: 2 }, {}],
  ['leases-only', { flags: { leasesOnly: true } }, {}],
  ['a policy that fails closed', {}, { failurePolicy: 'Fail' }],
] as const)('fake calls help no thief and leave no record, with %s', ([, setting, policy]) =>
  play(async (scenario) => {
    const workload = await scenario.addWorkload({ policy });
    await scenario.wait(20_000);
    expect(await forgeCalls(scenario.cluster, workload)).toBe(false);
    await scenario.wait(15_000);
    const records = scenario.logged(writeRejectedLogMessage).map(({ fields }) => fields);
    // An honest standby may also be rejected, if it tries while the lock is deleted.
    expect(records.filter((each) => JSON.stringify(each).includes('thief'))).toHaveLength(1);
    expect(records.map(({ requester }) => requester)).not.toContain(forgedUser);
    expect([...failingTasks(scenario), ...gapCauses(scenario)]).toEqual([]);
  }, setting),
);

test('the key outlasts its leader, and entries that were erased', () =>
  play(async (scenario) => {
    const { api } = scenario.cluster;
    const key = keyOf(scenario);
    const { leader } = scenario;
    leader.stop();
    await scenario.wait(20_000);
    api.store({ ...configurationOf(scenario), webhooks: [] });
    await scenario.within(10_000, 'the entries are back', () => keyOf(scenario) !== null);
    expect(key).toMatch(/^[0-9a-f]{32}$/);
    expect(keyOf(scenario)).toBe(key);
  }));

test.for([
  ['an empty one', (scenario: Scenario) => scenario.cluster.applyManifests()],
  [
    'a copy of the old one',
    (scenario: Scenario, old: JsonObject) => scenario.cluster.api.store(withoutIdentity(old)),
  ],
] as const)('a leader whose watch hangs writes a new key into a new object, which is %s', ([, create]) =>
  play(async (scenario) => {
    const { cluster, leader } = scenario;
    const former = keyOf(scenario);
    const old = configurationOf(scenario)!;
    for (const watch of cluster.network.watches)
      if (watch.process === leader.process && isOfConfiguration(watch)) watch.hold(120_000);
    cluster.api.etcd.delete(old);
    create(scenario, old);
    await scenario.addWorkload({ policy: { failurePolicy: 'Fail' } });
    await scenario.within(30_000, 'the entries change', () =>
      JSON.stringify(configurationOf(scenario)).includes('fail.leases'),
    );
    expect([null, former]).not.toContain(keyOf(scenario));
  }),
);

test('a replica whose watch has missed a new key reads it, and records the first theft', () =>
  play(async (scenario) => {
    const workload = await scenario.addWorkload();
    await replaceKeyUnseen(scenario);
    expect(await steal(scenario.cluster, workload, 'takes the lock')).toBe(false);
    await scenario.wait(10_000);
    expect(scenario.logged(writeRejectedLogMessage)).toHaveLength(1);
    expect([...failingTasks(scenario), ...gapCauses(scenario)]).toEqual([]);
  }));

test('one that cannot read it still rejects, but reports a failure until it can, and a gap', () =>
  play(async (scenario) => {
    const { network, trace } = scenario.cluster;
    // The theft has no record, and its gap is reported only once a read has shown the new key.
    trace.waived = [
      ...trace.waived,
      'each rejection and each change of holder is in the log',
      'review has each rejection of the time that it calls seen',
    ];
    const workload = await scenario.addWorkload();
    // The reads fail from the start, because a probe with the new key makes the replica read it.
    const follower = followerOf(scenario);
    const { onSend } = network;
    network.onSend = (peer, request) =>
      peer.process === follower.process && isOfConfiguration(request) ? 3_600_000 : onSend(peer, request);
    await replaceKeyUnseen(scenario);

    expect(await steal(scenario.cluster, workload, 'takes the lock')).toBe(false);
    await scenario.wait(30_000);
    expect(failingTasks(scenario)).toEqual(['CallKey']);

    network.onSend = onSend;
    await scenario.within(15_000, 'the failure ends', () => failingTasks(scenario).length === 0);
    await scenario.within(30_000, 'the gap is saved', () => gapCauses(scenario).includes('KeyMissed'));
    expect(scenario.logged(keyMissedLogMessage)).not.toEqual([]);
    // The probes have failed too, so the stand-in rejects thefts until the heartbeat is back.
    await scenario.wait(70_000);
    expect(await steal(scenario.cluster, workload, 'takes the lock')).toBe(false);
    await scenario.wait(1_000);
    expect(scenario.logged(writeRejectedLogMessage)).toHaveLength(1);
  }));
