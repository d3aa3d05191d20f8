/**
 * A thief with update permissions combines two or three harmless-looking steps.
 * Either one of the steps is rejected, or they gain nothing.
 */
import { beforeEach, describe, expect, it } from 'vitest';
import { releasersGroup } from '../../../../src/core/holder/identity.ts';
import { lockRecordOf } from '../../../../src/core/time/stamps.ts';
import { ruleOf } from '../../../support/decisions.ts';
import { entry, pod, record, stored, t0, user, withEntries } from '../../../support/locks.ts';
import { World, type WorldOptions } from '../../../support/world.ts';

const holder = pod('a');
const thief = pod('b');
const empty = { holder: null, durationS: null, renewed: null, acquired: null, transitions: null };

/** `a` holds the lock for 15 s and has renewed it once; two seconds have passed since. */
async function heldWorld(options: WorldOptions = {}): Promise<World> {
  const world = new World(options);
  world.livingPods.add('a').add('b');
  await world.write(holder, { holder: 'a' });
  world.advance(2000);
  await world.write(holder, { holder: 'a', acquired: t0 });
  world.deliver();
  world.advance(2000);
  return world;
}

const nowHeldBy = (world: World) =>
  world.state === null ? null : (lockRecordOf(world.state)?.holder ?? null);

describe.each([
  ['with a current watch', {}],
  ['with the watch lagging behind', { watching: false }],
  ['an untracked lock', { untracked: true }],
] as const)('a thief (%s)', (_, options) => {
  let world: World;
  beforeEach(async () => {
    world = await heldWorld(options);
  });

  it('takes the lock: rejected', async () =>
    expect((await world.write(thief, { holder: 'b', transitions: 1 })).allowed).toBe(false));

  it('releases it for the holder, then takes it: rejected at the release', async () => {
    expect((await world.write(thief, { holder: null, durationS: 1 })).decision.violations[0]?.clause).toBe(
      'U11',
    );
    expect(nowHeldBy(world)).toBe('a');
  });

  it('cuts the lease to one second, waits, then takes it: rejected at the shortening', async () => {
    expect((await world.write(thief, { holder: 'a', durationS: 1, renewed: t0 + 2000 })).allowed).toBe(false);
    world.advance(1500);
    expect((await world.write(thief, { holder: 'b', transitions: 1 })).allowed).toBe(false);
  });

  it('strips the renew time so that others think it expired: rejected', async () =>
    expect((await world.write(thief, { holder: 'a', renewed: null })).allowed).toBe(false));

  it('strips the duration: rejected', async () =>
    expect((await world.write(thief, { holder: 'a', durationS: null, renewed: t0 + 2000 })).allowed).toBe(
      false,
    ));

  it('deletes the lock and creates its own: rejected at the creation', async () => {
    expect((await world.delete(thief)).allowed).toBe(true);
    expect((await world.write(thief, { holder: 'b' })).decision.violations[0]?.clause).toBe('C3');
    expect(nowHeldBy(world)).toBeNull();
  });

  it('deletes it, has it re-created without a holder, then takes it: rejected at the takeover', async () => {
    await world.delete(thief);
    expect((await world.write(user('operator'), empty)).allowed).toBe(true);
    expect((await world.write(thief, { holder: 'b' })).decision.violations[0]?.clause).toBe('U3');
  });

  it('deletes it twice to clear the tombstone: rejected', async () => {
    await world.delete(thief);
    await world.write(thief, empty);
    await world.delete(thief);
    expect((await world.write(thief, { holder: 'b' })).allowed).toBe(false);
  });

  it('deletes it and re-creates it in the holder’s name with a lease of one second: rejected', async () => {
    await world.delete(thief);
    expect((await world.write(thief, { holder: 'a', durationS: 1 })).decision.violations[0]?.clause).toBe(
      'C3',
    );
  });

  it('tries dry runs: they change nothing, and the holder keeps the lock', async () => {
    expect((await world.write(thief, { holder: 'b', transitions: 1 }, { dryRun: true })).allowed).toBe(false);
    world.advance(15_500);
    expect((await world.write(thief, { holder: 'b', transitions: 1 }, { dryRun: true })).allowed).toBe(true);
    expect((await world.write(holder, { holder: 'a', acquired: t0 })).allowed).toBe(true);
    expect((await world.write(thief, { holder: 'b', transitions: 1 })).allowed).toBe(false);
  });

  it('races the winner of a legal takeover: rejected', async () => {
    world.advance(15_000);
    world.livingPods.add('c');
    expect((await world.write(pod('c'), { holder: 'c', transitions: 1 })).allowed).toBe(true);
    world.advance(10);
    expect((await world.write(thief, { holder: 'b', transitions: 2 })).allowed).toBe(false);
  });
});

describe('a thief who knows about stamps', () => {
  it('back-dates them under cover of a label, then takes the lock: rejected twice', async () => {
    const world = await heldWorld();
    const label = entry('kubectl', t0 + world.nowMs);
    const backdate = await world.patch(thief, (state) =>
      withEntries(state, [
        ...state.stamps.entries.map((each) => ({ ...each, at: entry('x', t0 - 60_000).at })),
        label,
      ]),
    );
    expect(backdate.decision.violations[0]?.reason).toBe('EvidenceTampered');
    expect((await world.write(thief, { holder: 'b', transitions: 1 })).allowed).toBe(false);
  });

  it('resets them, waits for lockwarden to restart and takes the lock: rejected at the reset', async () => {
    const world = await heldWorld();
    expect((await world.patch(thief, (state) => withEntries(state, []))).allowed).toBe(false);
  });

  it('resets them while taking an expired lock, and is protected by what was observed from then on', async () => {
    const world = await heldWorld();
    world.advance(16_000);
    const taken = await world.write(pod('c'), { holder: 'c', transitions: 1 });
    expect(taken.allowed).toBe(true);
    expect((await world.patch(thief, (state) => withEntries(state, []))).allowed).toBe(false);
  });

  it('adds one entry per write to slow down renewals: rejected once the list is too long', async () => {
    const world = await heldWorld();
    let planted = 0;
    for (let step = 0; step < 100; step++) {
      const outcome = await world.patch(thief, (state) =>
        withEntries(state, [...state.stamps.entries, entry(`x${step}`, t0 + world.nowMs)]),
      );
      if (!outcome.allowed) break;
      planted += 1;
    }
    expect(planted).toBeLessThanOrEqual(63);
    expect((await world.write(holder, { holder: 'a', acquired: t0 })).allowed).toBe(true);
  });

  it('writes a renew time in the year 9999 into its own record to hold forever: only its lease counts', async () => {
    const world = await heldWorld();
    world.advance(15_000);
    await world.write(thief, { holder: 'b', renewed: Date.parse('9999-12-31T00:00:00Z'), transitions: 1 });
    world.advance(15_500);
    expect((await world.write(holder, { holder: 'a', transitions: 2 })).allowed).toBe(true);
  });

  it('replays an old record of its own on a free lock: it holds the lock from now on, and not for longer', async () => {
    const world = await heldWorld();
    world.advance(15_000);
    await world.write(thief, { holder: 'b', transitions: 1 });
    const old = t0 + world.nowMs;
    world.advance(2000);
    await world.write(thief, { holder: null, durationS: 1, transitions: 0 });
    world.advance(5000);
    const replay = await world.write(thief, { holder: 'b', renewed: old, transitions: 1 });
    expect(replay.decision.violations).toMatchObject([{ clause: 'S2', enforcement: 'Warn' }]);
    world.advance(13_000);
    expect((await world.write(holder, { holder: 'a', transitions: 2 })).allowed).toBe(false);
    world.advance(2000);
    expect((await world.write(holder, { holder: 'a', transitions: 2 })).allowed).toBe(true);
  });
});

describe('a thief who claims to restore a backup', () => {
  const longAgo = t0 - 3 * 86_400_000;
  const restoreStamps = (world: World, by = thief) =>
    world.patch(by, (state) =>
      withEntries(state, [entry('a', longAgo, { renewTime: true, holder: true }), entry('x', longAgo)]),
    );

  it('back-dates the stamps of a live lock, new or renewed: rejected', async () => {
    const world = await heldWorld();
    expect((await restoreStamps(world)).allowed).toBe(false);
    const fresh = new World();
    fresh.livingPods.add('a').add('b');
    await fresh.write(holder, { holder: 'a' });
    expect((await restoreStamps(fresh)).allowed).toBe(false);
  });

  it('picks the new lock of a leader whose clock is behind: rejected', async () => {
    const world = new World();
    await world.write(holder, { holder: 'a', renewed: t0 - 3_600_000 });
    expect((await restoreStamps(world)).allowed).toBe(false);
  });

  it('picks a lock whose creator is unknown: allowed, but the lock is no easier to take', async () => {
    const world = new World();
    await world.write(user('leader'), { holder: 'a', renewed: t0 - 3_600_000 });
    expect((await restoreStamps(world)).allowed).toBe(true);
    world.advance(13_000);
    expect((await world.write(thief, { holder: 'b', transitions: 1 })).allowed).toBe(false);
    await world.write(user('leader'), { holder: 'a', renewed: t0 - 3_590_000, acquired: t0 - 3_600_000 });
    expect((await restoreStamps(world)).allowed).toBe(false);
  });

  it('plants stamps of the future into a free lock, and holds it for no longer than its lease', async () => {
    const world = new World();
    const future = Date.parse('2099-01-01T00:00:00Z');
    await world.write(thief, { holder: null, renewed: future });
    const planted = entry('x', future, { renewTime: true });
    expect((await world.patch(thief, (state) => withEntries(state, [planted]))).allowed).toBe(true);
    await world.write(thief, { holder: 'b', renewed: future, transitions: 1 });
    world.advance(15_500);
    world.restart();
    expect((await world.write(holder, { holder: 'a', transitions: 2 })).allowed).toBe(true);
  });
});

describe('a thief who manipulates the object', () => {
  it('marks it as terminating while taking it: rejected', async () => {
    const world = await heldWorld();
    const terminating = await world.patch(thief, (state) => ({
      ...state,
      terminating: true,
      reading: { kind: 'record', record: record({ holder: 'b', renewed: t0 + world.nowMs }) },
    }));
    expect(terminating.allowed).toBe(false);
  });

  it('makes the record unreadable first: rejected', async () => {
    const world = await heldWorld();
    const odd = await world.patch(thief, (state) => ({
      ...state,
      reading: { kind: 'unreadable', why: 'two holders' },
    }));
    expect(odd.decision.violations[0]?.clause).toBe('U16');
  });

  it('takes the record away first: rejected', async () => {
    const world = await heldWorld();
    expect((await world.patch(thief, (state) => ({ ...state, reading: { kind: 'none' } }))).allowed).toBe(
      false,
    );
  });

  it('renews the dead holder’s lease forever from its own pod, having led before: rejected', async () => {
    const world = await heldWorld();
    world.advance(15_000);
    await world.write(thief, { holder: 'b', transitions: 1 });
    world.advance(15_000);
    await world.write(holder, { holder: 'a', transitions: 2 });
    const fake = await world.write(thief, { holder: 'a', acquired: t0 + world.nowMs });
    world.advance(1000);
    expect(fake.allowed).toBe(true); // Nothing changed yet: same renew time.
    expect((await world.write(thief, { holder: 'a' })).decision.violations[0]?.clause).toBe('U8');
  });
});

describe('a thief on a busy API server, whose pod lookups time out', () => {
  const slow = { slow: true };

  it.each([
    ['U11', { holder: null, durationS: 1 }],
    ['U6', { holder: 'a', durationS: 1, renewed: t0 + 2000 }],
  ])('cannot release or shorten the lease (%s), although the holder can', async (clause, change) => {
    const world = await heldWorld(slow);
    const { violations } = (await world.write(thief, change)).decision;
    expect(violations).toMatchObject([{ clause, enforcement: 'Deny' }]);
    expect(violations[0]?.message).toContain('could not be read in time');
    expect((await world.write(holder, change)).decision.violations).toEqual([]);
  });

  it.each([true, false])(
    'deletes the lock (watching: %s) and creates its own: rejected',
    async (watching) => {
      const world = await heldWorld({ ...slow, watching });
      await world.delete(thief);
      world.deliver();
      const created = await world.write(thief, { holder: 'b' });
      expect(created.decision.violations[0]).toMatchObject({ clause: 'C3', enforcement: 'Deny' });
    },
  );

  it('may take the lock once the holder is proven to have ended', async () => {
    const world = await heldWorld(slow);
    world.livingPods.delete('a');
    await world.delete(thief);
    expect((await world.write(thief, { holder: 'b' })).allowed).toBe(false);
    world.answerInTime();
    expect((await world.write(thief, { holder: 'b' })).decision.violations).toEqual([]);
  });

  it('may take the lock after the holder took it back and released it', async () => {
    const world = await heldWorld(slow);
    await world.delete(thief);
    await world.write(holder, { holder: 'a', transitions: 1 });
    await world.write(holder, { holder: null, durationS: 1, transitions: 1 });
    expect((await world.write(thief, { holder: 'b', transitions: 2 })).decision.violations).toEqual([]);
  });

  it('may not lengthen the holder’s lease', async () => {
    const world = await heldWorld(slow);
    expect((await world.write(thief, { holder: 'a', acquired: t0, durationS: 60 })).allowed).toBe(false);
    expect(world.questions).toBe(1);
  });
});

describe('well-behaved clients', () => {
  it('a lock is taken in a re-created namespace, although a live one was deleted in the old namespace', async () => {
    const world = await heldWorld();
    await world.delete(thief);
    world.deleteNamespace();
    expect((await world.write(thief, { holder: 'b' })).decision.violations).toEqual([]);
  });

  it('a manually released lock is taken, although the pod lookup was late', async () => {
    const world = await heldWorld({ slow: true });
    await world.write(user('jane', [releasersGroup]), { holder: null, durationS: 1 });
    expect((await world.write(thief, { holder: 'b', transitions: 1 })).decision.violations).toEqual([]);
  });

  it('a candidate waits a day at most, whatever the lease duration is', async () => {
    const world = new World();
    world.livingPods.add('a').add('b');
    await world.write(holder, { holder: 'a', durationS: 2 ** 31 - 1 });
    world.advance(86_398_000);
    expect((await world.write(thief, { holder: 'b', transitions: 1 })).allowed).toBe(false);
    world.advance(2_000);
    expect((await world.write(thief, { holder: 'b', transitions: 1 })).allowed).toBe(true);
  });

  it('a StatefulSet pod that restarted releases: the holder has its name', async () => {
    const world = await heldWorld();
    expect((await world.write(pod('a', 'a-new'), { holder: null, durationS: 1 })).allowed).toBe(true);
    expect(world.questions).toBe(0);
  });

  it('medik8s deletes its own live lock, another creates 50 ms later', async () => {
    const world = await heldWorld();
    await world.delete(holder);
    world.advance(50);
    expect((await world.write(thief, { holder: 'b' })).decision.violations).toEqual([]);
  });

  it('the garbage collector deletes a live lock, another pod creates as soon as the holder has ended', async () => {
    const world = await heldWorld();
    await world.delete(user('system:serviceaccount:kube-system:generic-garbage-collector'));
    expect((await world.write(thief, { holder: 'b' })).allowed).toBe(false);
    world.livingPods.delete('a');
    expect((await world.write(thief, { holder: 'b' })).decision.violations).toEqual([]);
  });

  it('the holder re-creates its deleted lock, releases it, and the next one acquires at once', async () => {
    const world = await heldWorld();
    await world.delete(thief);
    expect((await world.write(holder, { holder: 'a' })).allowed).toBe(true);
    world.advance(100);
    expect((await world.write(holder, { holder: null, durationS: 1 })).allowed).toBe(true);
    expect((await world.write(thief, { holder: 'b', transitions: 1 })).decision.violations).toEqual([]);
  });

  it('a restarted lockwarden allows the takeover of a lock whose age is unknown', async () => {
    const world = await heldWorld({ untracked: true });
    await world.write(holder, { holder: 'a', acquired: t0, renewed: t0 + 30_000 });
    world.restart();
    const taken = await world.write(thief, { holder: 'b', transitions: 1 });
    expect(taken.allowed).toBe(true);
    expect(taken.decision.violations).toMatchObject([{ reason: 'UncertainExpiry', enforcement: 'Warn' }]);
  });

  it('a restarted lockwarden checks tracked locks by the stamps at once', async () => {
    const world = await heldWorld();
    world.restart();
    expect((await world.write(thief, { holder: 'b', transitions: 1 })).decision.violations).toMatchObject([
      { clause: 'U15', enforcement: 'Deny' },
    ]);
  });
});

it('a thief who makes up the traces of a holder is rejected by a replica whose watch is late', async () => {
  const world = new World({ replicas: ['A', 'B'] });
  world.livingPods.add('a');
  await world.at('A').write(holder, { holder: 'a' });
  await world.at('A').delete(thief);
  world.shareWithAll();
  const madeUp = { ...stored(record({ holder: null, transitions: 1 }), t0), uid: 'new' };
  world.state = { ...madeUp, version: 103 };
  expect(ruleOf(await world.at('B').attempt(thief, { holder: 'b', transitions: 2 }))).toBe('U3 Deny');
});

it('a standby hears at each replica who deleted the lock, and that waiting is right', async () => {
  const world = new World({ replicas: ['A', 'B'] });
  world.livingPods.add('a');
  await world.at('A').write(holder, { holder: 'a', durationS: 900 });
  await world.at('A').delete(user('system:serviceaccount:ops:janitor'));
  world.shareWithAll();
  for (const replica of ['A', 'B']) {
    const { violations } = await world.at(replica).attempt(thief, { holder: 'b' });
    expect(violations[0]?.message).toMatch(
      /deleted by `ops\/janitor` while held.* 900 s; waiting is right; \[/,
    );
  }
});
