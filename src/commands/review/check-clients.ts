/** For `review --may-enforce`: checks whether the present and recent holders of locks could be elected again once enforcement is on. */
import { describeLock } from '../../core/lock.ts';
import type { TimePeriod } from '../../features/summary/coverage.ts';
import type { PolicyPredictor } from './enforcing.ts';
import type { Doubt } from './evidence.ts';
import { lockoutOfChange, verdictOn, type HolderVerdict, type Lockout } from './reelection.ts';
import type { HeldLock, HolderReading } from './read-holders.ts';
import type { SeenClients } from './seen-clients.ts';

export interface ClientFindings {
  /** The clients that enforcing would keep from being elected, at most one for each lock. */
  readonly lockouts: readonly Lockout[];
  /** What could not be read or was not seen, and so prevents a yes. A report has the gravest first. */
  readonly doubts: readonly Doubt[];
  /** The locks whose holder could not be checked, because its user, groups or clock are not known. Null if the locks could not be listed. */
  readonly unknownHolders: readonly string[] | null;
  /** The held locks for which no handover was observed. Null if the answer is not known, or the locks could not be listed. */
  readonly untried: readonly string[] | null;
}

interface ClientQuestion {
  readonly enforcing: PolicyPredictor;
  readonly clients: SeenClients;
  readonly seen: readonly TimePeriod[];
}

/** The findings if the policies could not be read, so that there is nothing to check the clients against. */
export const uncheckedClients: ClientFindings = {
  lockouts: [],
  doubts: [{ kind: 'UnreadPolicies' }],
  unknownHolders: [],
  untried: null,
};

/** Finds the clients that could not be elected again, and those of which that is not known. Also adds the present holders to `clients`. */
export function checkClients(
  { kind, held, atRisk }: HolderReading,
  question: ClientQuestion,
): ClientFindings {
  const { enforcing, clients } = question;
  for (const { enforced, record } of atRisk) clients.addHolder(enforced.lock, record);
  const verdicts = atRisk.map((holder) => ({
    lock: describeLock(holder.enforced.lock),
    ...verdictOn(holder),
  }));
  const lockouts = [
    ...verdicts.flatMap((verdict) => (verdict.kind === 'locked out' ? verdict.lockout : [])),
    ...clients.lastChanges.flatMap((change) => lockoutOfChange(change, enforcing, clients) ?? []),
  ];
  const locksWith = (wanted: HolderVerdict['kind']): readonly string[] =>
    verdicts.filter((verdict) => verdict.kind === wanted).map(({ lock }) => lock);
  const unknown = [
    { kind: 'UnknownClocks', locks: locksWith('unknown clock') } as const,
    { kind: 'UnknownUsers', locks: locksWith('unknown user') } as const,
  ].filter(({ locks }) => locks.length > 0);
  if (kind === 'partial')
    return { lockouts, doubts: [{ kind: 'UnreadLocks' }, ...unknown], unknownHolders: null, untried: null };
  const untried = held.filter((each) => isUntried(each, question)).map(({ lock }) => describeLock(lock));
  return {
    lockouts,
    doubts: unknown,
    unknownHolders: unknown.flatMap(({ locks }) => locks),
    untried: untried.sort(),
  };
}

/** Whether a lock is in use, but no handover of it was observed. */
function isUntried({ lock, record, isLive }: HeldLock, { clients, seen }: ClientQuestion): boolean {
  const acquiredMs = record.acquireTime?.at ?? 0;
  const wasAcquiredWhileSeen = seen.some(({ fromMs, toMs }) => fromMs <= acquiredMs && acquiredMs <= toMs);
  const showsHandover = wasAcquiredWhileSeen && record.transitions !== 0;
  return isLive && !showsHandover && !clients.hasChangedHands(lock);
}
