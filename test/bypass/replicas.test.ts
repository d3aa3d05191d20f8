/**
 * A thief sends each step to a different replica, or to one that has just started.
 * Well-behaved clients must not be refused because a replica lacks a fact.
 */
import { beforeEach, describe, expect, it } from 'vitest';
import { Fleet } from '../support/fleet.ts';
import { ruleOf } from '../support/decisions.ts';
import { pod, t0, user } from '../support/locks.ts';

const holder = pod('a');
const thief = pod('b');
const release = { holder: null, durationS: 1 };
const nothing = { holder: null, durationS: null, renewed: null, acquired: null, transitions: null };

let fleet: Fleet;

/** `a` has acquired the lock through A, and renewed it since, unseen. */
beforeEach(async () => {
  fleet = new Fleet('A', 'B');
  fleet.livingPods.add('a').add('b');
  await fleet.write('A', holder, { holder: 'a' });
  fleet.advance(2000);
  fleet.writeUnjudged('a', { holder: 'a', acquired: t0 });
  fleet.advance(500);
});

describe('steps spread over replicas', () => {
  it('acquired at A, released by another at B: refused', async () => {
    fleet.deliverToAll();
    expect(ruleOf(await fleet.write('B', thief, release))).toBe('U11 Deny');
  });

  it('acquired at A, cut short by another at B: refused', async () => {
    fleet.deliverToAll();
    expect(ruleOf(await fleet.write('B', thief, { holder: 'a', durationS: 1, renewed: t0 + 2000 }))).toBe(
      'U6 Deny',
    );
  });

  it('deleted at A, re-created at B: refused', async () => {
    fleet.deliverToAll();
    expect((await fleet.delete('A', thief)).outcome).toBe('Allow');
    fleet.deliverToAll();
    expect(ruleOf(await fleet.write('B', thief, { holder: 'b' }))).toBe('C3 Deny');
  });

  it('deleted at B, which knows the holder’s pod from A only, and re-created at A: refused', async () => {
    fleet.deliverToAll();
    await fleet.delete('B', thief);
    fleet.deliverToAll();
    expect(ruleOf(await fleet.write('A', thief, { holder: 'b' }))).toBe('C3 Deny');
  });

  it('deleted at A, re-created without a holder at B, acquired at B: refused', async () => {
    fleet.deliverToAll();
    await fleet.delete('A', thief);
    fleet.deliverToAll();
    expect((await fleet.write('B', user('operator'), nothing)).outcome).toBe('Allow');
    expect(ruleOf(await fleet.write('B', thief, { holder: 'b' }))).toBe('U3 Deny');
  });

  it('deleted at A, re-created in the holder’s name for a second at B: refused', async () => {
    fleet.deliverToAll();
    await fleet.delete('A', thief);
    fleet.deliverToAll();
    expect(ruleOf(await fleet.write('B', thief, { holder: 'a', durationS: 1 }))).toBe('C3 Deny');
  });

  it('a thief who led once, at A, renews in the holder’s name at B: refused', async () => {
    fleet.advance(15_000);
    await fleet.write('A', thief, { holder: 'b', transitions: 1 });
    fleet.advance(15_000);
    await fleet.write('B', holder, { holder: 'a', transitions: 2 });
    fleet.deliverToAll();
    fleet.advance(1000);
    expect(ruleOf(await fleet.write('B', thief, { holder: 'a', transitions: 2 }))).toBe('U8 Deny');
  });
});

describe('steps spread over a restart', () => {
  it('released by another at a replica that has just started: refused', async () => {
    fleet.join('C');
    fleet.deliver('C');
    expect(ruleOf(await fleet.write('C', thief, release))).toBe('U11 Deny');
  });

  it('deleted before all replicas restart, re-created after: refused', async () => {
    fleet.deliverToAll();
    await fleet.delete('A', thief);
    fleet.join('A');
    fleet.join('B');
    fleet.deliverToAll();
    fleet.advance(3000);
    expect(ruleOf(await fleet.write('B', thief, { holder: 'b' }))).toBe('C3 Deny');
    expect(ruleOf(await fleet.write('A', thief, { holder: 'a', durationS: 1 }))).toBe('C3 Deny');
  });

  it('the same with an empty lock in its place: refused', async () => {
    fleet.deliverToAll();
    await fleet.delete('A', thief);
    await fleet.write('B', user('operator'), nothing);
    fleet.join('C');
    fleet.deliver('C');
    expect(ruleOf(await fleet.write('C', thief, { holder: 'b' }))).toBe('U3 Deny');
    fleet.join('D');
    fleet.deliver('D');
    expect(ruleOf(await fleet.write('D', thief, { holder: 'b' }))).toBe('U3 Deny');
  });
});

describe('well-behaved clients', () => {
  it.each(['A', 'B', 'C'])('a StatefulSet’s pod that has restarted releases at %s', async (at) => {
    fleet.deliverToAll();
    fleet.join('C');
    fleet.deliver('C');
    fleet.livingPods.delete('a');
    fleet.writeUnjudged('a', { holder: 'a', acquired: t0 });
    expect((await fleet.write(at, pod('a', 'a-new'), release)).violations).toEqual([]);
  });

  it.each(['A', 'B'])(
    'a restarted pod whose renewal A judged releases at %s, without new shared facts',
    async (at) => {
      fleet.livingPods.delete('a');
      fleet.livingPods.add('a-new');
      if (at === 'B') fleet.deliverToAll();
      await fleet.write('A', pod('a', 'a-new'), { holder: 'a', acquired: t0 });
      fleet.advance(1000);
      expect((await fleet.write(at, pod('a', 'a-new'), release)).violations).toEqual([]);
    },
  );

  it('a container that restarted with a new identity releases at a replica that knows only the old one', async () => {
    fleet.deliverToAll();
    fleet.advance(15_000);
    await fleet.write('A', holder, { holder: 'a-2', transitions: 1 });
    fleet.advance(1000);
    expect((await fleet.write('B', holder, release)).violations).toEqual([]);
  });

  it('the holder deletes at A, another creates at B', async () => {
    await fleet.delete('A', holder);
    fleet.deliverToAll();
    expect((await fleet.write('B', thief, { holder: 'b' })).violations).toEqual([]);
  });

  it('the holder deletes at A, another creates at a replica that has just started', async () => {
    await fleet.delete('A', holder);
    fleet.join('C');
    fleet.deliver('C');
    expect((await fleet.write('C', thief, { holder: 'b' })).violations).toEqual([]);
  });

  it('the less suspicious of two concurrent deletions counts on every replica', async () => {
    fleet.deliverToAll();
    await fleet.attemptDelete('A', thief);
    await fleet.delete('B', holder);
    for (const order of [
      [0, 1],
      [1, 0],
      [1, 0, 1],
    ]) {
      fleet.join('C');
      const deletionFacts = fleet.published.filter(({ deleted }) => deleted !== null);
      expect(deletionFacts).toHaveLength(2);
      fleet.deliver('C', () => order.map((i) => deletionFacts[i]!));
      expect((await fleet.attempt('C', thief, { holder: 'b' })).violations).toEqual([]);
    }
  });

  it('a deletion whose facts have not arrived only causes a warning', async () => {
    await fleet.delete('A', thief);
    expect(ruleOf(await fleet.write('B', thief, { holder: 'b' }))).toBe('C3 Warn');
  });

  it('a lock that was deleted by a thief, taken back and released is free, for any order of facts', async () => {
    fleet.deliverToAll();
    await fleet.delete('A', thief);
    await fleet.write('A', holder, { holder: 'a' });
    await fleet.write('A', holder, release);
    for (const facts of [
      fleet.published,
      [...fleet.published].reverse(),
      fleet.published.filter(({ deleted }) => deleted),
    ]) {
      fleet.join('C');
      fleet.deliver('C', () => facts);
      expect((await fleet.attempt('C', thief, { holder: 'b', transitions: 1 })).violations).toEqual([]);
      fleet.deliver('B', () => facts);
      expect((await fleet.attempt('B', thief, { holder: 'b', transitions: 1 })).violations).toEqual([]);
    }
  });

  it('it is free if it was deleted again, and the first deletion is delivered last', async () => {
    fleet.deliverToAll();
    await fleet.delete('A', thief);
    const [deletionFacts] = fleet.published.slice(-1);
    await fleet.write('B', holder, { holder: 'a' });
    await fleet.write('A', holder, release);
    await fleet.delete('A', thief);
    fleet.deliver('B', () => [deletionFacts!]);
    expect((await fleet.write('B', thief, { holder: 'b' })).violations).toEqual([]);
  });

  it('it is free if no replica judged these writes, and a replica starts after it was deleted again', async () => {
    fleet.deliverToAll();
    await fleet.delete('A', thief);
    fleet.deliverToAll();
    fleet.writeUnjudged('a', { holder: 'a' });
    fleet.writeUnjudged('a', release);
    fleet.deleteUnjudged();
    fleet.join('C');
    fleet.deliver('C');
    expect((await fleet.write('C', thief, { holder: 'b' })).violations).toEqual([]);
  });

  it('it is free if no replica judged the write that took it back', async () => {
    fleet.deliverToAll();
    await fleet.delete('A', thief);
    fleet.writeUnjudged('a', { holder: 'a' });
    fleet.writeUnjudged('a', release);
    fleet.join('C');
    fleet.deliver('C');
    expect((await fleet.write('C', thief, { holder: 'b', transitions: 1 })).violations).toEqual([]);
  });

  it('it is free if the facts arrive before the list', async () => {
    fleet.deliverToAll();
    await fleet.delete('A', thief);
    fleet.writeUnjudged('a', { holder: 'a' });
    fleet.writeUnjudged('a', release);
    const found = fleet.state;
    fleet.state = null;
    fleet.join('C');
    fleet.deliver('C');
    fleet.state = found;
    fleet.list('C');
    expect((await fleet.write('C', thief, { holder: 'b', transitions: 1 })).violations).toEqual([]);
  });

  it('nothing is guarded after a restart once the lease has expired', async () => {
    fleet.deliverToAll();
    await fleet.delete('A', thief);
    fleet.advance(17_500);
    fleet.join('C');
    fleet.deliver('C');
    expect((await fleet.write('C', thief, { holder: 'b' })).violations).toEqual([]);
  });

  it('a change of holder that no replica judged invalidates the bindings on all replicas', async () => {
    fleet.advance(15_000);
    fleet.writeUnjudged('b', { holder: 'b', transitions: 1 });
    fleet.advance(15_000);
    fleet.writeUnjudged('z', { holder: 'a', transitions: 2 });
    fleet.join('C');
    fleet.deliverToAll();
    for (const name of ['A', 'B', 'C'])
      expect((await fleet.attempt(name, pod('z'), release)).violations).toEqual([]);
  });
});
