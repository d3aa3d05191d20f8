/** Early releases with two locks, two fences or two stops at once. */
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { ReleaseLimiter } from '../../../../src/extras/failover/release-limit.ts';
import { releaseStopName } from '../../../../src/extras/failover/stop.ts';
import type { LockFence } from '../../../../src/extras/fences/api.ts';
import { cases } from '../../../support/effort.ts';
import { Bench, killed, orders, running } from './support/bench.ts';

it('each lock has its own three releases in any ten minutes', async () => {
  const attempt = fc.record({ lock: fc.constantFrom('a', 'b'), pauseMinutes: fc.constantFrom(0, 1, 2, 4) });
  const property = fc.property(fc.array(attempt, { minLength: 20, maxLength: 40 }), (attempts) => {
    const limiter = new ReleaseLimiter();
    const released: { lock: string; minute: number }[] = [];
    let minute = 0;
    for (const { lock, pauseMinutes } of attempts) {
      minute += pauseMinutes;
      const now = monotonicMs(minute * 60_000);
      const recent = released.filter((each) => each.lock === lock && each.minute > minute - 10);
      expect(limiter.allows(lock, now)).toBe(recent.length < 3);
      if (recent.length >= 3) continue;
      limiter.released(lock, now);
      released.push({ lock, minute });
    }
  });
  await fc.assert(property, { numRuns: cases(300) });
});

describe('the controller', () => {
  let bench: Bench;
  beforeEach(() => void (bench = new Bench()));
  afterEach(() => bench.stop());

  const releasedLocks = () => bench.released.map(({ lock }) => lock).sort();

  async function fallSilentBehind(fences: readonly Partial<LockFence>[]): Promise<void> {
    bench.deadHolder = { action: 'ReleaseSilent', container: null };
    for (const [index, fence] of fences.entries()) bench.fence(orders, { ...fence, name: `fence-${index}` });
    await bench.lead();
    await bench.until(30_000);
  }

  const ofOthers = { candidates: { serviceAccount: 'other' } };
  const secretsIn = (namespace: string) => ({ resources: ['secrets'], namespaces: [namespace] });

  it.each<[string, readonly Partial<LockFence>[]]>([
    ['before one for other pods', [{}, ofOthers]],
    ['after one for other pods', [ofOthers, {}]],
    ['after one that only warns', [{ enforcement: 'Warn' }, {}]],
    ['after one for a namespace that does not exist', [{ writes: [secretsIn('shpo')] }, {}]],
  ])('releases a silent leader’s lock if its fence comes %s', async (_, fences) => {
    await fallSilentBehind(fences);
    expect(releasedLocks()).toEqual(['orders']);
  });

  it.each<[string, readonly Partial<LockFence>[]]>([
    ['one fence only warns, and the other is for other pods', [{ enforcement: 'Warn' }, ofOthers]],
    ['the first entry of its fence names no namespace', [{ writes: ['shpo', 'shop'].map(secretsIn) }]],
    ['the last entry of its fence names no namespace', [{ writes: ['shop', 'shpo'].map(secretsIn) }]],
  ])('leaves a silent leader its lock if %s', async (_, fences) => {
    await fallSilentBehind(fences);
    expect(bench.outcomes).toEqual(['unproven']);
  });

  it.each([
    [[], ['bills', 'orders']],
    [['shop'], ['orders']],
    [['team'], ['bills']],
    [['shop', 'team'], []],
  ])('with stops in %j, releases %j of a dead pod’s locks in two namespaces', async (stops, expected) => {
    for (const namespace of stops) bench.addStop(releaseStopName(namespace), 'a test');
    await bench.lead(undefined, {}, [orders, { ...orders, namespace: 'shop', name: 'bills' }]);
    await bench.until(12_000);
    bench.report({ main: { state: running(12_000), lastState: killed(11_000) } });
    await bench.until(30_000);
    expect(releasedLocks()).toEqual(expected);
  });
});
