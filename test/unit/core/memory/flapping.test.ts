import { expect, it } from 'vitest';
import { flappingWindowMs, isFlapping } from '../../../../src/core/memory/flapping.ts';
import { monotonicMs as ms } from '../../../../src/core/time/time.ts';

it.each([
  ['three losses', 3, 1_000, 3_000, false],
  ['four losses', 4, 1_000, 3_000, true],
  ['four losses, just before the oldest leaves the window', 4, 1_000, flappingWindowMs - 1, true],
  ['four losses, of which the oldest has left the window', 4, 1_000, flappingWindowMs, false],
  ['five slow losses', 5, 200_001, 800_004, false],
])('flapping after %s', (_, length, everyMs, nowMs, expected) => {
  const losses = Array.from({ length }, (_loss, index) => ({ at: ms(index * everyMs) }));
  expect(isFlapping(losses, ms(nowMs))).toBe(expected);
});
