import { setImmediate as settle } from 'node:timers/promises';
import { afterEach, describe, expect, test, vi } from 'vitest';

import { ApiServers } from '../../../src/serve/canary/api-servers.ts';
import type { Context } from '../../../src/serve/context.ts';
import type { ServerReport } from '../../../src/stand-in/server-report.ts';
import { ManualTime } from '../../api-server/support/manual-time.ts';
import { Random } from '../../simulation/random.ts';
import { t0 } from '../../support/locks.ts';
import { metricOf, testContext } from '../context.ts';
import { FakeServers } from './support/servers.ts';

let time: ManualTime;
let context: Context;
let servers: FakeServers;
let apiServers: ApiServers;
const move = vi.fn();

async function start(count: number, prepare: () => void = () => undefined): Promise<void> {
  move.mockClear();
  time = new ManualTime();
  servers = new FakeServers(count, () => t0 + time.monotonicMs());
  prepare();
  context = testContext(servers.connect(), {}, time);
  const canary = { reading: { lease: {}, serverMs: t0 } };
  const view = { move, staysStale: false };
  apiServers = new ApiServers(context, { connect: servers.connect, canary, view, heartbeat: null });
  apiServers.start();
  await reportsFor(20);
}

afterEach(async () => {
  await apiServers.stop();
  expect(servers.open, 'clients, with that of the replica').toBe(1);
});

/** The report after each half second. */
async function reportsFor(seconds: number): Promise<(ServerReport | null)[]> {
  const reports = [];
  for (let step = 0; step < 2 * seconds; step += 1) {
    time.advance(501);
    await settle();
    reports.push(apiServers.report);
  }
  return reports;
}

const isCut = (report: ServerReport | null): boolean => (report?.uncalled.length ?? 0) > 0;
const nameAlike = (): void => servers.all.forEach((server) => (server.name = 'cluster.example:443'));
function chooseAtRandom(seed: number): void {
  const random = new Random(seed);
  servers.choose = () => random.pick([0, 1, 2, 3, 4, 5]);
}

/** One of ten rounds has four new connections. A server that one of them meets needs no other greeting. */
const extraInSearch = (count: number): number => 4 - count;

describe('healthy API servers', () => {
  test.each([2, 3])('%i are counted, with two requests for each in a round', async (count) => {
    await start(count);
    expect(apiServers.report).toMatchObject({ count, proven: count, uncalled: [], clockSkewMs: null });
    const before = servers.requests;
    await reportsFor(45);
    expect(servers.requests - before).toBe(10 * 2 * count + extraInSearch(count));
    expect(await metricOf(context, 'api_servers{state="proven"}')).toBe(count);
  });

  test('with one name get attempts on three connections in a round, and on five in a search', async () => {
    await start(1);
    expect(apiServers.report).toMatchObject({ count: 1, proven: 1, uncalled: [], clockSkewMs: null });
    const before = servers.requests;
    await reportsFor(45);
    expect(servers.requests - before).toBe(2 * (9 * 3 + 5));
  });

  test('are reached by their single addresses if the load balancer always chooses one', async () => {
    await start(3, () => {
      nameAlike();
      servers.choose = () => 0;
      servers.endpoints = servers.all.map(({ ip }) => ip);
    });
    expect(apiServers.report).toMatchObject({ count: 3, proven: 3 });
    servers.all[2]!.state = 'cut';
    await reportsFor(7);
    expect(apiServers.report).toMatchObject({ count: 3, proven: 2, uncalled: [{ name: '192.0.2.3:6443' }] });
  });

  test('are all met by a replica whose turn at the load balancer always leads to the same', async () => {
    await start(2, () => (servers.all[1]!.state = 'down'));
    servers.all[1]!.state = 'well';
    // Another replica opens a connection between any two rounds of this one.
    let last = { atMs: 0, turn: 0 };
    servers.choose = () => {
      last = { atMs: time.monotonicMs(), turn: last.atMs === time.monotonicMs() ? last.turn + 1 : 0 };
      return last.turn;
    };
    expect((await reportsFor(40)).at(-1)).toMatchObject({ count: 2, proven: 2 });
  });

  test('are not vouched for if they are listed, and cannot be reached', async () => {
    await start(1, () => (servers.endpoints = ['192.0.2.1', '192.0.2.9']));
    expect(apiServers.report).toMatchObject({ count: 2, proven: 1, uncalled: [] });
  });

  test('are forgotten after they were shut down, and wake nobody', async () => {
    await start(2);
    servers.all[1]!.state = 'down';
    const reports = await reportsFor(45);
    expect(reports.filter(isCut)).toEqual([]);
    expect(reports[40]).toMatchObject({ count: 2, proven: 1 });
    expect(reports.at(-1)).toMatchObject({ count: 1, proven: 1 });
  });
});

describe('an API server that does not call the webhook', () => {
  test.each<[string, number, () => void]>([
    ['has a name of its own', 7, () => undefined],
    ['has left the load balancer', 7, () => (servers.all[1]!.isBalanced = false)],
    ['has the name of the others', 20, nameAlike],
  ])('and %s is found within %i s, and not forgotten until it calls again', async (_, seconds, change) => {
    await start(3, change === nameAlike ? change : undefined);
    change();
    servers.all[1]!.state = 'cut';
    await reportsFor(seconds);
    chooseAtRandom(1);
    expect((await reportsFor(300)).every(isCut)).toBe(true);
    servers.all[1]!.state = 'well';
    expect(isCut((await reportsFor(5)).at(-1)!)).toBe(false);
  });

  test('is found among namesakes by the first connection that reaches it', async () => {
    await start(3, () => {
      nameAlike();
      servers.choose = () => 0;
    });
    servers.all[1]!.state = 'cut';
    const choices = [1];
    servers.choose = () => choices.pop() ?? 0;
    expect(isCut((await reportsFor(7)).at(-1)!)).toBe(true);
  });

  test('causes little flapping behind a load balancer that chooses for each request', async () => {
    await start(2);
    chooseAtRandom(2);
    servers.choosesForEachRequest = true;
    servers.all[1]!.state = 'cut';
    const states = (await reportsFor(600)).map(isCut);
    expect(states.filter((each, index) => each !== (states[index - 1] ?? false)).length).toBeLessThanOrEqual(
      3,
    );
    expect(states.at(-1)).toBe(true);
  });

  test('is no finding for one lost call', async () => {
    await start(2);
    servers.all[1]!.state = 'cut';
    for (const before = servers.requests; servers.requests === before;) await reportsFor(0.5);
    servers.all[1]!.state = 'well';
    expect((await reportsFor(20)).filter(isCut)).toEqual([]);
  });

  test.each(['cut', 'down', 'without etcd'] as const)(
    'is no finding if all are %s, and they get no more requests than usual',
    async (state) => {
      await start(2);
      for (const server of servers.all) server.state = state;
      expect((await reportsFor(20)).filter(isCut)).toEqual([]);
      const before = servers.requests;
      await reportsFor(45);
      expect(servers.requests - before).toBeLessThanOrEqual(10 * 6);
      expect([apiServers.report, move.mock.calls]).toEqual([null, []]);
    },
  );
});

test('the watches are moved once if one API server loses etcd', async () => {
  await start(2);
  Object.assign(servers.all[1]!, { state: 'without etcd', isBalanced: false });
  await reportsFor(5);
  expect(move.mock.calls).toEqual([['the API server 192.0.2.2:6443 does not answer']]);
  expect((await reportsFor(120)).filter(isCut)).toEqual([]);
  expect(move).toHaveBeenCalledOnce();
});

test('the log names an API server that is not proven, and the one whose clock is ahead', async () => {
  await start(2);
  const [warn, error] = [vi.spyOn(context.logger, 'warn'), vi.spyOn(context.logger, 'error')];
  servers.all[1]!.clockMs = 20_000;
  await reportsFor(10);
  expect(error.mock.lastCall?.[0]).toMatchObject({ fastestFirst: ['192.0.2.2:6443', '192.0.2.1:6443'] });
  servers.all[1]!.state = 'without etcd';
  await reportsFor(60);
  expect(warn.mock.calls).toEqual([[{ unproven: ['192.0.2.2:6443'] }, 'an API server is not proven']]);
});

describe('clocks', () => {
  test.each<[number, () => void]>([
    [20_000, () => undefined],
    [-20_000, nameAlike],
    [1_600, () => undefined],
  ])('that differ by %i ms are reported until they agree', async (clockMs, prepare) => {
    await start(2, prepare);
    servers.all[1]!.clockMs = clockMs;
    await reportsFor(Math.abs(clockMs) > 2_000 ? 10 : 300);
    for (const report of await reportsFor(60)) {
      expect(report?.clockSkewMs?.min).toBeLessThanOrEqual(Math.abs(clockMs));
      expect(report?.clockSkewMs?.max).toBeGreaterThanOrEqual(Math.abs(clockMs));
    }
    const [now, trueMs] = [context.memories.serverTimeAt(time.monotonicMs()), t0 + time.monotonicMs()];
    expect(now?.min).toBeLessThanOrEqual(trueMs + Math.min(0, clockMs));
    expect(now?.max).toBeGreaterThanOrEqual(trueMs + Math.max(0, clockMs));
    servers.all[1]!.clockMs = 0;
    expect((await reportsFor(10)).at(-1)).toMatchObject({ clockSkewMs: null });
  });

  test('that differ by less than the tolerance, or step together, are not reported', async () => {
    await start(2, () => (servers.all[1]!.clockMs = 900));
    const before = await reportsFor(120);
    for (const server of servers.all) server.clockMs += 30_000;
    const reports = [...before, ...(await reportsFor(30))];
    expect(reports.filter((report) => report?.clockSkewMs !== null)).toEqual([]);
  });
});
