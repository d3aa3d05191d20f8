/** Shows progress messages for long tasks, on a terminal or in redirected output such as a CI log. */
import { systemClock } from '../../runtime/clock.ts';
import { printable } from './text.ts';
import type { TextOutputStream } from './terminal.ts';

/** Shows one progress message. `line` has no line ending. */
export type ProgressSink = (line: string) => void;

/** LIMIT: shows that a task of five minutes is alive, without filling a screen. */
const logIntervalMs = 15_000;

/** LIMIT: can be short, because each update overwrites the same line. */
const terminalIntervalMs = 1_000;

/** Prints progress messages. `intervalMs` says how often to update them, and `done` ends the last line. */
export interface ProgressPrinter {
  readonly progress: ProgressSink;
  readonly intervalMs: number;
  readonly done: () => void;
}

/**
 * Creates a printer of progress for a stream. On a terminal, a message that extends the current line's first message overwrites that line,
 * for example to add the elapsed time. Elsewhere, each message gets its own line.
 */
export function showProgress(stream: TextOutputStream): ProgressPrinter {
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

export type ProgressOptions = Partial<Pick<ProgressPrinter, 'progress' | 'intervalMs'>>;

/** Runs `work`, and shows `line` at the start, again with the elapsed time every `intervalMs`, and finally with the total. */
export async function withElapsedTime<T>(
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
