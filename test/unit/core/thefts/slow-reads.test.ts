/** One slow read of the holder's pod decides nothing for good, at any replica. */
import { describe, expect, it } from 'vitest';
import { garbageCollectorUser } from '../../../../src/core/holder/identity.ts';
import { pod, t0, user } from '../../../support/locks.ts';
import { World, type Route } from '../../../support/world.ts';

const uuid = '0f3b1c9e-5a77-4a0e-9b6a-0d1f2e3c4b5a';
const leader = pod('db-0');
const standby = pod('db-1');
/** A lease of this length is a task's, and is not renewed. */
const mutexS = 3600;
type End = (route: Route) => ReturnType<Route['delete']>;

async function endedSlowly(holder: string, durationS: number, end: End): Promise<World> {
  const world = new World({ replicas: ['A', 'B'], slow: true });
  await world.write(leader, { holder, durationS, transitions: 0 });
  world.shareWithAll();
  world.advance(2000);
  if (durationS < mutexS) world.writeUnjudged('db-0', { holder, durationS, acquired: t0, transitions: 0 });
  expect((await end(world.at('A'))).outcome).toBe('Allow');
  world.advance(4000);
  world.join('C');
  world.shareWithAll();
  world.answerInTime();
  return world;
}

async function takeovers(world: World): Promise<string[]> {
  const attempts = ['A', 'B', 'C'].map((name) =>
    world.at(name).attempt(standby, { holder: 'db-1', transitions: 1 }),
  );
  return (await Promise.all(attempts)).map(({ outcome }) => outcome);
}

describe.each<[string, string, number, End]>([
  ['a person deletes an election', 'db-0', 60, (at) => at.delete(user())],
  ['a person deletes a long lease', 'db-0', mutexS, (at) => at.delete(user())],
  ['a standby deletes a long lease', 'db-0', mutexS, (at) => at.delete(standby)],
  ['a job deletes an election', 'db-0', 60, (at) => at.delete(pod('cleanup'))],
  ['the garbage collector deletes', 'db-0', mutexS, (at) => at.delete(user(garbageCollectorUser))],
  ['a standby deletes under a UUID', uuid, 60, (at) => at.delete(standby)],
  ['a standby releases a mutex under a UUID', uuid, mutexS, (at) => at.write(standby, { holder: null })],
])('after %s during a slow read', (_, holder, durationS, end) =>
  it.each([
    ['running', 'Deny'],
    ['ended', 'Allow'],
    ['abandoned', 'Deny'],
    ['unknown', durationS === mutexS ? 'Allow' : 'Deny'],
  ] as const)('all replicas ask again: if the holder is %s, %s', async (process, outcome) => {
    const world = await endedSlowly(holder, durationS, end);
    world.processes.set('db-0', process);
    expect(await takeovers(world)).toEqual([outcome, outcome, outcome]);
  }),
);
