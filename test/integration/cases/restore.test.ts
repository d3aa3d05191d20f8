/** Restores locks as a backup tool does: it creates the object, and then writes the managedFields of the backup. */
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';

import { isObject, listAt, objectAt, textAt, type JsonObject } from '../../../src/general/json.ts';
import { leaderAnnotation, microTime, type Plural } from '../../support/kube-client/cluster.ts';
import { startTestCluster, type TestCluster } from './support/test-cluster.ts';
import { clientGo } from './support/leases.ts';
import { clientGo23 } from './support/records.ts';
import type { TestLock } from './support/test-lock.ts';
import { objectOf, type Answer, type Writer } from './support/writer.ts';

// Most of a case's time is waiting until a lease has expired.
vi.setConfig({ maxConcurrency: 16 });

let cluster: TestCluster;
let restorer: Writer;

beforeAll(async () => {
  cluster = await startTestCluster('restore');
  restorer = (await cluster.pod('restorer')).using('velero-server/v1');
});

afterAll(() => cluster.stop());

const dayMs = 86_400_000;
const durationS = 15;

/** An object of the backup, whose holder renewed last `ageMs` ago. */
function backupOf(lock: TestLock, holderIdentity: string, ageMs = 3 * dayMs, leaseS = durationS): JsonObject {
  const times = { acquireTime: microTime(-5 * dayMs), renewTime: microTime(-ageMs) };
  const record = { holderIdentity, leaseDurationSeconds: leaseS, ...times };
  const labels = { team: 'orders' };
  if (lock.plural === 'leases') return { ...objectOf(lock, { labels }), spec: record };
  return objectOf(lock, { labels, annotations: { [leaderAnnotation]: JSON.stringify(record) } });
}

/** Its managedFields: those of the elector, and of somebody who has labelled it. */
function entriesOf({ plural }: TestLock): readonly JsonObject[] {
  const entry = (manager: string, ageMs: number, fieldsV1: JsonObject): JsonObject => ({
    manager,
    operation: 'Update',
    apiVersion: plural === 'leases' ? 'coordination.k8s.io/v1' : 'v1',
    time: new Date(Date.now() - ageMs).toISOString().replace(/\.\d+/, ''),
    fieldsType: 'FieldsV1',
    fieldsV1,
  });
  const annotations = { '.': {}, [`f:${leaderAnnotation}`]: {} };
  const spec = {
    'f:acquireTime': {},
    'f:holderIdentity': {},
    'f:leaseDurationSeconds': {},
    'f:renewTime': {},
  };
  const record =
    plural === 'leases' ? { 'f:spec': spec } : { 'f:metadata': { 'f:annotations': annotations } };
  const labels = { 'f:metadata': { 'f:labels': { '.': {}, 'f:team': {} } } };
  return [entry('manager', 3 * dayMs, record), entry('kubectl-label', 9 * dayMs, labels)];
}

const restoreEntries = (writer: Writer, lock: TestLock): Promise<Answer> =>
  writer.patch(lock, 'merge', { metadata: { managedFields: entriesOf(lock) } });

async function managersOf(lock: TestLock): Promise<readonly string[]> {
  const entries = listAt(objectAt(await lock.stored(), 'metadata'), 'managedFields').filter(isObject);
  return entries.map((each) => textAt(each, 'manager')).sort();
}

const warns = ['S1 StaleRenewTime', 'W1 RenewTimeSkewed'] as const;

describe.concurrent.each<Plural>(['leases', 'configmaps', 'endpoints'])('%s', (plural) => {
  const elector = (pod: Writer) => (plural === 'leases' ? clientGo(pod) : clientGo23(pod));

  it('that were held are restored, and taken once their lease has expired', async () => {
    const lock = cluster.lock(`held-${plural}`, { plural });
    await lock.allows(() => restorer.post(lock, backupOf(lock, 'old')), { warns });
    await lock.allows(() => restoreEntries(restorer, lock), { record: { holderIdentity: 'old' } });
    expect(await managersOf(lock)).toEqual(['kubectl-label', 'manager']);
    await lock.seen();
    await lock.rejects(
      () => elector(cluster.b).take(lock, { holder: 'b', durationS }),
      'U15 PrematureTakeover',
    );
    await lock.untilExpired(durationS);
    await lock.allows(() => elector(cluster.b).take(lock, { holder: 'b', durationS }));
  });

  it('that nobody held are restored, with their managedFields in the creation or after it, and taken at once', async () => {
    const lock = cluster.lock(`free-${plural}`, { plural });
    const backup = backupOf(lock, '');
    const managedFields = entriesOf(lock);
    await lock.allows(() =>
      restorer.post(lock, { ...backup, metadata: { ...objectAt(backup, 'metadata'), managedFields } }),
    );
    await lock.allows(() => restoreEntries(restorer, lock));
    expect(await managersOf(lock)).toEqual(['kubectl-label', 'manager']);
    await lock.allows(() => elector(cluster.b).take(lock, { holder: 'b', durationS }));
  });

  it('whose long lease had not expired are restored by the pod that creates them', async () => {
    const lock = cluster.lock(`recent-${plural}`, { plural });
    await lock.allows(() => restorer.post(lock, backupOf(lock, 'old', 50_000, 3_600)));
    await lock.allows(() => restoreEntries(restorer, lock), { record: { holderIdentity: 'old' } });
  });

  it('of a candidate whose clock is behind are protected as any other, before it renews and after', async () => {
    const lock = cluster.lock(`behind-${plural}`, { plural });
    const clockMs = -3_600_000;
    const slow = elector(cluster.a);
    await lock.allows(() => slow.create(lock, { holder: 'a', durationS: 60, clockMs }), { warns });
    await lock.seen();
    await lock.rejects(() => restoreEntries(cluster.b, lock), 'U19 EvidenceTampered');
    await lock.allows(() => slow.renew(lock, clockMs + 1_500));
    await lock.rejects(() => restoreEntries(cluster.b, lock), 'U19 EvidenceTampered');
    await lock.rejects(
      () => elector(cluster.b).take(lock, { holder: 'b', durationS }),
      'U15 PrematureTakeover',
    );
  });
});
