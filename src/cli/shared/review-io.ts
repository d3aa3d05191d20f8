/** The options and I/O that the `lockwarden review` commands share. */
import { addAbortSignal } from 'node:stream';
import { usageError } from '../../errors.ts';
import { durationMs } from '../../policy/duration.ts';
import type { Printed } from '../../print/terminal.ts';
import { processIo, type Io } from '../io.ts';

/** Selects the logs or replicas to read. flags.ts describes each option. */
export interface ReviewSourceOptions {
  readonly namespace?: string;
  readonly since?: string;
  readonly files: readonly string[];

  readonly cluster: boolean;
  readonly previous: boolean;
  readonly kubeconfig?: string;
  readonly context?: string;
  readonly lockwardenNamespace: string;

  readonly live?: boolean;
  readonly server?: string;
  readonly serverName?: string;
  readonly caFile?: string;
  readonly serviceAccount?: string;
  readonly tokenFile?: string;
  readonly readPort?: string;
}

export interface ReviewIo extends Omit<Io, 'stdin'> {
  readonly stdout: Printed & { readonly columns?: number | undefined };
  /** Ends early when `signal` aborts. */
  readonly stdin: (signal: AbortSignal) => AsyncIterable<Buffer>;
  readonly stdinIsTerminal: boolean;
}

export function processReviewIo(): ReviewIo {
  return { ...processIo(), stdin: readStdin, stdinIsTerminal: process.stdin.isTTY };
}

async function* readStdin(signal: AbortSignal): AsyncGenerator<Buffer, void, void> {
  try {
    yield* addAbortSignal(signal, process.stdin) as AsyncIterable<Buffer>;
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

/** LIMIT: a year; no log is kept for longer, and the API server takes whole seconds in 64 bits. */
const sinceMsMax = 366 * 24 * 3_600_000;

/** `--since` in milliseconds, or null if it was not given. */
export function parseSince(text: string | undefined): number | null {
  if (text === undefined) return null;
  const days = /^(\d{1,3})d$/.exec(text)?.[1];
  const ms = days === undefined ? durationMs(text) : Number(days) * 24 * 3_600_000;
  if (ms !== null && ms > 0 && ms <= sinceMsMax) return ms;
  throw usageError(`--since does not take \`${text}\`: give a duration such as 30m, 12h or 7d`);
}

/** The Unix time at which `--since` starts, or null if it was not given. */
export function startTimeOf({ since }: ReviewSourceOptions, { clock }: ReviewIo): number | null {
  const sinceMs = parseSince(since);
  return sinceMs === null ? null : clock.wallMs() - sinceMs;
}
