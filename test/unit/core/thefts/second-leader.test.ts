/** A holder keeps its lock for a whole lease, although its write has no new time or no stamp. Afterwards the lock can be taken. */
import { describe, expect, it } from 'vitest';
import type { LockState } from '../../../../src/core/lock.ts';
import { labelled, pod, record, stored, t0, type RecordOptions } from '../../../support/locks.ts';
import { World, type WorldOptions } from '../../../support/world.ts';

const hourMs = 3_600_000;
const empty = { holder: null, durationS: null, renewed: null, acquired: null, transitions: null };

function twoReplicas(options: WorldOptions = {}): World {
  const world = new World({ replicas: ['A', 'B'], ...options });
  world.livingPods.add('a').add('b').add('thief');
  return world;
}

/** What a replica answers to a takeover with the present time. Nothing is stored. */
async function answerOf(world: World, replica: string): Promise<string> {
  const { outcome } = await world.at(replica).attempt(pod('thief'), { holder: 'thief', transitions: 2 });
  return outcome;
}

/** The answers of some replicas twelve seconds into a lease of 15 s, and at its end. */
async function answersOver(world: World, replicas: readonly string[]): Promise<string[][]> {
  const answers = [];
  for (const ms of [12_000, 3_000]) {
    world.advance(ms);
    answers.push(await Promise.all(replicas.map((replica) => answerOf(world, replica))));
  }
  return answers;
}

const wholeLeaseAt = (replicas: readonly string[]): string[][] => [
  replicas.map(() => 'Deny'),
  replicas.map(() => 'Allow'),
];

describe.each<[string, RecordOptions, RecordOptions]>([
  ['keeps the times of a free lock', { holder: null }, {}],
  ['keeps the times of an expired mutex', { transitions: null }, { transitions: null }],
  ['keeps the times of a release, and writes a duration', { holder: null, durationS: 1 }, {}],
  [
    'keeps a renew time from a fast clock',
    { holder: null, renewed: t0 + 3 * hourMs },
    { renewed: t0 + 3 * hourMs },
  ],
  ['writes only an acquire time, from a slow clock', {}, { acquired: t0 + hourMs - 60_000 }],
  ['writes only an acquire time, from a fast clock', {}, { acquired: t0 + hourMs + 60_000 }],
])('a new holder that %s', (_, last, written) => {
  /** `b` takes the lock at the replica A, an hour after its last write. */
  async function taken(manager: string, options: WorldOptions = {}, edit = (state: LockState) => state) {
    const world = twoReplicas(options);
    world.writeUnjudged('program', { renewed: t0, ...last });
    world.deliver();
    world.advance(hourMs);
    const next = record({ holder: 'b', renewed: t0, transitions: 1, ...written });
    const state = edit(stored(next, t0 + hourMs, manager, world.state));
    expect((await world.write(pod('b'), {}, { state })).allowed).toBe(true);
    return world;
  }

  it.each(['program', 'kubectl-patch'])('has a whole lease at every replica, as `%s`', async (manager) => {
    const world = await taken(manager);
    world.join('new');
    expect(await answersOver(world, ['A', 'B', 'new'])).toEqual(wholeLeaseAt(['A', 'B', 'new']));
  });

  it('has a whole lease while the watches are behind', async () => {
    const world = await taken('kubectl-patch', { watching: false });
    expect(await answersOver(world, ['A', 'B'])).toEqual(wholeLeaseAt(['A', 'B']));
  });

  it('has a whole lease at the replicas that saw it, if it also writes labels', async () => {
    const world = await taken('kubectl-patch', {}, labelled);
    expect(await answersOver(world, ['A', 'B'])).toEqual(wholeLeaseAt(['A', 'B']));
  });
});

it('a new holder that removes the renew time and keeps the acquire time has a whole lease', async () => {
  const world = twoReplicas();
  world.writeUnjudged('a', {});
  world.advance(hourMs);
  await world.write(pod('b'), { holder: 'b', renewed: null, acquired: t0, transitions: 1 });
  expect(await answersOver(world, ['A', 'B'])).toEqual(wholeLeaseAt(['A', 'B']));
});

it('a late label by the manager of the holder field starts no lease', async () => {
  const world = twoReplicas();
  world.writeUnjudged('operator', {});
  world.advance(2_000);
  world.writeUnjudged('a', { acquired: t0 });
  world.advance(hourMs);
  const kept = record({ acquired: t0, renewed: t0 + 2_000 });
  world.store(labelled(stored(kept, t0 + hourMs, 'operator', world.state)));
  world.join('new');
  expect([await answerOf(world, 'A'), await answerOf(world, 'new')]).toEqual(['Allow', 'Allow']);
});

describe('a lock that was created empty', () => {
  /** `a` takes the lock at the replica A, with a clock that is `aheadMs` ahead. */
  async function taken(aheadMs: number, options: WorldOptions = {}): Promise<World> {
    const world = twoReplicas({ untracked: true, ...options });
    world.writeUnjudged('chart', empty);
    world.deliver();
    world.advance(hourMs);
    await world.write(pod('a'), { renewed: t0 + world.nowMs + aheadMs });
    return world;
  }

  it.each([0, 30_000, hourMs])(
    'has a whole lease at both replicas with a clock that is %i ms ahead',
    async (ms) => expect(await answersOver(await taken(ms), ['A', 'B'])).toEqual(wholeLeaseAt(['A', 'B'])),
  );

  it('has a whole lease at a replica that has just started', async () => {
    const world = await taken(0);
    world.join('new');
    expect(await answersOver(world, ['new'])).toEqual(wholeLeaseAt(['new']));
  });

  it('gets no new lease from a replica that starts after the expiry, although the clock is ahead', async () => {
    const world = await taken(30_000);
    world.advance(15_000);
    world.join('new');
    expect(await answerOf(world, 'new')).toBe('Allow');
  });

  it.each([0, -hourMs])(
    'gets no new lease from a late watch with a clock that is %i ms ahead',
    async (ms) => {
      const world = await taken(ms, { watching: false });
      world.advance(15_000);
      world.deliver();
      expect(await answerOf(world, 'B')).toBe('Allow');
    },
  );

  it('has a whole lease from its last renewal if the clock is ahead and the watch then falls behind', async () => {
    const world = await taken(30_000, { watching: false });
    world.deliver();
    for (const ms of [2_000, 2_000]) {
      world.advance(ms);
      await world.write(pod('a'), { renewed: t0 + world.nowMs + 30_000, acquired: t0 + hourMs + 30_000 });
    }
    world.advance(12_000);
    world.deliver();
    expect(await answerOf(world, 'B')).toBe('Deny');
    world.advance(3_000);
    expect(await answerOf(world, 'B')).toBe('Allow');
  });

  it('stays protected at the other replica after a stranger has set its renew time back', async () => {
    const world = await taken(0);
    await world.write(pod('thief'), { holder: 'a', renewed: t0, acquired: t0 + hourMs });
    expect(await answersOver(world, ['A', 'B'])).toEqual(wholeLeaseAt(['A', 'B']));
  });

  it('stays protected at the other replica after a stranger has deleted it', async () => {
    const world = await taken(0);
    await world.delete(pod('thief'));
    world.shareWithAll();
    expect(await answersOver(world, ['A', 'B'])).toEqual(wholeLeaseAt(['A', 'B']));
  });
});
