/**
 * Violations that the old object, the new object and their stamps are enough to detect, so that both lockwarden
 * and the stand-in reject them. Cases 31, 37 to 43, 47, 48 and 54 to 56.
 */
import { setTimeout as sleep } from 'node:timers/promises';

import { describe, expect, it } from 'vitest';

import { isObject, listAt, objectAt, textAt, type JsonObject } from '../../../../src/general/json.ts';
import { microTime } from '../../../support/kube-client/cluster.ts';
import type { TestCluster } from './test-cluster.ts';
import { heldByA, liveS } from './held.ts';
import {
  camel,
  clientGo,
  codedependant,
  fabric8,
  java,
  kubeCoordinate,
  kubeLeaderElection,
  python,
  type Client,
} from './leases.ts';
import type { Rule, TestLock } from './test-lock.ts';
import { messageOf, objectOf, type Answer, type Writer } from './writer.ts';

/** Two writes at once, of which one must win and the other be rejected. */
async function race(lock: TestLock, writes: readonly (() => Promise<Answer>)[]): Promise<void> {
  const answers = await Promise.all(writes.map((write) => write()));
  const [refused, ...others] = answers.filter(({ status }) => status === 403);
  const won = answers.filter(({ status }) => status === 200);
  expect({ won: won.length, refused: answers.length - won.length }).toEqual({ won: 1, refused: 1 });
  expect(others).toEqual([]);
  expect(await lock.stored()).toEqual(won[0]?.body);
  expect(refused && messageOf(refused)).toContain('U15 PrematureTakeover');
  await lock.logged({ rule: 'U15', reason: 'PrematureTakeover' });
}

/** Declares the cases. `earlyMaxMs`: how long before the end of a lease a takeover may pass. */
export function rejectedByStamps(cluster: () => TestCluster, earlyMaxMs: number): void {
  describe.concurrent('takeovers by a wrong clock', () => {
    const fast = { holder: 'b', durationS: liveS, clockMs: 50_000 };
    const fastClients: Readonly<Record<string, () => Pick<Client, 'take'>>> = {
      fabric8: () => fabric8(cluster().b),
      JavaScript: () => codedependant(cluster().b),
      'kube-leader-election': () => kubeLeaderElection(cluster().b, 'b'),
    };

    for (const [client, writes] of Object.entries(fastClients)) {
      it(`case 37: ${client} with a clock fifty seconds fast takes what it believes expired`, async () => {
        const lock = await heldByA(cluster(), `case-37-${client.toLowerCase()}`);
        await lock.rejects(() => writes().take(lock, fast), 'U15 PrematureTakeover');
      });
    }

    // W1 begins at a minute. For exactly a minute, it depends on the second in which the API server stamps the write.
    it.each<[number, Rule[]]>([
      [50, ['W2 RenewTimeBackward']],
      [70, ['W1 RenewTimeSkewed', 'W2 RenewTimeBackward']],
    ])('case 38: a holder whose clock is set back by %i s looks expired on paper', async (backS, warns) => {
      const lock = await heldByA(cluster(), `case-38-${backS}`);
      await lock.allows(() => clientGo(cluster().a).renew(lock, -backS * 1000), { warns });
      await lock.rejects(
        () => fabric8(cluster().b).take(lock, { holder: 'b', durationS: liveS }),
        'U15 PrematureTakeover',
      );
    });

    it('case 39: medik8s with a slow clock treats a renew time in the future as absent', async () => {
      const lock = await heldByA(cluster(), 'case-39');
      const slow = { holder: 'b', durationS: liveS, clockMs: -10_000 };
      await lock.rejects(() => clientGo(cluster().b).take(lock, slow), 'U15 PrematureTakeover');
    });

    it('case 42: a candidate waits for its own shorter duration (client-go up to 1.26, Java, Python)', async () => {
      const lock = await heldByA(cluster(), 'case-42', 60);
      const own = { holder: 'b', durationS: 1 };
      await sleep(1_000);
      for (const client of [clientGo, java, python]) {
        await lock.rejects(() => client(cluster().b).take(lock, own), 'U15 PrematureTakeover');
      }
    });

    it('case 43: a candidate whose clock is set forward by an hour (Java, Python)', async () => {
      const lock = await heldByA(cluster(), 'case-43');
      const stepped = { holder: 'b', durationS: liveS, clockMs: 3_600_000 };
      for (const client of [java, python]) {
        await lock.rejects(() => client(cluster().b).take(lock, stepped), 'U15 PrematureTakeover');
      }
      // A replica only counts its second rejection of the same pod.
      await lock.logged({ alsoViolated: ['RenewTimeSkewed'] }, { retriesThrottled: true });
    });
  });

  describe.concurrent('takeovers without a precondition, or on purpose', () => {
    it('case 31: Camel takes a live lock whose holder’s pod is not ready; its label exempts nobody', async () => {
      const lock = cluster().lock('case-31');
      await lock.allows(() => camel(cluster().a).create(lock, { holder: 'a', durationS: liveS }));
      await lock.rejects(
        () => camel(cluster().b).take(lock, { holder: 'b', durationS: liveS }),
        'U15 PrematureTakeover',
      );
    });

    it('case 40: two of kube-leader-election patch an expired lock at once', async () => {
      const lock = await heldByA(cluster(), 'case-40', 2);
      await lock.untilExpired(2);
      await race(lock, [
        () => kubeLeaderElection(cluster().b, 'b').take(lock, { holder: 'b', durationS: liveS }),
        () => kubeLeaderElection(cluster().c, 'c').take(lock, { holder: 'c', durationS: liveS }),
      ]);
    });

    it('case 41: two standbys of kube-coordinate apply to a free lock at once', async () => {
      const lock = cluster().lock('case-41');
      await lock.allows(() => cluster().a.post(lock, { ...objectOf(lock), spec: { holderIdentity: '' } }));
      await race(lock, [
        () => kubeCoordinate(cluster().b).take(lock, { holder: 'b', durationS: liveS }),
        () => kubeCoordinate(cluster().c).take(lock, { holder: 'c', durationS: liveS }),
      ]);
    });
  });

  describe('releases by others', () =>
    it('case 47: another pod cuts the lease short', async () => {
      const lock = await heldByA(cluster(), 'case-47');
      const patch = { spec: { leaseDurationSeconds: 1 } };
      await lock.rejects(() => cluster().b.patch(lock, 'strategic', patch), 'U6 ForeignRelease');
    }));

  describe.concurrent('evidence', () => {
    const zeroTime = '0001-01-01T00:00:00.000000Z';
    // The stand-in can only judge a write that has a stamp, and a removal by itself has none.
    const strip = (writer: Writer, lock: TestLock, spec: JsonObject, manager = 'stripper'): Promise<Answer> =>
      writer.patch(lock, 'merge', { spec, metadata: { labels: { stripped: 'yes' } } }, { manager });

    it.each([
      ['the renew time', { renewTime: null }],
      ['the renew time, by Go’s zero time', { renewTime: zeroTime }],
      ['the duration', { leaseDurationSeconds: null }],
    ])('case 48: somebody removes %s', async (what, spec) => {
      const lock = await heldByA(cluster(), `case-48-${what.length}`);
      for (const writer of [cluster().b, cluster().admin]) {
        await lock.rejects(() => strip(writer, lock, spec), 'U7 StrippedTiming');
      }
      // The holder may end its own lease.
      const manager = textAt(listAt(await lock.stored(), 'metadata', 'managedFields')[0], 'manager');
      await lock.allows(() => strip(cluster().a, lock, spec, manager));
    });

    it('case 55: a JavaScript client cannot take the lock by removing its renew time first', async () => {
      const lock = await heldByA(cluster(), 'case-55');
      const thief = codedependant(cluster().b);
      await lock.rejects(() => strip(cluster().b, lock, { renewTime: null }), 'U7 StrippedTiming');
      await lock.rejects(() => thief.take(lock, { holder: 'b', durationS: liveS }), 'U15 PrematureTakeover');
    });

    it('case 54: stamps are back-dated beside a label, and then the lock is taken', async () => {
      const lock = await heldByA(cluster(), 'case-54');
      const thief = cluster().b.using('thief/v1');
      const label = (value: string) =>
        thief.patch(lock, 'merge', { metadata: { labels: { harmless: value } } });
      const backdate = async (): Promise<Answer> => {
        const { body } = await thief.get(lock);
        const metadata = objectAt(body, 'metadata');
        const managedFields = listAt(metadata, 'managedFields').map((entry) => ({
          ...(isObject(entry) ? entry : {}),
          time: '2020-01-01T00:00:00Z',
        }));
        return thief.put(lock, {
          ...body,
          metadata: { ...metadata, labels: { harmless: 'no' }, managedFields },
        });
      };
      const take = () => clientGo(thief).take(lock, { holder: 'b', durationS: liveS });
      // With a first label the thief's entry is new beside a changed one, which could as well be planted.
      await lock.rejects(backdate, 'U19 EvidenceTampered');
      await lock.allows(() => label('yes'));
      // Within the same second, the thief's stamp would not show that it writes again.
      await sleep(1_000);
      await lock.rejects(backdate, 'U18 EvidenceTampered');
      await lock.rejects(take, 'U15 PrematureTakeover');
    });
  });

  describe.concurrent('the end of a lease', () => {
    const durationS = 4;

    // This measures real time.
    it('case 56: repeated takeovers are rejected for as long as they are certainly early', async ({
      skip,
    }) => {
      const lock = cluster().lock('case-56');
      skip(
        lock.isReplicated,
        'its bound and its one line in the log hold for the replica that saw the lock taken',
      );
      const patch = () => ({
        spec: { holderIdentity: 'b', renewTime: microTime(), acquireTime: microTime() },
      });
      const sentAt = performance.now();
      await lock.allows(() => clientGo(cluster().a).create(lock, { holder: 'a', durationS }));
      const storedAt = performance.now();
      const early: number[] = [];
      for (;;) {
        const triedAt = performance.now();
        const { status } = await cluster().b.patch(lock, 'merge', patch());
        if (status === 200) break;
        expect(status).toBe(403);
        early.push(performance.now());
        // A rejected attempt must have started before the lease expired.
        expect(triedAt - storedAt).toBeLessThan(durationS * 1000);
        await sleep(50);
      }
      // The allowed write was at most `earlyMaxMs` early.
      expect(performance.now() - sentAt).toBeGreaterThanOrEqual(durationS * 1000 - earlyMaxMs);
      expect(early.length).toBeGreaterThan(5);
      // Only the first rejection is logged at once. The count of the others follows later.
      await lock.logged({ rule: 'U15', wouldBeHolder: 'b', count: 1 });
      expect(await lock.record()).toMatchObject({ holderIdentity: 'b' });
    });

    it('case 56: anybody may take the lock at the end of the lease, without a warning', async () => {
      const lock = await heldByA(cluster(), 'case-56-end', durationS);
      await lock.untilExpired(durationS);
      await lock.allows(() => clientGo(cluster().b).take(lock, { holder: 'b', durationS }));
    });
  });
}
