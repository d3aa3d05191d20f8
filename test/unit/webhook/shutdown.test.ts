import { setTimeout as sleep } from 'node:timers/promises';
import { beforeEach, expect, test, vi } from 'vitest';
import { timerSleep, untilAborted } from '../../../src/runtime/ports.ts';
import type { RawServeFlags } from '../../../src/webhook/replica/config.ts';
import { ReplicaComponents, type ReplicaComponent } from '../../../src/webhook/replica/components.ts';
import { shutdownDeadline, leaveService, type ShutdownOptions } from '../../../src/webhook/shutdown.ts';
import { configure, logger, standalone, renewFixture } from './fixture.ts';
import { removeStandIn } from '../../../src/features/stand-in/replica/plug-in.ts';

beforeEach(renewFixture);

const hang = (): Promise<never> => new Promise(() => undefined);

/** Shuts down components that record their calls. */
function run(
  options: Partial<RawServeFlags>,
  overrides: Partial<ShutdownOptions & { canary: ReplicaComponent }> = {},
) {
  const calls: string[] = [];
  const step = (name: string) => () => Promise.resolve(void calls.push(name));
  const hurry = new AbortController();
  const parts: ShutdownOptions = {
    ...configure(options),
    sleep: timerSleep,
    heartbeat: { stop: step('heartbeat'), release: step('release') },
    roster: { leave: () => step('leave')().then(() => true) },
    leadership: { resign: step('resign') },
    webhookWriter: { remove: step('unregister') },
    removals: [step('switch')],
    webhook: { drain: step('drain') },
    ...overrides,
  };
  const components = new ReplicaComponents();
  components.add('reporting', { stop: step('reporter') });
  components.add('checks', overrides.canary ?? { stop: step('canary') });
  components.add('background', { stop: step('rest') });
  components.add('service', { stop: (signal) => leaveService(parts, signal) });
  return {
    hurry,
    calls,
    done: components.stop(hurry.signal, shutdownDeadline(parts, hurry.signal), logger),
  };
}

test.each([
  [
    'a standalone process',
    standalone,
    {},
    'heartbeat leave release resign unregister switch drain reporter rest',
  ],
  [
    'one without a heartbeat',
    standalone,
    { heartbeat: null },
    'resign unregister switch drain reporter rest',
  ],
  [
    'one whose tasks still write',
    standalone,
    { leadership: { resign: hang } },
    'heartbeat leave release unregister switch drain',
  ],
  ['the last replica', {}, {}, 'heartbeat drain resign leave release reporter rest'],
  ['a replica without a stand-in', {}, { heartbeat: null }, 'drain resign leave reporter rest'],
  ['a replica that still answers', {}, { webhook: { drain: hang } }, 'heartbeat resign leave release'],
])('the order of steps of %s', async (_, options, overrides, expected) => {
  const { calls } = run(options, overrides);
  await sleep(20);
  expect(calls.join(' ')).toBe(`canary ${expected}`);
});

test('a standalone process continues after a roster timeout and a failed removal', async () => {
  const { calls, done } = run(standalone, {
    roster: { leave: (signal) => untilAborted(signal).then(() => false) },
    webhookWriter: { remove: () => Promise.reject(new Error('forbidden')) },
  });
  await done;
  expect(calls.join(' ')).toBe('canary heartbeat resign switch drain reporter rest');
  expect(logger.lines).toEqual(['error webhook configuration not removed']);
});

test('the heartbeat is left to expire if the roster does not answer', async () => {
  const { calls, done } = run({}, { roster: { leave: (signal) => untilAborted(signal).then(() => false) } });
  await done;
  expect(calls.join(' ')).toBe('canary heartbeat drain resign reporter rest');
});

test.each([
  [standalone, 100, 100],
  [standalone, 60_000, 200],
  [{}, 100, 100],
  [{ ...standalone, leaderElect: true }, 60_000, 5_000],
  [{}, 60_000, 15_000],
])('with %j and a grace period of %i ms, the drain settles for %i ms', async (options, graceMs, settleMs) => {
  const drain = vi.fn();
  await run({ ...options, shutdownGracePeriod: `${graceMs}ms` }, { webhook: { drain } }).done;
  expect(drain.mock.calls).toEqual([[{ settleMs, graceMs }]]);
});

test('a replica gives up after the grace period, a standalone process after a second signal', async () => {
  const { done, hurry } = run({ ...standalone, shutdownGracePeriod: '10ms' }, { canary: { stop: hang } });
  await run({ shutdownGracePeriod: '10ms' }, { canary: { stop: hang } }).done;
  expect(await Promise.race([done, sleep(200, 'waiting')])).toBe('waiting');
  hurry.abort();
  await done;
});

test('a second signal aborts writes, closes connections, and logs what is left behind', async () => {
  const kept = { remove: (signal: AbortSignal) => untilAborted(signal).then(() => signal.throwIfAborted()) };
  const overrides = {
    leadership: { resign: hang },
    webhookWriter: kept,
    removals: [(signal: AbortSignal) => removeStandIn(kept, logger, signal)],
  };
  const { calls, done, hurry } = run(standalone, overrides);
  await sleep(20);
  hurry.abort(new Error('given up'));
  await done;
  expect(logger.lines).toEqual(['error webhook configuration not removed', 'error switch not removed']);
  expect(logger.fields).toMatchObject([{ reason: 'given up' }, { reason: 'given up' }]);
  expect(calls.slice(-4)).toEqual(['drain', 'drain', 'reporter', 'rest']);
});

test('the later groups are stopped although one hangs', async () => {
  const { calls, done } = run({ shutdownGracePeriod: '10ms' }, { webhook: { drain: hang } });
  await done;
  expect(calls.slice(-2)).toEqual(['reporter', 'rest']);
});

test('a component whose stop fails skips no other, and its error is logged and thrown', async () => {
  const first = new Error('first');
  const second = new Error('second');
  const calls: string[] = [];
  const slow = Promise.withResolvers<undefined>();
  const components = new ReplicaComponents();
  const throwAtOnce = (): never => {
    throw first;
  };
  components.add('checks', { stop: throwAtOnce });
  components.add('checks', { stop: () => slow.promise.then(() => calls.push('same group')) });
  components.add('service', { stop: () => Promise.reject(second) });
  components.add('ports', { stop: () => calls.push('last group') });
  const done = components.stop(new AbortController().signal, hang(), logger);
  await new Promise(setImmediate);
  slow.resolve(undefined);
  await expect(done).rejects.toBe(first);
  expect(calls).toEqual(['same group', 'last group']);
  expect(logger.lines).toEqual(['error component not stopped', 'error component not stopped']);
  expect(logger.fields).toEqual([{ err: first }, { err: second }]);
});

test.each([
  ['a standalone process', standalone, 'resign unregister switch'],
  ['a replica', {}, 'resign'],
])('%s finishes its drain although the heartbeat fails to stop', async (_, options, steps) => {
  const error = new Error('defect');
  const drained = Promise.withResolvers<undefined>();
  const heartbeat = { stop: () => Promise.reject(error), release: hang };
  const { calls, done } = run(options, { heartbeat, webhook: { drain: () => drained.promise } });
  await new Promise(setImmediate);
  expect(calls.join(' ')).toBe(`canary ${steps}`);
  drained.resolve(undefined);
  await expect(done).rejects.toBe(error);
  expect(calls.join(' ')).toBe(`canary ${steps} reporter rest`);
});

test('after the longest drain, the last writes have their three seconds before the pod is killed', async () => {
  let waitedMs = 0;
  const count = (ms: number) => Promise.resolve(void (waitedMs += ms));
  await shutdownDeadline({ ...configure({}), sleep: count }, new AbortController().signal);
  expect(waitedMs).toBeGreaterThan(103_000);
  expect(waitedMs).toBeLessThan(110_000);
});
