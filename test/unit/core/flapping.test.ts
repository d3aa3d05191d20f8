import { describe, expect, it } from 'vitest';
import {
  flappingWindowMs,
  withObservedHolder,
  isFlapping,
  type HolderChanges,
} from '../../../src/core/flapping.ts';
import { monotonicMs as ms } from '../../../src/core/time.ts';

const changesOf = (holders: readonly string[], everyMs: number): HolderChanges =>
  holders.reduce<HolderChanges>(
    (changes, holder, index) => withObservedHolder(changes, holder, ms(index * everyMs)),
    {
      last: '',
      changedAt: [],
    },
  );

describe('a lock', () => {
  it('is not flapping while three replicas are replaced one by one', () =>
    expect(isFlapping(changesOf(['b', 'c', 'd'], 1_000), ms(3_000))).toBe(false));

  it('is flapping once it has changed hands four times within the window', () =>
    expect(isFlapping(changesOf(['a', 'b', 'a', 'b'], 1_000), ms(3_000))).toBe(true));

  it('does not count the same holder as a change', () =>
    expect(changesOf(['a', 'a', 'a', 'a', 'a'], 1_000).changedAt).toEqual([0]));

  it('stops flapping when the oldest of four changes has left the window', () => {
    const changes = changesOf(['a', 'b', 'a', 'b'], 1_000);
    expect(isFlapping(changes, ms(flappingWindowMs - 1))).toBe(true);
    expect(isFlapping(changes, ms(flappingWindowMs))).toBe(false);
  });

  it('is not flapping when it changes hands as often, but slowly', () =>
    expect(isFlapping(changesOf(['a', 'b', 'a', 'b', 'a'], 200_001), ms(800_004))).toBe(false));

  it('keeps only the last four changes', () => {
    const holders = Array.from({ length: 1_000 }, (_, index) => String(index));
    expect(changesOf(holders, 1).changedAt).toEqual([996, 997, 998, 999]);
  });
});
