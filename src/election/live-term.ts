/** Builds the handle of a term from the state of its elector. */
import { NotLeading, type ElectedTerm, type LiveTerm } from './term.ts';
import { requireValidUsage, type StateMachineConfig } from './timing.ts';

interface Election {
  readonly name: string;
  readonly rules: StateMachineConfig;
  /** For how long leadership is certain from now. */
  readonly certainMs: () => number;
  /** Asks for a renewal now, instead of waiting for the timer. */
  readonly doubt: () => void;
  /** Resolves after the next step of the election, and when the term ends. */
  readonly nextStep: () => Promise<unknown>;
}

export function createLeadershipTermHandle(
  fields: Pick<ElectedTerm, 'signal' | 'fence' | 'token'>,
  { name, rules, certainMs, doubt, nextStep }: Election,
): LiveTerm {
  const { signal } = fields;
  const remainingMs = (): number => (signal.aborted ? 0 : certainMs());
  const isCertain = (needMs: number): boolean => {
    const leftMs = remainingMs();
    if (leftMs === 0 && !signal.aborted) doubt();
    return leftMs > 0 && leftMs >= needMs;
  };
  return {
    ...fields,
    remainingMs,
    guard: (needMs = rules.requestTimeoutMs) => {
      if (!isCertain(needMs)) throw new NotLeading(name, signal.aborted ? 'over' : 'uncertain');
    },
    // The default is capped, because a very short lease is never certain for a whole request timeout.
    whenCertain: async (needMs = Math.min(rules.requestTimeoutMs, rules.certainMs / 2)) => {
      requireValidUsage(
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

/** Whether work has thrown `error` only because its term has ended. Node's timers and streams wrap the signal's reason; other libraries drop it. */
export function isErrorFromLeadershipEnd(error: unknown, signal: AbortSignal): boolean {
  if (!signal.aborted || !(error instanceof Error)) return false;
  return error instanceof NotLeading || error.name === 'AbortError' || error.cause === signal.reason;
}
