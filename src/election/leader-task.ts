/** Background tasks that run only while this process is the leader. */
import type { Term } from './term.ts';

/** A task of the leader. The same object is run again in each term. */
export interface LeaderTask {
  /** Runs until the term ends, and never rejects. */
  run(term: Term): Promise<void>;
  /** Tells the task that its inputs have changed, so that it reconciles at once. A task that keeps its own pace has no such method. */
  wake?(): void;
}

/** The options for a leader's writes. A write is sent only while leadership is guaranteed, and times out when that guarantee expires. */
export function leaderWriteOptions(term: Term): {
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
