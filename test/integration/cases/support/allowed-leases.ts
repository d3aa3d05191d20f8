/**
 * Lease writes of well-behaved clients. Some look odd, but none may be rejected. Cases 1 to 36, except
 * deletions and records in annotations. Leases are scaled down to seconds, clocks and identities are not.
 */
import { setTimeout as sleep } from 'node:timers/promises';

import { beforeAll, describe, expect, it } from 'vitest';

import { objectAt, textAt } from '../../../../src/general/json.ts';
import { microTime } from '../../../support/kube-client/cluster.ts';
import { gateLabel, startGate } from './gate.ts';
import { awaitedS, liveS } from './held.ts';
import { minorVersion } from '../../support/binaries.ts';
import type { TestCluster } from './test-cluster.ts';
import {
  bonny,
  clientGo,
  codedependant,
  dotnet,
  fabric8,
  istio,
  java,
  kubeLeaseManager,
  kubeLeaderElection,
  kubert,
  pekko,
  python,
  zio,
} from './leases.ts';
import { rulesIn, type TestLock } from './test-lock.ts';
import { objectOf } from './writer.ts';

const hourMs = 3_600_000;
const timeoutMs = 90_000;

/** SOURCE: KEP-4355; LeaseCandidates are v1beta1 since Kubernetes 1.33, and elections are as here since then. */
const isCoordinated = minorVersion >= 33;

/** With these flags, the API server coordinates elections itself, as case 21 needs. */
export const coordinationFlags = isCoordinated
  ? ['--feature-gates=CoordinatedLeaderElection=true', '--runtime-config=coordination.k8s.io/v1beta1=true']
  : [];

export function allowedLeases(clusterOf: () => TestCluster): void {
  let cluster: TestCluster;

  beforeAll(() => {
    cluster = clusterOf();
  });

  // First, since a coordinated election takes longest.
  describe.concurrent('what the API server does on its own', () => {
    const candidates = '/apis/coordination.k8s.io/v1beta1/namespaces';

    /** Creates a LeaseCandidate. The API server prefers the lower version. */
    async function addCandidate(lock: TestLock, name: string, version: string): Promise<void> {
      const spec = {
        leaseName: lock.name,
        renewTime: microTime(),
        binaryVersion: version,
        emulationVersion: version,
        strategy: 'OldestEmulationVersion',
      };
      const path = `${candidates}/${lock.namespace}/leasecandidates`;
      expect(await cluster.admin.send('POST', path, { body: { metadata: { name }, spec } })).toMatchObject({
        status: 201,
      });
    }

    /** Waits until the record matches, and answers the API server's pings meanwhile. */
    async function until(
      lock: TestLock,
      wanted: (record: Record<string, unknown>) => boolean,
    ): Promise<void> {
      const deadline = AbortSignal.timeout(timeoutMs);
      for (;;) {
        const record = await lock.record();
        if (record !== null && wanted(record)) return;
        if (deadline.aborted) throw new Error(`not as wanted: ${JSON.stringify(record)}`);
        await answerPings(lock);
        await sleep(100);
      }
    }

    async function answerPings(lock: TestLock): Promise<void> {
      const path = `${candidates}/${lock.namespace}/leasecandidates`;
      const { body } = await cluster.admin.send('GET', path, {});
      for (const candidate of body['items'] as unknown[]) {
        const spec = objectAt(candidate, 'spec');
        if (textAt(spec, 'pingTime') <= textAt(spec, 'renewTime')) continue;
        await cluster.admin.send('PATCH', `${path}/${textAt(objectAt(candidate, 'metadata'), 'name')}`, {
          body: { spec: { renewTime: microTime() } },
          contentType: 'application/merge-patch+json',
        });
      }
    }

    // The API server fixes the times of this election: a candidate has five seconds to answer.
    it.runIf(isCoordinated)(
      'case 21: it elects, names a better candidate, and replaces a holder that has gone',
      async () => {
        const lock = cluster.lock('case-21');
        await addCandidate(lock, 'first', '1.36.0');
        await until(lock, ({ holderIdentity }) => holderIdentity === 'first');
        expect(await lock.record()).toMatchObject({ acquireTime: null, leaseTransitions: null });
        const { body } = await cluster.a.get(lock);
        const renewed = { ...objectAt(body, 'spec'), acquireTime: microTime(), renewTime: microTime() };
        await lock.allows(() => cluster.a.put(lock, { ...body, spec: renewed }));
        await addCandidate(lock, 'second', '1.35.0');
        await until(lock, ({ preferredHolder }) => preferredHolder === 'second');
        expect(await lock.record()).toMatchObject({ holderIdentity: 'first', renewTime: renewed.renewTime });
        await until(lock, ({ holderIdentity }) => holderIdentity === 'second');
        expect(await lock.record()).toMatchObject({ acquireTime: null, leaseTransitions: null });
        expect(lock.rejections()).toEqual([]);
      },
    );

    it.runIf(isCoordinated)('case 21: it may take a live lock, with a warning', async () => {
      const lock = cluster.lock('case-21-live');
      const apiServer = cluster.admin.actingAs('system:apiserver', ['system:masters']);
      await lock.allows(() => clientGo(cluster.a).create(lock, { holder: 'a', durationS: liveS }));
      await lock.allows(
        () =>
          apiServer.patch(lock, 'merge', {
            spec: { holderIdentity: 'b', renewTime: microTime(), acquireTime: null },
          }),
        {
          warns: ['U14 PrematureTakeover'],
          record: { holderIdentity: 'b', leaseTransitions: 0 },
        },
      );
    });

    it('case 34: it checks a patch again when another write comes first, each time under a new uid', async () => {
      const gate = await startGate(cluster.admin);
      try {
        const lock = cluster.lock('case-34');
        const elector = kubeLeaderElection(cluster.b, 'b');
        const label = () =>
          cluster.admin.patch(lock, 'merge', {
            metadata: { labels: { written: microTime().slice(0, -1).replaceAll(':', '.') } },
          });
        await lock.allows(() => cluster.c.post(lock, objectOf(lock, { labels: gateLabel })));
        while (gate.reviews.length === 0) await lock.allows(label);

        const held = gate.hold();
        const before = gate.reviews.length;
        const patched = elector.take(lock, { holder: 'b', durationS: liveS });
        const pass = await held;
        await lock.allows(label);
        pass();
        expect(await patched).toMatchObject({
          status: 200,
          body: { spec: { holderIdentity: 'b' } },
          warnings: [],
        });
        expect(lock.rejections()).toEqual([]);

        // The label's patch is checked twice too, if it begins with an older version from the watch cache.
        const [first, ...later] = gate.reviews.slice(before);
        const [again, ...more] = later.filter(({ user }) => user === first?.user);
        expect(more).toEqual([]);
        expect(again?.user).toBe(first?.user);
        expect(again?.uid).not.toBe(first?.uid);
        expect(Number(again?.oldVersion)).toBeGreaterThan(Number(first?.oldVersion));

        await lock.rejects(
          () => clientGo(cluster.c).take(lock, { holder: 'c', durationS: 15 }),
          'U15 PrematureTakeover',
        );
        await lock.allows(() => elector.release(lock), { record: { holderIdentity: '' } });
      } finally {
        await gate.close();
      }
    });

    it('case 35: a dry run leaves nothing behind', async () => {
      const lock = cluster.lock('case-35');
      await lock.allows(() => clientGo(cluster.a).create(lock, { holder: 'a', durationS: awaitedS }));
      await lock.untilExpired(awaitedS);
      const stored = await lock.stored();
      const taken = {
        spec: { holderIdentity: 'b', acquireTime: microTime(), renewTime: microTime(), leaseTransitions: 1 },
      };
      await lock.allows(() => cluster.b.patch(lock, 'merge', taken, { dryRun: true }), {
        record: { holderIdentity: 'a' },
      });
      expect(await lock.stored()).toEqual(stored);
      await lock.allows(() => clientGo(cluster.a).renew(lock), { record: { holderIdentity: 'a' } });
      await lock.seen();
      await lock.rejects(
        () => clientGo(cluster.b).take(lock, { holder: 'b', durationS: awaitedS }),
        'U15 PrematureTakeover',
      );
    });
  });

  describe.concurrent('taking a lock', () => {
    it('case 1: client-go creates it', async () => {
      const lock = cluster.lock('case-1');
      const write = () => clientGo(cluster.a).create(lock, { holder: 'a', durationS: 15 });
      await lock.allows(write, {
        record: { holderIdentity: 'a', leaseDurationSeconds: 15, leaseTransitions: 0 },
      });
      const record = await lock.record();
      expect(record?.['acquireTime']).toBe(record?.['renewTime']);
    });

    it('case 2: client-go acquires it as soon as it is released', async () => {
      const lock = cluster.lock('case-2');
      await lock.allows(() => clientGo(cluster.a).create(lock, { holder: 'a', durationS: 15 }));
      await lock.allows(() => clientGo(cluster.a).release(lock));
      await lock.allows(() => clientGo(cluster.b).take(lock, { holder: 'b', durationS: 15 }), {
        record: { holderIdentity: 'b', leaseTransitions: 1 },
      });
    });

    it('case 3: client-go takes over after the duration it has watched, whatever the holder’s fast clock wrote', async () => {
      const lock = cluster.lock('case-3');
      await lock.allows(() =>
        clientGo(cluster.a).create(lock, { holder: 'a', durationS: 3, clockMs: 40_000 }),
      );
      await lock.untilExpired(3);
      await lock.allows(() => clientGo(cluster.b).take(lock, { holder: 'b', durationS: 3 }), {
        record: { holderIdentity: 'b', leaseTransitions: 1 },
      });
    });

    it('case 4: a takeover writes an earlier renew time than the one it replaces', async () => {
      const lock = cluster.lock('case-4');
      await lock.allows(() =>
        clientGo(cluster.a).create(lock, { holder: 'a', durationS: 3, clockMs: 45_000 }),
      );
      const then = (await lock.record())?.['renewTime'];
      await lock.untilExpired(3);
      await lock.allows(
        () => clientGo(cluster.b).take(lock, { holder: 'b', durationS: 3, clockMs: -2_000 }),
        {
          record: { holderIdentity: 'b' },
        },
      );
      expect(String((await lock.record())?.['renewTime']) < String(then)).toBe(true);
    });

    it('case 22: Linkerd applies an empty lock with resource version 0', async () => {
      const lock = cluster.lock('case-22');
      const create = () => kubert(cluster.a).create(lock, { holder: 'a', durationS: 30 });
      await lock.allows(create, { record: { holderIdentity: null, renewTime: null } });
      expect(await create()).toMatchObject({ status: 422 });
      await lock.allows(() => kubert(cluster.b).take(lock, { holder: 'b', durationS: 30 }), {
        record: { holderIdentity: 'b', leaseTransitions: 1 },
      });
    });

    it('case 23: CloudNativePG’s operator creates it free, and adopts it while it is held', async () => {
      const lock = cluster.lock('case-23');
      const operator = cluster.c.using('manager/v0.0.0 (linux/amd64) kubernetes/$Format');
      const owner = { apiVersion: 'postgresql.cnpg.io/v1', kind: 'Cluster', name: 'pg' };
      const owned = (uid: string) => ({ ownerReferences: [{ ...owner, uid }] });
      const adopt = async (uid: string) => {
        const { body } = await operator.get(lock);
        return operator.put(lock, { ...body, metadata: { ...objectAt(body, 'metadata'), ...owned(uid) } });
      };
      await lock.allows(() => operator.post(lock, objectOf(lock, owned('1'))), {
        record: { holderIdentity: null },
      });
      await lock.allows(() => adopt('2'));
      await lock.allows(() => clientGo(cluster.a).take(lock, { holder: 'a', durationS: 15 }));
      await lock.allows(() => adopt('3'), { record: { holderIdentity: 'a' } });
      expect(objectAt(await lock.stored(), 'metadata')).toMatchObject(owned('3'));
    });

    it('case 24: a creation carries on an old count and an old acquire time', async () => {
      const lock = cluster.lock('case-24');
      const spec = {
        holderIdentity: 'a',
        leaseDurationSeconds: 30,
        acquireTime: microTime(-hourMs),
        renewTime: microTime(),
        leaseTransitions: 7,
      };
      await lock.allows(() => cluster.a.post(lock, { ...objectOf(lock), spec }), { record: spec });
    });

    it('case 28: fabric8 takes over on time by the recorded clock, although the holder’s write was delayed', async () => {
      const lock = cluster.lock('case-28');
      await lock.allows(() => clientGo(cluster.c).create(lock, { holder: '', durationS: 1 }));
      await lock.allows(() => fabric8(cluster.a).take(lock, { holder: 'a', durationS: 3, clockMs: -900 }));
      const storedAt = performance.now();
      await lock.seen();
      await sleep(storedAt + 3_000 - 800 - performance.now());
      const answer = await fabric8(cluster.b).take(lock, { holder: 'b', durationS: 3 });
      // This close to the end, the server may warn that the expiry is uncertain.
      expect(answer).toMatchObject({ status: 200, body: { spec: { holderIdentity: 'b' } } });
      expect(['', 'U13 UncertainExpiry']).toContain(rulesIn(answer).join());
      expect(lock.rejections()).toEqual([]);
    });

    it('case 29: .NET reads its clock twice, and the times of an acquisition differ by microseconds', async () => {
      const lock = cluster.lock('case-29');
      await lock.allows(() => clientGo(cluster.c).create(lock, { holder: '', durationS: 1 }));
      await lock.allows(() => dotnet(cluster.a).take(lock, { holder: 'a', durationS: 15 }));
      const taken = await lock.record();
      expect(taken?.['acquireTime']).not.toBe(taken?.['renewTime']);
      await sleep(2);
      await lock.allows(() => dotnet(cluster.a).renew(lock), {
        record: { acquireTime: taken?.['acquireTime'] },
      });
    });

    it('case 30: Istio’s default revision takes its own live locks in any namespace, with a warning, and no others', async () => {
      await cluster.openNamespace('istio-system');
      const canary = { holder: 'istiod-canary-1', durationS: 30 };
      const revision = { holder: 'istiod-default-1', durationS: 30 };
      const steal = (lock: TestLock) => istio(cluster.b, 'default').take(lock, revision);
      const own = cluster.lock('istio-leader', { namespace: 'istio-system' });
      await own.allows(() => istio(cluster.a, 'canary').create(own, canary));
      await own.allows(() => steal(own), {
        warns: ['U15 PrematureTakeover'],
        record: { holderIdentity: 'istiod-default-1' },
      });
      const moved = cluster.lock('istio-leader');
      await moved.allows(() => istio(cluster.a, 'canary').create(moved, canary));
      await moved.allows(() => steal(moved), { warns: ['U15 PrematureTakeover'] });
      const elsewhere = cluster.lock('istio-operator');
      await elsewhere.allows(() => istio(cluster.a, 'canary').create(elsewhere, canary));
      await elsewhere.rejects(() => steal(elsewhere), 'U15 PrematureTakeover');
    });

    it('case 36: kubert’s 16-bit count wraps around', async () => {
      const lock = cluster.lock('case-36');
      await lock.allows(() =>
        cluster.c.post(lock, { ...objectOf(lock), spec: { leaseTransitions: 65_536 } }),
      );
      await lock.allows(() => kubert(cluster.a).take(lock, { holder: 'a', durationS: 30 }), {
        warns: ['W3 TransitionsOdd'],
        record: { holderIdentity: 'a', leaseTransitions: 1 },
      });
    });
  });

  describe.concurrent('renewing', () => {
    it('case 5: client-go renews a lease that expired and that nobody took', async () => {
      const lock = cluster.lock('case-5');
      await lock.allows(() => clientGo(cluster.a).create(lock, { holder: 'a', durationS: 2 }));
      const created = await lock.record();
      await lock.untilExpired(4);
      await lock.allows(() => clientGo(cluster.a).renew(lock), {
        record: { holderIdentity: 'a', acquireTime: created?.['acquireTime'], leaseTransitions: 0 },
      });
      expect((await lock.record())?.['renewTime']).not.toBe(created?.['renewTime']);
    });

    it('case 6: a StatefulSet’s pod comes back under its identity, renews and leaves', async () => {
      const lock = cluster.lock('case-6');
      const before = await cluster.pod('web-0');
      await lock.allows(() => clientGo(before).create(lock, { holder: 'web-0', durationS: 15 }));
      await lock.seen();
      const after = await cluster.pod('web-0');
      await lock.allows(() => clientGo(after).renew(lock), { record: { holderIdentity: 'web-0' } });
      await lock.allows(() => clientGo(after).release(lock), { record: { holderIdentity: '' } });
    });

    it('case 12: kubert acquires again what it held before', async () => {
      const lock = cluster.lock('case-12');
      const claim = { holder: 'a', durationS: 2 };
      await lock.allows(() => kubert(cluster.a).create(lock, claim));
      await lock.allows(() => kubert(cluster.a).take(lock, claim));
      await lock.untilExpired(2);
      await lock.allows(() => kubert(cluster.a).take(lock, claim), {
        record: { holderIdentity: 'a', leaseTransitions: 2 },
      });
      const record = await lock.record();
      expect(record?.['acquireTime']).toBe(record?.['renewTime']);
    });

    it('case 14: kube-lease-manager counts in a second request', async () => {
      const lock = cluster.lock('case-14');
      const manager = kubeLeaseManager(cluster.a, 'a');
      await lock.allows(() => manager.createEmpty(lock));
      await lock.allows(() => manager.take(lock, { holder: 'a', durationS: 30 }), {
        record: { holderIdentity: 'a', leaseTransitions: null },
      });
      await lock.allows(() => manager.count(lock), { record: { holderIdentity: 'a', leaseTransitions: 1 } });
    });

    it('case 15: kubernetes_asyncio writes the local time of UTC+9 as UTC, and another takes over', async () => {
      const lock = cluster.lock('case-15');
      const tokyo = { durationS: 3, clockMs: 9 * hourMs };
      await lock.allows(() => python(cluster.a).create(lock, { holder: 'a', ...tokyo }), {
        warns: ['W1 RenewTimeSkewed'],
      });
      await lock.untilExpired(3);
      await lock.allows(() => python(cluster.b).take(lock, { holder: 'b', ...tokyo }), {
        warns: ['W1 RenewTimeSkewed'],
        record: { holderIdentity: 'b', leaseTransitions: null },
      });
    });

    it('case 16: at the change to winter time its renew time goes back by an hour', async () => {
      const lock = cluster.lock('case-16');
      const summer = { holder: 'a', durationS: 15, clockMs: hourMs };
      await lock.allows(() => python(cluster.a).create(lock, summer), { warns: ['W1 RenewTimeSkewed'] });
      await lock.allows(() => python(cluster.a).renew(lock, 0), { warns: ['W2 RenewTimeBackward'] });
    });

    it('case 18: zio-k8s counts renewals, starts at zero on a takeover, and drops labels', async () => {
      const lock = cluster.lock('case-18');
      await lock.allows(() => zio(cluster.a).create(lock, { holder: 'a', durationS: 3 }));
      await lock.allows(() => cluster.admin.patch(lock, 'merge', { metadata: { labels: { team: 'x' } } }));
      await lock.allows(() => zio(cluster.a).renew(lock), {
        record: { holderIdentity: 'a', leaseTransitions: 1 },
      });
      expect(objectAt(await lock.stored(), 'metadata')).not.toHaveProperty('labels');
      await lock.untilExpired(3);
      await lock.allows(() => zio(cluster.b).take(lock, { holder: 'b', durationS: 3 }), {
        warns: ['W3 TransitionsOdd'],
        record: { holderIdentity: 'b', leaseTransitions: 0 },
      });
    });

    it('case 19: pekko’s heartbeat is its acquire time, and it writes no duration', async () => {
      const lock = cluster.lock('case-19');
      await lock.allows(() => pekko(cluster.a).createFree(lock));
      await lock.allows(() => cluster.admin.patch(lock, 'merge', { metadata: { labels: { team: 'x' } } }));
      await lock.allows(() => pekko(cluster.a).write(lock, 'a'));
      expect(objectAt(await lock.stored(), 'metadata')).not.toHaveProperty('labels');
      await sleep(2);
      await lock.allows(() => pekko(cluster.a).write(lock, 'a'));
      await lock.allows(() => pekko(cluster.b).write(lock, 'b'), {
        record: { holderIdentity: 'b', renewTime: null, leaseDurationSeconds: null },
      });
    });

    it('case 20: a first term without a duration, because of a typo in @codedependant/kubernetes-leader-election', async () => {
      const lock = cluster.lock('case-20');
      await lock.allows(() => codedependant(cluster.a).create(lock, { holder: 'a', durationS: 20 }), {
        record: { holderIdentity: 'a', leaseDurationSeconds: null },
      });
      await sleep(2);
      await lock.allows(() => codedependant(cluster.a).renew(lock), {
        record: { leaseDurationSeconds: null },
      });
      await lock.allows(() => codedependant(cluster.b).take(lock, { holder: 'b', durationS: 20 }), {
        warns: ['U12 UntimedRecord'],
        record: { holderIdentity: 'b', leaseDurationSeconds: 20 },
      });
    });
  });

  describe.concurrent('leaving', () => {
    it('case 7: client-go empties the holder', async () => {
      const lock = cluster.lock('case-7');
      await lock.allows(() => clientGo(cluster.a).create(lock, { holder: 'a', durationS: 15 }));
      await lock.allows(() => clientGo(cluster.a).release(lock), {
        record: { holderIdentity: '', leaseDurationSeconds: 1, leaseTransitions: 0 },
      });
    });

    it('case 8: the official Java client leaves duration and count alone', async () => {
      const lock = cluster.lock('case-8');
      await lock.allows(() => java(cluster.a).create(lock, { holder: 'a', durationS: 15 }));
      await lock.allows(() => java(cluster.a).release(lock), {
        record: { holderIdentity: null, acquireTime: null, renewTime: null, leaseDurationSeconds: 15 },
      });
      await lock.allows(() => java(cluster.b).take(lock, { holder: 'b', durationS: 15 }), {
        record: { holderIdentity: 'b', leaseTransitions: 1 },
      });
    });

    it('case 9: fabric8 keeps its name and promises one second more', async () => {
      const lock = cluster.lock('case-9');
      await lock.allows(() => fabric8(cluster.a).create(lock, { holder: 'a', durationS: 15 }));
      await lock.allows(() => fabric8(cluster.a).release(lock), {
        record: { holderIdentity: 'a', leaseDurationSeconds: 1 },
      });
      await sleep(1_100);
      await lock.allows(() => fabric8(cluster.b).take(lock, { holder: 'b', durationS: 15 }), {
        record: { holderIdentity: 'b', leaseTransitions: 1 },
      });
    });

    it('case 10: Bonny shortens the lease to less than its age', async () => {
      const lock = cluster.lock('case-10');
      await lock.allows(() => bonny(cluster.a).create(lock, { holder: 'a', durationS: 15 }));
      const created = await lock.record();
      await sleep(1_100);
      await lock.allows(() => bonny(cluster.a).release(lock), {
        record: { holderIdentity: 'a', leaseDurationSeconds: 1, renewTime: created?.['renewTime'] },
      });
      await lock.allows(() => bonny(cluster.b).take(lock, { holder: 'b', durationS: 15 }), {
        record: { holderIdentity: 'b', leaseDurationSeconds: 15 },
      });
    });

    it('case 11: kubert removes everything except the count', async () => {
      const lock = cluster.lock('case-11');
      await lock.allows(() => kubert(cluster.a).create(lock, { holder: 'a', durationS: 30 }));
      await lock.allows(() => kubert(cluster.a).take(lock, { holder: 'a', durationS: 30 }));
      await lock.allows(() => kubert(cluster.a).release(lock), {
        record: {
          holderIdentity: null,
          acquireTime: null,
          renewTime: null,
          leaseDurationSeconds: null,
          leaseTransitions: 1,
        },
      });
    });

    it('case 13: kube-lease-manager’s candidate empties an expired lease, and takes it in another request', async () => {
      const lock = cluster.lock('case-13');
      const holder = kubeLeaseManager(cluster.a, 'a');
      const candidate = kubeLeaseManager(cluster.b, 'b');
      await lock.allows(() => holder.createEmpty(lock));
      await lock.allows(() => holder.take(lock, { holder: 'a', durationS: 3 }));
      await lock.allows(() => holder.count(lock));
      await lock.untilExpired(3);
      await lock.allows(() => candidate.release(lock), {
        record: { holderIdentity: null, leaseTransitions: 1 },
      });
      await lock.allows(() => candidate.take(lock, { holder: 'b', durationS: 3 }), {
        warns: ['W3 TransitionsOdd'],
        record: { holderIdentity: 'b', leaseTransitions: 1 },
      });
    });
  });
}
