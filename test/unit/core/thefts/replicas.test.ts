/**
 * A thief sends each step to a different replica, or to one that has just started.
 * Well-behaved clients must not be rejected because a replica lacks a fact.
 */
import { beforeEach, describe, expect, it } from 'vitest';
import { ruleOf } from '../../../support/decisions.ts';
import { pod, t0, user } from '../../../support/locks.ts';
import { World } from '../../../support/world.ts';

const holder = pod('a');
const thief = pod('b');
const release = { holder: null, durationS: 1 };
const nothing = { holder: null, durationS: null, renewed: null, acquired: null, transitions: null };

let world: World;

/** `a` has acquired the lock through A, and renewed it since, unseen. */
beforeEach(async () => {
  world = new World({ replicas: ['A', 'B'] });
  world.livingPods.add('a').add('b');
  await world.at('A').write(holder, { holder: 'a' });
  world.advance(2000);
  world.writeUnjudged('a', { holder: 'a', acquired: t0 });
  world.advance(500);
});

describe('steps spread over replicas', () => {
  it('acquired at A, released by another at B: rejected', async () => {
    world.shareWithAll();
    expect(ruleOf(await world.at('B').write(thief, release))).toBe('U11 Deny');
  });

  it('acquired at A, cut short by another at B: rejected', async () => {
    world.shareWithAll();
    expect(ruleOf(await world.at('B').write(thief, { holder: 'a', durationS: 1, renewed: t0 + 2000 }))).toBe(
      'U6 Deny',
    );
  });

  it('deleted at A, re-created at B: rejected', async () => {
    world.shareWithAll();
    expect((await world.at('A').delete(thief)).outcome).toBe('Allow');
    world.shareWithAll();
    expect(ruleOf(await world.at('B').write(thief, { holder: 'b' }))).toBe('C3 Deny');
  });

  it('deleted at B, which knows the holder’s pod from A only, and re-created at A: rejected', async () => {
    world.shareWithAll();
    await world.at('B').delete(thief);
    world.shareWithAll();
    expect(ruleOf(await world.at('A').write(thief, { holder: 'b' }))).toBe('C3 Deny');
  });

  it('deleted at A, re-created without a holder at B, acquired at B: rejected', async () => {
    world.shareWithAll();
    await world.at('A').delete(thief);
    world.shareWithAll();
    expect((await world.at('B').write(user('operator'), nothing)).outcome).toBe('Allow');
    expect(ruleOf(await world.at('B').write(thief, { holder: 'b' }))).toBe('U3 Deny');
  });

  it('deleted at A, re-created in the holder’s name for a second at B: rejected', async () => {
    world.shareWithAll();
    await world.at('A').delete(thief);
    world.shareWithAll();
    expect(ruleOf(await world.at('B').write(thief, { holder: 'a', durationS: 1 }))).toBe('C3 Deny');
  });

  it('a thief who led once, at A, renews in the holder’s name at B: rejected', async () => {
    world.advance(15_000);
    await world.at('A').write(thief, { holder: 'b', transitions: 1 });
    world.advance(15_000);
    await world.at('B').write(holder, { holder: 'a', transitions: 2 });
    world.shareWithAll();
    world.advance(1000);
    expect(ruleOf(await world.at('B').write(thief, { holder: 'a', transitions: 2 }))).toBe('U8 Deny');
  });
});

describe('steps spread over a restart', () => {
  it('released by another at a replica that has just started: rejected', async () => {
    world.join('C');
    world.share('C');
    expect(ruleOf(await world.at('C').write(thief, release))).toBe('U11 Deny');
  });

  it('deleted before all replicas restart, re-created after: rejected', async () => {
    world.shareWithAll();
    await world.at('A').delete(thief);
    world.join('A');
    world.join('B');
    world.shareWithAll();
    world.advance(3000);
    expect(ruleOf(await world.at('B').write(thief, { holder: 'b' }))).toBe('C3 Deny');
    expect(ruleOf(await world.at('A').write(thief, { holder: 'a', durationS: 1 }))).toBe('C3 Deny');
  });

  it('the same with an empty lock in its place: rejected', async () => {
    world.shareWithAll();
    await world.at('A').delete(thief);
    await world.at('B').write(user('operator'), nothing);
    world.join('C');
    world.share('C');
    expect(ruleOf(await world.at('C').write(thief, { holder: 'b' }))).toBe('U3 Deny');
    world.join('D');
    world.share('D');
    expect(ruleOf(await world.at('D').write(thief, { holder: 'b' }))).toBe('U3 Deny');
  });
});

describe('well-behaved clients', () => {
  it.each(['A', 'B', 'C'])('a StatefulSet’s pod that has restarted releases at %s', async (at) => {
    world.shareWithAll();
    world.join('C');
    world.share('C');
    world.livingPods.delete('a');
    world.writeUnjudged('a', { holder: 'a', acquired: t0 });
    expect((await world.at(at).write(pod('a', 'a-new'), release)).violations).toEqual([]);
  });

  it.each(['A', 'B'])(
    'a restarted pod whose renewal A checked releases at %s, without new shared facts',
    async (at) => {
      world.livingPods.delete('a');
      world.livingPods.add('a-new');
      if (at === 'B') world.shareWithAll();
      await world.at('A').write(pod('a', 'a-new'), { holder: 'a', acquired: t0 });
      world.advance(1000);
      expect((await world.at(at).write(pod('a', 'a-new'), release)).violations).toEqual([]);
    },
  );

  it('a container that restarted with a new identity releases at a replica that knows only the old one', async () => {
    world.shareWithAll();
    world.advance(15_000);
    await world.at('A').write(holder, { holder: 'a-2', transitions: 1 });
    world.advance(1000);
    expect((await world.at('B').write(holder, release)).violations).toEqual([]);
  });

  it('the holder deletes at A, another creates at B', async () => {
    await world.at('A').delete(holder);
    world.shareWithAll();
    expect((await world.at('B').write(thief, { holder: 'b' })).violations).toEqual([]);
  });

  it('the holder deletes at A, another creates at a replica that has just started', async () => {
    await world.at('A').delete(holder);
    world.join('C');
    world.share('C');
    expect((await world.at('C').write(thief, { holder: 'b' })).violations).toEqual([]);
  });

  it('the less suspicious of two concurrent deletions counts on every replica', async () => {
    world.shareWithAll();
    await world.at('A').attemptDelete(thief);
    await world.at('B').delete(holder);
    for (const order of [
      [0, 1],
      [1, 0],
      [1, 0, 1],
    ]) {
      world.join('C');
      const deletionFacts = world.published.filter(({ deleted }) => deleted !== null);
      expect(deletionFacts).toHaveLength(2);
      world.share('C', () => order.map((i) => deletionFacts[i]!));
      expect((await world.at('C').attempt(thief, { holder: 'b' })).violations).toEqual([]);
    }
  });

  it('a deletion whose facts have not arrived only causes a warning', async () => {
    await world.at('A').delete(thief);
    expect(ruleOf(await world.at('B').write(thief, { holder: 'b' }))).toBe('C3 Warn');
  });

  it('a lock that was deleted by a thief, taken back and released is free, for any order of facts', async () => {
    world.shareWithAll();
    await world.at('A').delete(thief);
    await world.at('A').write(holder, { holder: 'a' });
    await world.at('A').write(holder, release);
    for (const facts of [
      world.published,
      [...world.published].reverse(),
      world.published.filter(({ deleted }) => deleted),
    ]) {
      world.join('C');
      world.share('C', () => facts);
      expect((await world.at('C').attempt(thief, { holder: 'b', transitions: 1 })).violations).toEqual([]);
      world.share('B', () => facts);
      expect((await world.at('B').attempt(thief, { holder: 'b', transitions: 1 })).violations).toEqual([]);
    }
  });

  it('it is free if it was deleted again, and the first deletion is delivered last', async () => {
    world.shareWithAll();
    await world.at('A').delete(thief);
    const [deletionFacts] = world.published.slice(-1);
    await world.at('B').write(holder, { holder: 'a' });
    await world.at('A').write(holder, release);
    await world.at('A').delete(thief);
    world.share('B', () => [deletionFacts!]);
    expect((await world.at('B').write(thief, { holder: 'b' })).violations).toEqual([]);
  });

  it('it is free if no replica checked these writes, and a replica starts after it was deleted again', async () => {
    world.shareWithAll();
    await world.at('A').delete(thief);
    world.shareWithAll();
    world.writeUnjudged('a', { holder: 'a' });
    world.writeUnjudged('a', release);
    world.deleteUnjudged();
    world.join('C');
    world.share('C');
    expect((await world.at('C').write(thief, { holder: 'b' })).violations).toEqual([]);
  });

  it('it is free if no replica checked the write that took it back', async () => {
    world.shareWithAll();
    await world.at('A').delete(thief);
    world.writeUnjudged('a', { holder: 'a' });
    world.writeUnjudged('a', release);
    world.join('C');
    world.share('C');
    expect((await world.at('C').write(thief, { holder: 'b', transitions: 1 })).violations).toEqual([]);
  });

  it('it is free if the facts arrive before the list', async () => {
    world.shareWithAll();
    await world.at('A').delete(thief);
    world.writeUnjudged('a', { holder: 'a' });
    world.writeUnjudged('a', release);
    const found = world.state;
    world.state = null;
    world.join('C');
    world.share('C');
    world.state = found;
    world.list('C');
    expect((await world.at('C').write(thief, { holder: 'b', transitions: 1 })).violations).toEqual([]);
  });

  it('nothing is protected after a restart once the lease has expired', async () => {
    world.shareWithAll();
    await world.at('A').delete(thief);
    world.advance(17_500);
    world.join('C');
    world.share('C');
    expect((await world.at('C').write(thief, { holder: 'b' })).violations).toEqual([]);
  });

  it('a change of holder that no replica checked invalidates the holder’s pods on all replicas', async () => {
    world.advance(15_000);
    world.writeUnjudged('b', { holder: 'b', transitions: 1 });
    world.advance(15_000);
    world.writeUnjudged('z', { holder: 'a', transitions: 2 });
    world.join('C');
    world.shareWithAll();
    for (const name of ['A', 'B', 'C'])
      expect((await world.at(name).attempt(pod('z'), release)).violations).toEqual([]);
  });
});
