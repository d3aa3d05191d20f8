/**
 * Writes log lines to a file descriptor that may be slow, full or closed. Lines wait in a bounded buffer. Those that do not fit or cannot
 * be written are dropped and counted. Logging never throws or waits.
 *
 * Writes are synchronous, and pipes are made non-blocking. The usual write in libuv's thread pool keeps the process from exiting if the
 * reader stalls. So does sonic-boom (pino's destination), whose final flush retries for ever on a full disk.
 */
import { fstatSync, writeSync } from 'node:fs';
import { systemErrorCodeOf } from '../../runtime/errors.ts';

/** LIMIT: a rejection's line is about 1 KiB, so a reader may stall for four thousand of them. */
const waitingLengthMax = 4 * 1024 * 1024;
/** LIMIT: a pipe takes nothing (EAGAIN) while its reader is busy, which is a matter of milliseconds. */
const retryMs = 10;
/** LIMIT: the remaining lines take milliseconds to write, unless the reader is gone. */
const closeTimeoutMs = 500;

type WriteBytes = (fd: number, bytes: Buffer) => number;

export class NonBlockingLogLineWriter {
  readonly #fd: number;
  readonly #onDrop: () => void;
  readonly #write: WriteBytes;
  /** The bytes that the descriptor has not taken yet, and the lines that were queued after them. */
  #writing = Buffer.alloc(0);
  #waiting = '';
  /** Whether the output ends within a line. After a failed write, the next line then needs a line break first. */
  #isMidLine = false;
  #isClosed = false;
  #isScheduled = false;

  /**
   * @param onDrop called for each line that is dropped
   * @param write returns how many bytes it wrote, or throws a system error
   */
  constructor(fd: number, onDrop: () => void, write: WriteBytes = writeSync) {
    this.#fd = fd;
    this.#onDrop = onDrop;
    this.#write = write;
    unblock(fd);
  }

  /** Queues a line, including its line break. Lines are written together after the current turn of the event loop. */
  write(line: string): void {
    if (this.#isClosed || this.#writing.length + this.#waiting.length + line.length > waitingLengthMax) {
      this.#onDrop();
      return;
    }
    this.#waiting += line;
    if (!this.#isScheduled) setImmediate(() => this.#run());
    this.#isScheduled = true;
  }

  /** Accepts no more lines. Resolves when all are written, or after `closeTimeoutMs`. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (let waitedMs = 0; !this.#writeOut() && waitedMs < closeTimeoutMs; waitedMs += retryMs) {
      await new Promise((resolve) => setTimeout(resolve, retryMs));
    }
    this.#dropQueue();
  }

  /** Writes the queue synchronously, just before the process exits. Waits briefly for a busy reader. */
  flush(): void {
    const sleeper = new Int32Array(new SharedArrayBuffer(4));
    for (let waitedMs = 0; !this.#writeOut() && waitedMs < closeTimeoutMs; waitedMs += retryMs) {
      Atomics.wait(sleeper, 0, 0, retryMs);
    }
    this.#dropQueue();
  }

  #run(): void {
    this.#isScheduled = !this.#writeOut();
    if (this.#isScheduled) setTimeout(() => this.#run(), retryMs).unref();
  }

  /** Writes until the queue is empty (true) or the descriptor would block (false). */
  #writeOut(): boolean {
    try {
      while (this.#writing.length > 0 || this.#waiting !== '') {
        if (this.#writing.length === 0) {
          this.#writing = Buffer.from(this.#isMidLine ? `\n${this.#waiting}` : this.#waiting);
          this.#waiting = '';
        }
        const written = this.#write(this.#fd, this.#writing);
        this.#isMidLine = this.#writing[written - 1] !== 0x0a;
        this.#writing = this.#writing.subarray(written);
      }
    } catch (error) {
      const code = systemErrorCodeOf(error);
      if (code === 'EAGAIN' || code === 'EBUSY') return false;
      this.#dropQueue();
    }
    return true;
  }

  #dropQueue(): void {
    const lines = (this.#writing.toString() + this.#waiting).split('\n');
    this.#writing = Buffer.alloc(0);
    this.#waiting = '';
    for (const line of lines) if (line !== '') this.#onDrop();
  }
}

/** Makes writes to standard output or error fail with EAGAIN instead of blocking, if it is a pipe or a socket. */
function unblock(fd: number): void {
  const stream = fd === 1 ? 'stdout' : fd === 2 ? 'stderr' : null;
  if (stream === null || !isPipe(fd)) return;
  // Node makes the descriptor non-blocking when it creates the stream. The sink does not use that stream, but other writes to it (such as
  // Node's warnings) must not crash the process when the reader is gone.
  process[stream].on('error', () => undefined);
}

function isPipe(fd: number): boolean {
  try {
    const stat = fstatSync(fd);
    return stat.isFIFO() || stat.isSocket();
  } catch {
    return false;
  }
}
