import { afterEach, beforeEach, describe, expect, test } from 'vitest';

import { isObject, objectAt } from '../../../src/general/json.ts';
import type { WatchedResource } from '../../../src/kube-client/resource.ts';
import type { KubeObject } from '../../../src/kube-client/objects.ts';
import { configMaps, leases } from '../../../src/kube-client/resources.ts';
import { Watch } from '../../../src/kube-client/watch.ts';
import {
  failure,
  startFakeApiServer,
  type FakeApiServer,
} from '../../support/kube-client/fake-api-server.ts';
import { ManualTime } from '../../support/kube-client/manual-time.ts';
import { RecordingLogger, RecordingSink } from '../../support/kube-client/recorder.ts';

let server: FakeApiServer;
let time: ManualTime;
let sink: RecordingSink;
let logger: RecordingLogger;
let watch: Watch<KubeObject>;

beforeEach(async () => {
  server = await startFakeApiServer();
  time = new ManualTime();
  sink = new RecordingSink();
  logger = new RecordingLogger();
});

afterEach(async () => {
  await watch.stop();
  await server.close();
});

function start(resource: WatchedResource<KubeObject> = leases): void {
  const options = { clock: time, logger, sleep: time.sleep, random: () => 0.5 };
  watch = new Watch(server.client, resource, sink, options);
  watch.start();
}

function object(name: string, version: number, more: { uid?: string; annotations?: object } = {}): object {
  const { uid = `uid-${name}`, annotations } = more;
  return { metadata: { namespace: 'ns', name, uid, resourceVersion: String(version), annotations } };
}

function list(version: number, items: readonly object[], next = ''): object {
  return { kind: 'LeaseList', metadata: { resourceVersion: String(version), continue: next }, items };
}

/** Answers a list and takes the watch that follows. */
async function listed(version: number, items: readonly object[]) {
  (await server.next()).reply(200, list(version, items));
  return watching();
}

/** Answers the question for the present version that follows an interruption, and takes the watch. */
async function resumed(version: number) {
  await answerVersionCheck(version);
  return watching();
}

async function answerVersionCheck(version: number): Promise<void> {
  const asked = await server.next();
  expect(Object.fromEntries(asked.url.searchParams)).toEqual({ limit: '1' });
  asked.reply(200, list(version, [object('any', 1)], 'more'));
}

async function retried(): Promise<void> {
  await time.asleep(1, 10_000);
  time.advance(10_000);
}

async function watching() {
  const asked = await server.next();
  const query = asked.url.searchParams;
  expect(query.get('watch')).toBe('true');
  const stream = asked.stream();
  const version = query.get('resourceVersion');
  return { version, query, accept: asked.headers.accept, stream, destroy: () => asked.destroy() };
}

describe('list and watch', () => {
  test('delivers the pages of the list, and then the events', async () => {
    start();
    const first = await server.next();
    expect(Object.fromEntries(first.url.searchParams)).toEqual({ limit: '500' });
    first.reply(200, list(10, [object('a', 1), object('b', 2)], 'page-2'));
    const second = await server.next();
    expect(Object.fromEntries(second.url.searchParams)).toEqual({ limit: '500', continue: 'page-2' });
    second.reply(200, list(10, [object('c', 3)]));
    const { stream, version, query } = await watching();
    expect(version).toBe('10');
    expect(query.get('allowWatchBookmarks')).toBe('true');
    expect(query.get('timeoutSeconds')).toBe('450');
    stream.event('ADDED', object('d', 11));
    stream.event('MODIFIED', object('a', 12));
    stream.event('DELETED', object('b', 13));
    await sink.until('deleted ns/b@13');
    expect(sink.lines).toEqual([
      'listed ns/a@1 ns/b@2',
      'listed ns/c@3',
      'synced',
      'connected',
      'added ns/d@11',
      'modified ns/a@12',
      'deleted ns/b@13',
    ]);
    expect(watch.status()).toMatchObject({
      connectedSince: time.monotonicMs(),
      tracked: 3,
      lists: 1,
      restarts: 0,
    });
  });

  test('requests smaller pages if one is too large', async () => {
    start();
    const huge = 'x'.repeat(65 * 1024 * 1024);
    (await server.next()).reply(200, list(10, [{ ...object('a', 1), huge }], 'page-2'));
    const again = await server.next();
    expect(again.url.searchParams.get('limit')).toBe('50');
    again.reply(200, list(10, []));
    await watching();
    await sink.until('connected');
    expect(sink.lines).toEqual(['synced', 'connected']);
  });

  test('accepts a huge object alone, and returns to larger pages after it', async () => {
    start();
    const huge = { ...object('a', 1), huge: 'x'.repeat(9 * 1024 * 1024) };
    const limits = [];
    for (let page = 0; page < 14; page += 1) {
      const asked = await server.next();
      limits.push(asked.url.searchParams.get('limit'));
      asked.reply(200, list(10, page < 4 ? [huge] : [], `page-${page}`));
    }
    expect(limits.join(' ')).toBe('500 50 5 1 1 1 1 1 1 1 1 1 1 5');
  });

  test('can request metadata only', async () => {
    start({
      ...configMaps,
      metadataOnly: true,
      fieldSelector: 'metadata.namespace!=kube-system',
    });
    const asked = await server.next();
    expect(asked.headers.accept).toBe('application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1');
    expect(asked.url.searchParams.get('fieldSelector')).toBe('metadata.namespace!=kube-system');
    asked.reply(200, list(1, []));
    const { accept, query } = await watching();
    expect(accept).toBe('application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1');
    expect(query.get('fieldSelector')).toBe('metadata.namespace!=kube-system');
  });

  test('resumes from the last version after a normal end, without a list', async () => {
    start();
    const { stream } = await listed(10, []);
    stream.event('ADDED', object('a', 11));
    await sink.until('added ns/a@11');
    for (let minutes = 1; minutes <= 7; minutes += 1) {
      time.advance(60_000);
      stream.event('BOOKMARK', { metadata: { resourceVersion: String(minutes * 100) } });
      while (watch.status().lastEventAt !== time.monotonicMs()) await new Promise(setImmediate);
    }
    time.advance(30_000);
    stream.end();
    expect((await watching()).version).toBe('700');
    await sink.until('connected');
    expect(sink.lines).toEqual(['synced', 'connected', 'added ns/a@11', 'connected']);
    expect(watch.status()).toMatchObject({ lists: 1, restarts: 1 });
  });

  test('a bookmark updates only the version and the time of the last event', async () => {
    start();
    const { stream } = await listed(10, [object('a', 5)]);
    await sink.until('connected');
    expect(watch.status().lastEventAt).toBeNull();
    time.advance(60_000);
    stream.event('BOOKMARK', { metadata: { resourceVersion: '20' } });
    stream.event('MODIFIED', object('a', 21));
    await sink.until('modified ns/a@21');
    expect(watch.status().lastEventAt).toBe(time.monotonicMs());
    expect(watch.status().connectedSince).toBe(time.monotonicMs() - 60_000);
  });
});

describe('filter', () => {
  const passing = {
    ...configMaps,
    passes: (each: unknown) =>
      isObject(each) && 'lock' in objectAt(objectAt(each, 'metadata'), 'annotations'),
  };
  const carried = { annotations: { lock: 'x' } };

  test('what does not pass is neither delivered nor tracked', async () => {
    start(passing);
    const { stream } = await listed(10, [object('plain', 1), object('lock', 2, carried)]);
    stream.event('ADDED', object('plain-2', 11));
    stream.event('MODIFIED', object('plain', 12));
    stream.event('DELETED', object('plain', 13));
    stream.event('MODIFIED', object('lock', 14, carried));
    await sink.until('modified ns/lock@14');
    expect(sink.lines).toEqual(['listed ns/lock@2', 'synced', 'connected', 'modified ns/lock@14']);
    expect(watch.status().tracked).toBe(1);
  });

  test('an object that stops passing is delivered once more as it is, and then forgotten', async () => {
    start(passing);
    const { stream } = await listed(10, [object('lock', 2, carried)]);
    stream.event('MODIFIED', object('lock', 11));
    stream.event('MODIFIED', object('lock', 12));
    stream.event('DELETED', object('lock', 13));
    stream.event('ADDED', object('end', 14, carried));
    await sink.until('added ns/end@14');
    expect(sink.take().slice(3)).toEqual(['modified ns/lock@11', 'added ns/end@14']);
  });

  test('an object that starts to pass is delivered from then on', async () => {
    start(passing);
    const { stream } = await listed(10, [object('late', 2)]);
    stream.event('MODIFIED', object('late', 11, carried));
    stream.event('DELETED', object('late', 12, carried));
    await sink.until('deleted ns/late@12');
    expect(sink.lines.slice(2)).toEqual(['modified ns/late@11', 'deleted ns/late@12']);
  });

  test('an object that no longer passes in a new list is delivered by that list', async () => {
    start(passing);
    const { stream } = await listed(10, [object('lock', 2, carried)]);
    stream.event('ERROR', failure(410, 'Expired'));
    await time.asleep(1, 10_000);
    time.advance(10_000);
    await listed(50, [object('lock', 40)]);
    await sink.until('connected');
    expect(sink.lines.slice(3)).toEqual(['disconnected gone', 'listed ns/lock@40', 'synced', 'connected']);
    expect(watch.status().tracked).toBe(0);
  });
});

describe('interruptions', () => {
  test('an expired version causes a new list, which reports missed deletions', async () => {
    start();
    const { stream } = await listed(10, [object('a', 1), object('b', 2), object('c', 3)]);
    stream.event('MODIFIED', object('a', 11));
    stream.event('ERROR', failure(410, 'Expired', 'too old resource version'));
    await retried();
    await listed(50, [object('a', 11), object('c', 45, { uid: 'another' })]);
    await sink.until('connected');
    expect(sink.lines.slice(3)).toEqual([
      'modified ns/a@11',
      'disconnected gone',
      'deletedUnseen ns/c uid-c',
      'listed ns/a@11 ns/c@45',
      'deletedUnseen ns/b uid-b',
      'synced',
      'connected',
    ]);
    expect(watch.status()).toMatchObject({ lists: 2, restarts: 1, tracked: 2 });
  });

  test('a 410 response has the same effect as a 410 event', async () => {
    start();
    (await server.next()).reply(200, list(10, []));
    (await server.next()).reply(410, failure(410, 'Gone'));
    await retried();
    await listed(50, []);
    await sink.until('connected');
    expect(sink.lines).toEqual(['synced', 'disconnected gone', 'synced', 'connected']);
  });

  test('a broken connection continues from the last version that was delivered', async () => {
    start();
    const { stream, destroy } = await listed(10, []);
    stream.event('ADDED', object('a', 11));
    await sink.until('added ns/a@11');
    destroy();
    await retried();
    expect((await resumed(30)).version).toBe('11');
    await sink.until('connected');
    expect(sink.lines.slice(2)).toEqual(['added ns/a@11', 'disconnected unreachable', 'connected']);
  });

  test('an event cut off by the end of the stream is not delivered, and asked for again', async () => {
    start();
    const { stream } = await listed(10, []);
    stream.event('ADDED', object('a', 11));
    stream.send('{"type":"ADDED","object":{"metadata":{"name":"b"');
    stream.end();
    expect((await resumed(12)).version).toBe('11');
    await sink.until('connected');
    expect(sink.lines).not.toContain('added ns/b@12');
  });

  test.for([
    ['garbage', 'garbage\n'],
    ['an event without an object', '{"type":"ADDED"}\n'],
    ['an event of an unknown type', `${JSON.stringify({ type: 'ODD', object: object('a', 12) })}\n`],
    ['an array', '[]\n'],
    ['null', 'null\n'],
  ] as const)('%s in the stream leads to a new list', async ([, text]) => {
    start();
    const { stream } = await listed(10, [object('a', 1)]);
    stream.send(text);
    await retried();
    await listed(50, []);
    await sink.until('connected');
    expect(sink.lines.slice(3)).toEqual([
      'disconnected malformed',
      'deletedUnseen ns/a uid-a',
      'synced',
      'connected',
    ]);
  });

  test('an oversized event is not read to its end', async () => {
    start();
    const { stream } = await listed(10, []);
    stream.send(`{"type":"ADDED","object":"${'x'.repeat(11 * 1024 * 1024)}`);
    await sink.until('disconnected too-large');
    await retried();
    await listed(50, []);
    await sink.until('connected');
  });

  test('a version lower than one already seen means a restored etcd, and causes a new list', async () => {
    start();
    const { stream, destroy } = await listed(1000, [object('kept', 5), object('lost', 900)]);
    stream.event('MODIFIED', object('kept', 1001));
    await sink.until('modified ns/kept@1001');
    sink.take();
    destroy();
    await retried();
    await answerVersionCheck(800);
    expect((await listed(801, [object('kept', 5)])).version).toBe('801');
    await sink.until('connected');
    expect(sink.lines).toEqual([
      'disconnected unreachable',
      'restored 801',
      'listed ns/kept@5',
      'deletedUnseen ns/lost uid-lost',
      'synced',
      'connected',
    ]);
    expect(logger.lines).toEqual(['warn etcd was restored from a backup']);
  });

  test('a list notices a restored etcd, once', async () => {
    start();
    const { stream } = await listed(1000, []);
    stream.event('ERROR', failure(410, 'Expired'));
    await retried();
    (await server.next()).reply(200, list(800, [object('a', 5)], 'page-2'));
    (await server.next()).reply(200, list(800, [object('b', 6)]));
    await watching();
    await sink.until('connected');
    expect(sink.lines.slice(3)).toEqual([
      'restored 800',
      'listed ns/a@5',
      'listed ns/b@6',
      'synced',
      'connected',
    ]);
  });

  test('a lagging API server is not mistaken for a restored etcd', async () => {
    start();
    const { destroy } = await listed(1000, []);
    destroy();
    await retried();
    // The present version is etcd's, whoever is asked. The cache behind the watch may be older: then it rejects, or waits.
    await answerVersionCheck(1000);
    (await server.next()).reply(504, failure(504, 'Timeout', 'Too large resource version'));
    await retried();
    const { stream, version } = await resumed(1002);
    expect(version).toBe('1000');
    stream.event('ADDED', object('a', 1001));
    await sink.until('added ns/a@1001');
    expect(sink.lines.filter((line) => line.startsWith('restored'))).toEqual([]);
    expect(watch.status().lists).toBe(1);
  });

  test('retries back off up to the cap', async () => {
    start();
    for (let attempt = 0; attempt < 8; attempt += 1) {
      (await server.next()).reply(500, failure(500, 'InternalError'));
      await retried();
    }
    await listed(10, []);
    await sink.until('connected');
    expect(time.slept.filter((ms) => ms < 100_000)).toEqual([375, 750, 1500, 3000, 6000, 7500, 7500, 7500]);
    expect(sink.lines.filter((line) => line === 'disconnected server-error')).toHaveLength(8);
  });

  test('retries also back off if each watch breaks after an event', async () => {
    start();
    let { stream } = await listed(10, []);
    for (const version of [11, 12, 13]) {
      stream.event('ADDED', object(`a${version}`, version));
      stream.event('ERROR', failure(500, 'InternalError'));
      await retried();
      ({ stream } = await resumed(version));
    }
    expect(time.slept.filter((ms) => ms > 0 && ms < 100_000)).toEqual([375, 750, 1500]);
  });

  test('the list after an outage does not wait as long as the last retry', async () => {
    start();
    (await listed(10, [])).destroy();
    for (let attempt = 0; attempt < 3; attempt += 1) {
      await retried();
      (await server.next()).reply(500, failure(500, 'InternalError'));
    }
    await retried();
    (await resumed(20)).stream.event('ERROR', failure(410, 'Expired'));
    await retried();
    await listed(20, []);
    expect(time.slept.filter((ms) => ms < 100_000)).toEqual([375, 750, 1500, 3000, 375]);
  });

  test('retries respect a Retry-After that is too long for the client to wait', async () => {
    start();
    (await server.next()).reply(429, failure(429, 'TooManyRequests'), { 'retry-after': '90' });
    expect(await time.asleep(1, 100_000)).toBe(90_000);
    time.advance(90_000);
    await listed(10, []);
  });

  test.for([
    ['ERROR', failure(410, 'Expired')],
    ['ADDED', {}],
  ] as const)('retries back off if each watch delivers only a useless %s event', async ([type, payload]) => {
    start();
    for (let attempt = 0; attempt < 4; attempt += 1) {
      (await listed(10, [])).stream.event(type, payload);
      await retried();
    }
    expect(time.slept.filter((ms) => ms < 100_000)).toEqual([375, 750, 1500, 3000]);
  });

  test('a watch that ends immediately is retried after a delay', async () => {
    start();
    const { stream } = await listed(10, []);
    stream.end();
    await sink.until('disconnected unreachable');
    await retried();
    await resumed(10);
  });

  test('silence for longer than two bookmarks take counts as a dead connection', async () => {
    start();
    const { stream } = await listed(10, []);
    await time.asleep(150_000, 150_000);
    time.advance(119_000);
    stream.event('BOOKMARK', { metadata: { resourceVersion: '20' } });
    stream.event('ADDED', object('a', 21));
    await sink.until('added ns/a@21');
    time.advance(149_000);
    // The list that would excuse the silence gets no answer either.
    await server.next();
    expect(watch.status().connectedSince).not.toBeNull();
    await time.asleep(1000, 1000);
    time.advance(1000);
    await sink.until('disconnected timeout');
    await retried();
    expect((await resumed(21)).version).toBe('21');
  });

  test('after an idle timeout, the watch counts as connected only with the next event or bookmark', async () => {
    start();
    await listed(10, []);
    for (let silences = 0; silences < 2; silences += 1) {
      await time.asleep(150_000, 150_000);
      time.advance(150_000);
      await sink.until('disconnected timeout');
      sink.take();
      await retried();
      const { stream } = await resumed(10);
      while (watch.status().connectedSince === null) await new Promise(setImmediate);
      expect(sink.lines).toEqual([]);
      if (silences === 1) stream.event('BOOKMARK', { metadata: { resourceVersion: '10' } });
    }
    await sink.until('connected');
    expect(watch.status().lists).toBe(1);
  });

  test('a sink that fails costs a new list, not the watch', async () => {
    start();
    sink.added = () => {
      throw new Error('defect');
    };
    const { stream } = await listed(10, []);
    stream.event('ADDED', object('a', 11));
    await sink.until('disconnected malformed');
    expect(logger.lines).toEqual(['error a watch event could not be taken in']);
    await retried();
    await listed(50, [object('a', 11)]);
    await sink.until('connected');
  });

  test('a list that fails on its second page reports nothing as deleted', async () => {
    start();
    const { stream } = await listed(10, [object('a', 1), object('b', 2)]);
    stream.event('ERROR', failure(410, 'Expired'));
    await retried();
    (await server.next()).reply(200, list(50, [object('a', 1)], 'page-2'));
    (await server.next()).reply(410, failure(410, 'Expired'));
    await retried();
    await listed(60, [object('a', 1), object('b', 2)]);
    await sink.until('connected');
    expect(sink.lines.filter((line) => line.startsWith('deletedUnseen'))).toEqual([]);
  });
});

describe('stop', () =>
  test.for(['during a list', 'during a watch', 'during a delay', 'before the start'])('%s', async (when) => {
    start();
    if (when === 'during a list') await server.next();
    if (when === 'during a watch') await listed(10, []);
    if (when === 'during a delay') {
      (await server.next()).reply(500, failure(500, 'InternalError'));
      await time.asleep(1, 10_000);
    }
    await watch.stop();
    const lines = sink.lines.length;
    expect(watch.status().connectedSince).toBeNull();
    await watch.stop();
    expect(sink.lines).toHaveLength(lines);
  }));

describe('a watch without bookmarks', () => {
  const known = [object('a', 1), object('b', 2)];

  /** Lets most of the idle time pass without an event, and takes the list that follows. */
  async function checked() {
    await time.asleep(135_000, 135_000);
    sink.take();
    time.advance(135_000);
    return server.next();
  }

  test('stays connected for as long as lists show that nothing was written', async () => {
    start();
    await listed(10, known);
    for (const version of [10, 500, 900]) {
      (await checked()).reply(200, list(version, known));
      expect((await resumed(version)).version).toBe('10');
      await sink.until('connected');
      expect(sink.lines).toEqual(['connected']);
    }
  });

  test('goes on from the version of that list if its own has expired, but only once', async () => {
    start();
    await listed(10, known);
    (await checked()).reply(200, list(500, known));
    (await resumed(501)).stream.event('ERROR', failure(410, 'Expired'));
    const { version, stream } = await resumed(502);
    expect(version).toBe('500');
    expect(sink.lines).not.toContain('disconnected gone');
    stream.event('ERROR', failure(410, 'Expired'));
    await sink.until('disconnected gone');
  });

  test('does not skip the deletion of an object that it has delivered since that list', async () => {
    start();
    await listed(10, known);
    (await checked()).reply(200, list(500, known));
    const { stream } = await resumed(500);
    stream.event('ADDED', object('brief', 11));
    stream.event('ERROR', failure(410, 'Expired'));
    await retried();
    await listed(501, known);
    expect(sink.lines).toContain('deletedUnseen ns/brief uid-brief');
  });

  test('counts only the objects that pass its filter', async () => {
    start({ ...leases, passes: (each) => objectAt(each, 'metadata')['name'] === 'a' });
    await listed(10, known);
    (await checked()).reply(200, list(10, known));
    await resumed(10);
  });

  test.each([
    ['a write', 200, list(11, [object('a', 1), object('b', 11)])],
    ['a write on the first of many pages', 200, list(11, [object('a', 11)], 'page-2')],
    ['a deletion', 200, list(11, [object('a', 1)])],
    ['a restore of etcd', 200, list(5, known)],
    ['an error', 500, failure(500, 'InternalError')],
  ])('is silent if the list shows %s', async (_, status, body) => {
    start();
    await listed(10, known);
    const asked = await checked();
    asked.reply(status, body);
    await time.asleep(135_000, 135_000);
    time.advance(15_000);
    await sink.until('disconnected timeout');
  });

  test('is connected again after a silence, once a list shows that it has missed nothing', async () => {
    start();
    await listed(10, known);
    await time.asleep(150_000, 150_000);
    time.advance(150_000);
    await sink.until('disconnected timeout');
    await retried();
    await resumed(10);
    (await checked()).reply(200, list(10, known));
    await resumed(10);
    await sink.until('connected');
  });
});
