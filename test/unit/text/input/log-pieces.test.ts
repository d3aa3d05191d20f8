/** The pieces of a log: lines, and objects of several lines. */
import { describe, expect, it } from 'vitest';
import { splitLog } from '../../../../src/text/input/log-pieces.ts';

/** Each piece as text; `…` after one without a line end, and `(too long)`. */
async function piecesIn(chunks: readonly string[], bytesMax?: number): Promise<readonly string[]> {
  const pieces: string[] = [];
  const source = async function* (): AsyncGenerator<Buffer> {
    for (const chunk of chunks) yield await Promise.resolve(Buffer.from(chunk));
  };
  for await (const some of splitLog(source(), bytesMax))
    for (const piece of some)
      pieces.push(
        'tooLong' in piece ? '(too long)' : `${piece.bytes.toString()}${piece.complete ? '' : '…'}`,
      );
  return pieces.filter((piece) => piece !== '');
}

describe('lines', () => {
  it('are joined across chunks, with any line ending', async () => {
    expect(await piecesIn(['ab', 'c\nd', '\n', '\nef\n'])).toEqual(['abc', 'd', 'ef']);
    expect(await piecesIn(['a\r', '\nb\rc'])).toEqual(['a', 'b', 'c…']);
  });

  it('are skipped if they are too long, and what follows is read', async () => {
    expect(await piecesIn(['a\n', '1234', '5678', '9\nb\n'], 8)).toEqual(['a', '(too long)', 'b']);
    expect(await piecesIn(['123456789'], 8)).toEqual(['(too long)']);
    expect(await piecesIn(['12345678\n'], 8)).toEqual(['12345678']);
  });
});

describe('an object that is printed with indentation', () => {
  const objects = [{ a: { b: [1, {}] } }, { c: '}' }];
  const parsed = async (text: string): Promise<readonly unknown[]> =>
    (await piecesIn([text])).map((piece) => JSON.parse(piece) as unknown);

  it.each([2, 4, '\t'])('is one piece (%j)', async (indent) => {
    const text = objects.map((each) => JSON.stringify(each, null, indent)).join('\n');
    expect(await parsed(`${text}\n`)).toEqual(objects);
    expect(await parsed(`${JSON.stringify(objects, null, indent)}\n`)).toEqual(objects);
    const answer = { kind: 'List', metadata: {}, items: objects };
    expect(await parsed(`${JSON.stringify(answer, null, indent)}\n`)).toEqual(objects);
  });

  it('without an end is incomplete, and what follows is read', async () => {
    expect(await piecesIn(['{\n  "a": 1,\n{"b": 2}\n'])).toEqual(['{\n  "a": 1,…', '{"b": 2}']);
    expect(await piecesIn(['{\n  "a": 1,\n  "b": 2\n}\nx\n'], 12)).toEqual(['(too long)', 'x']);
  });
});

describe('records that share lines', () => {
  const objects = [{ a: '}, {"\\' }, { items: 'x', b: [{}] }, { c: { items: [1] } }];
  const indented = objects.map((each) => JSON.stringify(each, null, 2));

  it.each([
    `[${indented.join(', ')}]`,
    `[ ${indented.join('\n, ')} ]\n`,
    indented.join(''),
    `{ "records":  [${indented.join(',')}], "next": [{ "page": 2 }]\n}`,
  ])('are pieces of their own, wherever the chunks end: %j', async (text) => {
    for (const chunks of [[text], text.split('')])
      expect((await piecesIn(chunks)).map((piece) => JSON.parse(piece) as unknown)).toEqual(objects);
  });

  it('are read from one line that is longer than a piece may be', async () => {
    const record = JSON.stringify({ text: 'x'.repeat(100_000) });
    const text = `{"value":[${Array<string>(40).fill(record).join()}]}\nnext\n`;
    const pieces = await piecesIn(text.match(/[^]{1,65536}/g) ?? [], 2 ** 21);
    expect(pieces.map((piece) => piece === record || piece)).toEqual([...Array<true>(40).fill(true), 'next']);
  });

  it('do not swallow the lines after a record that was cut anywhere', async () => {
    const whole = JSON.stringify({ a: [{ b: 1 }, 'c'], d: { e: null } });
    for (let length = 1; length < whole.length; length += 1) {
      const pieces = await piecesIn([`${whole.slice(0, length)}\n{"x":1}\n{"y":2}\n`]);
      expect(pieces.slice(-2), whole.slice(0, length)).toEqual(['{"x":1}', '{"y":2}']);
    }
  });
});
