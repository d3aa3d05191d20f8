/** Builds a lock's *findings*: the problems that commands such as `locks` and `preflight` report, each with its advice. Pure. */
import { nearMissAdvice } from '../../symptoms/near-miss.ts';
import { sharedIdentityRemedy } from '../../symptoms/shared-identity.ts';
import { inlineStep } from '../../text/print/advice.ts';
import { findingCodes, type FindingCode, type LockFinding } from './finding-codes.ts';
import type { LockHistory } from './lock-history.ts';
import { mayBeElectionLock } from '../../policy/election-locks.ts';
import { twoWorkloadsAdvice } from '../../symptoms/holder-changes.ts';

const remedies = (): Readonly<Partial<Record<FindingCode, string>>> => ({
  'no-candidate':
    'Restart a pod only if it should lead. Make the program exit, or stand again, when it stops leading.',
  'no-election': 'Turn the election on again.',
  'shared-identity': sharedIdentityRemedy,
  'two-locks':
    'Finish or undo the rollout, so that only one revision runs. To rename a lock, stop all old pods before the new ones start.',
  'two-workloads': twoWorkloadsAdvice,
  'needs-policy': `Give this policy to ${inlineStep`kubectl apply -f -`}.`,
  'stuck-rollout': 'If a readiness, liveness or startup probe waits for leadership, make it pass without.',
  'near-miss': nearMissAdvice,
  webhook: 'Exclude locks from that webhook’s rules.',
});

/**
 * The risks to a lock's election: those that other objects of the cluster show (`hazards`), and those that its renewals show. Of the
 * latter, only those that are still recent at `atMs` count, or all if no time is given.
 */
export function electionRiskFindings(
  { lock, renewals, record }: LockHistory,
  ownNamespace: string,
  hazards: readonly LockFinding[] = [],
  atMs = -Infinity,
): readonly LockFinding[] {
  if (!mayBeElectionLock(lock, ownNamespace)) return [];
  return findingsOf({}, [
    // A replica may have seen the pods' tokens, which beats a guess from the timing of renewals.
    ...hazards.filter(({ code }) => code === 'shared-identity'),
    ...renewals.findingsAt(atMs),
    // The lock may have been taken since the pods were read.
    ...hazards.filter(({ code }) => code !== 'no-candidate' || record?.holder == null),
  ]);
}

/** Whether a finding guesses that nobody tries to take the lock, which a rejected candidate disproves. */
export function claimsNoCandidate(code: FindingCode): boolean {
  return code === 'no-candidate' || code === 'no-election' || code === 'abandoned';
}

/** One finding for each code, the most severe first. A code without a message takes the first one of `others`. */
export function findingsOf(
  messages: Partial<Record<FindingCode, string | null | undefined>>,
  others: readonly LockFinding[] = [],
): readonly LockFinding[] {
  return findingCodes.flatMap((code) => {
    const message = messages[code] ?? others.find((each) => each.code === code)?.message;
    const remedy = remedies()[code];
    return message === undefined ? [] : { code, message, ...(remedy !== undefined && { remedy }) };
  });
}
