/** The health check of an election. */
import { afterEach, describe, expect, it } from 'vitest';
import { Elector, ElectionHealth, type ElectorOptions } from '../../../src/election/elector.ts';
import { RecordingLogger } from '../../support/kube-client/recorder.ts';
import { ElectionClock, settle } from './support/election-clock.ts';
import { MemoryLock } from '../../support/election/memory-lock.ts';
import { held } from './support/driver.ts';

const clock = new ElectionClock();
let lock = new MemoryLock();
let end = new AbortController();

function start(options: Partial<ElectorOptions> = {}): { health: ElectionHealth; ended: Promise<unknown> } {
  const elector = new Elector({
    lock,
    leaseDurationMs: 60_000,
    name: 'foo',
    onStartedLeading: () => undefined,
    onStoppedLeading: () => undefined,
    log: new RecordingLogger(),
    clock,
    sleep: clock.sleep,
    random: () => 0,
    ...options,
  });
  const health = new ElectionHealth(20_000);
  health.watch(elector);
  return { health, ended: elector.run(end.signal) };
}

afterEach(() => {
  end.abort();
  end = new AbortController();
  lock = new MemoryLock();
});

describe('TestLeaderElectionHealthChecker', () => {
  it('call check before leader elector initialized', () => {
    expect(new ElectionHealth(20_000).check()).toBeNull();
    expect(new ElectionHealth(20_000).name).toBe('leaderElection');
  });

  it('call check when the lease is far expired', async () => {
    const { health } = start({ onStartedLeading: () => new Promise(() => undefined) });
    await settle();
    lock.outcome = () => 'unsent';
    await clock.pass(80_000, 1_000);
    expect(health.check()).toBeNull();
    await clock.advance(1_001);
    expect(health.check()?.message).toMatch(
      /^the lease of the election `foo` could not be renewed for 81001 ms$/,
    );
  });

  it('call check when the lease is far expired but held by another server', async () => {
    lock.lease.put(held('otherServer', 60));
    const { health } = start();
    await settle();
    lock.outcome = () => 'unsent';
    await clock.pass(200_000, 1_000);
    expect(health.check()).toBeNull();
  });

  it('call check when the lease is not expired', async () => {
    const { health } = start();
    await settle();
    expect(health.check()).toBeNull();
  });

  it('call check when the lease is expired but inside the timeout', async () => {
    const { health } = start({ onStartedLeading: () => new Promise(() => undefined) });
    await settle();
    lock.outcome = () => 'unsent';
    await clock.pass(61_000, 1_000);
    expect(health.check()).toBeNull();
  });
});

it('TestCheckMethodRace: a leader stays healthy during concurrent renewals', async () => {
  const { health } = start({ leaseDurationMs: 2_000, renewDeadlineMs: 1_000, retryPeriodMs: 5 });
  await settle();
  for (let ms = 0; ms < 2_000; ms += 10) {
    await clock.advance(10);
    expect(health.check()).toBeNull();
  }
  expect(lock.operations.length).toBeGreaterThan(150);
});

it('is healthy after the lease is released', async () => {
  const { health, ended } = start();
  await settle();
  end.abort();
  await ended;
  await clock.advance(200_000);
  expect(health.check()).toBeNull();
});

describe('a leader that is replaced', () => {
  const stuck = (): Promise<never> => new Promise(() => undefined);

  it.each(['rival', ''])('by `%s` is unhealthy after one lease if its work goes on', async (holder) => {
    const { health } = start({ onStartedLeading: stuck });
    await settle();
    lock.lease.put(held(holder, 60));
    await clock.pass(59_000, 1_000);
    expect(health.check()).toBeNull();
    await clock.advance(1_000);
    expect(health.check()?.message).toContain('was replaced, but its work has not stopped');
  });

  it('is unhealthy once its work has stopped, until another elector is watched', async () => {
    const { health } = start({ onStartedLeading: ({ signal }) => clock.sleep(600_000, signal) });
    await settle();
    lock.lease.put(held('rival', 60));
    await clock.pass(3_000, 1_000);
    expect(health.check()?.message).toContain('has ended (lost)');
    health.watch(new Elector({ lock, onStartedLeading: stuck, onStoppedLeading: stuck }));
    expect(health.check()).toBeNull();
  });
});

describe('an elector that ends without being stopped', () => {
  const fail = (): never => {
    throw new Error('broken');
  };

  it('is unhealthy after an outage', async () => {
    const { health, ended } = start();
    await settle();
    lock.outcome = () => 'unsent';
    await clock.pass(30_000, 1_000);
    expect(await ended).toBe('lost');
    expect(health.check()?.message).toBe(
      'the elector of `foo` has ended (lost), and no longer stands for election',
    );
  });

  it.each<[string, Partial<ElectorOptions>]>([
    ['its work', { onStartedLeading: fail }],
    ['its source of jitter', { random: fail }],
    ['its log', { log: { info: fail, warn: fail, error: fail } }],
  ])('is unhealthy if %s throws', async (_, options) => {
    const { health, ended } = start(options);
    await ended.catch(() => null);
    expect(health.check()?.message).toContain('has ended (failed)');
  });

  it('is unhealthy after the lease and the tolerance if a callback hangs', async () => {
    const { health } = start({
      onStartedLeading: fail,
      onStoppedLeading: () => new Promise(() => undefined),
    });
    await settle();
    await clock.pass(80_000, 1_000);
    expect(health.check()).toBeNull();
    await clock.advance(1_000);
    expect(health.check()?.message).toContain('has ended (failed)');
  });
});

it('a candidate that finds its own identity in a Lease that it cannot write is healthy', async () => {
  lock.lease.put(held(lock.identity, 60));
  lock.outcome = (operation) => (operation === 'get' ? 'done' : new Error('etcd is full'));
  const { health } = start();
  await clock.pass(200_000, 1_000);
  expect(health.check()).toBeNull();
});
