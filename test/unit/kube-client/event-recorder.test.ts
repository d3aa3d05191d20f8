import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';

import { EventRecorder } from '../../../src/kube-client/event-recorder.ts';
import type { EventContent } from '../../../src/kube-client/event.ts';
import { textAt } from '../../../src/general/json.ts';
import {
  failure,
  startFakeApiServer,
  type Asked,
  type FakeApiServer,
} from '../../support/kube-client/fake-api-server.ts';
import { ManualTime } from '../../support/kube-client/manual-time.ts';
import { RecordingLogger } from '../../support/kube-client/recorder.ts';
import { patience } from '../../support/patience.ts';

const events = '/apis/events.k8s.io/v1/namespaces/team/events';

let server: FakeApiServer;
let time: ManualTime;
let logger: RecordingLogger;
let dropped: string[];
let recorder: EventRecorder;

beforeEach(async () => {
  server = await startFakeApiServer();
  time = new ManualTime();
  logger = new RecordingLogger();
  dropped = [];
  recorder = new EventRecorder(server.client, {
    instance: 'lockwarden-0',
    clock: time,
    nowMs: () => Date.parse('2026-03-01T12:00:00Z') + time.monotonicMs() - 1_000_000,
    logger,
    onDrop: (why) => void dropped.push(why),
    sleep: time.sleep,
  });
});

afterEach(async () => {
  const stopping = recorder.stop();
  time.advance(1_000);
  await stopping;
  await server.close();
});

function event(note = 'n', name = 'lock'): EventContent {
  const regarding = { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease', namespace: 'team', name };
  return { regarding, type: 'Normal', reason: 'LeaderElected', action: 'Elect', note };
}

const nameOf = ({ body }: Asked): string => textAt(body, 'metadata', 'name');

/** Records an event, and accepts its creation. Resolves to the name of the Event. */
async function create(): Promise<string> {
  recorder.record(event());
  const request = await expectNext('POST', events, { note: 'n' });
  expect(request.body).not.toHaveProperty('series');
  request.reply(201, {});
  return nameOf(request);
}

async function expectNext(method: string, path: string, body: object): Promise<Asked> {
  const asked = await server.next();
  expect([asked.method, asked.url.pathname]).toEqual([method, path]);
  expect(asked.body).toMatchObject(body);
  return asked;
}

describe('an event', () => {
  test('is written at once, one request at a time', async () => {
    recorder.record(event('one'));
    recorder.record(event('two'));
    const first = await expectNext('POST', events, {
      metadata: { name: expect.stringMatching(/^lock\.[0-9a-f]{16}$/) as string, namespace: 'team' },
      note: 'one',
      eventTime: '2026-03-01T12:00:00.000000Z',
      reportingInstance: 'lockwarden-0',
    });
    expect(server.waiting).toBe(0);
    first.reply(201, {});
    (await expectNext('POST', events, { note: 'two' })).reply(201, {});
    await recorder.stop();
    expect([dropped, logger.lines]).toEqual([[], []]);
  });

  test('that repeats while queued is written once, with its count', async () => {
    recorder.record(event('first'));
    const held = await expectNext('POST', events, { note: 'first' });
    for (let count = 0; count < 3; count += 1) {
      recorder.record(event('again'));
      time.advance(1_000);
    }
    held.reply(201, {});
    const request = await expectNext('POST', events, {
      note: 'again',
      eventTime: '2026-03-01T12:00:00.000000Z',
      series: { count: 3, lastObservedTime: '2026-03-01T12:00:02.000000Z' },
    });
    request.reply(201, {});
  });

  test('that repeats later updates its Event at most twice a minute', async () => {
    const name = await create();
    for (let count = 0; count < 3; count += 1) {
      time.advance(1_000);
      recorder.record(event());
    }
    expect(server.waiting).toBe(0);
    await time.asleep(1, 30_000);
    time.advance(30_000);
    const patched = await expectNext('PATCH', `${events}/${name}`, {
      series: { count: 4, lastObservedTime: '2026-03-01T12:00:03.000000Z' },
    });
    expect(patched.headers['content-type']).toBe('application/merge-patch+json');
    patched.reply(200, {});
  });

  test('whose Event was deleted is created again, with its count', async () => {
    const name = await create();
    recorder.record(event());
    await time.asleep(1, 30_000);
    time.advance(30_000);
    (await expectNext('PATCH', `${events}/${name}`, {})).reply(404, failure(404, 'NotFound'));
    (await expectNext('POST', events, { metadata: { name }, series: { count: 2 } })).reply(201, {});
  });

  test('that repeats after six minutes gets a new Event', async () => {
    const name = await create();
    time.advance(360_000);
    expect(await create()).not.toBe(name);
  });
});

describe('a write', () => {
  test('is retried after a transient error, and AlreadyExists counts as success', async () => {
    recorder.record(event());
    (await expectNext('POST', events, {})).reply(503, failure(503, 'ServiceUnavailable'));
    time.advance(await time.asleep(250, 500));
    (await expectNext('POST', events, {})).reply(409, failure(409, 'AlreadyExists'));
    await recorder.stop();
    expect([dropped, logger.lines]).toEqual([[], []]);
  });

  test.each([
    [403, 'Forbidden', 'unable to create new content in namespace team because it is being terminated'],
    [404, 'NotFound', 'namespaces "team" not found'],
  ])('is no loss if its namespace is deleted: %i', async (code, reason, message) => {
    recorder.record(event());
    (await expectNext('POST', events, {})).reply(code, failure(code, reason, message));
    await recorder.stop();
    expect([dropped, logger.lines]).toEqual([[], []]);
  });

  test('that is rejected is counted as dropped, and logged once', async () => {
    for (const note of ['one', 'two']) {
      recorder.record(event(note));
      (await expectNext('POST', events, { note })).reply(403, failure(403, 'Forbidden', 'no'));
      await vi.waitFor(() => expect(dropped).toHaveLength(note === 'one' ? 1 : 2), patience);
    }
    expect(dropped).toEqual(['notWritten', 'notWritten']);
    expect(logger.lines).toEqual(['warn events not written']);
    recorder.record(event('one'));
    // The dropped event does not count towards a series.
    const again = await expectNext('POST', events, { note: 'one' });
    expect(again.body).not.toHaveProperty('series');
    again.reply(201, {});
  });

  test('is dropped after four attempts', async () => {
    recorder.record(event());
    for (let attempt = 0; attempt < 4; attempt += 1) {
      (await expectNext('POST', events, {})).reply(503, failure(503, 'ServiceUnavailable'));
      if (attempt < 3) time.advance(await time.asleep(250, 2_000));
    }
    await logger.until('warn events not written');
    expect(dropped).toEqual(['notWritten']);
  });

  test('is kept if the queue was made longer', async () => {
    const options = { instance: 'a', clock: time, nowMs: () => 0, logger, sleep: time.sleep };
    recorder = new EventRecorder(server.client, {
      ...options,
      seriesMax: 257,
      onDrop: (why) => void dropped.push(why),
    });
    for (let index = 0; index < 258; index += 1) recorder.record(event('n', `lock-${index}`));
    expect(dropped).toEqual(['noRoom']);
    await server.next();
  });

  test('is dropped if the queue is full', async () => {
    for (let index = 0; index < 300; index += 1) recorder.record(event('n', `lock-${index}`));
    expect(dropped).toEqual(Array.from({ length: 44 }, () => 'noRoom'));
    for (let index = 0; index < 256; index += 1) (await expectNext('POST', events, {})).reply(201, {});
    // Written series make room.
    recorder.record(event('n', 'late'));
    expect(dropped).toHaveLength(44);
    (await expectNext('POST', events, { regarding: { name: 'late' } })).reply(201, {});
  });
});

describe('stop', () => {
  test('flushes the queue and drops new events', async () => {
    recorder.record(event('one'));
    recorder.record(event('two'));
    const stopping = recorder.stop();
    recorder.record(event('late'));
    expect(dropped).toEqual(['noRoom']);
    (await expectNext('POST', events, { note: 'one' })).reply(201, {});
    (await expectNext('POST', events, { note: 'two' })).reply(201, {});
    await stopping;
    expect(server.waiting).toBe(0);
  });

  test('writes a count that was not due yet', async () => {
    const name = await create();
    recorder.record(event());
    await time.asleep(1, 30_000);
    const stopping = recorder.stop();
    (await expectNext('PATCH', `${events}/${name}`, { series: { count: 2 } })).reply(200, {});
    await stopping;
  });

  test('does not wait longer than a second', async () => {
    recorder.record(event());
    await server.next();
    const stopping = recorder.stop();
    await time.asleep(1_000, 1_000);
    time.advance(1_000);
    await stopping;
    expect(dropped).toEqual(['notWritten']);
  });

  test('returns at once if the queue is empty', async () => {
    await recorder.stop();
    expect(server.waiting).toBe(0);
  });
});
