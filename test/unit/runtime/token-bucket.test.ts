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

  const limit = { burst: 3, perSecond: 1 / 3 };
  const granted = (buckets: KeyedBuckets, key: string, ms: number): number =>
    Array.from({ length: 10 }, () => buckets.take(key, monotonicMs(ms))).filter(Boolean).length;

  it('gives a key its burst, then its rate, and never saves up more', () => {
    const buckets = new KeyedBuckets(limit);
    expect([0, 2_999, 3_000, 9_000, 100_000].map((ms) => granted(buckets, 'a', ms))).toEqual([3, 0, 1, 2, 3]);
  });

  it('limits and refills keys separately', () => {
    const buckets = new KeyedBuckets(limit);
    const both = () => ['a', 'b'].map((key) => granted(buckets, key, 0));
    expect(both()).toEqual([3, 3]);
    buckets.refill('b');
    expect(both()).toEqual([0, 3]);
  });

  it('forgets the least recently used key beyond ten thousand', () => {
    const buckets = new KeyedBuckets(limit);
    buckets.take('recent', monotonicMs(0));
    for (const key of ['old', 'recent']) granted(buckets, key, 0);
    for (let index = 0; index < 9_999; index += 1) buckets.take(String(index), monotonicMs(0));
    expect(['recent', 'old'].map((key) => granted(buckets, key, 0))).toEqual([0, 3]);
  });
});
