import { expect, it } from 'vitest';
import { OverlapDetector } from '../../../../../src/extras/diagnosis/audit/overlaps.ts';

function wrote(overlaps: OverlapDetector, pod: string, name: string, atMs: number): void {
  overlaps.add(
    {
      user: 'system:serviceaccount:team:app',
      pod: { namespace: 'team', name: pod, id: pod },
      impersonated: null,
      program: 'app',
      verb: 'update',
      target: { apiGroup: '', resource: 'secrets', subresource: '', namespace: 'team', name },
      result: 'succeeded',
      isWrite: true,
      isDryRun: false,
      lock: null,
      possibleLock: null,
      arrivedMs: atMs,
      doneMs: atMs,
    },
    () => ({ terms: [], own: [], held: [], lost: null, leader: null, patched: null, fencedMs: -Infinity }),
  );
}

it.each([
  [1, true],
  [1_000, false],
])('says whether it forgot an object that was still in use, at a write every %i ms', (everyMs, isCut) => {
  const overlaps = new OverlapDetector();
  for (let index = 0; index <= 50_000; index += 1) wrote(overlaps, 'a', String(index), index * everyMs);
  expect(overlaps.isCut).toBe(isCut);
});

it('reports once what may be on purpose, with a few of its pods and objects', () => {
  const overlaps = new OverlapDetector();
  for (let day = 0; day < 20; day += 1)
    for (let turn = 0; turn < 6; turn += 1)
      wrote(overlaps, `pod-${day}-${turn % 2}`, String(day), day * 86_400_000 + turn);
  expect(overlaps.found).toMatchObject([{ turns: 80, pods: { length: 16 }, objects: { length: 3 } }]);
});
