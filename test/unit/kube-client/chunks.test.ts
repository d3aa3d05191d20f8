import { PassThrough } from 'node:stream';
import { setImmediate as turn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { chunksOf } from '../../../src/kube-client/chunks.ts';

function open() {
  const response = new PassThrough({ highWaterMark: 4 });
  const seen = { text: '', hasEnded: false };
  const chunks = chunksOf(
    response,
    () => (seen.hasEnded = true),
    (cause) => new Error('explained', { cause }),
  );
  const read = async (lengthMax = Infinity): Promise<void> => {
    for await (const chunk of chunks) if ((seen.text += chunk.toString()).length >= lengthMax) break;
  };
  return { response, seen, read };
}

it('holds the sender back until the chunks are read, and loses none', async () => {
  const { response, seen, read } = open();
  for (let count = 0; count < 100; count += 1) response.write(`${count},`);
  response.end();
  await turn();
  expect(response.writableLength).toBeGreaterThan(200);
  await read();
  expect(seen).toEqual({ text: `${[...Array(100).keys()].join()},`, hasEnded: true });
});

it('explains an error that came before the first read', async () => {
  const { response, seen, read } = open();
  response.destroy(new Error('reset'));
  await turn();
  await expect(read()).rejects.toThrow('explained');
  expect(seen.hasEnded).toBe(true);
});

it('closes the response if the reader leaves', async () => {
  const { response, seen, read } = open();
  response.write('a');
  await read(1);
  expect([response.destroyed, seen.hasEnded]).toEqual([true, true]);
});
