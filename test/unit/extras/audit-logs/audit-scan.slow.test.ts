/** Files that are nearly in order are streamed, and all other input is sorted. The result must be the same. */
import { appendFileSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { afterAll, describe, expect, it } from 'vitest';
import type { AuditEvent } from '../../../../src/extras/audit-logs/audit-check.ts';
import { lockEventFilter } from '../../../../src/extras/audit-logs/audit-filters.ts';
import { readAuditLogs } from '../../../../src/extras/audit-logs/audit-log.ts';
import { measureDisorder } from '../../../../src/extras/audit-logs/audit-scan.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { formatMicroTime } from '../../../../src/core/locks/recorded-time.ts';
import { eventOf, linesOf, withTheft } from '../../../support/inspect/audit-events.ts';

const folder = mkdtempSync(join(tmpdir(), 'scan-'));
afterAll(() => rmSync(folder, { recursive: true }));

const events = withTheft('go-lease').map(eventOf);
const [first] = events as [JsonObject];
const timeAt = (ms: number): string => formatMicroTime(Date.UTC(2026, 2) + ms);
const at = (...times: readonly number[]): string =>
  linesOf(times.map((ms) => ({ ...first, auditID: `at-${ms}`, stageTimestamp: timeAt(ms) })));
const upTo = (length: number): number[] => Array.from({ length }, (_, index) => index + 1);

function saved(...contents: readonly (string | Buffer)[]): string[] {
  return contents.map((content, index) => {
    const path = join(folder, `${index}.log`);
    writeFileSync(path, content);
    return path;
  });
}

const reachOf = (files: readonly string[]) =>
  measureDisorder(files.map((path) => ({ path, size: statSync(path).size })));

async function read(files: readonly string[], onEvent?: () => void) {
  const seen: AuditEvent[] = [];
  const counts = await readAuditLogs({ files, stdin: () => Readable.from([]) }, lockEventFilter, (event) => {
    seen.push(event);
    onEvent?.();
  });
  return { seen, counts, span: counts.span };
}

describe('reachIn', () => {
  it.each<[string, number | null, readonly (string | Buffer)[]]>([
    ['a log in order', 0, [at(1, 2, 3)]],
    ['a late line', 2, [at(1, 3, 4, 2, 5)]],
    ['equal times', 1, [at(1, 2, 2)]],
    ['files that overlap a little', 1, [at(1, 3), at(2, 4)]],
    ['two events on one line', 1, [at(2) + at(1).trim() + at(3)]],
    ['a last line that is still being written', 0, [at(1) + at(2).slice(0, 99)]],
    ['files that overlap far', null, [at(...upTo(4_096)), at(0)]],
    ['an event without its time', null, [at(1) + JSON.stringify({ ...first, stageTimestamp: undefined })]],
    ['a time with an offset', null, [linesOf([{ ...first, stageTimestamp: '2026-03-01T01:00:00+01:00' }])]],
    ['an export', null, [at(1) + JSON.stringify({ event: first })]],
    ['a compressed file', null, [at(1), gzipSync(at(2))]],
  ])('of %s is %s', async (_, reach, contents) => {
    expect(await reachOf(saved(...contents))).toBe(reach);
  });
});

describe('a streamed log', () => {
  it('gives the same events and counts as a sorted one', async () => {
    const event = fc.record({
      of: fc.constantFrom(...events),
      lateMs: fc.nat(6),
      level: fc.constantFrom('RequestResponse', 'Metadata'),
      isCopied: fc.boolean(),
    });
    // Each file is one batch, so many small files make lines wait for later batches.
    const logs = fc.array(fc.array(event, { minLength: 1, maxLength: 4 }), { minLength: 1, maxLength: 10 });
    const property = fc.property(logs, async (log) => {
      const texts = log.map((file, index) =>
        linesOf(
          file.flatMap(({ of, lateMs, level, isCopied }) => {
            const timed = { ...of, stageTimestamp: timeAt(2_000 * (2 * index - lateMs)) };
            return [{ ...timed, level }, ...(isCopied ? [timed] : [])];
          }),
        ),
      );
      const sorted = await read(saved(...texts.map((text) => gzipSync(text))));
      const files = saved(...texts);
      expect(await reachOf(files)).not.toBeNull();
      expect(await read(files)).toEqual(sorted);
    });
    await fc.assert(property, { numRuns: 30 });
  });

  it('ends where its file ended at the start', async () => {
    const files = saved(at(10_000, 20_000), at(30_000));
    const { seen } = await read(files, () => appendFileSync(files[1]!, at(1)));
    expect(seen).toHaveLength(3);
  });

  it('fails if a file is replaced by older events', async () => {
    const files = saved(at(10_000, 20_000), at(30_000));
    await expect(read(files, () => writeFileSync(files[1]!, at(1)))).rejects.toThrow('while it was read');
  });
});
