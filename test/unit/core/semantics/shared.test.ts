import { beforeEach, describe, expect, it } from 'vitest';
import { ruleOf } from '../../../support/decisions.ts';
import { pod, t0, type RecordOptions } from '../../../support/locks.ts';
import { World } from '../../../support/world.ts';

const release = { holder: null, durationS: 1 };

let world: World;

/** `a` holds the lock; A has checked it. */
beforeEach(async () => {
  world = new World({ replicas: ['A', 'B'] });
  world.livingPods.add('a').add('b');
  await world.at('A').write(pod('a'), { holder: 'a', transitions: 3 });
  world.advance(1000);
});

describe('E7: what other replicas have checked', () => {
  it('E7: an assertion is published once for each new holder or pod, and not for renewals', async () => {
    expect(world.published).toHaveLength(1);
    const renewed = async (at: string, by: ReturnType<typeof pod>): Promise<number> => {
      world.advance(1000);
      expect(
        (await world.at(at).write(by, { holder: 'a', acquired: t0, transitions: 3 })).violations,
      ).toEqual([]);
      return world.published.length;
    };
    expect(await renewed('A', pod('a'))).toBe(1);
    world.shareWithAll();
    expect(await renewed('B', pod('a'))).toBe(1);
    expect(await renewed('B', pod('a', 'a-new'))).toBe(2);
    expect(await renewed('B', pod('a', 'a-new'))).toBe(2);
  });

  it('E7: a write that was checked but not stored is not published', async () => {
    world.advance(15_000);
    await world.at('A').attempt(pod('b'), { holder: 'b', transitions: 4 });
    await world.at('A').attemptDelete(pod('b'));
    expect(world.published).toHaveLength(1);
  });

  it('E7: a replica rejects nothing because of a fact that it has not received', async () => {
    expect((await world.at('B').attempt(pod('b'), release)).violations).toEqual([]);
    world.share('B');
    expect(ruleOf(await world.at('B').attempt(pod('b'), release))).toBe('U11 Deny');
  });

  it('E7: facts of an earlier term are ignored, based on acquire time and transition count', async () => {
    world.writeUnjudged('c', { holder: 'c', transitions: 4 });
    world.writeUnjudged('z', { holder: 'a', transitions: 5 });
    world.join('C');
    world.share('C');
    expect((await world.at('C').attempt(pod('b'), release)).violations).toEqual([]);
  });

  it.each([
    ['acquire time', (): RecordOptions => ({ transitions: 3 })],
    ['transition count', (): RecordOptions => ({ acquired: t0, transitions: world.nowMs })],
  ])(
    'E7: the pod outlasts a restart if each renewal changes the %s, for one more write',
    async (_, change) => {
      for (let count = 0; count < 3; count += 1) {
        world.writeUnjudged('a', { holder: 'a', ...change() });
        world.advance(1000);
      }
      expect(world.published).toHaveLength(2);
      world.join('C');
      world.share('C', (published) => published.toReversed());
      expect(ruleOf(await world.at('C').attempt(pod('b'), release))).toBe('U11 Deny');
      expect((await world.at('C').attempt(pod('a'), release)).violations).toEqual([]);
    },
  );

  it('E7: if no replica saw the acquire time move, the next renewal brings the pod back', async () => {
    const first = [...world.published];
    world.writeUnjudged('a', { holder: 'a', transitions: 3 });
    world.join('C');
    world.share('C', () => first);
    expect((await world.at('C').attempt(pod('b'), release)).violations).toEqual([]);
    world.advance(1000);
    world.writeUnjudged('a', { holder: 'a', transitions: 3 });
    expect(ruleOf(await world.at('C').attempt(pod('b'), release))).toBe('U11 Deny');
  });

  it('E7: a deletion is protected against only while the lease can be live', async () => {
    await world.at('A').delete(pod('b'));
    world.join('C');
    world.share('C');
    expect(ruleOf(await world.at('C').attempt(pod('b'), { holder: 'b' }))).toBe('C3 Deny');
    world.advance(16_500);
    world.join('C');
    world.share('C');
    expect((await world.at('C').attempt(pod('b'), { holder: 'b' })).violations).toEqual([]);
  });
});

describe('E8: etcd was restored from a backup', () => {
  it('E8: who deleted a lock after the backup does not matter', async () => {
    world.deleteUnjudged();
    world.advance(20_000);
    const restore = world.backUp();
    await world.at('A').write(pod('a'), { holder: 'a' });
    await world.at('A').delete(pod('b'));
    world.shareWithAll();
    expect(ruleOf(await world.at('B').attempt(pod('b'), { holder: 'b' }))).toBe('C3 Deny');
    restore();
    expect((await world.at('A').attempt(pod('b'), { holder: 'b' })).violations).toEqual([]);
    expect((await world.at('B').attempt(pod('b'), { holder: 'b' })).violations).toEqual([]);
  });

  it.each([false, true])(
    'E8: facts from after the backup are dropped, and earlier ones are kept',
    async (raised) => {
      world.shareWithAll();
      const restore = world.backUp();
      world.livingPods.add('a-new');
      world.advance(1000);
      await world.at('A').write(pod('a', 'a-new'), { holder: 'a', acquired: t0, transitions: 3 });
      world.shareWithAll();
      restore(raised);
      for (const name of ['A', 'B']) {
        expect(ruleOf(await world.at(name).attempt(pod('b'), release))).toBe('U11 Deny');
        expect((await world.at(name).attempt(pod('a'), release)).violations).toEqual([]);
      }
    },
  );

  it('E8: facts from after the restore count, although their versions are lower', async () => {
    const restore = world.backUp();
    await world.at('A').delete(pod('b'));
    await world.at('A').write(pod('a'), { holder: 'a' });
    await world.at('A').delete(pod('a'));
    world.shareWithAll();
    restore();
    await world.at('A').delete(pod('b'));
    expect(ruleOf(await world.at('B').attempt(pod('b'), { holder: 'b' }))).toBe('C3 Warn');
    world.shareWithAll();
    expect(ruleOf(await world.at('B').attempt(pod('b'), { holder: 'b' }))).toBe('C3 Deny');
  });
});

describe('E9: a stalled watch', () =>
  it('E9: its earlier events are not trusted until it works again', async () => {
    const judged = async (): Promise<readonly (string | undefined)[]> => [
      ruleOf(await world.at('A').attempt(pod('b'), release)),
      ruleOf(await world.at('A').attempt(pod('b'), { holder: 'b', transitions: 4 })),
    ];
    expect(await judged()).toEqual(['U11 Deny', 'U15 Deny']);
    world.watched('A', false);
    expect(await judged()).toEqual([undefined, 'U15 Deny']);
    world.watched('A', true);
    expect(await judged()).toEqual(['U11 Deny', 'U15 Deny']);
  }));
