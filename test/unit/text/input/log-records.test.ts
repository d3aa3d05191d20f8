/** Records in logs as shells, log shippers and cloud services save them. */
import { describe, expect, it } from 'vitest';
import { findJsonRecords } from '../../../../src/text/input/log-records.ts';

const record = { msg: 'said "hi" {', at: '2026-03-01T00:00:00Z', more: { list: [{}, '}'] } };
const line = JSON.stringify(record);
const cell = `"${line.replaceAll('"', '""')}"`;

const find = (text: string): unknown => {
  const found = findJsonRecords(text, ({ msg }) => msg === record.msg);
  return typeof found === 'string' ? found : found.map(({ value }) => value);
};

describe('a record', () => {
  it.each(
    Object.entries({
      'a line of its own': line,
      'after a prefix with labels': `[pod/x] {"app":"x"} ${line}`,
      'before more text': `${line} (repeated)`,
      coloured: `\u001b[32m${line.replace(':', '\u001b[0m:')}\u001b[0m`,
      'a member of a list': `[{"other":1},${line}]`,
      'followed by a comma': `  ${line},`,
      'a string in an object': JSON.stringify({ log: `${line}\n`, stream: 'stdout' }),
      'a string in a string': JSON.stringify({ message: JSON.stringify({ log: `prefix ${line}` }) }),
      'the bytes of a text': JSON.stringify({ MESSAGE: [...Buffer.from(line)] }),
      'an object in an object': JSON.stringify({ hits: { hits: [{ _source: { json: record } }] } }),
      'a value in a line of key=value': `ts=1 msg=${JSON.stringify(line)} level=info`,
      'a value that was quoted twice': `x msg=${JSON.stringify(JSON.stringify({ log: line }))}`,
      'a cell in CSV': `2026-03-01,${cell},x`,
      'what Fluent Bit prints': `[0] kube.x: [[1767225600.1, {}], {"log"=>"${line}", "stream"=>"stdout"}]`,
    }),
  )('is found as %s', (_, text) => expect(find(text)).toEqual([record]));

  it('is one of several in a line, with or without anything between them', () => {
    expect(find(`${line}${line}`)).toEqual([record, record]);
    expect(find(`${line} {"other":1} ${line}`)).toEqual([record, record]);
    expect(find(JSON.stringify({ events: [{ message: line }, { message: line }] }))).toEqual([
      record,
      record,
    ]);
  });

  it('counts once if a shipper keeps its text beside its fields', () =>
    expect(find(JSON.stringify({ log: line, parsed: record }))).toEqual([record]));

  it('is `torn` if it is truncated, and `none` if it is absent', () => {
    expect(find(line.slice(0, 30))).toBe('torn');
    expect(find(`prefix ${line.slice(0, -1)}`)).toBe('torn');
    expect(find(JSON.stringify({ log: line.slice(0, 30) }))).toBe('torn');
    for (const text of ['', 'x', '{}', 'null', '{"a":1}', 'if (x) { y }']) expect(find(text)).toBe('none');
  });

  it('has the nearest time outside of it', () => {
    const found = findJsonRecords(`2026-03-01T00:00:01.5Z ${line}`, () => true);
    expect(found).toMatchObject([{ writtenAt: '2026-03-01T00:00:01.5Z' }]);
  });

  it('is searched for in any line of a megabyte', () => {
    const size = 2 ** 20;
    for (const part of ['{"', '{\\"', '{""', '{"a":', '[', '"\\', '\\'])
      expect(['torn', 'none']).toContain(find(part.repeat(size / part.length)));
  });
});
