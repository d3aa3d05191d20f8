/** The streams, variables and clock of a command, which tests can replace. */
import { addAbortSignal } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import { isatty } from 'node:tty';
import { withoutCallKey } from '../../core/names/call-path.ts';
import { systemClock, type Clock } from '../../runtime/clock.ts';
import type { TextOutputStream } from '../../text/print/terminal.ts';
import { listenForShutdown } from './signals.ts';

export interface CommandIo {
  readonly stdout: TextOutputStream;
  readonly stderr: TextOutputStream;
  /** With a signal, the input ends when that aborts. */
  readonly stdin: (signal?: AbortSignal) => AsyncIterable<Buffer>;
  readonly stdinIsTerminal: boolean;
  readonly env: Readonly<Partial<Record<string, string>>>;
  readonly clock: Clock;
  readonly sleep: (ms: number, signal?: AbortSignal) => Promise<unknown>;
  /** Resolves at the first SIGTERM or SIGINT after the call. */
  readonly interrupted: () => Promise<unknown>;
}

export function processIo(): CommandIo {
  return {
    stdout: withoutKeys(process.stdout),
    stderr: withoutKeys(process.stderr),
    stdin: (signal) => (signal === undefined ? process.stdin : readStdin(signal)),
    stdinIsTerminal: isatty(0),
    env: process.env,
    clock: systemClock(),
    sleep: (ms, signal) => delay(ms, undefined, { signal }).catch(() => undefined),
    interrupted: () => listenForShutdown().first,
  };
}

/** Keeps the webhook's key out of every format. The logs that commands read and quote may contain it. */
function withoutKeys(stream: typeof process.stdout | typeof process.stderr): TextOutputStream {
  return {
    fd: stream.fd,
    isTTY: stream.isTTY,
    get columns() {
      return stream.columns;
    },
    write: (text) => stream.write(withoutCallKey(text)),
  };
}

/** The exit code of a check that has found something, such as a problem named in `--fail-on`. */
export const exitCodeForFindings = 3;

async function* readStdin(signal: AbortSignal): AsyncGenerator<Buffer, void, void> {
  try {
    yield* addAbortSignal(signal, process.stdin) as AsyncIterable<Buffer>;
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}
