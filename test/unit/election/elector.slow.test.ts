/** The elector's public behaviour. Titles that start with `Test` are named after client-go's tests. */
import { DatabaseSync } from 'node:sqlite';
import { setTimeout as delay } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { countUp, table } from '../../../docs/examples/database.ts';
import {
  Elector,
  NotLeading,
  type ElectionEvent,
  type ElectorOptions,
  type LiveTerm,
} from '../../../src/election/elector.ts';
import { electorOptionTypes } from '../../../src/election/options.ts';
import { read } from '../../project/style/tree.ts';
import { RecordingLogger } from '../../support/kube-client/recorder.ts';
import { ElectionClock, settle } from './support/election-clock.ts';
import { MemoryLock, type RequestOutcome } from '../../support/election/memory-lock.ts';
import { held } from './support/driver.ts';

let clock: ElectionClock;
let lock: MemoryLock;
let log: RecordingLogger;
let stop: AbortController;
/** The callback calls, in order. */
let calls: string[];
let errors: unknown[];
let terms: LiveTerm[];
const unhandled: unknown[] = [];
const onUnhandled = (error: unknown): void => void unhandled.push(error);

beforeEach(() => {
  clock = new ElectionClock();
  lock = new MemoryLock();
  log = new RecordingLogger();
  stop = new AbortController();
  calls = [];
  errors = [];
  terms = [];
  process.on('unhandledRejection', onUnhandled);
});

afterEach(async () => {
  stop.abort();
  await new Promise((resolve) => setImmediate(resolve));
  process.off('unhandledRejection', onUnhandled);
  expect(unhandled.splice(0)).toEqual([]);
});

function create(options: Partial<ElectorOptions> = {}): Elector {
  return new Elector({
    lock,
    onStartedLeading: (term) => {
      calls.push('started');
      terms.push(term);
    },
    onStoppedLeading: () => void calls.push('stopped'),
    onNewLeader: (identity) => void calls.push(`leader ${identity ?? 'nobody'}`),
    onError: (error) => void errors.push(error),
    log,
    clock,
    sleep: clock.sleep,
    random: () => 0,
    ...options,
  });
}

/** Starts an elector and waits until it leads. */
async function lead(options: Partial<ElectorOptions> = {}) {
  const elector = create(options);
  const ended = elector.run(stop.signal);
  await settle();
  return { elector, ended, term: terms[0]! };
}

describe('leading', () => {
  it('starts when the Lease is acquired, and calls the callbacks', async () => {
    const { elector, term } = await lead();
    expect(calls).toEqual(['leader baz', 'started']);
    expect(elector).toMatchObject({ isLeader: true, leader: 'baz', name: 'bar' });
    expect(term.fence).toBe(0);
    expect(term.remainingMs()).toBe(12_000);
    expect(term.signal.aborted).toBe(false);
    expect(lock.limits[0]?.timeoutMs).toBe(5_000);
  });

  it('is renewed each retry period', async () => {
    const { term } = await lead();
    await clock.pass(60_000, 1_000);
    expect(lock.operations.filter((each) => each === 'update')).toHaveLength(30);
    expect(term.remainingMs()).toBe(12_000);
    expect(lock.lease.record.renewTime).toBe('2026-03-01T12:01:00.000000Z');
  });

  it('continues after onStartedLeading returns', async () => {
    const { elector } = await lead({ onStartedLeading: () => 'done' });
    await clock.pass(20_000, 1_000);
    expect(elector.isLeader).toBe(true);
    expect(calls).toEqual(['leader baz']);
  });

  it('ends when the Lease is taken away: signal first, then the work, then the callback', async () => {
    const { elector, ended, term } = await lead({
      onStartedLeading: async (given) => {
        terms.push(given);
        await new Promise<void>((resolve) =>
          given.signal.addEventListener('abort', () => {
            calls.push('aborted');
            resolve();
          }),
        );
        await clock.sleep(1_000, new AbortController().signal);
        calls.push('work over');
      },
    });
    lock.lease.put(held('bing'));
    await clock.pass(2_000);
    expect(calls).toEqual(['leader baz', 'aborted', 'leader bing']);
    expect(term.signal.reason).toBeInstanceOf(NotLeading);
    expect(elector).toMatchObject({ isLeader: false, leader: 'bing' });
    await clock.pass(1_000);
    await expect(ended).resolves.toBe('lost');
    expect(calls.slice(3)).toEqual(['work over', 'stopped']);
    expect(lock.lease.record.holder).toBe('bing');
    expect(lock.isClosed).toBe(true);
  });

  it('ends in time when the API server is out of reach', async () => {
    const { ended, term } = await lead();
    lock.outcome = () => new Error('connection refused');
    await clock.pass(11_900);
    expect(term.signal.aborted).toBe(false);
    expect(term.remainingMs()).toBe(100);
    await clock.pass(100);
    expect(term.signal.aborted).toBe(true);
    await expect(ended).resolves.toBe('lost');
    expect(log.lines).toContain('warn lease request failed');
  });

  it('survives one request that hangs', async () => {
    const { term } = await lead();
    lock.outcome = (operation, count) => (operation === 'update' && count === 1 ? 'unsent' : 'done');
    await clock.pass(9_000);
    expect(lock.operations).toEqual(['get', 'create', 'update', 'get', 'update', 'update']);
    expect(term.signal.aborted).toBe(false);
  });

  it('survives a lost response', async () => {
    const { term } = await lead();
    lock.outcome = (operation, count) => (operation === 'update' && count === 1 ? 'lost' : 'done');
    await clock.pass(20_000);
    expect(term.signal.aborted).toBe(false);
    expect(lock.lease.record.transitions).toBe(0);
  });
});

describe('a stop', () => {
  it('ends the work before it releases the lease', async () => {
    const work = Promise.withResolvers<undefined>();
    const { elector, ended, term } = await lead({
      onStartedLeading: (given) => {
        terms.push(given);
        return work.promise;
      },
      onStoppedLeading: async () => {
        await clock.sleep(1_000, new AbortController().signal);
        calls.push(`stopped, held by ${lock.lease.record.holder}`);
      },
    });
    stop.abort();
    expect(term.signal.aborted).toBe(true);
    expect(elector.isLeader).toBe(false);
    await clock.pass(30_000, 1_000);
    // The lease is renewed until the work ends, so no other candidate can take it.
    expect(lock.lease.record).toMatchObject({ holder: 'baz', renewTime: '2026-03-01T12:00:30.000000Z' });
    work.resolve(undefined);
    await settle();
    await clock.pass(1_000);
    await expect(ended).resolves.toBe('stopped');
    expect(calls).toEqual(['leader baz', 'stopped, held by baz', 'leader nobody']);
    expect(lock.lease.record).toMatchObject({ holder: '', durationSeconds: 1 });
  });

  it('before the start sends no request, but calls onStoppedLeading', async () => {
    stop.abort();
    await expect(create().run(stop.signal)).resolves.toBe('stopped');
    expect(calls).toEqual(['stopped']);
    expect(lock.operations).toEqual([]);
  });

  it('of a standby leaves the Lease alone', async () => {
    lock.lease.put(held('bing'));
    const ended = create().run(stop.signal);
    await settle();
    stop.abort();
    await expect(ended).resolves.toBe('stopped');
    expect(calls).toEqual(['leader bing', 'stopped']);
    expect(lock.operations).toEqual(['get']);
  });

  it.each(['update', 'get'] as const)(
    'TestReleaseOnCancellation_Leases: release acquired lock on cancellation of %s',
    async (operation) => {
      const events: string[] = [];
      const { ended } = await lead({ recordEvent: ({ message }) => void events.push(message) });
      // Fail the fast path, so that the slow path sends the read that should hang.
      let isHung = false;
      lock.outcome = (each) => {
        if (isHung) return 'done';
        if (operation === 'get' && each === 'update') return new Error('not this way');
        isHung = each === operation;
        return isHung ? 'unsent' : 'done';
      };
      await clock.pass(2_000);
      expect(isHung).toBe(true);
      stop.abort();
      await expect(ended).resolves.toBe('stopped');
      expect(lock.operations.slice(-2)).toEqual(['get', 'update']);
      expect(lock.lease.record.holder).toBe('');
      expect(events).toEqual(['baz became leader', 'baz stopped leading']);
    },
  );

  it('does not wait for a release that hangs for longer than the renew deadline', async () => {
    const { ended } = await lead();
    lock.outcome = (operation) => (operation === 'update' ? 'unsent' : 'done');
    stop.abort();
    await clock.pass(10_000);
    await expect(ended).resolves.toBe('stopped');
    expect(lock.lease.record.holder).toBe('baz');
  });

  it('lets the lease expire if releaseOnStop is false', async () => {
    const { ended } = await lead({ releaseOnStop: false });
    stop.abort();
    await ended;
    expect(lock.operations).toEqual(['get', 'create']);
  });

  it('with a release lets the next candidate lead at once', async () => {
    const other = new MemoryLock('bing', lock.lease);
    const { ended } = await lead();
    const next = create({ lock: other });
    const stopNext = new AbortController();
    const nextEnded = next.run(stopNext.signal);
    await settle();
    stop.abort();
    await ended;
    await clock.pass(2_000);
    expect(next.isLeader).toBe(true);
    expect(terms.at(-1)?.fence).toBe(1);
    stopNext.abort();
    await nextEnded;
  });
});

describe('the fencing token', () =>
  it('protects a row of a database from an old leader, also after the Lease was deleted', async () => {
    const database = new DatabaseSync(':memory:');
    database.exec(table);
    const { ended, term: old } = await lead({ releaseOnStop: false });
    expect(countUp(database, 'orders', old)).toBe(true);
    stop.abort();
    await ended;
    lock.lease.put(null);
    stop = new AbortController();
    void create({ lock: new MemoryLock('bing', lock.lease) }).run(stop.signal);
    await settle();
    const [, next] = terms;
    expect(next?.fence).toBe(old.fence);
    expect(countUp(database, 'orders', next!)).toBe(true);
    expect(countUp(database, 'orders', old)).toBe(false);
    expect(countUp(database, 'orders', next!)).toBe(true);
    expect(database.prepare('SELECT value FROM counter').get()).toEqual({ value: 3 });
  }));

describe('the guard', () => {
  it('passes only if enough of the lease certainly remains', async () => {
    const { term } = await lead();
    lock.outcome = () => 'unsent';
    await clock.pass(2_000);
    term.guard();
    term.guard(10_000);
    expect(() => term.guard(10_001)).toThrow(NotLeading);
    await clock.pass(5_001, 5_001);
    expect(() => term.guard()).toThrow('not certain for long enough');
    term.guard(4_999);
    expect(() => term.guard(-1)).not.toThrow();
  });

  it('notices a stall before any timer has fired, and ends the term', async () => {
    const { term } = await lead();
    clock.stall(12_000);
    expect(term.remainingMs()).toBe(0);
    expect(() => term.guard(0)).toThrow('has ended');
    expect(term.signal.aborted).toBe(true);
  });

  it('rejects after a stop, although the lease is still held', async () => {
    const { term } = await lead({
      onStartedLeading: (given) => (terms.push(given), new Promise(() => undefined)),
    });
    stop.abort();
    expect(term.remainingMs()).toBe(0);
    expect(() => term.guard(0)).toThrow(
      expect.objectContaining({ name: 'NotLeading', isOver: true }) as Error,
    );
  });

  it('triggers a renewal if the wall clock was set back', async () => {
    const { term } = await lead();
    clock.stepWall(-3_600_000);
    expect(() => term.guard()).toThrow(
      expect.objectContaining({ name: 'NotLeading', isOver: false }) as Error,
    );
    await settle();
    term.guard();
    expect(lock.operations).toEqual(['get', 'create', 'update']);
    expect(term.signal.aborted).toBe(false);
  });

  it('counts from the sending of a renewal', async () => {
    const answer = Promise.withResolvers<RequestOutcome>();
    const { term } = await lead();
    lock.outcome = (operation) => (operation === 'update' ? answer.promise : 'done');
    await clock.pass(2_000);
    await clock.pass(4_000);
    answer.resolve('done');
    await settle();
    expect(term.remainingMs()).toBe(8_000);
  });
});

describe('the metrics and Events', () => {
  const seen: string[] = [];
  const metrics = {
    leaderOn: (name: string) => void seen.push(`${name} on`),
    leaderOff: (name: string) => void seen.push(`${name} off`),
    slowpathExercised: (name: string) => void seen.push(`${name} slow`),
  };
  beforeEach(() => void seen.splice(0));

  it('report leadership and use of the slow path', async () => {
    const { ended } = await lead({ metrics, name: 'election' });
    lock.outcome = (operation, count) => (operation === 'update' && count === 1 ? new Error('no') : 'done');
    await clock.pass(4_000);
    expect(seen).toEqual(['election off', 'election on', 'election slow']);
    stop.abort();
    await ended;
    expect(seen.slice(3)).toEqual(['election off']);
  });

  it('TestRecordEventSuccess', async () => {
    const events: ElectionEvent[] = [];
    const { ended } = await lead({ recordEvent: (event) => events.push(event) });
    stop.abort();
    await ended;
    expect(events.map(({ message }) => message)).toEqual(['baz became leader', 'baz stopped leading']);
    expect(events[0]).toEqual({
      type: 'Normal',
      reason: 'LeaderElection',
      message: 'baz became leader',
      regarding: {
        apiVersion: 'coordination.k8s.io/v1',
        kind: 'Lease',
        namespace: 'foo',
        name: 'bar',
        uid: 'lease-uid',
        resourceVersion: '1',
      },
    });
  });

  it('TestRecordEventNilRecorder', async () => {
    const { ended } = await lead();
    stop.abort();
    await expect(ended).resolves.toBe('stopped');
    expect(errors).toEqual([]);
  });
});

describe('an error', () => {
  const failing = (): never => {
    throw new Error('mine');
  };
  const rejecting = (): Promise<never> => Promise.reject(new Error('mine'));

  it.each([
    ['onStartedLeading', failing],
    ['onStartedLeading', rejecting],
    ['onNewLeader', failing],
    ['onNewLeader', rejecting],
  ])('in %s is reported, and leadership ends gracefully', async (name, callback) => {
    const { ended } = await lead({ [name]: callback });
    await expect(ended).resolves.toBe('failed');
    // onNewLeader is called twice: for this elector, and after the release.
    expect(errors).toEqual(Array.from({ length: name === 'onNewLeader' ? 2 : 1 }, () => new Error('mine')));
    expect(calls.at(-1)).toMatch(name === 'onNewLeader' ? 'stopped' : 'leader nobody');
    expect(lock.lease.record.holder).toBe('');
  });

  it('in onStoppedLeading is reported, and the lease is released', async () => {
    const { ended } = await lead({ onStoppedLeading: rejecting });
    stop.abort();
    await expect(ended).resolves.toBe('stopped');
    expect(errors).toEqual([new Error('mine')]);
    expect(lock.lease.record.holder).toBe('');
  });

  it('in metrics or Events is reported, and leadership continues', async () => {
    const metrics = { leaderOn: failing, leaderOff: failing, slowpathExercised: failing };
    const { elector, ended } = await lead({ metrics, recordEvent: rejecting });
    await clock.pass(10_000);
    expect(elector.isLeader).toBe(true);
    stop.abort();
    await expect(ended).resolves.toBe('stopped');
    expect(errors).toHaveLength(5);
  });

  it('in onError itself is ignored', async () => {
    const { ended } = await lead({ onStartedLeading: failing, onError: failing });
    await expect(ended).resolves.toBe('failed');
  });

  it('goes to the log without onError', async () => {
    const elector = new Elector({
      lock,
      onStartedLeading: failing,
      onStoppedLeading: () => undefined,
      log,
      clock,
      sleep: clock.sleep,
    });
    await expect(elector.run(stop.signal)).resolves.toBe('failed');
    expect(log.lines).toContain('error election callback failed');
  });

  it('becomes a process warning without a log, with the stack trace', async () => {
    // Node's own listener would print the stack trace.
    const printers = process.listeners('warning');
    onTestFinished(() => printers.forEach((each) => process.on('warning', each)));
    const warned = new Promise((resolve) => process.removeAllListeners('warning').once('warning', resolve));
    const callbacks = { onStartedLeading: failing, onStoppedLeading: () => undefined };
    const elector = new Elector({ lock, ...callbacks, clock, sleep: clock.sleep });
    await expect(elector.run(stop.signal)).resolves.toBe('failed');
    expect(await warned).toMatchObject({
      name: 'ElectionWarning',
      detail: expect.stringMatching(/Error: mine\n +at .*failing/) as unknown,
    });
  });

  it.each([
    ['the clock', (broken: () => boolean) => ({ clock: brokenClock(broken) })],
    ['the timer', (broken: () => boolean) => ({ sleep: brokenSleep(broken) })],
  ])('in %s ends everything, and is thrown', async (_, withBroken) => {
    let isBroken = false;
    const { ended, term } = await lead(withBroken(() => isBroken));
    const failure = expect(ended).rejects.toThrow('broken');
    isBroken = true;
    await clock.pass(4_000);
    await failure;
    expect(term.signal.aborted).toBe(true);
    expect(calls.at(-1)).toBe('stopped');
  });

  function brokenClock(isBroken: () => boolean): ElectorOptions['clock'] & object {
    const monotonicMs = (): ReturnType<typeof clock.monotonicMs> => {
      if (isBroken()) throw new Error('broken');
      return clock.monotonicMs();
    };
    return { monotonicMs, wallMs: () => clock.wallMs() };
  }

  function brokenSleep(isBroken: () => boolean): ElectorOptions['sleep'] & object {
    return (ms, signal) => (isBroken() ? Promise.reject(new Error('broken')) : clock.sleep(ms, signal));
  }
});

describe('an elector', () => {
  it('runs once', async () => {
    const { elector, ended } = await lead();
    await expect(elector.run(stop.signal)).rejects.toMatchObject({ code: 'UsageInvalid' });
    stop.abort();
    await ended;
    await expect(elector.run(stop.signal)).rejects.toThrow('runs once');
  });

  it('waits for callbacks before it resolves', async () => {
    let isCalled = false;
    const { ended } = await lead({
      onNewLeader: async (identity) => {
        if (identity !== null) return;
        await clock.sleep(500, new AbortController().signal);
        isCalled = true;
      },
    });
    stop.abort();
    await settle();
    await clock.advance(500);
    await ended;
    expect(isCalled).toBe(true);
  });

  it('calls onNewLeader only when the leader changes', async () => {
    lock.lease.put(held('bing', 4));
    const ended = create().run(stop.signal);
    await settle();
    await clock.pass(2_000);
    lock.lease.put(held('', 1, 1));
    lock.outcome = (operation) => (operation === 'update' ? new Error('no') : 'done');
    await clock.pass(4_000);
    lock.lease.put(held('bong', 4, 2));
    await clock.pass(2_000);
    stop.abort();
    await ended;
    expect(calls).toEqual(['leader bing', 'leader nobody', 'leader bong', 'stopped']);
  });
});

describe('whenCertain', () => {
  it('pauses the work during a short fault, and lets it go on in the same term', async () => {
    const leftAtWrites: number[] = [];
    const { elector } = await lead({
      onStartedLeading: async (term) => {
        for (;;) {
          await term.whenCertain();
          leftAtWrites.push(term.remainingMs());
          await clock.sleep(1_000, term.signal);
        }
      },
    });
    lock.outcome = () => new Error('unavailable');
    await clock.pass(9_500);
    lock.outcome = () => 'done';
    await clock.pass(500);
    expect(leftAtWrites.map((ms) => ms / 1000)).toEqual([12, 11, 10, 9, 8, 7, 6, 5, 12]);
    expect([elector.isLeader, errors]).toEqual([true, []]);
  });

  it.each<[string, () => unknown]>([
    ['expires', () => clock.pass(4_000)],
    ['is stopped', () => stop.abort()],
  ])('rejects when the term %s, and ever after', async (_, end) => {
    const { term } = await lead();
    lock.outcome = () => 'unsent';
    await clock.pass(8_000);
    const waiting = term.whenCertain().catch((error: unknown) => error);
    await end();
    expect(await waiting).toMatchObject({ name: 'NotLeading', isOver: true });
    await expect(term.whenCertain()).rejects.toMatchObject({ isOver: true });
  });

  it('rejects after a stall, before any timer has fired', async () => {
    const { term } = await lead();
    clock.stall(12_000);
    await expect(term.whenCertain()).rejects.toMatchObject({ isOver: true });
  });

  it('renews once for several waiters after the wall clock was set back', async () => {
    const { term } = await lead();
    const answer = Promise.withResolvers<RequestOutcome>();
    lock.outcome = () => answer.promise;
    clock.stepWall(-60_000);
    const waiting = Promise.all([term.whenCertain(), term.whenCertain()]);
    // This never returns if the waiters keep waking each other.
    await new Promise((resolve) => setImmediate(resolve));
    answer.resolve('done');
    await waiting;
    expect(lock.operations).toEqual(['get', 'create', 'update']);
  });

  it.each([12_000, NaN])('refuses to wait for %d ms, which no renewal can give', async (needMs) => {
    const { term } = await lead();
    await expect(term.whenCertain(needMs)).rejects.toThrow('less than 12000 ms');
  });

  it('resolves under a lease that is shorter than a request may take', async () => {
    const { term } = await lead({ leaseDurationMs: 1_000, renewDeadlineMs: 600, retryPeriodMs: 100 });
    await expect(term.whenCertain()).resolves.toBeUndefined();
  });
});

describe('work that throws at the end of its term', () => {
  const throwing = (errorOf: (term: LiveTerm) => unknown) => async (term: LiveTerm) => {
    await clock.sleep(60_000, term.signal);
    throw errorOf(term);
  };

  it.each<[string, ElectorOptions['onStartedLeading'], number]>([
    ['an aborted timer', ({ signal }) => delay(60_000, null, { signal }), 0],
    ['the reason of its signal', throwing(({ signal }) => signal.reason), 0],
    ['an error with that cause', throwing(({ signal }) => new Error('no', { cause: signal.reason })), 0],
    ['the error of guard', throwing((term) => term.guard()), 0],
    ['another error', throwing(() => new Error('the disk is full')), 1],
  ])('is reported only for a real error: %s', async (_, onStartedLeading, count) => {
    const { ended } = await lead({ onStartedLeading });
    stop.abort();
    expect([await ended, errors.length, lock.lease.record.holder]).toEqual(['stopped', count, '']);
  });

  it('has failed if another signal aborts it during the term', async () => {
    const { ended } = await lead({ onStartedLeading: () => AbortSignal.abort().throwIfAborted() });
    expect([await ended, errors.length]).toEqual(['failed', 1]);
  });
});

describe('the names of options', () => {
  it('an unknown one gets a warning with the nearest name', () => {
    const warnings: object[] = [];
    const warn = (fields: object): void => void warnings.push(fields);
    const options = { leaseDuration: 60_000, log: { info: warn, warn, error: warn } };
    create(options);
    expect(warnings).toMatchObject([{ option: 'leaseDuration', didYouMean: 'leaseDurationMs' }]);
  });

  it('are all in the README', () => {
    const table = read('packages/election/README.md').split('## Options of')[1] ?? '';
    expect(Object.keys(electorOptionTypes).filter((name) => !table.includes(`\`${name}`))).toEqual([]);
  });
});
