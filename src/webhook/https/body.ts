/** Buffers a webhook request's body within limits on size, time and memory. A streaming parser would only spread out the work. */
import type { IncomingMessage } from 'node:http';
import type { RequestLimits } from './limits.ts';

export interface BufferedRequestBody {
  /** Why the body is incomplete, or null. `overload`: the memory for such bodies is used up. `gone`: the sender disconnected. */
  readonly failure: 'size' | 'slow' | 'overload' | 'gone' | null;
  /** The body, or after a failure the part that had arrived. */
  readonly bytes: Buffer;
  readonly reservedBytes: number;
}

/** The memory for the bodies of one class of callers. */
export interface BodyBudget {
  /** For the first `smallBodyBytes` of each body. */
  readonly smallBytesMax: number;
  /** For all bytes beyond those. It is apart, so that large bodies leave room for small ones. */
  readonly largeBytesMax: number;
}

/** LIMIT: a typical review is 2 to 10 KiB. */
export const smallBodyBytes = 64 * 1024;
/** LIMIT: each request reserves at least this much, for its socket, parser and objects. */
const requestBytesMin = 16 * 1024;
/** LIMIT: the memory that a chunk takes beside its bytes. A sender can make every byte a chunk. */
const chunkOverheadBytes = 256;

const smallPartOf = (bytes: number): number => Math.min(bytes, smallBodyBytes);

/** Reads the bodies of one class of callers. Only bytes that have arrived count, whatever a request has announced. */
export class BodyReader {
  readonly #limits: Pick<RequestLimits, 'bodyBytesMax' | 'bodyTimeoutMs'>;
  readonly #budget: BodyBudget;
  #smallBytes = 0;
  #largeBytes = 0;

  constructor(limits: Pick<RequestLimits, 'bodyBytesMax' | 'bodyTimeoutMs'>, budget: BodyBudget) {
    this.#limits = limits;
    this.#budget = budget;
  }

  /** Reads a request's body. Never throws. The caller must `release` the result, even after a failure. */
  read(request: IncomingMessage): Promise<BufferedRequestBody> {
    const { bodyBytesMax, bodyTimeoutMs } = this.#limits;
    const declared = Number(request.headers['content-length'] ?? 0);
    const { promise, resolve } = Promise.withResolvers<BufferedRequestBody>();
    const chunks: Buffer[] = [];
    let length = 0;
    let reservedBytes = 0;

    const settle = (failure: BufferedRequestBody['failure'] = null): void => {
      clearTimeout(timer);
      request.off('data', onData).off('end', settle).off('close', onClose);
      resolve({
        failure,
        bytes: (chunks.length === 1 ? chunks[0] : undefined) ?? Buffer.concat(chunks),
        reservedBytes,
      });
    };
    const tryReserve = (): boolean => {
      const wanted = Math.max(requestBytesMin, length + chunks.length * chunkOverheadBytes);
      const fits = this.#resize(reservedBytes, wanted);
      if (fits) reservedBytes = wanted;
      return fits;
    };
    // Too large a Content-Length is rejected only after the first bytes, which contain the uid that the response needs.
    const onData = (chunk: Buffer): void => {
      chunks.push(chunk);
      length += chunk.length;
      if (Math.max(length, declared) > bodyBytesMax) settle('size');
      else if (!tryReserve()) settle('overload');
    };
    const onClose = (): void => settle('gone');

    // The socket keeps the process alive anyway. Without `unref`, Node would build and discard its timer list for each request.
    const timer = setTimeout(settle, bodyTimeoutMs, 'slow').unref();
    if (request.destroyed) settle('gone');
    else if (!tryReserve()) settle('overload');
    else request.on('data', onData).on('end', settle).on('close', onClose);
    return promise;
  }

  /** Returns the memory that a body has reserved to the budget. */
  release({ reservedBytes }: BufferedRequestBody): void {
    this.#resize(reservedBytes, 0);
  }

  /** Changes one body's share of the budget. Returns false, and changes nothing, if there is no room. */
  #resize(from: number, to: number): boolean {
    const moreSmall = smallPartOf(to) - smallPartOf(from);
    const smallBytes = this.#smallBytes + moreSmall;
    const largeBytes = this.#largeBytes + (to - from - moreSmall);
    if (smallBytes > this.#budget.smallBytesMax || largeBytes > this.#budget.largeBytesMax) return false;
    this.#smallBytes = smallBytes;
    this.#largeBytes = largeBytes;
    return true;
  }
}
