/** Builds the `term` object that `onStartedLeading` receives, with which the leader's work checks that it still leads. */
import { NotLeading, type ElectedTerm, type LiveTerm } from './term.ts';
import { requireValidArgument, type StateMachineConfig } from './timing.ts';

interface Election {
  readonly name: string;
  readonly rules: StateMachineConfig;
  /** For how much longer leadership is guaranteed; 0 if it is not. */
  readonly certainMs: () => number;
  /** Asks the elector to renew at once, instead of waiting for the retry period. */
  readonly renewEarly: () => void;
  /** Resolves after the state machine's next event, or when leadership ends. */
  readonly nextStep: () => Promise<unknown>;
}

export function createLiveTerm(
  fields: Pick<ElectedTerm, 'signal' | 'fence' | 'token'>,
  { name, rules, certainMs, renewEarly, nextStep }: Election,
): LiveTerm {
  const { signal } = fields;
  const remainingMs = (): number => (signal.aborted ? 0 : certainMs());
  const isCertain = (needMs: number): boolean => {
    const leftMs = remainingMs();
    if (leftMs === 0 && !signal.aborted) renewEarly();
    return leftMs > 0 && leftMs >= needMs;
  };
  return {
    ...fields,
    remainingMs,
    guard: (needMs = rules.requestTimeoutMs) => {
      if (!isCertain(needMs)) throw new NotLeading(name, signal.aborted ? 'over' : 'uncertain');
    },
    // The default is capped at half of what a renewal guarantees, or the wait would never end with a very short lease.
    whenCertain: async (needMs = Math.min(rules.requestTimeoutMs, rules.certainMs / 2)) => {
      requireValidArgument(
        needMs < rules.certainMs,
        `whenCertain(${needMs}) would wait for ever: a renewal makes leadership certain for less than ${rules.certainMs} ms`,
      );
      while (!isCertain(needMs)) {
        signal.throwIfAborted();
        await nextStep();
      }
    },
  };
}

/**
 * Whether an error only says that the term has ended. Any AbortError counts, because Node's timers and streams wrap the signal's reason,
 * and other libraries drop it.
 */
export function isTermEndError(error: unknown, signal: AbortSignal): boolean {
  if (!signal.aborted || !(error instanceof Error)) return false;
  return error instanceof NotLeading || error.name === 'AbortError' || error.cause === signal.reason;
}
