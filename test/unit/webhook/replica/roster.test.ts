import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { KubeError } from '../../../../src/kube-client/errors.ts';
import { replicasConfigMapName, type ReplicaState } from '../../../../src/webhook/replica/presence.ts';
import { ReplicaRoster } from '../../../../src/webhook/replica/roster.ts';
import { failure, type Asked } from '../../../support/kube-client/fake-api-server.ts';
import { configure, context, logger, server, standalone, time, renewFixture } from '../fixture.ts';
import { patience } from '../../../support/patience.ts';

beforeEach(renewFixture);

const nowMs = Date.parse('2026-03-01T12:00:00Z');
const heartbeatMs = 5_000;
const state: ReplicaState = { servesLeaf: 'abc', leafNotAfterMs: 5, hesitates: null, version: '1' };
const minute = 60_000;

const wakeTasks = vi.fn();
let roster: ReplicaRoster;

afterEach(async () => {
  vi.spyOn(server.client, 'request').mockRejectedValue(new Error('the test has ended'));
  await roster.stop();
  wakeTasks.mockClear();
});

const line = (saidAtMs: number): string => JSON.stringify({ ...state, saidAtMs });

function listOf(data: Readonly<Record<string, string>>, version: string): object {
  const metadata = { namespace: 'guards', name: 'lockwarden-replicas', uid: 'u', resourceVersion: version };
  return { metadata, data };
}

/** Starts a roster whose first list has `data`. Resolves to its watch. */
async function start(data: Readonly<Record<string, string>>, leads = true) {
  roster = new ReplicaRoster({
    ...configure({ namespace: 'guards', replicaName: 'one' }),
    leadership: { wakeTasks, leads },
  });
  roster.start();
  (await server.next()).reply(200, { metadata: { resourceVersion: '1' }, items: [listOf(data, '1')] });
  return (await server.next()).stream();
}

const write = (): Promise<Asked> => server.next();

describe('the roster', () => {
  it('lists the live replicas, and wakes the leader on a change', async () => {
    const watch = await start({ two: line(nowMs - 5_000), dead: line(nowMs - minute) });
    expect(roster.living().map(({ name }) => name)).toEqual(['two']);
    wakeTasks.mockClear();
    watch.event('MODIFIED', listOf({ two: line(nowMs), three: line(nowMs) }, '2'));
    await vi.waitFor(
      () => expect(roster.living().map(({ name }) => name)).toEqual(['two', 'three']),
      patience,
    );
    expect(wakeTasks).toHaveBeenCalledOnce();
  });

  it('takes failures from answers to probes only for replicas that do not report in time', async () => {
    const failureOf = (replica: string, reason = 'overheard') => ({ replica, task: 'Summary', reason });
    const two = JSON.stringify({ ...state, saidAtMs: nowMs - 7_000, failures: [failureOf('two', 'stored')] });
    await start({ two, late: line(nowMs - 8_000) });
    for (const name of ['one', 'two', 'late']) context.failures.overhear([failureOf(name)]);
    expect(roster.failures()).toEqual([failureOf('late'), failureOf('two', 'stored')]);
  });

  it('misses a silent replica, unless it has left or is forgotten', async () => {
    const left = JSON.stringify({ ...state, saidAtMs: nowMs - minute, leaves: true });
    await start({ live: line(nowMs), silent: line(nowMs - minute), old: line(nowMs - 6 * minute), left });
    expect(roster.unheard().map(({ name }) => name)).toEqual(['silent']);
  });

  it('finds out whether a leaving replica is the last', async () => {
    await start({});
    for (const [others, isLast] of [
      [{ two: line(nowMs), three: JSON.stringify({ ...state, saidAtMs: nowMs, leaves: true }) }, false],
      [{ three: JSON.stringify({ ...state, saidAtMs: nowMs, leaves: true }) }, true],
      [{ dead: line(nowMs - minute) }, true],
      [{ withoutCertificate: JSON.stringify({ saidAtMs: nowMs }) }, true],
      [{}, true],
    ] as const) {
      const left = roster.leave(AbortSignal.timeout(5_000));
      (await write()).reply(200, listOf({ one: line(nowMs), ...others }, '2'));
      expect(await left).toBe(isLast);
    }
  });

  it('uses the last known list if it cannot announce the shutdown', async () => {
    await start({ two: line(nowMs) });
    await vi.waitFor(() => expect(roster.living()).toHaveLength(1), patience);
    const left = roster.leave(AbortSignal.timeout(5_000));
    (await write()).reply(403, failure(403, 'Forbidden'));
    expect(await left).toBe(false);
    expect(logger.lines).toEqual(['warn leave not told']);
  });

  it('removes only replicas that have been dead for long', async () => {
    const lines = { one: line(nowMs), two: line(nowMs - minute), dead: line(nowMs - 6 * minute) };
    await start(lines);
    roster.report(state);
    (await write()).reply(200, listOf(lines, '2'));
    const asked = await write();
    expect(asked.body).toEqual({ data: { dead: null } });
    asked.reply(500, {});
    await time.asleep(heartbeatMs, heartbeatMs);
    expect([server.waiting, logger.lines]).toEqual([0, ['warn roster not tidied']]);
  });

  it.each([
    ['nobody has been dead for long', minute, true],
    ['this replica does not lead', 6 * minute, false],
  ])('removes nothing if %s', async (_, agoMs, leads) => {
    const lines = { one: line(nowMs), two: line(nowMs - agoMs) };
    await start(lines, leads);
    roster.report(state);
    (await write()).reply(200, listOf(lines, '2'));
    await time.asleep(heartbeatMs, heartbeatMs);
    expect(server.waiting).toBe(0);
  });

  it.each([
    ['the list was deleted', 'DELETED', listOf({ one: line(nowMs) }, '3')],
    ['its line was', 'MODIFIED', listOf({ two: line(nowMs) }, '3')],
  ] as const)('reports again at once if %s', async (_, type, object) => {
    const watch = await start({ one: line(nowMs) });
    roster.report(state);
    (await write()).reply(200, {});
    watch.event(type, object);
    const asked = await write();
    expect(asked.method).toBe('PATCH');
    expect(Object.keys((asked.body as { data: object }).data)).toEqual(['one']);
    asked.reply(200, {});
  });
});

describe('the report of a replica', () => {
  const path = `/api/v1/namespaces/guards/configmaps/${replicasConfigMapName}`;

  function reported({ body }: Asked): unknown {
    const text = (body as { data: Readonly<Record<string, string>> }).data['one'];
    return text === undefined ? text : JSON.parse(text);
  }

  const untilNextHeartbeat = (): Promise<number> => time.asleep(heartbeatMs, heartbeatMs);

  beforeEach(async () => {
    await start({ one: line(nowMs) });
    await untilNextHeartbeat();
  });

  it('is its own line, with the API server’s time', async () => {
    roster.report(state);
    const asked = await write();
    expect([asked.method, asked.url.pathname]).toEqual(['PATCH', path]);
    expect(asked.headers['content-type']).toBe('application/merge-patch+json');
    const flags = { enforcement: 'Deny', leasesOnly: false };
    expect(reported(asked)).toEqual({ ...state, flags, takesKey: true, saidAtMs: nowMs });
    asked.reply(200, {});
  });

  it('is written periodically, and at once on a change', async () => {
    roster.report(state);
    (await write()).reply(200, {});
    await untilNextHeartbeat();
    time.advance(heartbeatMs);
    (await write()).reply(200, {});
    await untilNextHeartbeat();
    roster.report({ ...state });
    roster.report({ ...state, servesLeaf: 'def' });
    const asked = await write();
    expect(reported(asked)).toMatchObject({ servesLeaf: 'def' });
    // A change while the last one is being written is not lost.
    roster.report(state);
    asked.reply(200, {});
    const next = await write();
    expect(reported(next)).toMatchObject(state);
    next.reply(200, {});
    await untilNextHeartbeat();
    expect(server.waiting).toBe(0);
  });

  it('keeps announcing a shutdown', async () => {
    roster.report(state);
    (await write()).reply(200, {});
    const leaving = roster.leave(AbortSignal.timeout(5_000));
    (await write()).reply(200, {});
    await leaving;
    time.advance(heartbeatMs);
    const asked = await write();
    expect(reported(asked)).toMatchObject({ leaves: true });
    asked.reply(200, {});
  });

  it('creates the ConfigMap, and tolerates a race', async () => {
    roster.report(state);
    (await write()).reply(404, failure(404, 'NotFound'));
    const created = await write();
    expect(created.method).toBe('POST');
    expect(created.body).toMatchObject({ metadata: { name: replicasConfigMapName } });
    expect(reported(created)).toMatchObject(state);
    created.reply(409, failure(409, 'AlreadyExists'));
    const again = await write();
    expect(again.method).toBe('PATCH');
    again.reply(200, {});
    await untilNextHeartbeat();
    expect(logger.lines).toEqual([]);
  });

  it('has its failures, even before it has read a certificate', async () => {
    context.failures.failed('PodLookups', new KubeError('forbidden', 'no permission'));
    const asked = await write();
    expect(reported(asked)).toMatchObject({ saidAtMs: nowMs, failures: [{ reason: 'no permission' }] });
    asked.reply(200, {});
  });

  it('waits until the time is known', async () => {
    context.memories.serverTimeAt = () => null;
    roster.report(state);
    await untilNextHeartbeat();
    expect(server.waiting).toBe(0);
  });

  it('logs one warning for each outage', async () => {
    roster.report(state);
    for (const status of [500, 500, 500, 200, 500]) {
      (await write()).reply(status, status === 200 ? {} : failure(500, 'InternalError'));
      await untilNextHeartbeat();
      time.advance(heartbeatMs);
    }
    (await write()).reply(200, {});
    expect(logger.lines).toEqual(['warn presence not told', 'warn presence not told']);
  });

  it('is removed at shutdown', async () => {
    const stopped = roster.stop();
    const asked = await write();
    expect(asked.body).toEqual({ data: { one: null } });
    asked.reply(200, {});
    await stopped;
  });
});

describe('a standalone process', () => {
  it('is the only and the last replica', async () => {
    roster = new ReplicaRoster({
      ...configure({ ...standalone, replicaName: 'one' }),
      leadership: { wakeTasks, leads: true },
    });
    expect(roster.living()).toEqual([]);
    roster.report(state);
    roster.report({ ...state });
    expect(roster.living()).toEqual([{ ...state, name: 'one', saidAtMs: nowMs }]);
    expect(wakeTasks).toHaveBeenCalledOnce();
    expect(await roster.leave(AbortSignal.timeout(1))).toBe(true);
  });
});
