/** `lockwarden replay` as it is called: logs good and bad, compressed, rotated; policies; formats; exit codes. */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { pieceBytesMax } from '../../../../../src/text/input/log-pieces.ts';
import { runReplayCommand, type ReplayOptions } from '../../../../../src/extras/preflight/replay/replay.ts';
import { runReviewCommand } from '../../../../../src/commands/review/review.ts';
import { rejectionRecordSchema } from '../../../../../src/webhook/log/record-schema.ts';
import { eventOf, eventsOf, linesOf, withTheft } from '../../../../support/inspect/audit-events.ts';
import { clusterPolicy } from '../../../../support/inspect/reports.ts';
import { temporaryFiles } from '../../../../support/commands/files.ts';
import { resultOf, testIo, type Result, type Surroundings } from '../../../../support/commands/io.ts';

const { folder, fileOf } = temporaryFiles();

function run(options: Partial<ReplayOptions>, surroundings?: Surroundings): Promise<Result> {
  const defaults = { files: [], policies: [], records: false, lockwardenNamespace: 'lockwarden-system' };
  return resultOf((io) => runReplayCommand({ ...defaults, output: 'table', ...options }, io), surroundings);
}

const events = withTheft('go-lease').map(eventOf);
const stolen = linesOf(events);
const honest = linesOf(eventsOf('go-lease'));

describe('the report', () => {
  it('says what would have been rejected, by whom, how often, and when', async () => {
    const { exitCode, text, errors } = await run({ files: [fileOf(stolen)] });
    expect(exitCode).toBe(0);
    expect(text).toMatch(
      /^\d+ writes to locks checked: 1 would have been rejected, 0 warned about, 0 recorded\.\n/,
    );
    expect(text).toContain('checked against the built-in defaults.');
    expect(text).toMatch(/\nLOCK +REASON +WOULD BE +WHO +COUNT +LAST\n/);
    expect(text).toMatch(
      /\nlease\/el-go-lease-453f\/lock +PrematureTakeover +rejected +eve +1 +2026-11-22T[\d:]+Z\n/,
    );
    expect(text).toContain('that failed because of a conflict');
    expect(errors).toBe('');
  });

  it('begins with the verdict and ends with the next step', async () => {
    const logs = [stolen, honest, linesOf(events.slice(-1))];
    const results = await Promise.all(logs.map((input) => run({ files: ['-'] }, { input })));
    await expect(results.map(({ text }) => text).join('\n---\n\n')).toMatchFileSnapshot(
      '../../../commands/snapshots/replay.txt',
    );
  });

  it('asks for a policy, not a longer log, if no lock is protected', async () => {
    const { text } = await run({ files: [fileOf(honest.replaceAll('el-go-lease-453f', 'kube-system'))] });
    expect(text).toMatch(/\nNext: .* give -f a ClusterLockPolicy that names their namespace\.\n$/);
  });

  it('has more columns if they are asked for, and colours on a terminal only', async () => {
    const file = fileOf(stolen);
    const { text } = await run({ files: [file], output: 'wide' });
    expect(text).toMatch(/RULE +POLICY +HOLDER +WOULD-BE HOLDER +POD +MANAGER +AGENT/);
    expect(text).toMatch(/U15 +built-in defaults +a-0 +thief-0 +- +go +go\//);
    expect(text).not.toContain('\u001b');
    const terminal = await run({ files: [file] }, { terminal: true });
    expect(terminal.text).toContain('\u001b[31m');
    expect(terminal.errors).toContain('looking at locks');
  });

  it('says the same as JSON, YAML and CSV', async () => {
    const file = fileOf(stolen);
    const json = JSON.parse((await run({ files: [file], output: 'json' })).text) as { records: object[] };
    expect(json).toMatchObject({
      wouldBe: { refused: 1, warned: 0, recorded: 0 },
      records: [{ reason: 'PrematureTakeover', requester: 'eve', count: 1, manager: 'go' }],
    });
    expect(parse((await run({ files: [file], output: 'yaml' })).text)).toEqual(json);
    const { text } = await run({ files: [file], output: 'csv' });
    expect(text.split('\r\n')).toHaveLength(3);
    expect(text).toMatch(/^firstSeen,lastSeen,count,/);
  });

  it('of a log in which nothing would have been rejected says so', async () => {
    const { exitCode, text } = await run({ files: [fileOf(honest)], failOn: 'any' });
    expect(exitCode).toBe(0);
    expect(text).toMatch(/checked: 0 would have been rejected, 0 warned about, 0 recorded\.\n/);
    expect(text).not.toContain('REASON');
  });
});

describe('--fail-on', () => {
  it.each([
    ['Deny', 3],
    ['Warn', 0],
    ['Warn,Deny', 3],
    ['any', 3],
  ])('%s ends with %d', async (failOn, exitCode) =>
    expect((await run({ files: [fileOf(stolen)], failOn })).exitCode).toBe(exitCode),
  );

  it('takes no other word', async () => {
    const file = fileOf(stolen);
    await expect(run({ files: [file], failOn: 'deny' })).rejects.toThrow('--fail-on does not take `deny`');
  });
});

describe('--records', () =>
  it('prints lines of a log that the schema takes and `lockwarden review` reads', async () => {
    const { text } = await run({ files: [fileOf(stolen)], records: true });
    const [line = '', ...others] = text.trimEnd().split('\n');
    expect(others).toEqual([]);
    const { level, time, msg, ...record } = JSON.parse(line) as Record<string, unknown>;
    expect({ level, msg }).toEqual({ level: 'warn', msg: 'lock write rejected' });
    expect(time).toBe(record['lastSeen']);
    expect(rejectionRecordSchema.parse(record)).toMatchObject({ instance: 'replay', requester: 'eve' });

    const io = Object.assign(testIo(), { stdinIsTerminal: true });
    const options = { cluster: false, lockwardenNamespace: 'x', follow: false, limit: '9' };
    await runReviewCommand({ ...options, files: [fileOf(text)], output: 'wide' }, io);
    expect(io.text).toMatch(
      /lease\/el-go-lease-453f\/lock +eve +PrematureTakeover +would have been rejected +1/,
    );
  }));

describe('logs', () => {
  async function refused(options: Partial<ReplayOptions>, surroundings?: Surroundings): Promise<unknown> {
    const { text } = await run({ ...options, output: 'json' }, surroundings);
    return (JSON.parse(text) as { wouldBe: { refused: number } }).wouldBe.refused;
  }

  it('may come from standard input, compressed or not', async () => {
    expect(await refused({ files: ['-'] }, { input: stolen })).toBe(1);
    expect(await refused({ files: ['-'] }, { input: gzipSync(stolen) })).toBe(1);
  });

  it.each([
    ['rotated', [events.slice(3), events.slice(0, 1), events.slice(1, 3)]],
    ['from several API servers', [1, 0].map((rest) => events.filter((_, index) => index % 2 === rest))],
  ])('may be %s, partly compressed, and in any order', async (_, parts) => {
    const files = parts.map(linesOf).map((text, index) => fileOf(index === 1 ? text : gzipSync(text)));
    const { text } = await run({ files, output: 'json' });
    const notJudged = { firstSeen: 0, gap: 0, late: 0 };
    expect(JSON.parse(text)).toMatchObject({ wouldBe: { refused: 1 }, notJudged });
  });

  it('may have garbage, a line that is far too long, and an end that is missing', async () => {
    const huge = Buffer.concat([Buffer.alloc(pieceBytesMax + 1, 'x'), Buffer.from('\n')]);
    const cut = honest.slice(0, 300);
    const content = Buffer.concat([Buffer.from('# a comment\n\n'), huge, Buffer.from(stolen + cut)]);
    const { text } = await run({ files: [fileOf(content)], output: 'json' });
    expect(JSON.parse(text)).toMatchObject({
      wouldBe: { refused: 1 },
      left: { notEvents: 1, tooLong: 1, cut: 1 },
      limits: [
        '1 line is no audit events, and left out',
        '1 line is too long, and left out',
        'the last line of a file is cut, and left out',
      ],
    });
  });

  it('may have any whitespace', async () => {
    const spaced = events.map((event) => JSON.stringify(event, null, 1).replaceAll('\n', ' ')).join('\r\n');
    expect(await refused({ files: [fileOf(spaced)] })).toBe(1);
  });

  it('may be limited to one namespace', async () => {
    const { text } = await run({ files: [fileOf(stolen)], namespace: 'another' });
    expect(text).toMatch(/^No write to a lock could be checked/);
    expect(text).toMatch(/no lock of this namespace was written, but there were \d+ writes/);
  });

  const metadataOnly = linesOf(events.map((event) => ({ ...event, level: 'Metadata' })));

  it.each([
    ['it is empty', ''],
    ['holds no audit events: it looks like plain text', 'a\nb\n'],
    ['it looks like a report of `review`', JSON.stringify({ rejections: [] }, null, 2)],
    ['record leases and endpoints at the level RequestResponse', metadataOnly],
    ['it contains no write to a lock', linesOf(events.map((event) => ({ ...event, verb: 'get' })))],
    ['it is compressed and cut short', gzipSync(stolen).subarray(0, 500)],
  ])('cannot be used: %s', async (why, content) => {
    const running = run({ files: [fileOf(content)] });
    await expect(running).rejects.toMatchObject({ code: 'StorageFailed' });
    await expect(running).rejects.toThrow(why);
  });

  it('that are not there, or folders, cannot be read', async () => {
    await expect(run({ files: [join(folder, 'nowhere')] })).rejects.toThrow('there is no such file');
    await expect(run({ files: [folder] })).rejects.toThrow('it is a folder');
    for (const file of [folder, join(folder, 'nowhere')])
      await expect(run({ files: [file] })).rejects.toMatchObject({ code: 'StorageFailed' });
    await expect(run({ files: ['-', '-'] })).rejects.toThrow('give `-` once only');
  });
});

describe('policies', () => {
  async function wouldBe(policies: readonly string[]): Promise<unknown> {
    const { text } = await run({ files: [fileOf(stolen)], policies, output: 'json' });
    const { refused, warned, recorded } = (JSON.parse(text) as { wouldBe: Record<string, number> }).wouldBe;
    return [refused, warned, recorded];
  }

  it('come from files, and from folders with other files in them', async () => {
    const file = fileOf(clusterPolicy('enforcement: Warn'), 'warn.yaml');
    expect(await wouldBe([file])).toEqual([0, 1, 0]);
    await mkdir(join(folder, 'policies'));
    fileOf('kind: Kustomization\n', 'policies/kustomization.yaml');
    fileOf(clusterPolicy('enforcement: Audit'), 'policies/audit.yaml');
    expect(await wouldBe([join(folder, 'policies')])).toEqual([0, 0, 1]);
  });

  it('come as kubectl prints them, with the labels of namespaces', async () => {
    const stored = { uid: 'u', resourceVersion: '7', generation: 3, managedFields: [{ manager: 'kubectl' }] };
    const metadata = { name: 'given', creationTimestamp: '2026-01-01T00:00:00Z', ...stored };
    const match = { namespaceSelector: { matchLabels: { tier: 'gold' } } };
    const policy = {
      apiVersion: 'lockwarden.dev/v1alpha1',
      kind: 'ClusterLockPolicy',
      metadata,
      spec: { match, enforcement: 'Audit' },
      status: { observedGeneration: 3, conditions: [] },
    };
    const namespace = {
      apiVersion: 'v1',
      kind: 'Namespace',
      metadata: { name: 'el-go-lease-453f', labels: { tier: 'gold' } },
    };
    const list = (items: readonly object[]): string =>
      JSON.stringify({ kind: 'List', apiVersion: 'v1', items });
    expect(await wouldBe([fileOf(list([policy]))])).toEqual([1, 0, 0]);
    expect(await wouldBe([fileOf(list([namespace]))])).toEqual([1, 0, 0]);
    expect(await wouldBe([fileOf(list([policy, namespace]))])).toEqual([0, 0, 1]);
  });

  it('that are wrong are named with file and line, before anything is read', async () => {
    const file = fileOf(clusterPolicy('enforcement: Never'));
    const running = run({ files: ['nowhere'], policies: [file] });
    await expect(running).rejects.toMatchObject({ code: 'UsageInvalid' });
    await expect(running).rejects.toThrow(`${file}:4:`);
    const none = fileOf('kind: ConfigMap\n');
    await expect(run({ files: ['x'], policies: [none] })).rejects.toThrow('there is no policy in');
    await expect(run({ files: ['-'], policies: ['-'] })).rejects.toThrow('cannot be both');
  });
});
