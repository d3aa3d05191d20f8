import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import * as fc from 'fast-check';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { sortLines } from '../../../../src/extras/audit-logs/sort-lines.ts';
import { cases } from '../../../support/effort.ts';

async function* sort(batches: readonly (readonly string[])[], runLength: number): AsyncGenerator<string> {
  for await (const lines of sortLines(Readable.from(batches), runLength)) yield* lines;
}

afterEach(() => void vi.unstubAllEnvs());

describe('sortLines', () => {
  it('sorts like an array, however many runs are on disk', async () => {
    const long = fc.string({ maxLength: 2 }).map((end) => 'x'.repeat(200) + end);
    const lines = fc.array(fc.array(fc.oneof(fc.string({ unit: 'grapheme' }), long)));
    const property = fc.property(lines, fc.integer({ min: 1, max: 4_000 }), async (batches, length) => {
      expect(await Readable.from(sort(batches, length)).toArray()).toEqual(batches.flat().sort());
    });
    await fc.assert(property, { numRuns: cases(50) });
  });

  it('leaves no file behind, even while it runs', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'sort-'));
    vi.stubEnv('TMPDIR', folder);
    const lines = sort([['b'], ['a']], 1);
    expect((await lines.next()).value).toBe('a');
    expect(readdirSync(folder)).toEqual([]);
    await lines.return(undefined);
    rmSync(folder, { recursive: true });
  });

  it('needs the disk only for large input, and says so if there is none', async () => {
    vi.stubEnv('TMPDIR', join(tmpdir(), 'no', 'such', 'folder'));
    expect(await Readable.from(sort([['b'], ['a']], 3)).toArray()).toEqual(['a', 'b']);
    await expect(Readable.from(sort([['b'], ['a']], 1)).toArray()).rejects.toThrow('set TMPDIR');
  });
});
