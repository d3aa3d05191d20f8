import { describe, expect, it } from 'vitest';
import { monotonicMs } from '../../../src/core/time/time.ts';
import { KeyedBuckets, TokenBucket } from '../../../src/runtime/token-bucket.ts';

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

describe('KeyedBuckets', () => {
  it('keeps a noisy key from using up the total, and limits all keys together', () => {
    const buckets = new KeyedBuckets({ burst: 1, perSecond: 1 }, { burst: 2, perSecond: 1 });
    const taken = ['a', 'a', 'a', 'b', 'c'].map((key) => buckets.take(key, monotonicMs(0)));
    expect(taken).toEqual([true, false, false, true, false]);
  });
});
