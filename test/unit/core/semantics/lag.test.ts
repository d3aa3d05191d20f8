/** A watch that lags, or another webhook that rejects an allowed write, changes no verdict about a well-behaved client. */
import { describe, expect, it } from 'vitest';
import type { Requester } from '../../../../src/core/lock.ts';
import { expiryOf } from '../../../../src/core/time/expiry.ts';
import { at, labelled, pod, record, stored, t0, type RecordOptions, user } from '../../../support/locks.ts';
import { World, type WorldOptions } from '../../../support/world.ts';

const a = pod('a');
const b = pod('b');
const stranger = pod('stranger');

async function expectQuiet(world: World, by: Requester, change: RecordOptions): Promise<void> {
  world.advance(200);
  const { decision } = await world.write(by, { transitions: null, acquired: t0, ...change });
  expect(decision.violations).toEqual([]);
}

async function heldByA(options: WorldOptions = {}): Promise<World> {
  const world = new World({ watching: false, ...options });
  world.livingPods.add('a');
  await expectQuiet(world, a, { holder: 'a' });
  return world;
}

describe.each([false, true])('while the watch lags (slow lookups: %s)', (slow) => {
  it.each([0, 1])(
    'E7: a deletion that another webhook rejected protects nothing (%i renewals)',
    async (renewals) => {
      const world = await heldByA({ slow });
      world.deliver();
      await world.at('A').attemptDelete(stranger);
      if (renewals > 0) await expectQuiet(world, a, { holder: 'a' });
      await expectQuiet(world, a, { holder: null });
      await expectQuiet(world, b, { holder: 'b' });
    },
  );

  it('E7: a lock that its holder took back and released is free', async () => {
    const world = await heldByA({ slow });
    world.deliver();
    await world.delete(stranger);
    world.deliver();
    await expectQuiet(world, a, { holder: 'a' });
    await expectQuiet(world, a, { holder: null });
    await expectQuiet(world, b, { holder: 'b' });
  });
});

it('U3: the traces of a holder that a thief makes up do not count, however long it waits', async () => {
  const world = await heldByA({ watching: true });
  await world.delete(stranger);
  await world.write(stranger, { holder: null, transitions: 3 });
  world.advance(5_000);
  expect((await world.write(stranger, { holder: 'stranger' })).allowed).toBe(false);
});

describe('a lock that is deleted before the watch has shown it', () => {
  it('D3: leaves no warning if its holder deleted it', async () => {
    const world = await heldByA();
    await world.delete(a);
    world.deliver();
    await expectQuiet(world, b, { holder: 'b' });
  });

  it('C3: is protected once the watch shows it, if a stranger deleted it', async () => {
    const world = await heldByA();
    await world.delete(stranger);
    world.deliver();
    expect((await world.write(stranger, { holder: 'stranger' })).allowed).toBe(false);
  });
});

it('D3: the pod that the identity names deletes its own lock, also if nobody saw it take that', async () => {
  const world = await heldByA({ watching: true });
  world.restart();
  expect((await world.delete(a)).decision.violations).toEqual([]);
  await expectQuiet(world, b, { holder: 'b' });
});

describe('E2: a holder whose clock is behind, and whose last renewal the watch has yet to show', () => {
  async function takeoverAfter(waitMs: number) {
    const world = new World({ watching: false });
    world.livingPods.add('a');
    const renewal = () => ({ holder: 'a', renewed: t0 + world.nowMs - 900_000 });
    await world.write(a, renewal());
    world.advance(60_000);
    world.writeUnjudged('a', renewal());
    world.deliver();
    world.advance(5_000);
    world.store(labelled(stored(record(renewal()), t0 + world.nowMs, 'a', world.state)));
    world.advance(waitMs);
    const { decision } = await world.write(b, { holder: 'b' });
    return [decision.outcome, decision.expiry.verdict];
  }

  it('is protected while the renewal before it would be live', async () => {
    expect(await takeoverAfter(0)).toEqual(['Deny', 'live']);
    expect(await takeoverAfter(8_000)).toEqual(['Deny', 'live']);
  });

  it('is not taken for dead by the age of the renewal before it', async () => {
    expect(await takeoverAfter(11_000)).toEqual(['Allow', 'doubt']);
    expect(await takeoverAfter(15_000)).toEqual(['Allow', 'expired']);
  });
});

it('E11: an acquire time promises the duration only if the stamp agrees with it', () => {
  const verdict = (acquired: number, nowMs: number) =>
    expiryOf(stored(record({ renewed: null, acquired }), t0), null, at(t0 + nowMs), 1000).verdict;
  expect([verdict(t0, 2000), verdict(t0, 15_000), verdict(t0 - 60_000, 2000)]).toEqual([
    'live',
    'expired',
    'untimed',
  ]);
});

it('E12: a renew time that a person sets back does not make candidates wait, however late the watch is', async () => {
  for (const watching of [true, false]) {
    const world = await heldByA({ watching });
    world.advance(60_000);
    await world.write(user(), { holder: 'a', renewed: t0 - 60_000, acquired: t0 });
    expect((await world.write(b, { holder: 'b' })).allowed).toBe(true);
  }
});
