/** Buffers a webhook request's body within limits on size, time and memory. A streaming parser would only spread out the work. */
import type { IncomingMessage } from 'node:http';
import type { RequestLimits } from './limits.ts';

export interface BufferedRequestBody {
  /** Why the body is incomplete, or null. `overload`: the memory for all bodies is used up. `gone`: the sender disconnected. */
  readonly failure: 'size' | 'slow' | 'overload' | 'gone' | null;
  /** The body, or after a failure the part that had arrived. */
  readonly bytes: Buffer;
  readonly reservedBytes: number;
}

/** LIMIT: each request reserves at least this much, for its socket, parser and objects. A typical review is 2 to 10 KiB. */
const requestBytesMin = 16 * 1024;

const ignore = (): void => undefined;

export class BodyReader {
  readonly #limits: RequestLimits;
  #bytesInFlight = 0;

  constructor(limits: RequestLimits) {
    this.#limits = limits;
  }

  /** Reads a request's body. Never throws. The caller must `release` the result, even after a failure. */
  read(request: IncomingMessage): Promise<BufferedRequestBody> {
    const { bodyBytesMax, bodyTimeoutMs, bytesInFlightMax } = this.#limits;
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
    const tryReserve = (totalBytes: number): boolean => {
      const more = Math.max(0, totalBytes - reservedBytes);
      if (this.#bytesInFlight + more > bytesInFlightMax) return false;
      this.#bytesInFlight += more;
      reservedBytes += more;
      return true;
    };
    // Too large a Content-Length is rejected only after the first bytes, which contain the uid that the response needs.
    const onData = (chunk: Buffer): void => {
      chunks.push(chunk);
      length += chunk.length;
      if (Math.max(length, declared) > bodyBytesMax) settle('size');
      else if (!tryReserve(length)) settle('overload');
    };
    const onClose = (): void => settle('gone');

    // The socket keeps the process alive anyway. Without `unref`, Node would build and discard its timer list for each request.
    const timer = setTimeout(settle, bodyTimeoutMs, 'slow').unref();
    // Without a listener, a connection reset after the response would crash the process. A closure would keep the body in memory. `close`
    // follows every error, and cleans up.
    request.on('error', ignore);
    const expectedBytes = Math.max(requestBytesMin, Math.min(declared, bodyBytesMax));
    if (!tryReserve(expectedBytes)) settle('overload');
    else request.on('data', onData).on('end', settle).on('close', onClose);
    return promise;
  }

  /** Returns the memory that a body has reserved to the common budget. */
  release({ reservedBytes }: BufferedRequestBody): void {
    this.#bytesInFlight -= reservedBytes;
  }
}
