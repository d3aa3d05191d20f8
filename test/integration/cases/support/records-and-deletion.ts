/**
 * Records in annotations of ConfigMaps and Endpoints, and deletions of locks: as a release, as cleanup,
 * or as an attempt to skip the wait.
 */
import { setTimeout as sleep } from 'node:timers/promises';

import { beforeAll, describe, expect, it } from 'vitest';

import { objectAt, textAt } from '../../../../src/general/json.ts';
import { leaderAnnotation, microTime } from '../../../support/kube-client/cluster.ts';
import type { TestCluster } from './test-cluster.ts';
import { awaitedS, heldByA, liveS } from './held.ts';
import { clientGo, ruby } from './leases.ts';
import { clientGo23, fabric8ConfigMap, pythonConfigMap, withAnnotations } from './records.ts';
import type { TestLock } from './test-lock.ts';
import { collectionOf, objectOf, type Writer } from './writer.ts';

export function recordsAndDeletion(clusterOf: () => TestCluster): void {
  let cluster: TestCluster;

  beforeAll(() => {
    cluster = clusterOf();
  });

  const claim = (holder: string, durationS = liveS) => ({ holder, durationS });

  /** Deletes with a uid precondition, as controllers do. */
  async function deleteAs(writer: Writer, lock: TestLock): Promise<void> {
    const uid = textAt(objectAt(await lock.stored(), 'metadata'), 'uid');
    await lock.allows(
      () => writer.delete(lock, { preconditions: { uid }, propagationPolicy: 'Background' }),
      {
        record: null,
      },
    );
  }

  describe.concurrent('records in annotations', () => {
    it('case 17: Python’s ConfigMap: naive local times, the duration a text, other annotations gone', async () => {
      const lock = cluster.lock('case-17', { plural: 'configmaps' });
      const python = { a: pythonConfigMap(cluster.a), b: pythonConfigMap(cluster.b) };
      await lock.allows(() => cluster.admin.post(lock, objectOf(lock, { annotations: { note: 'mine' } })));
      await lock.allows(() => python.a.take(lock, claim('a', awaitedS)), {
        record: { holderIdentity: 'a', leaseDurationSeconds: String(awaitedS), leaseTransitions: null },
      });
      const annotations = objectAt(objectAt(await lock.stored(), 'metadata'), 'annotations');
      expect(Object.keys(annotations)).toEqual([leaderAnnotation]);
      await lock.seen();
      await lock.rejects(() => python.b.take(lock, claim('b', awaitedS)), 'U15 PrematureTakeover');
      await lock.allows(() => python.a.renew(lock));
      await lock.untilExpired(awaitedS);
      await lock.allows(() => python.b.take(lock, claim('b', awaitedS)), { record: { holderIdentity: 'b' } });
    });

    it('case 16: a renew time without a zone goes back at the change to winter time, without a warning', async () => {
      const lock = cluster.lock('case-16', { plural: 'configmaps' });
      const python = pythonConfigMap(cluster.a);
      await lock.allows(() => python.create(lock, { ...claim('a'), clockMs: 3_600_000 }));
      await lock.allows(() => python.renew(lock, 0), { record: { holderIdentity: 'a' } });
    });

    it('case 24: Patroni’s own annotations on Endpoints, with an old count and acquire time', async () => {
      const lock = cluster.lock('case-24', { plural: 'endpoints' });
      const iso = (offsetMs = 0) => microTime(offsetMs, 17).replace(/Z$/u, '+00:00');
      const annotations = {
        leader: 'pg-0',
        ttl: '30',
        acquireTime: iso(-3_600_000),
        renewTime: iso(),
        transitions: '7',
        optime: '67108864',
      };
      const patroni = cluster.a.using('Patroni/4.0.6 Python/3.12.3 Linux');
      await lock.allows(() => patroni.post(lock, objectOf(lock, { annotations })));
      expect(objectAt(await lock.stored(), 'metadata')).toMatchObject({ annotations });
      const renewed = { metadata: { annotations: { renewTime: iso() } } };
      await lock.allows(() => patroni.patch(lock, 'strategic', renewed));
    });

    describe.each(['configmaps', 'endpoints'] as const)('of %s', (plural) => {
      const renewed = async (name: string): Promise<TestLock> => {
        const lock = cluster.lock(name, { plural });
        const holder = clientGo23(cluster.a);
        await lock.allows(() => holder.create(lock, claim('a')));
        await lock.allows(() => holder.renew(lock));
        await lock.seen();
        return lock;
      };
      const overwrite = (writer: Writer, lock: TestLock, record: string | undefined) => async () => {
        const { body } = await writer.get(lock);
        return writer.put(
          lock,
          withAnnotations(body, (each) => ({ ...each, [leaderAnnotation]: record })),
        );
      };

      it('case 51: somebody drops the record of a live lock', async () => {
        const lock = await renewed('case-51-dropped');
        await lock.rejects(overwrite(cluster.b, lock, undefined), 'U16 StrippedRecord');
      });

      it('case 51: somebody writes a time that its client cannot parse', async () => {
        const lock = await renewed('case-51-time');
        const { body } = await cluster.admin.get(lock);
        const record = textAt(body, 'metadata', 'annotations', leaderAnnotation);
        const edited = record.replace(/"renewTime":"[^"]*"/, '"renewTime":"now"');
        await lock.rejects(overwrite(cluster.admin, lock, edited), 'U16 StrippedRecord');
      });

      it('case 51: somebody makes it unreadable', async () => {
        const lock = await renewed('case-51-unreadable');
        const text = '{"holderIdentity":"a",';
        await lock.rejects(overwrite(cluster.b, lock, text), 'U16 StrippedRecord');
        await lock.rejects(
          overwrite(cluster.admin, lock, '{"holderIdentity":"a","HolderIdentity":"b"}'),
          'U16 StrippedRecord',
        );
      });
    });
  });

  // Sequential, because the server waits at most 300 ms for the lookup of the holder's pod.
  describe('deletions of live locks', () => {
    it('case 25: medik8s releases by deleting, and another creates at once', async () => {
      const lock = await heldByA(cluster, 'case-25');
      await lock.allows(() => cluster.a.delete(lock), { record: null });
      await lock.allows(() => clientGo(cluster.b).create(lock, claim('b')), {
        record: { holderIdentity: 'b' },
      });
    });

    it('case 27: the garbage collector deletes it when its pod is gone, and another creates at once', async () => {
      const lock = cluster.lock('case-27');
      const holder = await cluster.pod('owner');
      const owner = { name: 'owner', uid: await cluster.uidOf('owner') };
      await lock.allows(() => ruby(holder, owner).create(lock, claim('owner', 60)));
      await lock.seen();
      await cluster.deletePod('owner');
      const collector = cluster.admin.actingAs(
        'system:serviceaccount:kube-system:generic-garbage-collector',
        ['system:serviceaccounts', 'system:serviceaccounts:kube-system', 'system:authenticated'],
      );
      await deleteAs(collector, lock);
      const successor = ruby(cluster.b, { name: 'b', uid: await cluster.uidOf('b') });
      await lock.allows(() => successor.create(lock, claim('b', 60)), { record: { holderIdentity: 'b' } });
    });

    describe('Flink’s ConfigMaps for high availability, deleted by their label', () => {
      const labels = (job: string) => ({ app: job, 'configmap-type': 'high-availability' });

      const deletedByOperator = async (job: string): Promise<TestLock> => {
        const lock = cluster.lock(job, { plural: 'configmaps' });
        const operator = await cluster.pod(`operator-of-${job}`);
        const query = { labelSelector: `app=${job},configmap-type=high-availability` };
        await lock.allows(() => fabric8ConfigMap(cluster.a, labels(job)).create(lock, claim('a')));
        await lock.seen();
        await lock.allows(() => operator.send('DELETE', collectionOf(lock), { query }), { record: null });
        return lock;
      };

      it('case 32: the operator may, and for the rest of the lease nobody else takes the lock', async () => {
        const lock = await deletedByOperator('case-32');
        const other = fabric8ConfigMap(cluster.b, labels('case-32'));
        await lock.rejects(() => other.create(lock, claim('b')), 'C3 PrematureRecreation');
      });

      it('case 33: its holder creates it again', async () => {
        const lock = await deletedByOperator('case-33');
        const holder = fabric8ConfigMap(cluster.a, labels('case-33'));
        await lock.allows(() => holder.create(lock, claim('a')), { record: { holderIdentity: 'a' } });
        await lock.allows(() => holder.renew(lock), { record: { holderIdentity: 'a' } });
      });
    });

    it('case 52: another replica deletes it and creates its own, which it may when the lease has expired', async () => {
      const lock = await heldByA(cluster, 'case-52', awaitedS);
      const heldAt = performance.now();
      await deleteAs(cluster.b, lock);
      await lock.rejects(() => clientGo(cluster.b).create(lock, claim('b')), 'C3 PrematureRecreation');
      await sleep(Math.max(0, heldAt + awaitedS * 1_000 - performance.now()));
      await lock.allows(() => clientGo(cluster.b).create(lock, claim('b')), {
        record: { holderIdentity: 'b' },
      });
    });

    it('case 53: re-creating it without a holder does not bypass the tombstone', async () => {
      const lock = await heldByA(cluster, 'case-53');
      await deleteAs(cluster.b, lock);
      await lock.allows(() => cluster.c.post(lock, { ...objectOf(lock), spec: {} }));
      await lock.rejects(() => clientGo(cluster.b).take(lock, claim('b')), 'U3 PrematureRecreation');
      await lock.allows(() => clientGo(cluster.a).take(lock, claim('a')), {
        record: { holderIdentity: 'a' },
      });
    });

    it('case 26: Ruby’s candidate deletes a lease that expired, and creates its own', async () => {
      const lock = cluster.lock('case-26');
      const owner = async (name: string) => ({ name, uid: await cluster.uidOf(name) });
      const berlin = { durationS: 2, clockMs: 3_600_000 };
      const holder = ruby(cluster.a, await owner('a'));
      await lock.allows(() => holder.create(lock, { holder: 'a', ...berlin }), {
        warns: ['W1 RenewTimeSkewed'],
      });
      await lock.untilExpired(4);
      await lock.allows(() => cluster.b.delete(lock), { record: null });
      const candidate = ruby(cluster.b, await owner('b'));
      await lock.allows(() => candidate.create(lock, { holder: 'b', ...berlin }), {
        warns: ['W1 RenewTimeSkewed'],
        record: { holderIdentity: 'b' },
      });
    });
  });
}
