import { describe, expect, test } from 'vitest';

import { Backoff } from '../../../src/runtime/backoff.ts';

describe('back-off', () => {
  test('doubles up to the cap, and starts over when reset', () => {
    const backoff = new Backoff({ baseMs: 100, capMs: 1000, random: () => 0 });
    expect([1, 2, 3, 4, 5, 6].map(() => backoff.nextMs())).toEqual([50, 100, 200, 400, 500, 500]);
    expect(backoff.attempts).toBe(6);
    backoff.reset();
    expect(backoff.nextMs()).toBe(50);
  });

  test('never waits less than the server asks for', () => {
    const backoff = new Backoff({ baseMs: 100, random: () => 0 });
    expect(backoff.nextMs(2000)).toBe(2000);
    expect(backoff.nextMs()).toBe(100);
  });

  test.for([0, 0.333, 1 - Number.EPSILON])(
    'stays whole and within its bounds at random value %d',
    (value) => {
      const backoff = new Backoff({ baseMs: 100, capMs: 1000, random: () => value });
      const delays = Array.from({ length: 3000 }, () => backoff.nextMs());
      expect(delays.filter((ms) => !Number.isInteger(ms) || ms < 50 || ms > 1000)).toEqual([]);
    },
  );
});
