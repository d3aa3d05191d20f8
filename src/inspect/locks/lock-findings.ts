/**
 * Builds findings: the problems that commands report about a lock, each with advice on how to fix it. That includes early signs that the
 * lock's election may fail. It does no I/O.
 */
import { mayBeElectionLock } from '../../features/diagnosis/elections.ts';
import { twoWorkloadsOneLockAdvice } from '../../features/diagnosis/rivals.ts';
import { nearlyLostLockAdvice } from '../../features/diagnosis/near-miss.ts';
import {
  sharedIdentityRemedy,
  sharedIdentityEvidenceMaxAgeMs,
} from '../../features/diagnosis/shared-identity.ts';
import { findingCodes, type FindingCode } from './finding-codes.ts';
import type { LockHistory } from './lock-history.ts';
import type { TimestampedFindingMessage } from './lock-renewals.ts';

export interface LockFinding {
  readonly code: FindingCode;
  readonly message: string;
  /** Advice on how to fix the lock's problem. Absent if the problem's message already includes the advice. */
  readonly remedy?: string;
  /** The YAML of a policy that fixes the lock's problem, if the advice is to apply one. */
  readonly policy?: string;
}

type HazardCode =
  | 'no-election'
  | 'no-candidate'
  | 'shared-identity'
  | 'two-locks'
  | 'two-workloads'
  | 'stuck-rollout'
  | 'flapping'
  | 'near-miss'
  | 'webhook';

/** Messages about risks to a lock's election that come from other objects than the lock: admission webhooks, pods and Events. */
export type ElectionRiskMessages = Readonly<Partial<Record<HazardCode, string | undefined>>>;

const remedies: Readonly<Partial<Record<FindingCode, string>>> = {
  'no-candidate':
    'Restart a pod only if it should lead. Make the program exit, or stand again, when it stops leading.',
  'no-election': 'Turn the election on again.',
  'shared-identity': sharedIdentityRemedy,
  'two-locks':
    'Finish or undo the rollout, so that only one revision runs. To rename a lock, stop all old pods before the new ones start.',
  'two-workloads': twoWorkloadsOneLockAdvice,
  'needs-policy': 'Give this policy to `kubectl apply -f -`.',
  'stuck-rollout': 'If a readiness, liveness or startup probe waits for leadership, make it pass without.',
  'near-miss': nearlyLostLockAdvice,
  webhook: 'Exclude locks from that webhook’s rules.',
};

/** LIMIT: a renewal so late that the leader nearly lost its lock is reported for as long as Kubernetes keeps the Event about it. */
const nearMissShownMs = 3_600_000;

/** Returns the risks to a lock's election, such as dangerously late renewals, however long ago they were observed. */
export function electionRiskFindings(
  history: LockHistory,
  ownNamespace: string,
  hazards?: ElectionRiskMessages,
): readonly LockFinding[] {
  return lockFindingsFromMessagesByCode(
    recentElectionRiskMessages(history, ownNamespace, -Infinity, hazards),
  );
}

type Messages = Readonly<Partial<Record<FindingCode, string | null | undefined>>>;

/** Describes the risks to a lock's election, such as dangerously late renewals, except those last observed long before `atMs`. */
export function recentElectionRiskMessages(
  { lock, renewals, record }: LockHistory,
  ownNamespace: string,
  atMs: number,
  hazards: ElectionRiskMessages = {},
): Messages {
  if (!mayBeElectionLock(lock, ownNamespace)) return {};
  const ifRecent = (seen: TimestampedFindingMessage | null, shownMs: number): string | null =>
    seen !== null && atMs - seen.atMs < shownMs ? seen.message : null;
  return {
    ...hazards,
    // The problem that nobody tries to take the lock is dropped if it has a holder: it may have been taken since the pods were read.
    'no-candidate': record?.holder == null ? hazards['no-candidate'] : null,
    'near-miss': ifRecent(renewals.nearMiss, nearMissShownMs) ?? hazards['near-miss'],
    // If a lockwarden replica has found that pods share one holder identity, that beats a guess from the timing of renewals, because the
    // replica may have seen the pods' tokens.
    'shared-identity':
      hazards['shared-identity'] ?? ifRecent(renewals.sharedIdentity, sharedIdentityEvidenceMaxAgeMs),
  };
}

/** Whether a finding guesses that nobody tries to take the lock, which a rejected candidate disproves. */
export function claimsNobodyStands(code: FindingCode): boolean {
  return code === 'no-candidate' || code === 'no-election' || code === 'abandoned';
}

export function lockFindingsFromMessagesByCode(messages: Messages): readonly LockFinding[] {
  return findingCodes.flatMap((code) => {
    const [message, remedy] = [messages[code], remedies[code]];
    return message == null ? [] : { code, message, ...(remedy !== undefined && { remedy }) };
  });
}
