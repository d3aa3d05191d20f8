import { expect, it } from 'vitest';
import type { Decision } from '../../../../src/core/decision.ts';
import { Rush } from '../../../../src/webhook/replica/rush.ts';
import { ManualTime } from '../../kube-client/support/manual-time.ts';

interface Load {
  readonly perSecond: number;
  readonly untilMs: number;
  readonly transition?: Decision['transition'];
}

/** When a loop runs that wants to run at `wakeMs`. */
async function wokenAtMs(
  { perSecond, untilMs, transition = 'takeover' }: Load,
  wakeMs: number,
): Promise<number> {
  const clock = new ManualTime();
  const startMs = clock.monotonicMs();
  let [nowMs, decisions] = [0, 0];
  const sleep = (ms: number): Promise<void> => {
    for (const endMs = nowMs + ms; nowMs < endMs; nowMs += 1) {
      for (; nowMs < untilMs && decisions < (nowMs * perSecond) / 1_000; decisions += 1)
        rush.decided({ transition });
      clock.advance(1);
    }
    return Promise.resolve();
  };
  const rush = new Rush(clock, sleep);
  await rush.sleep(wakeMs, new AbortController().signal);
  return clock.monotonicMs() - startMs;
}

it('lets reports wait until a thousand locks have changed hands', async () => {
  expect(await wokenAtMs({ perSecond: 500, untilMs: 2_000 }, 500)).toBeCloseTo(2_250, -1);
});

it.each<[string, Load]>([
  ['twenty takeovers a second', { perSecond: 20, untilMs: Infinity }],
  ['inspected renewals', { perSecond: 500, untilMs: Infinity, transition: 'renew' }],
])('delays nothing for %s', async (_, load) => {
  expect(await wokenAtMs(load, 3_000)).toBe(3_000);
});

it('delays reports for five seconds in thirty if the takeovers never end', async () => {
  const flood = { perSecond: 500, untilMs: Infinity };
  expect(await wokenAtMs(flood, 500)).toBeLessThan(5_100);
  expect(await wokenAtMs(flood, 6_000)).toBe(6_000);
  expect(await wokenAtMs(flood, 31_000)).toBeCloseTo(35_050, -2);
});
