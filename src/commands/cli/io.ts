/** The input, output and time of a command. Tests replace them. */
import { setTimeout as delay } from 'node:timers/promises';
import { systemClock, type Clock } from '../../runtime/clock.ts';
import type { TextOutputStream } from '../../text/print/terminal.ts';
import { listenForShutdownSignals } from './signals.ts';

export interface CommandIo {
  readonly stdout: TextOutputStream;
  readonly stderr: TextOutputStream;
  readonly stdin: () => AsyncIterable<Buffer>;
  readonly env: Readonly<Partial<Record<string, string>>>;
  readonly clock: Clock;
  /** Resolves after `ms`, or when `signal` aborts. */
  readonly sleep: (ms: number, signal?: AbortSignal) => Promise<unknown>;
  /** Resolves when the user interrupts the command. */
  readonly interrupted: () => Promise<unknown>;
}

export function processIo(): CommandIo {
  return {
    stdout: process.stdout,
    stderr: process.stderr,
    stdin: () => process.stdin,
    env: process.env,
    clock: systemClock(),
    sleep: (ms, signal) => delay(ms, undefined, { signal }).catch(() => undefined),
    interrupted: () => listenForShutdownSignals().first,
  };
}

/** The exit code of a command that found what it was asked to look for. */
export const exitCodeForFindings = 3;
