/** `review` reads what it has printed with `-o json`. */
import { writeFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { processIo } from '../../../../src/commands/cli/io.ts';
import { runDiagnoseCommand } from '../../../../src/extras/diagnosis/command/diagnose.ts';
import type { ReviewCommandOptions } from '../../../../src/commands/review/options.ts';
import { runReviewCommand } from '../../../../src/commands/review/review.ts';
import { runReviewShowCommand } from '../../../../src/commands/review/show.ts';
import { runReviewTimelineCommand } from '../../../../src/commands/review/timeline.ts';
import { fakeIo, list, run, sources, tempFile } from '../../../support/commands/review.ts';
import { at, changeLine, rejectionLine } from '../../../support/inspect/log-lines.ts';
import { afterRollout, install, row, time, violationLine } from './support/installation.ts';

const quiet = (clock: string): string =>
  JSON.stringify({ level: 'info', time: at(clock), port: 1, msg: 'listening' });
const repeats = (first: string, last: string, count: number): string =>
  rejectionLine(last, { reviewUid: 'review-03:05:00', firstSeen: at(first), count });
const night = [
  quiet('02:00:00'),
  changeLine('03:00:00', 'x', 'a-0'),
  rejectionLine('03:05:00'),
  repeats('03:05:02', '03:05:10', 4),
  repeats('03:05:12', '03:05:20', 4),
  changeLine('03:10:00', 'a-0', 'c-0'),
  changeLine('03:20:00', 'c-0', 'a-0'),
  rejectionLine('03:30:00', { wouldBeHolder: 'größe {"msg":"lock write rejected"}' }),
  rejectionLine('03:40:00', { dryRun: true }),
  quiet('04:00:00'),
];
const counts = ['review-03:05:00 x9', 'review-03:30:00 x1', 'review-03:40:00 x1'];

const save = async (options: Partial<ReviewCommandOptions> = {}, lines = night): Promise<string> =>
  tempFile((await run(options, lines)).out);
const table = async (options: Partial<ReviewCommandOptions>): Promise<string> =>
  (await run({ ...options, output: 'table' })).out;

async function countsIn(...files: string[]): Promise<readonly string[]> {
  return (await list({ files })).rejections.map(({ reviewUid, count }) => `${reviewUid} x${count}`);
}

async function timelineOf(files: string[], output: 'json' | 'text' = 'json', more = {}): Promise<string> {
  const { io, written } = fakeIo();
  await runReviewTimelineCommand({ ...sources, files, lock: 'lease/team/orders', output, ...more }, io);
  return written.out;
}

async function show(files: string[], output: 'json' | 'text') {
  const { io, written } = fakeIo();
  await runReviewShowCommand({ ...sources, files, uid: 'review-03:05', output }, io);
  return written;
}

describe('a saved list', () => {
  it.each<[string, (text: string) => string | Buffer]>([
    ['as it is', (text) => text],
    ['from PowerShell', (text) => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le')],
    ['compressed', (text) => gzipSync(text)],
    ['on one line', (text) => JSON.stringify(JSON.parse(text))],
    ['twice, after a warning', (text) => `lockwarden: a warning\n${text}${text}`],
  ])('gives the same report %s', async (_, change) => {
    const { out } = await run({}, night);
    const file = tempFile();
    writeFileSync(file, change(out));
    expect(await run({ files: [file] })).toEqual({ out, err: '' });
  });

  it('gives the same report from a pipe, also without any rejection', async () => {
    const { out } = await run({}, [quiet('02:00:00'), quiet('04:00:00')]);
    expect((await run({}, [out])).out).toBe(out);
    expect(await table({ files: [tempFile(out)] })).toContain(
      'No rejections were found.\n\nSeen: all of the 2h',
    );
  });

  it('takes a period, and leaves out dry runs', async () => {
    const files = [await save()];
    expect((await list({ files, since: at('03:06:00'), until: '03:40Z' })).uids).toEqual(['review-03:30:00']);
    expect((await list({ files, dryRuns: false })).uids).toEqual(['review-03:05:00', 'review-03:30:00']);
    expect(await table({ files, since: '2026-02-27', until: '2026-02-27' })).toMatch(
      /^Not known: the period was not seen/,
    );
  });

  it('counts no write twice beside its log, or beside parts of it', async () => {
    const pieces = fc.tuple(
      fc.nat(night.length - 1),
      fc.integer({ min: 1, max: night.length }),
      fc.boolean(),
    );
    const property = fc.property(fc.array(pieces, { maxLength: 3 }), fc.boolean(), async (parts, isSaved) => {
      const files = await Promise.all(
        parts.map(async ([from, length, isRaw]) => {
          const lines = night.slice(from, from + length);
          return isRaw ? tempFile(...lines) : save({}, lines);
        }),
      );
      expect(await countsIn(...files, isSaved ? await save() : tempFile(...night))).toEqual(counts);
    });
    await fc.assert(property, { numRuns: 40 });
  });

  it('adds up files that follow each other', async () => {
    const early = await save({}, night.slice(0, 4));
    expect(await countsIn(early, await save({}, night.slice(4)))).toEqual(counts);
    expect(await countsIn(tempFile(...night.slice(4)), early)).toEqual(counts);
  });

  it('keeps the writes of two replicas apart', async () => {
    const files = await Promise.all(
      ['a', 'b'].map((instance) => save({}, [rejectionLine('03:05:00', { instance, reviewUid: instance })])),
    );
    expect(await countsIn(...files)).toEqual(['a x1', 'b x1']);
  });

  it('counts no write twice that the summary has under another uid', async () => {
    const old = { instance: 'old' };
    const { review } = await install(afterRollout({ violations: [row([300, 200, 100], old)] }));
    const later = tempFile((await review({ output: 'json' })).out);
    const earlier = await save(
      {},
      [300, 200].map((each) => JSON.stringify(violationLine(each, old))),
    );
    const { rejections } = await list({ files: [later, earlier] });
    expect(rejections.map(({ count, lastSeen }) => [count, lastSeen])).toEqual([
      [2, time(100)],
      [1, time(200)],
    ]);
  });
});

describe('what a saved list has seen', () => {
  it('counts only for a question with its filters', async () => {
    const files = [await save({ namespace: 'team' })];
    expect(await table({ files, lock: 'lease/team/other' })).toContain('Seen: all of the 2h');
    for (const namespace of [undefined, 'other'])
      expect(await table({ files, namespace })).toMatch(
        /Seen: nothing of the 2h .*only what matched its `filters`/,
      );
  });

  it('does not count if --limit has shortened it', async () => {
    const { out, err } = await run({ limit: '1' }, night);
    expect(err).toBe('lockwarden: 2 more are left out: --limit, --since\n');
    const files = [tempFile(out)];
    expect(await table({ files })).toMatch(/Seen: nothing .*--limit/);
    const gate = { ...sources, files, output: 'json', follow: false, failOn: 'Deny' } as const;
    await expect(runReviewCommand(gate, fakeIo().io)).rejects.toThrow('a saved report may lack violations');
  });

  it('does not count if an older release has saved it, which noted no filters', async () => {
    const { rejections, leftOut, coverage } = JSON.parse((await run({}, night)).out) as Record<
      string,
      unknown
    >;
    const file = tempFile(JSON.stringify({ rejections, leftOut, coverage }, null, 2));
    expect(await countsIn(file)).toEqual(counts);
    expect(await table({ files: [file] })).toMatch(/Seen: nothing .*older release/);
  });

  it('keeps its gaps, even beside a log of that time', async () => {
    const stalled = { level: 'warn', time: at('02:30:00'), since: at('02:20:00'), msg: 'replica stalled' };
    const saved = await save({}, [quiet('02:00:00'), JSON.stringify(stalled), quiet('04:00:00')]);
    const gap = '10m from 2026-03-01T02:20:00Z: a replica answered too late';
    expect(await table({ files: [saved, tempFile(...night)] })).toContain(gap);
  });

  it('has no holders for a timeline', async () => {
    const thefts = ['03:05:00', '03:30:00'].map((clock) =>
      rejectionLine(clock, { enforcement: 'Audit', msg: 'lock write audited' }),
    );
    const files = [await save({}, [...night, ...thefts])];
    expect(JSON.parse(await timelineOf(files))).toMatchObject({
      spans: [{ kind: 'unknown' }],
      coverage: { seen: [] },
    });
    expect(await timelineOf(files, 'text')).toContain('a saved list of rejections has no changes of holder');
    const { out, err } = await show(files, 'text');
    expect(out).toContain('`a-0` held it.');
    expect(err).toContain('changes of holder may be missing');
  });
});

describe('diagnose --log', () => {
  async function diagnose(...log: string[]): Promise<string> {
    const { io, written } = fakeIo();
    const options = {
      log,
      auditLog: [],
      allNamespaces: false,
      output: 'text',
      lockwardenNamespace: 'lockwarden-system',
    } as const;
    await runDiagnoseCommand(options, { ...processIo(), stdout: io.stdout });
    return written.out;
  }

  it('counts a failed request once', async () => {
    const lines = [
      quiet('02:00:00'),
      rejectionLine('03:06:00', { reason: 'StaleRenewTime' }),
      quiet('04:00:00'),
    ];
    const saved = await save({}, lines);
    expect(await diagnose(saved)).toMatch(/^1 request for a lock failed/);
    expect(await diagnose(saved, tempFile(...lines))).toMatch(/^1 request for a lock failed/);
  });

  it('does not conclude from a saved list that no leader was lost', async () => {
    expect(await diagnose(await save())).toMatch(/as far as is known[^]*Seen: only single records/);
  });
});

describe('other saved outputs', () => {
  it('a timeline is drawn again, and lists its rejections', async () => {
    const log = tempFile(...night);
    const saved = tempFile(await timelineOf([log]));
    expect(await timelineOf([saved], 'text')).toBe(await timelineOf([log], 'text'));
    expect(await timelineOf([saved, log], 'text')).toBe(await timelineOf([log], 'text'));
    expect(await countsIn(saved)).toEqual(counts);
  });

  it('an explanation has its rejection, and no period', async () => {
    const saved = tempFile((await show([tempFile(...night)], 'json')).out);
    expect(await countsIn(saved)).toEqual(counts.slice(0, 1));
    expect(await table({ files: [saved] })).toContain('Seen: no period, only single records.');
  });

  it('a stream of --follow has its rejections', async () => {
    const { out } = await run({ follow: true }, night);
    expect(await countsIn(tempFile(out), await save())).toEqual(counts);
  });

  it('one that cannot be read is named', async () => {
    const { out } = await run({}, night);
    await expect(run({}, [out.slice(0, 1_500)])).rejects.toThrow('cut short or damaged');
    for (const output of ['csv', 'yaml'] as const)
      await expect(run({}, [(await run({ output }, night)).out])).rejects.toThrow('save it with `-o json`');
  });
});

it('a timeline has only the rejections of its period', async () => {
  const period = { since: at('03:06:00'), until: at('03:45:00'), dryRuns: false };
  expect(JSON.parse(await timelineOf([tempFile(...night)], 'json', period))).toMatchObject({
    from: period.since,
    to: period.until,
    spans: [{ holder: 'a-0' }, { holder: 'c-0' }, { holder: 'a-0' }],
    rejections: [{ reviewUid: 'review-03:30:00' }],
  });
});
