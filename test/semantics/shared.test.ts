import { beforeEach, describe, expect, it } from 'vitest';
import { Fleet } from '../support/fleet.ts';
import { ruleOf } from '../support/decisions.ts';
import { pod, t0 } from '../support/locks.ts';

const release = { holder: null, durationS: 1 };

let fleet: Fleet;

/** `a` holds the lock; A has judged it. */
beforeEach(async () => {
  fleet = new Fleet('A', 'B');
  fleet.livingPods.add('a').add('b');
  await fleet.write('A', pod('a'), { holder: 'a', transitions: 3 });
  fleet.advance(1000);
});

describe('E7: what other replicas have judged', () => {
  it('E7: an assertion is published once for each new holder or pod, and not for renewals', async () => {
    expect(fleet.published).toHaveLength(1);
    const renewed = async (at: string, by: ReturnType<typeof pod>): Promise<number> => {
      fleet.advance(1000);
      expect((await fleet.write(at, by, { holder: 'a', acquired: t0, transitions: 3 })).violations).toEqual(
        [],
      );
      return fleet.published.length;
    };
    expect(await renewed('A', pod('a'))).toBe(1);
    fleet.deliverToAll();
    expect(await renewed('B', pod('a'))).toBe(1);
    expect(await renewed('B', pod('a', 'a-new'))).toBe(2);
    expect(await renewed('B', pod('a', 'a-new'))).toBe(2);
  });

  it('E7: a write that was judged but not stored is not published', async () => {
    fleet.advance(15_000);
    await fleet.attempt('A', pod('b'), { holder: 'b', transitions: 4 });
    await fleet.attemptDelete('A', pod('b'));
    expect(fleet.published).toHaveLength(1);
  });

  it('E7: a replica refuses nothing because of a fact that it has not received', async () => {
    expect((await fleet.attempt('B', pod('b'), release)).violations).toEqual([]);
    fleet.deliver('B');
    expect(ruleOf(await fleet.attempt('B', pod('b'), release))).toBe('U11 Deny');
  });

  it('E7: facts of an earlier tenure are ignored, based on acquire time and transition count', async () => {
    fleet.writeUnjudged('c', { holder: 'c', transitions: 4 });
    fleet.writeUnjudged('z', { holder: 'a', transitions: 5 });
    fleet.join('C');
    fleet.deliver('C');
    expect((await fleet.attempt('C', pod('b'), release)).violations).toEqual([]);
  });

  it('E7: a deletion is guarded against only while the lease can be live', async () => {
    await fleet.delete('A', pod('b'));
    fleet.join('C');
    fleet.deliver('C');
    expect(ruleOf(await fleet.attempt('C', pod('b'), { holder: 'b' }))).toBe('C3 Deny');
    fleet.advance(16_500);
    fleet.join('C');
    fleet.deliver('C');
    expect((await fleet.attempt('C', pod('b'), { holder: 'b' })).violations).toEqual([]);
  });
});

describe('E8: etcd was restored from a backup', () => {
  it('E8: who deleted a lock after the backup does not matter', async () => {
    fleet.deleteUnjudged();
    fleet.advance(20_000);
    const restore = fleet.backUp();
    await fleet.write('A', pod('a'), { holder: 'a' });
    await fleet.delete('A', pod('b'));
    fleet.deliverToAll();
    expect(ruleOf(await fleet.attempt('B', pod('b'), { holder: 'b' }))).toBe('C3 Deny');
    restore();
    expect((await fleet.attempt('A', pod('b'), { holder: 'b' })).violations).toEqual([]);
    expect((await fleet.attempt('B', pod('b'), { holder: 'b' })).violations).toEqual([]);
  });

  it.each([false, true])(
    'E8: facts from after the backup are dropped, and earlier ones are kept',
    async (raised) => {
      fleet.deliverToAll();
      const restore = fleet.backUp();
      fleet.livingPods.add('a-new');
      fleet.advance(1000);
      await fleet.write('A', pod('a', 'a-new'), { holder: 'a', acquired: t0, transitions: 3 });
      fleet.deliverToAll();
      restore(raised);
      for (const name of ['A', 'B']) {
        expect(ruleOf(await fleet.attempt(name, pod('b'), release))).toBe('U11 Deny');
        expect((await fleet.attempt(name, pod('a'), release)).violations).toEqual([]);
      }
    },
  );

  it('E8: facts from after the restore count, although their versions are lower', async () => {
    const restore = fleet.backUp();
    await fleet.delete('A', pod('b'));
    await fleet.write('A', pod('a'), { holder: 'a' });
    await fleet.delete('A', pod('a'));
    fleet.deliverToAll();
    restore();
    await fleet.delete('A', pod('b'));
    expect(ruleOf(await fleet.attempt('B', pod('b'), { holder: 'b' }))).toBe('C3 Warn');
    fleet.deliverToAll();
    expect(ruleOf(await fleet.attempt('B', pod('b'), { holder: 'b' }))).toBe('C3 Deny');
  });
});

describe('E9: a stalled watch', () =>
  it('E9: its earlier events are not trusted until it works again', async () => {
    const judged = async (): Promise<readonly (string | undefined)[]> => [
      ruleOf(await fleet.attempt('A', pod('b'), release)),
      ruleOf(await fleet.attempt('A', pod('b'), { holder: 'b', transitions: 4 })),
    ];
    expect(await judged()).toEqual(['U11 Deny', 'U15 Deny']);
    fleet.watched('A', false);
    expect(await judged()).toEqual([undefined, 'U15 Deny']);
    fleet.watched('A', true);
    expect(await judged()).toEqual(['U11 Deny', 'U15 Deny']);
  }));
