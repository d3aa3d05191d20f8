/** Work that only the leader does. */
import type { Term } from './term.ts';

/** A task of the leader. The same object is run again for each term. */
export interface LeaderTask {
  /** Works until the term ends. Never rejects. */
  run(term: Term): Promise<void>;
  /** Tells the task that something has changed, so that it checks now. */
  wake(): void;
}

/** Write options that allow a write only while leadership is certain, and limit its timeout to the time left. */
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
