import { expect, it } from 'vitest';
import { withCandidate, type CandidatePod } from '../../../src/history/candidates.ts';

const sign = (pod: string, atMs: number, workload = 'a'): CandidatePod => ({
  pod,
  workload,
  did: 'held',
  atMs,
  state: 'runs',
  waitsFor: null,
});
const folded = (signs: readonly CandidatePod[]) => signs.reduce<readonly CandidatePod[]>(withCandidate, []);

it('keeps the latest sign of each pod, in whatever order they come', () => {
  const signs = [sign('x', 1), sign('y', 2), sign('x', 3)];
  for (const each of [signs, signs.toReversed()]) expect(folded(each)).toEqual(signs.slice(1));
});

it('forgets old pods, but not the last one of a workload', () => {
  const kept = folded([
    sign('rare', 0, 'b'),
    ...Array.from({ length: 100 }, (_, index) => sign(`x${index}`, index + 1)),
  ]);
  expect([kept.length, kept[0]?.pod, kept[1]?.pod, kept.at(-1)?.pod]).toEqual([32, 'rare', 'x69', 'x99']);
});

it('is bounded even if each pod is a workload', () => {
  expect(
    folded(Array.from({ length: 100 }, (_, index) => sign(`x${index}`, index, `w${index}`))),
  ).toHaveLength(32);
});
