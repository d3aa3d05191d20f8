/** The options of the readers of logs, and their access to the outside. */
import type { Clock } from '../../../../runtime/clock.ts';

/** The logs or replicas to read. The flags of `lockwarden review` describe each field. */
export interface LogSourceOptions {
  readonly namespace?: string | undefined;
  /** How far to look back; null: as far as the sources go. */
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
  /** Resolves after `ms`, or when `signal` aborts. */
  readonly sleep: (ms: number, signal?: AbortSignal) => Promise<unknown>;
  /** Ends early when `signal` aborts. */
  readonly stdin: (signal: AbortSignal) => AsyncIterable<Buffer>;
  readonly stdinIsTerminal: boolean;
  /** Gets a sentence about a source that is left out, while the others are still read. It may contain untrusted text. */
  readonly onCaveat: (sentence: string) => void;
}

/** The Unix time at which the period starts, or null if it has no limit. */
export function logPeriodStartMs(
  { sinceMs }: LogSourceOptions,
  { clock }: Pick<LogReaderIo, 'clock'>,
): number | null {
  return sinceMs === null ? null : clock.wallMs() - sinceMs;
}
