/**
 * Writes log lines to a file descriptor that may be slow, full or closed. Lines wait in a bounded buffer. Lines that do not fit or cannot
 * be written are dropped and counted, so logging never throws or waits.
 *
 * Writes are synchronous, and pipes are made non-blocking. Node's usual write in libuv's thread pool would keep the process from exiting if
 * the reader stalls. So would sonic-boom (pino's default destination), whose final flush retries for ever on a full disk.
 */
import { fstatSync, writeSync } from 'node:fs';
import { systemErrorCodeOf } from '../../runtime/errors.ts';

/**
 * LIMIT: the size of the buffer for unwritten log lines. A rejection's line takes about 1 KiB, so four thousand can wait for a stalled
 * reader before any is dropped.
 */
const waitingLengthMax = 4 * 1024 * 1024;
/** LIMIT: a write to a full pipe (EAGAIN) is retried this soon, because its reader is normally busy only for milliseconds. */
const retryMs = 10;
/** LIMIT: how long the shutdown waits for buffered log lines. Writing them takes milliseconds, unless the reader is gone. */
const closeTimeoutMs = 500;

type WriteBytes = (fd: number, bytes: Buffer) => number;

export class NonBlockingLogLineWriter {
  readonly #fd: number;
  readonly #onDrop: () => void;
  readonly #write: WriteBytes;
  /** `#writing` holds the bytes that the file descriptor has not accepted yet, and `#waiting` the lines queued after them. */
  #writing = Buffer.alloc(0);
  #waiting = '';
  /**
   * Whether the log output written so far ends in the middle of a line. If the rest of that line is dropped after a failed write, the next
   * line must be preceded by a line break.
   */
  #isMidLine = false;
  #isClosed = false;
  #isScheduled = false;

  /**
   * @param onDrop called for each log line that is dropped
   * @param write writes bytes to the file descriptor, and returns how many bytes it wrote or throws a system error
   */
  constructor(fd: number, onDrop: () => void, write: WriteBytes = writeSync) {
    this.#fd = fd;
    this.#onDrop = onDrop;
    this.#write = write;
    unblock(fd);
  }

  /** Queues a log line, including its line break. Lines are written together after the current turn of the event loop. */
  write(line: string): void {
    if (this.#isClosed || this.#writing.length + this.#waiting.length + line.length > waitingLengthMax) {
      this.#onDrop();
      return;
    }
    this.#waiting += line;
    if (!this.#isScheduled) setImmediate(() => this.#run());
    this.#isScheduled = true;
  }

  /** Stops accepting lines. Resolves when all are written, or after `closeTimeoutMs`, when the remaining ones are dropped. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (let waitedMs = 0; !this.#writeOut() && waitedMs < closeTimeoutMs; waitedMs += retryMs) {
      await new Promise((resolve) => setTimeout(resolve, retryMs));
    }
    this.#dropQueue();
  }

  /** Writes the queued lines synchronously, just before the process exits. Waits briefly if the log's reader is busy. */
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

  /** Writes queued log lines until the queue is empty, and then returns true. Returns false if the file descriptor would block. */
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

/** Makes writes to standard output or standard error fail with EAGAIN instead of blocking, if that stream is a pipe or a socket. */
function unblock(fd: number): void {
  const stream = fd === 1 ? 'stdout' : fd === 2 ? 'stderr' : null;
  if (stream === null || !isPipe(fd)) return;
  // Accessing `process.stdout` or `process.stderr` makes Node create the stream, which sets the descriptor to non-blocking. The logger does
  // not write through that stream, but the error handler keeps other writes, such as Node's warnings, from crashing the process when the
  // reader is gone.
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
