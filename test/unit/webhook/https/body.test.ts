import { IncomingMessage } from 'node:http';
import { Socket } from 'node:net';
import { expect, it } from 'vitest';
import { BodyReader, smallBodyBytes } from '../../../../src/webhook/https/body.ts';
import { connectionLimits, requestLimits } from '../../../../src/webhook/https/limits.ts';

const mebibyte = 1024 * 1024;
/** The largest body of one chunk that fits the budget. */
const budget = 100_000;

function begin(reader: BodyReader, chunks: readonly number[], declared = 0) {
  const request = new IncomingMessage(new Socket());
  request.headers = { 'content-length': String(declared) };
  const reading = reader.read(request);
  for (const bytes of chunks) request.emit('data', Buffer.allocUnsafe(bytes));
  return { request, reading };
}

async function failureOf(reader: BodyReader, chunks: readonly number[], last = 'end') {
  const { request, reading } = begin(reader, chunks);
  request.emit(last);
  const body = await reading;
  reader.release(body);
  return body.failure;
}

it.each([
  [[10, 10, 10], 'end', null],
  [[20_000, 20_000, 20_000], 'end', null],
  [[20_000, 20_000], 'close', 'gone'],
  [[40_000, 40_000, 40_000], 'end', 'overload'],
  [[20_000, 20_000, 200_000], 'end', 'size'],
])('a body gives back exactly its bytes after the chunks %j and `%s`', async (chunks, last, failure) => {
  const bytes = { smallBytesMax: smallBodyBytes, largeBytesMax: budget + 256 - smallBodyBytes };
  const reader = new BodyReader({ ...requestLimits, bodyBytesMax: 2 * budget }, bytes);
  expect(await failureOf(reader, chunks, last)).toBe(failure);
  expect(await failureOf(reader, [budget])).toBeNull();
  expect(await failureOf(reader, [budget + 1])).toBe('overload');
});

it('an announced length reserves nothing', async () => {
  const reader = new BodyReader(requestLimits, requestLimits.strangerBodies);
  for (let n = 0; n < 10; n += 1) begin(reader, [], 20 * mebibyte);
  expect(await failureOf(reader, [19 * mebibyte])).toBeNull();
});

it('unfinished bodies on all other connections leave room for a small one', async () => {
  const reader = new BodyReader(requestLimits, requestLimits.strangerBodies);
  for (let n = 0; n < 3; n += 1) begin(reader, [8 * mebibyte]);
  for (let n = 4; n < connectionLimits.connectionsMax; n += 1) begin(reader, [smallBodyBytes - 256]);
  expect(await failureOf(reader, [mebibyte])).toBe('overload');
  expect(await failureOf(reader, [60_000])).toBeNull();
});

it('a body of single bytes counts with the memory of its chunks', async () => {
  const reader = new BodyReader(requestLimits, requestLimits.strangerBodies);
  expect(await failureOf(reader, Array<number>(100_000).fill(1))).toBe('overload');
});
