/** A forced release ends a lockout on every replica, and nobody else can imitate it. */
import { beforeEach, describe, expect, it } from 'vitest';
import { releasersGroup } from '../../../../src/core/holder/identity.ts';
import type { RecordOptions } from '../../../support/locks.ts';
import { pod, t0, user } from '../../../support/locks.ts';
import { World } from '../../../support/world.ts';

const releaser = user('jane', [releasersGroup]);
const stranger = pod('b');
const released = { holder: null, durationS: 1 };

let world: World;

/** The write passes because the lookup of the holder's pod has no result. */
async function slipThrough(options: RecordOptions): Promise<void> {
  world.processes.set('a', 'unknown');
  expect((await world.at('A').write(stranger, options)).outcome).toBe('Allow');
  world.processes.clear();
}

async function remove(): Promise<void> {
  await world.at('A').delete(stranger);
}

async function takeoversAt(...replicas: string[]): Promise<string[]> {
  world.shareWithAll();
  const attempts = replicas.map((name) => world.at(name).attempt(pod('c'), { holder: 'c', transitions: 1 }));
  return (await Promise.all(attempts)).map(({ outcome }) => outcome);
}

async function holdAnd(end: () => Promise<unknown>): Promise<void> {
  world = new World({ replicas: ['A', 'B'] });
  world.livingPods.add('a');
  await world.at('A').write(pod('a'), { holder: 'a', durationS: 600 });
  world.shareWithAll();
  world.advance(1000);
  await end();
  world.advance(5000);
}

describe.each<[string, () => Promise<unknown>]>([
  ['deleted', remove],
  [
    'deleted and created without a holder',
    () => remove().then(() => world.at('B').write(stranger, released)),
  ],
  ['released', () => slipThrough(released)],
  ['released and deleted', () => slipThrough(released).then(remove)],
  ['cut short', () => slipThrough({ holder: 'a', durationS: 1, renewed: t0 })],
])('a lock that a stranger has %s', (_, end) => {
  beforeEach(async () => {
    await holdAnd(end);
    expect(await takeoversAt('A', 'B')).toEqual(['Deny', 'Deny']);
  });

  it.each(['A', 'B'])('is freed through %s, also for a replica that starts later', async (name) => {
    const { violations } = await world.at(name).release(releaser);
    expect(violations).toMatchObject([{ reason: 'PrematureRecreation', enforcement: 'Warn' }]);
    world.join('C');
    expect(await takeoversAt('A', 'B', 'C')).toEqual(['Allow', 'Allow', 'Allow']);
  });

  it('is freed through a replica that has just started', async () => {
    world.join('C');
    world.share('C');
    await world.at('C').release(releaser);
    expect(await takeoversAt('A', 'B', 'C')).toEqual(['Allow', 'Allow', 'Allow']);
  });

  it('is not freed by a requester that may not force a release', async () => {
    for (const requester of [stranger, user()])
      expect((await world.at('B').release(requester)).outcome).toBe('Deny');
    expect(await takeoversAt('A', 'B')).toEqual(['Deny', 'Deny']);
  });

  it.each(['dry run', 'failed'] as const)('is not freed by a release that is not stored: %s', async (how) => {
    await world.at('A').release(releaser, how);
    expect(await takeoversAt('A', 'B')).toEqual(['Deny', 'Deny']);
  });

  it('is not given to a releaser that takes it', async () => {
    expect((await world.at('A').attempt(releaser, { holder: 'jane' })).outcome).toBe('Deny');
  });
});
