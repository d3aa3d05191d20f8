import { on } from 'node:events';
import type { Readable } from 'node:stream';

/**
 * Iterates over the chunks of a response as they arrive. The stream's own iterator takes several ticks for each, which is an eighth of the
 * cost of following renewals. `onEnd` is called however the reading ends, and `convertError` gives the error to throw.
 */
export function chunksOf(
  response: Readable,
  onEnd: () => void,
  convertError: (error: unknown) => Error,
): AsyncIterable<Buffer> {
  // The response is paused while a chunk waits, so a slow reader buffers little.
  const events = on(response, 'data', { close: ['end', 'close'], highWaterMark: 1 });
  const end = (): IteratorReturnResult<undefined> => {
    response.destroy();
    onEnd();
    return { done: true, value: undefined };
  };
  const take = ({ done, value }: IteratorResult<unknown[], undefined>): IteratorResult<Buffer> =>
    done === true ? end() : { value: value[0] as Buffer };
  const fail = (error: unknown): never => {
    end();
    throw convertError(error);
  };
  const iterator = { next: () => events.next().then(take, fail), return: () => Promise.resolve(end()) };
  return { [Symbol.asyncIterator]: () => iterator };
}
