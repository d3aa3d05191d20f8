import { afterEach, expect, it, vi } from 'vitest';
import { heapBytesMax } from '../../../../src/webhook/replica/context.ts';

const MiB = 1024 * 1024;

afterEach(() => vi.restoreAllMocks());

function heapWith(limitBytes: number): number {
  vi.spyOn(process, 'constrainedMemory').mockReturnValue(limitBytes);
  return heapBytesMax();
}

it('a replica plans with half of a small memory limit', () => expect(heapWith(256 * MiB)).toBe(128 * MiB));

it('a replica without a memory limit plans with the heap of V8', () => {
  expect(heapWith(0)).toBe(heapWith(2 ** 64));
  expect(heapWith(0)).toBeGreaterThan(256 * MiB);
  expect(heapWith(0)).toBeLessThan(2 ** 40);
});
