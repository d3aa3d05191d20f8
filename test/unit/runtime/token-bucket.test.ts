import { describe, expect, it } from 'vitest';
import { monotonicMs } from '../../../src/core/time/time.ts';
import { TokenBucket } from '../../../src/runtime/token-bucket.ts';

describe('TokenBucket', () => {
  it('allows a burst, and refills over time up to the burst', () => {
    const bucket = new TokenBucket({ burst: 2, perSecond: 1 });
    const take = (ms: number): boolean => bucket.take(monotonicMs(ms));
    expect([0, 0, 0, 999, 1_000, 1_001].map(take)).toEqual([true, true, false, false, true, false]);
    expect([take(100_000), take(100_000), take(100_000)]).toEqual([true, true, false]);
  });

  it('gains nothing if the clock goes back', () => {
    const bucket = new TokenBucket({ burst: 1, perSecond: 1 });
    expect([10_000, 0, 500].map((ms) => bucket.take(monotonicMs(ms)))).toEqual([true, false, false]);
  });
});
