import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parseLogLine, type SignOfLife } from '../../../../src/inspect/logs/entry.ts';
import { record } from '../../../support/webhook/log-records.ts';
import { at, changeLine, rejectionLine } from '../../../support/inspect/log-lines.ts';

const lineWith = (fields = {}): string => rejectionLine('03:12:00', { reviewUid: 'review-1', ...fields });
const line = lineWith();
const atMs = Date.parse(at('03:12:00'));

describe('a log line', () => {
  it.each([
    ['lockwarden', line],
    ['kubectl logs --prefix', `[pod/lockwarden-0/lockwarden] ${line}`],
    ['kubectl logs --timestamps', `2026-03-01T03:12:03.123456789Z ${line}`],
    ['kubectl with both', `[pod/lockwarden-0/lockwarden] 2026-03-01T03:12:03.123456789Z ${line}`],
    ['a container runtime', `2026-03-01T03:12:03.123456789+01:00 stdout F ${line}`],
    ['docker', JSON.stringify({ log: `${line}\n`, stream: 'stdout', time: at('03:12:03') })],
    ['a later report', lineWith({ ...record(), time: at('03:14:00') })],
  ])('from %s gives the record, with its own times', (_, text) =>
    expect(parseLogLine(text)).toEqual([{ kind: 'rejection', atMs, lastMs: atMs, record: record() }]),
  );

  it.each([
    ['lock write rejected', 'Deny'],
    ['lock write warned about', 'Warn'],
    ['lock write audited', 'Audit'],
    ['lock write allowed with a warning', 'Warn'],
    ['lock write allowed and recorded', 'Audit'],
  ])('with `%s` means %s, and needs only the keys of version 0.1.0', (msg, enforcement) => {
    const { lockKind, namespace, name, reason, firstSeen } = record();
    const old = JSON.stringify({ time: firstSeen, lockKind, namespace, name, reason, msg });
    expect(parseLogLine(old)).toMatchObject([
      { atMs, record: { enforcement, count: 1, instance: '', firstSeen } },
    ]);
  });

  it.each(['', 'plain text', '[1, 2]', '{"other":1}', '{"log":"hello"}', 'null'])('%j is foreign', (text) =>
    expect(parseLogLine(text)).toEqual(['foreign']),
  );

  it.each([
    ['without its end', line.slice(0, 300)],
    ['without a lock', lineWith({ name: undefined })],
    ['without a reason', lineWith({ reason: 7 })],
    ['without a time', lineWith({ time: undefined, firstSeen: undefined })],
    ['with an invalid time', lineWith({ time: '2026-99-99T99:99:99Z' })],
  ])('%s is incomplete', (_, text) => expect(parseLogLine(text)).toEqual(['incomplete']));

  it('is made printable, including unknown keys, and cannot change prototypes', () => {
    const hostile = lineWith({ holder: '\u001b[2Jx\u202e', extra: { deep: ['\u009b31m'] }, constructor: 1 });
    const [entry] = parseLogLine(hostile.replace('"extra"', '"__proto__":{"polluted":true},"extra"'));
    expect(entry).toMatchObject({
      record: { holder: '\\u{1b}[2Jx\\u{202e}', extra: { deep: ['\\u{9b}31m'] } },
    });
    expect(JSON.stringify(entry)).not.toMatch(/[\u0000-\u001f\u0080-\u009f\u202e]|__proto__/);
    expect(entry).not.toHaveProperty('record.polluted');
  });

  it.each(['lock write rejected', 'lock changed hands'])('with `%s` may have any value in any key', (msg) => {
    for (const value of [null, 1, 'x', [], {}, true, 1e308, '9'.repeat(5_000)])
      for (const key of Object.keys(record()))
        expect(parseLogLine(lineWith({ [key]: value, msg }))).toHaveLength(1);
  });
});

it('skipping changes of holder leaves out the intact ones, and changes nothing else', () => {
  const keys = fc.constantFrom('time', 'msg', 'name', 'namespace', 'lockKind', 'lockName', 'pod', 'instance');
  const values = fc.constantFrom(undefined, 7, '', 'orders', 'lockwarden-0', 'lock write rejected');
  const ofReplica = { instance: 'lockwarden-0' };
  const parse = (text: string, skipsChanges: boolean) => {
    const signs: SignOfLife[] = [];
    return { records: parseLogLine(text, (sign) => signs.push(sign), undefined, { skipsChanges }), signs };
  };
  return fc.assert(
    fc.property(fc.dictionary(keys, values, { maxKeys: 3 }), (fields) => {
      const text = changeLine('03:12:00', 'a-0', 'b-0', { ...ofReplica, ...fields });
      const { records, signs } = parse(text, false);
      const rest = records.map((each) =>
        typeof each === 'object' && each.kind === 'change' && !each.isRepaired ? 'other' : each,
      );
      expect(parse(text, true)).toEqual({ records: rest, signs });
    }),
    { numRuns: 1_000 },
  );
});

it('a change of holder gives the same sign of life when it is skipped, and a damaged one is not skipped', () => {
  const time = '2026-03-01T03:00:00.000Z';
  const fields = {
    lockKind: 'Lease',
    namespace: 'team',
    name: 'orders',
    holder: null,
    instance: 'replica-0',
  };
  const line = JSON.stringify({ level: 'info', time, msg: 'lock changed hands', ...fields });
  const read = (text: string, skipsChanges: boolean) => {
    const signs: unknown[] = [];
    const records = parseLogLine(text, (sign) => signs.push(sign), undefined, { skipsChanges });
    return { records, signs };
  };
  expect(read(line, true)).toEqual({ records: ['other'], signs: read(line, false).signs });
  for (let end = 2; end < line.length; end += 1)
    for (const damaged of [line.slice(0, end), line.slice(0, end) + line])
      expect(read(damaged, true).records, damaged).toContain('incomplete');
});
