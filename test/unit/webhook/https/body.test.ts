import { IncomingMessage } from 'node:http';
import { Socket } from 'node:net';
import { expect, it } from 'vitest';
import { BodyReader } from '../../../../src/webhook/https/body.ts';
import { requestLimits } from '../../../../src/webhook/https/limits.ts';

const budget = 100_000;

async function failureOf(reader: BodyReader, chunks: readonly number[], last = 'end') {
  const request = new IncomingMessage(new Socket());
  const reading = reader.read(request);
  for (const bytes of chunks) request.emit('data', Buffer.alloc(bytes));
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
  const reader = new BodyReader({ ...requestLimits, bytesInFlightMax: budget, bodyBytesMax: 2 * budget });
  expect(await failureOf(reader, chunks, last)).toBe(failure);
  expect(await failureOf(reader, [budget])).toBeNull();
  expect(await failureOf(reader, [budget + 1])).toBe('overload');
});
