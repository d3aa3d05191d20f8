/** The options that select which logs of lockwarden a command reads, and the I/O functions that the log readers use. */
import type { Clock } from '../../../../runtime/clock.ts';

/** The log files or replicas to read lockwarden's records from. The flags of `lockwarden review` describe each field. */
export interface LogSourceOptions {
  readonly namespace?: string | undefined;
  /** How far back to read the logs, in milliseconds. Null means from their beginning. */
  readonly sinceMs: number | null;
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

export interface LogReaderIo {
  readonly clock: Clock;
  /** Waits for `ms` milliseconds, or until `signal` aborts. */
  readonly sleep: (ms: number, signal?: AbortSignal) => Promise<unknown>;
  /** Reads standard input, until its end or until `signal` aborts. */
  readonly stdin: (signal: AbortSignal) => AsyncIterable<Buffer>;
  readonly stdinIsTerminal: boolean;
  /** Called with a warning, which may contain untrusted text, when one log or replica is skipped while others are still read. */
  readonly onCaveat: (sentence: string) => void;
}

/** The Unix time, in milliseconds, from which logs are read. Null if they are read from their beginning. */
export function logPeriodStartMs(
  { sinceMs }: LogSourceOptions,
  { clock }: Pick<LogReaderIo, 'clock'>,
): number | null {
  return sinceMs === null ? null : clock.wallMs() - sinceMs;
}
