/** Buffers a request body within limits on size, time and memory. A streaming parser would only spread out the same work. */
import type { IncomingMessage } from 'node:http';
import type { RequestLimits } from './limits.ts';

export interface BufferedRequestBody {
  /** `overload`: the memory for all bodies is used up. `gone`: the sender disconnected. */
  readonly failure: 'size' | 'slow' | 'overload' | 'gone' | null;
  /** After a failure, the bytes that had arrived. */
  readonly bytes: Buffer;
  readonly reservedBytes: number;
}

/** LIMIT: the minimum charge per request, for its socket, parser and objects; a usual lock's review is 2 to 10 KiB. */
const requestBytesMin = 16 * 1024;

const ignore = (): void => undefined;

export class BodyReader {
  readonly #limits: RequestLimits;
  #bytesInFlight = 0;

  constructor(limits: RequestLimits) {
    this.#limits = limits;
  }

  /** Reads a request's body, and never throws. The caller must `release` the body, also after a failure. */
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
    const reserve = (totalBytes: number): boolean => {
      const more = Math.max(0, totalBytes - reservedBytes);
      if (this.#bytesInFlight + more > bytesInFlightMax) return false;
      this.#bytesInFlight += more;
      reservedBytes += more;
      return true;
    };
    // An oversized body is not rejected before its first bytes are in, since they hold the uid to answer with.
    const onData = (chunk: Buffer): void => {
      chunks.push(chunk);
      length += chunk.length;
      if (Math.max(length, declared) > bodyBytesMax) settle('size');
      else if (!reserve(length)) settle('overload');
    };
    const onClose = (): void => settle('gone');

    // The timer is unreferenced, because the socket keeps the process alive. Otherwise Node would build and discard its list of such timers
    // for each request.
    const timer = setTimeout(settle, bodyTimeoutMs, 'slow').unref();
    // `error` needs a listener as long as the socket lives, or a reset after the answer would crash the process. The listener is not a
    // closure, which would keep the body in memory. `close` follows every error.
    request.on('error', ignore);
    if (!reserve(Math.max(requestBytesMin, Math.min(declared, bodyBytesMax)))) settle('overload');
    else request.on('data', onData).on('end', settle).on('close', onClose);
    return promise;
  }

  release({ reservedBytes }: BufferedRequestBody): void {
    this.#bytesInFlight -= reservedBytes;
  }
}
