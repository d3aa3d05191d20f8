/** Shows the progress of long work, on a terminal or in a log. */
import { systemClock } from '../../runtime/clock.ts';
import { printable } from './text.ts';

/** Receives one progress line, without a line ending. */
export type ProgressSink = (line: string) => void;

/** The part of an output stream that progress needs. */
export interface ProgressStream {
  readonly isTTY?: boolean | undefined;
  write(text: string): unknown;
}

/** LIMIT: in a log, a line every 15 s shows that a build of five minutes is alive, without filling a screen. */
const logIntervalMs = 15_000;

/** LIMIT: on a terminal one line is rewritten, so that each second can be shown. */
const terminalIntervalMs = 1_000;

/** A progress printer and its update interval. `done` ends the last line. */
export interface ProgressPrinter {
  readonly progress: ProgressSink;
  readonly intervalMs: number;
  readonly done: () => void;
}

/** Prints plain lines to a log. On a terminal, a line that starts with the current line's original text overwrites it. */
export function showProgress(stream: ProgressStream): ProgressPrinter {
  if (stream.isTTY !== true) {
    return {
      progress: (line) => stream.write(`${printable(line)}\n`),
      intervalMs: logIntervalMs,
      done: () => undefined,
    };
  }
  let current: string | null = null;
  return {
    progress: (line) => {
      if (current === null || !line.startsWith(current)) {
        if (current !== null) stream.write('\n');
        current = line;
      }
      stream.write(`\r\x1b[2K${printable(line)}`);
    },
    intervalMs: terminalIntervalMs,
    done: () => {
      if (current !== null) stream.write('\n');
      current = null;
    },
  };
}

/** By default, no progress is shown. */
export type ProgressOptions = Partial<Pick<ProgressPrinter, 'progress' | 'intervalMs'>>;

/** Prints `line` now, then with the elapsed time every `intervalMs` while `work` runs, and finally with the total time. */
export async function runShowingElapsedTime<T>(
  line: string,
  { progress, intervalMs = logIntervalMs }: ProgressOptions,
  work: () => Promise<T>,
): Promise<T> {
  if (progress === undefined) return work();
  const clock = systemClock();
  const startedMs = clock.monotonicMs();
  const elapsed = (): string => formatSeconds(clock.monotonicMs() - startedMs);
  progress(line);
  const timer = setInterval(() => progress(`${line} (${elapsed()})`), intervalMs);
  try {
    const result = await work();
    progress(`${line}: done in ${elapsed()}`);
    return result;
  } finally {
    clearInterval(timer);
  }
}

function formatSeconds(ms: number): string {
  const seconds = Math.round(ms / 1_000);
  return seconds < 60 ? `${seconds} s` : `${Math.floor(seconds / 60)} min ${seconds % 60} s`;
}
