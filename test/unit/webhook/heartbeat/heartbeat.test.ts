import { setImmediate as settle } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';

import { HeartbeatRenewer } from '../../../../src/webhook/heartbeat/heartbeat.ts';
import { objectAt, textAt, type JsonObject } from '../../../../src/general/json.ts';
import { failure } from '../../../support/kube-client/fake-api-server.ts';
import { memoryClient, type MemoryRequest } from '../../../support/kube-client/memory-client.ts';
import { configure, context, logger, metric, nowMs, time, renewFixture } from '../fixture.ts';
import {
  clockSkewAnnotationKey,
  readServerReport,
  type ApiServerReport,
} from '../../../../src/webhook/heartbeat/server-report.ts';
import { formatMicroTime } from '../../../../src/core/locks/recorded-time.ts';
import { patience } from '../../../support/patience.ts';

beforeEach(renewFixture);

const bootMs = Date.parse('2026-03-01T12:00:00Z');
const collection = '/apis/coordination.k8s.io/v1/namespaces/own/leases';
const path = `${collection}/lockwarden-guard`;
const polling = { ...patience, interval: 5 };

/** An API server with one Lease. */
class LeaseStore {
  lease: JsonObject | null = null;
  /** Specs that were written, in order. */
  readonly written: JsonObject[] = [];
  reads = 0;
  /** Returns true if it has handled the request. */
  intercept: (asked: MemoryRequest) => boolean = () => false;
  #version = 10;
  readonly #streams: ReturnType<MemoryRequest['stream']>[] = [];

  readonly client = memoryClient((asked) => this.#answer(asked));

  put(spec: JsonObject | null, annotations: JsonObject = {}): void {
    this.#version += 1;
    const gone = this.lease;
    this.lease = spec === null ? null : { metadata: { ...this.#metadata(), annotations }, spec };
    const type = spec === null ? 'DELETED' : gone === null ? 'ADDED' : 'MODIFIED';
    const object = this.lease ?? { ...gone, metadata: this.#metadata() };
    for (const stream of this.#streams) stream.event(type, object);
  }

  get spec(): JsonObject {
    return objectAt(this.lease, 'spec');
  }

  #metadata(): JsonObject {
    const resourceVersion = String(this.#version);
    return { name: 'lockwarden-guard', namespace: 'own', uid: 'u', resourceVersion };
  }

  #answer(asked: MemoryRequest): void {
    if (this.intercept(asked)) return;
    const { method, url, body } = asked;
    if (url.searchParams.has('watch')) this.#streams.push(asked.stream());
    else if (url.pathname === collection && method === 'GET') {
      const items = this.lease === null ? [] : [this.lease];
      asked.reply(200, { metadata: { resourceVersion: String(this.#version) }, items });
    } else if (url.pathname === path && method === 'GET') {
      this.reads += 1;
      if (this.lease === null) asked.reply(404, failure(404, 'NotFound'));
      else asked.reply(200, this.lease);
    } else this.#write(asked, objectAt(body, 'spec'));
  }

  #write(asked: MemoryRequest, spec: JsonObject): void {
    const { method, body } = asked;
    const version = textAt(objectAt(body, 'metadata'), 'resourceVersion');
    const stored = textAt(objectAt(this.lease, 'metadata'), 'resourceVersion');
    if (method === 'POST' && this.lease !== null) asked.reply(409, failure(409, 'AlreadyExists'));
    else if (method === 'PUT' && this.lease === null) asked.reply(404, failure(404, 'NotFound'));
    else if (method === 'PUT' && version !== stored) asked.reply(409, failure(409, 'Conflict'));
    else {
      this.written.push(spec);
      this.put(spec, objectAt(body, 'metadata', 'annotations'));
      asked.reply(method === 'POST' ? 201 : 200, this.lease);
    }
  }
}

let store: LeaseStore;

beforeEach(() => {
  store = new LeaseStore();
});

function start(replicaName: string): HeartbeatRenewer {
  const heartbeat = new HeartbeatRenewer({ ...configure({ replicaName }), client: store.client });
  started.push(heartbeat);
  heartbeat.start();
  return heartbeat;
}

const started: HeartbeatRenewer[] = [];
afterEach(() => Promise.all(started.splice(0).map((heartbeat) => heartbeat.stop())));

function prove(heartbeat: HeartbeatRenewer): void {
  heartbeat.proven({ serverAt: Math.floor(nowMs() / 1000) * 1000, sentAt: time.monotonicMs() });
}

const renewals = () => metric('guard_lease_renewals_total');
const failures = () => metric('guard_lease_failures_total');
const heldBy = (holderIdentity: string, renewedMs = nowMs()): JsonObject => ({
  holderIdentity,
  leaseDurationSeconds: 10,
  acquireTime: formatMicroTime(renewedMs),
  renewTime: formatMicroTime(renewedMs),
  leaseTransitions: 0,
});

const until = (holds: () => void): Promise<void> => vi.waitFor(holds, polling);
const untilHeldBy = (holder: string): Promise<void> =>
  until(() =>
    expect(store.spec).toMatchObject({ holderIdentity: holder, renewTime: formatMicroTime(nowMs()) }),
  );

const unhurried = new AbortController().signal;

describe('the heartbeat', () => {
  test('is created without a holder, and renewed only by a proof', async () => {
    const heartbeat = start('a');
    await until(() =>
      expect(store.spec).toEqual({ holderIdentity: '', leaseDurationSeconds: 10, leaseTransitions: 0 }),
    );
    for (let seconds = 0; seconds < 20; seconds += 1) {
      time.advance(1_000);
      await settle();
    }
    expect(store.written).toHaveLength(1);
    time.advance(420);
    prove(heartbeat);
    await until(() =>
      expect(store.spec).toMatchObject({
        holderIdentity: 'a',
        leaseDurationSeconds: 10,
        renewTime: '2026-03-01T12:00:20.420000Z',
        acquireTime: '2026-03-01T12:00:20.420000Z',
      }),
    );
    await until(() => expect(logger.lines).toEqual(['info switch asleep']));
    expect(await renewals()).toBe(1);
  });

  test('gets the frozen views that the leader finds, with one write for each change', async () => {
    store.put(heldBy('b'));
    const heartbeat = start('a');
    await settle();
    for (const [found, noted, writes] of [
      [['then', null], ['then', null], 1],
      [['then', null], ['then', null], 1],
      [null, ['then', null], 1],
      [[], [], 2],
    ] as const) {
      heartbeat.foundFrozen(found);
      await settle();
      expect([heartbeat.frozenViews, store.written.length]).toEqual([noted, writes]);
    }
    expect(store.spec).toMatchObject(heldBy('b'));
  });

  test('is released while calls fail on and off, and renewed once they have worked for a while', async () => {
    const heartbeat = start('a');
    const probe = async (results: string): Promise<unknown[]> => {
      for (const result of results) {
        time.advance(1_000);
        if (result === 'x') heartbeat.failed(time.monotonicMs());
        else prove(heartbeat);
        await settle();
      }
      return [store.spec['holderIdentity'], heartbeat.isIntermittent, heartbeat.isInDoubt];
    };
    // Failures right after the start do not count.
    expect(await probe('xxxxxx.')).toEqual(['a', false, false]);
    expect(await probe('x.')).toEqual(['a', false, true]);
    expect(await probe('xx.x.')).toEqual(['', true, true]);
    expect(await probe('.'.repeat(25))).toEqual(['a', false, false]);
  });

  test('keeps its annotations when a stopping replica releases it', async () => {
    const annotations = { 'lockwarden.dev/awake-until': new Date(nowMs() + 6_000).toISOString() };
    store.put(heldBy('b'), annotations);
    const heartbeat = start('a');
    await settle();
    await heartbeat.stop();
    await heartbeat.release(unhurried);
    expect(store.lease).toMatchObject({ metadata: { annotations }, spec: { holderIdentity: '' } });
  });

  test('gets the time of the proof if the clock estimate contradicts it', async () => {
    const heartbeat = start('a');
    heartbeat.proven({ serverAt: nowMs() - 60_000, sentAt: time.monotonicMs() });
    await until(() => expect(store.spec['renewTime']).toBe(formatMicroTime(nowMs() - 60_000)));
  });

  test('is written every three seconds by the same one of three replicas', async () => {
    const replicas = ['a', 'b', 'c'].map(start);
    await until(() => expect(store.lease).not.toBeNull());
    const before = store.written.length;
    for (let round = 0; round < 10; round += 1) {
      for (const replica of replicas) {
        prove(replica);
        await settle();
        time.advance(1_000);
      }
    }
    const written = store.written.slice(before).filter(({ holderIdentity }) => holderIdentity !== '');
    expect(written).toHaveLength(10);
    expect(new Set(written.map(({ holderIdentity }) => holderIdentity))).toEqual(new Set(['a']));
    const times = written.map(({ renewTime }) => String(renewTime));
    expect(times).toEqual([...times].sort());
    // The watch saves the other replicas their reads.
    expect(store.reads).toBeLessThan(20);
  });

  test('passes to another replica well before it expires', async () => {
    const a = start('a');
    const b = start('b');
    prove(a);
    await untilHeldBy('a');
    for (const afterMs of [1_000, 3_000]) {
      time.advance(afterMs);
      prove(b);
      await settle();
    }
    expect(store.spec).toMatchObject({ holderIdentity: 'b', renewTime: formatMicroTime(bootMs + 4_000) });
    expect(logger.lines).not.toContain('warn switch stood watch');
  });

  test('is left to a replica that renews it between read and write', async () => {
    const heartbeat = start('a');
    store.put(heldBy('b', nowMs() - 5_000));
    let raced = false;
    store.intercept = ({ method }) => {
      if (method === 'PUT' && !raced) {
        raced = true;
        store.put(heldBy('b'));
      }
      return false;
    };
    prove(heartbeat);
    await until(() => expect(raced).toBe(true));
    await settle();
    expect(store.spec).toEqual(heldBy('b'));
    expect([await failures(), logger.lines.filter((line) => line.startsWith('warn'))]).toEqual([0, []]);
  });

  test('is recreated at once after a deletion', async () => {
    const heartbeat = start('a');
    prove(heartbeat);
    await untilHeldBy('a');
    const { spec } = store;
    // Waits for the watch event.
    await settle();
    store.put(null);
    await until(() => expect(store.spec).toEqual(spec));
    expect(await renewals()).toBe(1);
    await until(() => expect(logger.lines.at(-1)).toBe('info guard lease made anew'));
  });
});

describe('if the API server', () => {
  test('rejects, that is logged once and retried with each proof', async () => {
    const heartbeat = start('a');
    const forbidWrites = (asked: MemoryRequest): boolean => {
      if (asked.method === 'GET') return false;
      asked.reply(403, failure(403, 'Forbidden', 'no'));
      return true;
    };
    store.intercept = forbidWrites;
    for (let round = 1; round <= 3; round += 1) {
      prove(heartbeat);
      await expect.poll(failures, polling).toBeGreaterThanOrEqual(round);
      time.advance(3_000);
    }
    store.intercept = () => false;
    prove(heartbeat);
    await untilHeldBy('a');
    const warnings = () => logger.lines.filter((line) => line.startsWith('warn'));
    expect(warnings()).toEqual(['warn guard lease not kept']);

    // The next outage is logged again.
    await time.asleep(1, 3_000);
    store.intercept = forbidWrites;
    await until(() => {
      time.advance(3_000);
      prove(heartbeat);
      expect(warnings()).toHaveLength(2);
    });
  });

  test('hangs, only the latest proof is kept', async () => {
    const heartbeat = start('a');
    await until(() => expect(store.lease).not.toBeNull());
    let hung = 0;
    store.intercept = ({ method }) => {
      if (method !== 'GET') hung += 1;
      return method !== 'GET';
    };
    for (let proofs = 0; proofs < 5; proofs += 1) {
      prove(heartbeat);
      await settle();
      time.advance(3_000);
    }
    expect(hung).toBe(1);
    store.intercept = () => false;
    prove(heartbeat);
    store.client.timeOut();
    await untilHeldBy('a');
    await expect.poll(renewals, polling).toBe(1);
    expect(await failures()).toBe(1);
  });

  test('hangs, the shutdown does not wait', async () => {
    const heartbeat = start('a');
    prove(heartbeat);
    await expect.poll(renewals, polling).toBe(1);
    store.intercept = () => true;
    await heartbeat.stop();
    const hurry = new AbortController();
    const releasing = heartbeat.release(hurry.signal).then(() => 'ended');
    await settle();
    hurry.abort();
    expect(await Promise.race([releasing, settle('waiting')])).toBe('ended');
    expect(logger.lines.at(-1)).toBe('warn guard lease not emptied');
  });
});

describe('at shutdown', () => {
  test('the last replica releases the Lease, whoever holds it', async () => {
    const heartbeat = start('a');
    store.put(heldBy('b'));
    await settle();
    time.advance(1_500);
    await heartbeat.stop();
    await heartbeat.release(unhurried);
    expect(store.spec).toEqual({
      ...heldBy('b', bootMs),
      holderIdentity: '',
      renewTime: '2026-03-01T12:00:01.500000Z',
    });
    expect(logger.lines.at(-1)).toBe('info switch awake');
  });

  test('a Lease that never existed is not created', async () => {
    store.intercept = (asked) => {
      if (asked.method !== 'POST') return false;
      asked.reply(404, failure(404, 'NotFound', 'no such namespace'));
      return true;
    };
    const heartbeat = start('a');
    await expect.poll(failures, polling).toBe(1);
    await heartbeat.stop();
    store.intercept = () => false;
    await heartbeat.release(unhurried);
    expect(store.lease).toBeNull();
    expect(logger.lines).toEqual(['warn guard lease not kept']);
  });

  test('other replicas only stop writing', async () => {
    const heartbeat = start('a');
    prove(heartbeat);
    await untilHeldBy('a');
    const writes = store.written.length;
    await heartbeat.stop();
    time.advance(3_000);
    prove(heartbeat);
    store.put(null);
    await settle();
    expect(store.written).toHaveLength(writes);
  });
});

describe('the first renewal after', () => {
  test('an expiry logs the outage as a warning', async () => {
    store.put(heldBy('b'));
    time.advance(40_000);
    const a = start('a');
    const b = start('b');
    prove(a);
    prove(b);
    await until(() => expect(logger.lines).toEqual(['warn switch stood watch']));
    await settle();
    time.advance(3_000);
    prove(a);
    prove(b);
    await settle();
    expect(logger.fields).toEqual([{ since: new Date(bootMs + 10_000).toISOString(), seconds: 30 }]);
  });

  test('a release logs the outage as information', async () => {
    store.put({ ...heldBy('b'), holderIdentity: '' });
    time.advance(4_000);
    prove(start('a'));
    await until(() => expect(logger.lines).toEqual(['info switch stood watch']));
    expect(logger.fields).toEqual([{ since: new Date(bootMs).toISOString(), seconds: 4 }]);
  });
});

describe('findings about API servers', () => {
  const well: ApiServerReport = {
    count: 2,
    proven: 2,
    uncalled: [],
    clockSkewMs: null,
    isViewStale: false,
  };
  const cut: ApiServerReport = { ...well, proven: 1, uncalled: [{ name: 'b', cause: 'timeout' }] };

  async function beat(
    heartbeat: HeartbeatRenewer,
    report: ApiServerReport | null,
    afterMs = 3_000,
  ): Promise<void> {
    time.advance(afterMs);
    heartbeat.setOwnReport(report);
    prove(heartbeat);
    await settle();
  }
  const untilReleased = (): Promise<void> => until(() => expect(store.spec['holderIdentity']).toBe(''));

  test('release the Lease while a server does not call, also for a replica that has not met it', async () => {
    const a = start('a');
    const b = start('b');
    await beat(a, well);
    await untilHeldBy('a');
    await beat(b, cut, 1_000);
    await untilReleased();
    const writes = store.written.length;
    for (let round = 0; round < 10; round += 1) {
      await beat(a, well);
      await until(() =>
        expect(nowMs() - (readServerReport(store.lease, nowMs())?.atMs ?? 0)).toBeLessThan(5_000),
      );
    }
    expect(store.written.slice(writes).map((spec) => spec['holderIdentity'])).toEqual(Array(5).fill(''));
    await beat(b, well);
    await until(() => expect(store.spec['holderIdentity']).not.toBe(''));
  });

  test('of a replica that has ended count for twenty seconds', async () => {
    const a = start('a');
    const b = start('b');
    await beat(b, cut);
    await until(() => expect(a.report).toMatchObject(cut));
    await b.stop();
    await beat(a, well, 20_000);
    expect(store.spec['holderIdentity']).toBe('');
    await beat(a, well, 1_000);
    await untilHeldBy('a');
  });

  test('do not keep the stand-in awake once lockwarden is turned off', async () => {
    const heartbeat = start('a');
    await beat(heartbeat, cut);
    await until(() => expect(heartbeat.report).toMatchObject(cut));
    context.controls.isTurnedOff = true;
    await beat(heartbeat, null);
    await untilHeldBy('a');
  });

  test('note the difference between clocks until they agree, also while nothing is proven', async () => {
    const heartbeat = start('a');
    const noted = (): string => textAt(store.lease, 'metadata', 'annotations', clockSkewAnnotationKey);
    await beat(heartbeat, { ...well, clockSkewMs: { min: 19_100, max: 20_200 } });
    await until(() => expect(noted()).toBe('21s'));
    await beat(heartbeat, null, 60_000);
    await untilHeldBy('a');
    expect(noted()).toBe('21s');
    await beat(heartbeat, well);
    await until(() => expect(noted()).toBe(''));
  });
});
