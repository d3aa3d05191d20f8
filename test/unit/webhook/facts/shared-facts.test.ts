import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { LockRef } from '../../../../src/core/lock.ts';
import {
  noSharedLockFacts,
  versionsOfFacts,
  type SharedLockFacts,
} from '../../../../src/core/memory/shared-facts.ts';
import { encodeFactLine } from '../../../../src/webhook/facts/fact-entry.ts';
import { factsInShard, shardNameOf } from '../../../../src/webhook/facts/fact-shard.ts';
import { SharedFactsSyncer } from '../../../../src/webhook/facts/shared-facts.ts';
import { objectAt, textAt } from '../../../../src/general/json.ts';
import { failure, type Asked } from '../../../support/kube-client/fake-api-server.ts';
import { context, logger, metric, server, time, renewFixture } from '../fixture.ts';
import { Recorded } from '../../../support/kube-client/recorder.ts';
import { untilListed } from '../../../support/webhook/replica-context.ts';
import { patience } from '../../../support/patience.ts';

beforeEach(renewFixture);

const path = '/api/v1/namespaces/own/configmaps';
const named = (name: string): LockRef => ({ kind: 'Lease', namespace: 'team', name });
const facts = (version: number, holder = 'h'): SharedLockFacts => ({
  holderPodFacts: [{ uid: 'u', version, holder, acquireTime: null, transitions: null, pod: null }],
  deleted: null,
});
const cannotWrite =
  'warn shared facts cannot be written, so other replicas and a restart do not know what this one saw';
const lock = named('election');
const name = 'lockwarden-facts-27';
const sameShard = Array.from({ length: 40_000 }, (_, i) => named(`l${i}`))
  .filter((each) => shardNameOf(each) === name)
  .slice(0, 520);
const configMap = (version: number, lines: readonly (string | null)[], of = name): object => ({
  metadata: { name: of, namespace: 'own', uid: 'x', resourceVersion: String(version) },
  data: { facts: lines.map((each) => `${each ?? ''}\n`).join('') },
});
const textOf = (asked: Asked): string => textAt(objectAt(asked.body, 'data'), 'facts');

let received: Recorded;
let shared: SharedFactsSyncer;

beforeEach(() => {
  received = new Recorded();
  context.memories.listed('Lease');
  context.memories.addSharedFacts = (ref, { holderPodFacts }) =>
    received.add(`${ref.name} ${holderPodFacts.map(({ version }) => version).join(' ')}`);
  shared = new SharedFactsSyncer(context);
  void untilListed(context, 'SharedFacts');
});

afterEach(async () => {
  const stopped = shared.stop();
  time.advance(10_000);
  await stopped;
});

/** Starts, answers the dry run, and resolves to the list request. */
async function startUntilList(
  answer: (asked: Asked) => void = (asked) => asked.reply(201, {}),
): Promise<Asked> {
  shared.start();
  const both = [await server.next(), await server.next()];
  const probe = both.find(({ method }) => method === 'POST')!;
  expect(Object.fromEntries(probe.url.searchParams)).toEqual({ fieldManager: 'lockwarden', dryRun: 'All' });
  answer(probe);
  // The next dry run is planned once the answer has arrived.
  await time.asleep(5_000, 20_000);
  return both.find(({ method }) => method === 'GET')!;
}

/** Starts with these ConfigMaps, and resolves to the watch. */
async function start(items: readonly object[] = []): Promise<ReturnType<Asked['stream']>> {
  (await startUntilList()).reply(200, { metadata: { resourceVersion: '100' }, items });
  return (await server.next()).stream();
}

describe('facts of other replicas', () => {
  it('are found by their names, whatever their labels are', async () => {
    const list = await startUntilList();
    expect(list.url.pathname).toBe(path);
    expect(list.url.searchParams.get('labelSelector')).toBeNull();
    list.reply(200, {
      metadata: { resourceVersion: '100' },
      items: [configMap(90, [encodeFactLine(lock, facts(5))])],
    });
    const watch = await server.next();
    expect(watch.url.searchParams.get('labelSelector')).toBeNull();
    expect(watch.url.searchParams.get('fieldSelector')).toContain('metadata.name!=lockwarden-summary');
    expect(received.lines).toEqual(['election 5']);
    expect(context.sync.isDone).toBe(true);
    const stream = watch.stream();
    stream.event(
      'MODIFIED',
      configMap(101, [encodeFactLine(lock, facts(5)), encodeFactLine(named('l1'), facts(6))]),
    );
    stream.event('MODIFIED', configMap(102, [encodeFactLine(lock, facts(7))]));
    await received.until('election 7');
    expect(await metric('shared_facts_received_total')).toBe(3);
  });

  it('are not looked for in other ConfigMaps', async () => {
    const stream = await start([configMap(90, ['garbage'], 'kube-root-ca.crt')]);
    stream.event('ADDED', configMap(101, ['garbage'], 'lockwarden-facts-64'));
    stream.event('ADDED', configMap(102, [encodeFactLine(lock, facts(6))]));
    await received.until('election 6');
    expect(logger.lines).toEqual([]);
  });

  it('are ignored with one warning if they are invalid', async () => {
    const stream = await start();
    stream.event('ADDED', configMap(102, ['garbage']));
    stream.event('MODIFIED', configMap(103, ['garbage']));
    stream.event('MODIFIED', configMap(104, ['garbage', encodeFactLine(lock, facts(6))]));
    await received.until('election 6');
    expect(received.lines).toEqual(['election 6']);
    expect(logger.lines).toEqual(['warn shared facts that cannot be read are ignored']);
  });

  it('do not delay readiness if they may not be read', async () => {
    let list = await startUntilList();
    for (const attempt of [1, 2]) {
      if (attempt > 1) list = await server.next();
      list.reply(403, failure(403, 'Forbidden', 'no'));
      time.advance(await time.asleep(250, 10_000));
      expect(context.sync.isDone).toBe(true);
      expect(logger.lines, String(attempt)).toEqual(['warn watch on shared facts interrupted']);
    }
  });
});

describe('published facts', () => {
  it('create their ConfigMap, and the delay is measured', async () => {
    const stream = await start();
    shared.publish(lock, facts(5));
    const write = await server.next();
    expect([write.method, write.url.pathname]).toEqual(['POST', path]);
    expect(textOf(write)).toBe(`${encodeFactLine(lock, facts(5))!}\n`);
    write.reply(201, configMap(101, [encodeFactLine(lock, facts(5))]));
    await expect.poll(() => metric('shared_facts_writes_total'), patience).toBe(1);
    time.advance(7);
    stream.event('ADDED', configMap(101, [encodeFactLine(lock, facts(5))]));
    stream.event('ADDED', configMap(102, [], 'lockwarden-facts-26'));
    stream.event(
      'MODIFIED',
      configMap(103, [encodeFactLine(lock, facts(5)), encodeFactLine(named('l1'), facts(1))]),
    );
    stream.event('MODIFIED', configMap(104, [encodeFactLine(lock, facts(9))]));
    await received.until('election 9');
    expect(received.lines).not.toContain('election 5');
    expect(await metric('shared_facts_published_total')).toBe(1);
    expect(await metric('shared_facts_window_seconds_sum')).toBe(0.007);
    expect(await metric('shared_facts_writes_total')).toBe(1);
  });

  it('keep the labels and annotations of an administrator', async () => {
    const marks = { labels: { owner: 'platform' }, annotations: { team: 'a' } };
    await start([{ metadata: { ...objectAt(configMap(90, []), 'metadata'), ...marks } }]);
    shared.publish(lock, facts(5));
    const write = await server.next();
    expect(write.body).toMatchObject({ metadata: marks });
    write.reply(200, configMap(91, []));
  });

  it('are written by compare-and-swap, and merged after a conflict', async () => {
    await start([configMap(90, [encodeFactLine(lock, facts(3))])]);
    shared.publish(lock, facts(5));
    const write = await server.next();
    expect([write.method, write.url.pathname]).toEqual(['PUT', `${path}/${name}`]);
    expect(objectAt(write.body, 'metadata')['resourceVersion']).toBe('90');
    write.reply(409, failure(409, 'Conflict'));
    const reread = await server.next();
    expect(reread.method).toBe('GET');
    reread.reply(200, configMap(95, [encodeFactLine(lock, facts(4)), encodeFactLine(named('l1'), facts(1))]));
    time.advance(25);
    const again = await server.next();
    expect(objectAt(again.body, 'metadata')['resourceVersion']).toBe('95');
    expect(textOf(again)).toContain('[4,"u","h"');
    expect(textOf(again)).toContain('[5,"","h"');
    again.reply(200, configMap(96, []));
    expect(received.lines).toEqual(
      ['election 3', 'election 4', 'l1 1'].filter((each) => received.lines.includes(each)),
    );
    expect(received.lines).toContain('election 4');
  });

  it.each([
    ['created by another', 409, 'AlreadyExists', []],
    ['deleted by another', 404, 'NotFound', [configMap(90, [])]],
  ] as const)('are written again if the ConfigMap was %s', async (_, status, reason, items) => {
    await start(items);
    shared.publish(lock, facts(5));
    (await server.next()).reply(status, failure(status, reason));
    const reread = await server.next();
    if (reason === 'NotFound') reread.reply(404, failure(404, 'NotFound'));
    else reread.reply(200, configMap(95, []));
    const again = await server.next();
    expect(again.method).toBe(reason === 'NotFound' ? 'POST' : 'PUT');
    again.reply(200, configMap(99, []));
  });

  it('wait longer after the write of a large ConfigMap', async () => {
    const same = Array.from({ length: 100_000 }, (_, i) => named(`l${i}`)).filter(
      (each) => shardNameOf(each) === name,
    );
    await start([
      configMap(
        90,
        same.map((each) => encodeFactLine(each, facts(3, 'h'.repeat(200)))),
      ),
    ]);
    shared.publish(lock, facts(5));
    const write = await server.next();
    write.reply(200, configMap(96, []));
    // Two mebibytes a second.
    expect(await time.asleep(26, 1_000)).toBeCloseTo(textOf(write).length / 2_097.152);
  });

  it('lose the lines of deleted locks, which are looked for twice a minute', async () => {
    const line = encodeFactLine(sameShard[0]!, facts(3));
    await start([configMap(90, [line])]);
    const isKept: boolean[] = [];
    for (const [version, waitMs] of [
      [91, 50_000],
      [92, 20_000],
      [93, 20_000],
    ] as const) {
      time.advance(waitMs);
      shared.publish(lock, facts(version));
      let write = await server.next();
      for (; write.url.searchParams.has('dryRun'); write = await server.next()) write.reply(200, {});
      isKept.push(textOf(write).includes(line!));
      write.reply(200, configMap(version, textOf(write).split('\n').slice(0, -1)));
      await time.asleep(1, 25);
    }
    expect(isKept).toEqual([true, true, false]);
  });

  it('are batched by ConfigMap, and these are written side by side', async () => {
    await start();
    const same = Array.from({ length: 2000 }, (_, i) => named(`l${i}`)).filter(
      (each) => shardNameOf(each) === name,
    );
    for (const each of same) shared.publish(each, facts(5));
    shared.publish(named('l0'), facts(6));
    const both = [await server.next(), await server.next()];
    const first = both.find(({ body }) => textAt(body, 'metadata', 'name') === name)!;
    const second = both.find((each) => each !== first)!;
    expect(textOf(first).split('\n')).toHaveLength(same.length + 1);
    shared.publish(lock, facts(7));
    first.reply(201, configMap(101, textOf(first).split('\n').slice(0, -1)));
    second.reply(201, configMap(102, [], textAt(objectAt(second.body, 'metadata'), 'name')));
    time.advance(await time.asleep(1, 25));
    const third = await server.next();
    expect([third.method, objectAt(third.body, 'metadata')['resourceVersion']]).toEqual(['PUT', '101']);
    expect(textOf(third)).toContain('[7,"u","h"');
    third.reply(200, configMap(103, []));
  });

  it('stay queued while the API server fails, with one warning', async () => {
    await start();
    shared.publish(lock, facts(5));
    (await server.next()).reply(500, failure(500, 'InternalError'));
    time.advance(await time.asleep(250, 500));
    (await server.next()).reply(429, failure(429, 'TooManyRequests'), { 'retry-after': '30' });
    time.advance(await time.asleep(30_000, 30_000));
    const write = await server.next();
    expect(textOf(write)).toBe(`${encodeFactLine(lock, facts(5))!}\n`);
    write.reply(201, configMap(101, []));
    expect(logger.lines).toEqual(['warn shared facts not written yet']);
    expect(await metric('shared_facts_write_failures_total')).toBe(2);
  });

  it.each([
    [404, 'NotFound'],
    [403, 'Forbidden'],
    [422, 'Invalid'],
  ] as const)('are kept on status %i, and written once that is possible', async (status, reason) => {
    await start();
    shared.publish(lock, facts(5));
    (await server.next()).reply(status, failure(status, reason, 'no room'));
    await logger.until(cannotWrite);
    shared.publish(lock, facts(6));
    shared.publish(named('l0'), facts(7));
    time.advance(await time.asleep(1, 1));
    // Another ConfigMap does not wait, and its success does not hide the failure.
    const other = await server.next();
    expect(textOf(other)).toContain('[7,');
    other.reply(201, configMap(101, [], shardNameOf(named('l0'))));
    time.advance(await time.asleep(1, 1));
    expect(context.failures.current.map((each) => each.reason).join()).toContain('no room');
    time.advance(await time.asleep(4_998, 4_998));
    const write = await server.next();
    expect(textOf(write)).toContain('[5,');
    expect(textOf(write)).toContain('[6,');
    write.reply(201, configMap(102, []));
    await logger.until('info shared facts are written again');
    expect(logger.lines).toHaveLength(2);
    expect(context.failures.current).toEqual([]);
  });

  it('are tried in dry runs while there are none', async () => {
    await start([configMap(90, [])]);
    time.advance(await time.asleep(20_000, 20_000));
    (await server.next()).reply(201, {});
    const update = await server.next();
    expect([update.method, update.url.searchParams.get('dryRun')]).toEqual(['PUT', 'All']);
    update.reply(403, failure(403, 'Forbidden', 'no'));
    await logger.until(cannotWrite);
    expect(await metric('failing{task="FactWrites"}')).toBe(1);
    time.advance(await time.asleep(5_000, 5_000));
    for (const status of [201, 200]) (await server.next()).reply(status, {});
    await logger.until('info shared facts are written again');
    expect(await metric('failing{task="FactWrites"}')).toBe(0);
  });

  it('cause a warning at startup if the namespace is missing', async () => {
    const list = await startUntilList((asked) =>
      asked.reply(404, failure(404, 'NotFound', 'no such namespace')),
    );
    list.reply(200, { metadata: { resourceVersion: '100' }, items: [] });
    (await server.next()).stream();
    await logger.until(cannotWrite);
  });

  it('are dropped if the API server rejects them as too large', async () => {
    await start();
    shared.publish(lock, facts(5));
    (await server.next()).reply(413, failure(413, 'RequestEntityTooLarge', 'no'));
    await logger.until('warn shared facts refused by the API server');
    expect(await metric('shared_facts_dropped_total{cause="refused"}')).toBe(1);
  });

  it('stay within the limit if a failed write is queued again', async () => {
    await start();
    for (const each of sameShard.slice(0, 260)) shared.publish(each, facts(5));
    const write = await server.next();
    for (const each of sameShard.slice(260)) shared.publish(each, facts(5));
    write.reply(500, failure(500, 'InternalError'));
    await logger.until('warn shared facts not written yet');
    expect(await metric('shared_facts_dropped_total{cause="queue"}')).toBe(8);
  });

  it('are timed from the older one if a failed write joins a newer fact in the queue', async () => {
    const stream = await start();
    shared.publish(lock, facts(5));
    const failing = await server.next();
    time.advance(1_000);
    shared.publish(lock, facts(6));
    failing.reply(500, failure(500, 'InternalError'));
    const pauseMs = await time.asleep(250, 500);
    time.advance(pauseMs);
    const write = await server.next();
    expect(versionsIn(write)).toEqual([5, 6]);
    write.reply(201, configMap(101, []));
    stream.event('ADDED', configMap(101, []));
    await expect.poll(() => metric('shared_facts_window_seconds_count'), patience).toBe(1);
    expect(await metric('shared_facts_window_seconds_sum')).toBeCloseTo(1 + pauseMs / 1_000);
  });

  it('keep a limited number of times to measure while the watch is silent', async () => {
    const stream = await start();
    for (const version of [101, 102]) {
      for (const each of sameShard.slice(0, 300)) shared.publish(each, facts(version));
      (await server.next()).reply(200, configMap(version, []));
      time.advance(await time.asleep(1, 1_000));
    }
    stream.event('ADDED', configMap(102, []));
    await expect.poll(() => metric('shared_facts_window_seconds_count'), patience).toBe(512);
  });

  it('are dropped and counted beyond the limits', async () => {
    await start();
    shared.publish(lock, facts(5, 'h'.repeat(300)));
    expect(await metric('shared_facts_dropped_total{cause="size"}')).toBe(1);
    for (const each of sameShard) shared.publish(each, facts(5));
    shared.publish(named('l0'), facts(5));
    expect(await metric('shared_facts_dropped_total{cause="queue"}')).toBe(8);
    expect(await metric('shared_facts_published_total')).toBe(513);
  });
});

async function answerPresentVersion(version: number): Promise<void> {
  const list = await server.next();
  expect(list.url.pathname + list.url.search).toBe('/apis/coordination.k8s.io/v1/leases?limit=1');
  list.reply(200, { metadata: { resourceVersion: String(version) }, items: [] });
}

function versionsIn(write: Asked): readonly unknown[] {
  return versionsOfFacts(factsInShard({ data: { facts: textOf(write) } }, lock) ?? noSharedLockFacts);
}

describe('facts that are newer than their ConfigMap', () => {
  const known = () => versionsOfFacts(context.memories.memoryOf(lock).known);
  const lineOf = (...versions: number[]) =>
    encodeFactLine(lock, {
      holderPodFacts: versions.flatMap((version) => facts(version).holderPodFacts),
      deleted: null,
    });
  beforeEach(() => void Reflect.deleteProperty(context.memories, 'addSharedFacts'));

  it('are forgotten and removed if the locks have not reached their version, as in a new cluster', async () => {
    const other = encodeFactLine(sameShard[0]!, facts(7));
    (await start()).event('ADDED', configMap(101, [lineOf(8_000, 9_000), other]));
    await answerPresentVersion(110);
    const write = await server.next();
    expect(textOf(write)).toBe(`${other}\n`);
    expect(known()).toEqual([]);
    write.reply(200, configMap(111, [other]));
  });

  it('stay if the locks have reached it, as with an etcd of their own', async () => {
    (await start()).event('ADDED', configMap(101, [lineOf(8_000, 9_000)]));
    await answerPresentVersion(8_000);
    const write = await server.next();
    expect([versionsIn(write), known()]).toEqual([[8_000], [8_000]]);
    write.reply(200, configMap(102, [lineOf(8_000)]));
  });

  it('are not compared with a version that was read before they came', async () => {
    const stream = await start();
    stream.event('ADDED', configMap(101, [lineOf(8_000)]));
    const list = await server.next();
    stream.event('MODIFIED', configMap(102, [lineOf(8_000, 8_001)]));
    await expect.poll(known, patience).toEqual([8_000, 8_001]);
    list.reply(200, { metadata: { resourceVersion: '8000' }, items: [] });
    time.advance(await time.asleep(1_000, 1_000));
    await answerPresentVersion(8_001);
    await time.asleep(1_000, 1_000);
    expect(known()).toEqual([8_000, 8_001]);
  });

  it('are still removed if the ConfigMap goes back to an older version during that write', async () => {
    (await start()).event('ADDED', configMap(101, [lineOf(9_000)]));
    await answerPresentVersion(110);
    (await server.next()).reply(409, failure(409, 'Conflict'));
    (await server.next()).reply(200, configMap(40, [lineOf(9_000)]));
    await answerPresentVersion(50);
    const write = await server.next();
    expect([objectAt(write.body, 'metadata')['resourceVersion'], textOf(write)]).toEqual(['40', '']);
    write.reply(200, configMap(51, []));
  });

  describe('are removed together with another queued change:', () => {
    /** Fails a write, and resolves to the versions in the next one. */
    async function versionsAfterFailure(failing: Asked): Promise<readonly unknown[]> {
      failing.reply(500, failure(500, 'InternalError'));
      time.advance(await time.asleep(250, 500));
      const write = await server.next();
      write.reply(200, configMap(120, []));
      return versionsIn(write);
    }

    it('a fact that was published later', async () => {
      (await start()).event('ADDED', configMap(101, [lineOf(7, 9_000)]));
      await answerPresentVersion(110);
      const failing = await server.next();
      shared.publish(lock, facts(111));
      expect(await versionsAfterFailure(failing)).toEqual([7, 111]);
    });

    it('a fact that was published earlier', async () => {
      const stream = await start();
      shared.publish(lock, facts(90));
      const failing = await server.next();
      stream.event('ADDED', configMap(101, [lineOf(7, 9_000)]));
      await answerPresentVersion(110);
      await time.asleep(1_000, 1_000);
      expect(await versionsAfterFailure(failing)).toEqual([7, 90]);
    });

    it('another removal', async () => {
      const stream = await start();
      stream.event('ADDED', configMap(101, [lineOf(7, 8_000)]));
      await answerPresentVersion(110);
      const failing = await server.next();
      stream.event('MODIFIED', configMap(102, [lineOf(7, 8_000, 9_000)]));
      await expect.poll(known, patience).toContain(9_000);
      time.advance(await time.asleep(1_000, 1_000));
      await answerPresentVersion(110);
      await time.asleep(1_000, 1_000);
      expect(await versionsAfterFailure(failing)).toEqual([7]);
    });
  });

  it('are all checked if another replica replaces the line during a check', async () => {
    const stream = await start();
    stream.event('ADDED', configMap(101, [lineOf(8_000)]));
    const list = await server.next();
    stream.event('MODIFIED', configMap(102, [lineOf(9_000)]));
    await expect.poll(known, patience).toEqual([8_000, 9_000]);
    list.reply(403, failure(403, 'Forbidden'));
    time.advance(await time.asleep(1, 2_000));
    await answerPresentVersion(110);
    (await server.next()).reply(200, configMap(111, []));
    expect(known()).toEqual([]);
  });

  it('are checked again after a failed read', async () => {
    (await start()).event('ADDED', configMap(101, [lineOf(9_000)]));
    (await server.next()).reply(403, failure(403, 'Forbidden'));
    time.advance(await time.asleep(1, 2_000));
    await answerPresentVersion(110);
    (await server.next()).reply(200, configMap(111, []));
    expect(known()).toEqual([]);
  });
});

describe('after etcd was restored from a backup', () => {
  it('an older ConfigMap is accepted and updated', async () => {
    const watch = await start([configMap(90, [encodeFactLine(lock, facts(80))])]);
    watch.event('ERROR', failure(410, 'Expired'));
    time.advance(await time.asleep(100, 10_000));
    const items = [configMap(40, [encodeFactLine(lock, facts(30))])];
    (await server.next()).reply(200, { metadata: { resourceVersion: '50' }, items });
    (await server.next()).stream();
    expect(received.lines).toEqual(['election 80', 'election 30']);
    shared.publish(lock, facts(51));
    const write = await server.next();
    expect(objectAt(write.body, 'metadata')['resourceVersion']).toBe('40');
    expect(textOf(write)).toContain('[30,"u","h"');
    write.reply(200, configMap(52, []));
  });

  it('the same holds if the revision was bumped, so that only the ConfigMap’s version has gone back', async () => {
    const watch = await start([configMap(90, [encodeFactLine(lock, facts(80))])]);
    watch.event('ERROR', failure(410, 'Expired'));
    time.advance(await time.asleep(100, 10_000));
    const items = [configMap(40, [encodeFactLine(lock, facts(30))])];
    (await server.next()).reply(200, { metadata: { resourceVersion: '9050' }, items });
    (await server.next()).stream();
    shared.publish(lock, facts(9_051));
    const write = await server.next();
    expect(objectAt(write.body, 'metadata')['resourceVersion']).toBe('40');
    expect(versionsIn(write)).toEqual([30, 9_051]);
    write.reply(200, configMap(9_052, []));
  });

  it.each([
    ['with a bumped revision', 9_051],
    ['without one', 51],
  ])('the next leader’s pod is shared even before the watch notices, %s', async (_, version) => {
    await start([configMap(90, [])]);
    shared.publish(lock, facts(version));
    (await server.next()).reply(409, failure(409, 'Conflict'));
    (await server.next()).reply(200, configMap(40, []));
    await answerPresentVersion(version);
    const write = await server.next();
    expect(versionsIn(write)).toEqual([version]);
    write.reply(200, configMap(version + 1, []));
  });

  it('queued facts are dropped even before the watch notices', async () => {
    await start([configMap(90, [])]);
    shared.publish(lock, facts(91));
    (await server.next()).reply(409, failure(409, 'Conflict'));
    (await server.next()).reply(200, configMap(40, []));
    await answerPresentVersion(50);
    shared.publish(lock, facts(51));
    time.advance(await time.asleep(1, 25));
    const write = await server.next();
    expect(objectAt(write.body, 'metadata')['resourceVersion']).toBe('40');
    expect(textOf(write)).toBe(`${encodeFactLine(lock, facts(51)) ?? ''}\n`);
    write.reply(200, configMap(52, []));
  });
});

describe('at shutdown', () => {
  it('queued facts are written without delay', async () => {
    await start();
    shared.publish(lock, facts(5));
    shared.publish(named('l0'), facts(5));
    const stopped = shared.stop();
    for (const version of [101, 102]) {
      const write = await server.next();
      write.reply(201, configMap(version, [], textAt(objectAt(write.body, 'metadata'), 'name')));
    }
    await stopped;
    shared.publish(lock, facts(6));
    expect(await metric('shared_facts_dropped_total{cause="stopped"}')).toBe(1);
  });

  it('an unresponsive API server is not waited for', async () => {
    await start();
    shared.publish(lock, facts(5));
    const stopped = shared.stop();
    await server.next();
    await time.asleep(1500, 1500);
    time.advance(1500);
    await stopped;
    expect(await metric('shared_facts_dropped_total{cause="stopped"}')).toBe(1);
  });
});
