/** What a policy's `deadHolder` would do to one lock. The extra for fast failover works that out. Pure. */
import type { DeadHolderSettings } from './policy.ts';

/** What would happen to a lock if its holder died now, with the reason as a clause for people. */
export interface FailoverForecast {
  readonly action: DeadHolderSettings['action'];
  readonly why: string;
}

const consequences: Readonly<Record<DeadHolderSettings['action'], string>> = {
  Wait: 'its lease expires',
  Record: 'its lease expires, and the log says when the lock could have been released',
  Release: 'the lock is released',
  ReleaseSilent: 'the lock is released',
};

export function describeFailoverForecast({ action, why }: FailoverForecast): string {
  return `If its holder died now, ${consequences[action]}: ${why}.`;
}
