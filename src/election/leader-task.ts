/** The interface and helpers for background tasks that run only while this process is the leader. */
import type { Term } from './term.ts';

/** A background task that runs only on the leader. The same object is run again each time this process becomes the leader. */
export interface LeaderTask {
  /** Runs the task until this process's leadership ends. The promise never rejects. */
  run(term: Term): Promise<void>;
  /** Tells the task that its inputs have changed, so that it reconciles at once instead of at its next interval. */
  wake(): void;
}

/** Options for the leader's API writes: a write is sent only while leadership is guaranteed, and times out when that guarantee expires. */
export function leaderOnlyWriteOptions(term: Term): {
  readonly signal: AbortSignal;
  readonly writeTimeoutMs: () => number;
} {
  return {
    signal: term.signal,
    writeTimeoutMs: () => {
      term.guard();
      return term.remainingMs();
    },
  };
}
