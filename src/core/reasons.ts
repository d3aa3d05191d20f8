/** All rules by their reason codes, with the default action for each. docs/semantics.md specifies them. */

/** It appears in rejections, logs and metrics, and never changes. */
export type ViolationReason = keyof typeof reasonDescriptions;

/** What a rule violation causes: a rejection (`Deny`), a warning to the client (`Warn`), or only a record (`Audit`). */
export const enforcementActions = ['Deny', 'Warn', 'Audit'] as const;

export type Enforcement = (typeof enforcementActions)[number];

export const enforcementSeverity: Readonly<Record<Enforcement, number>> = { Deny: 2, Warn: 1, Audit: 0 };

export function milderEnforcement(a: Enforcement, b: Enforcement): Enforcement {
  return enforcementSeverity[a] <= enforcementSeverity[b] ? a : b;
}

export const reasonDescriptions = {
  PrematureTakeover: "another identity takes the lock before the holder's lease has expired",
  PrematureRecreation: 'a live lock was deleted, and another identity takes it before its lease has expired',
  HandedOn: 'a pod that keeps the lock for others gives it to the next before the lease has expired',
  DeadHolderTakeover: "another identity takes the lock early, after the holder's process has ended",
  LockOfAnotherKind: 'a Lease begins beside a live lock of the same name, so there may be two leaders',
  StaleRenewTime: "the new holder's own promise has already expired, or repeats one it made before",
  StrippedTiming: 'renew time or duration of a live lock is removed while its holder stays',
  StrippedRecord: 'the record of a live lock is removed or made unreadable',
  ForeignRelease: "a live lock is released or cut short by another pod than its holder's",
  ForeignRenewal: 'a live lock is renewed or lengthened by a pod that goes by another identity',
  DuplicateIdentity: 'two pods renew one lock under the same identity',
  EvidenceTampered: "the API server's stamps of a live lock are removed, forged, back-dated or planted",
  LiveLockDeleted: 'a live lock is deleted by another than its holder',
  UncertainExpiry: 'the evidence does not say whether the lease had expired',
  UntimedRecord: 'the record has no duration or no renew time, so there is no promise to protect',
  UnreadableRecord: 'the record cannot be read, or would be read differently by different clients',
  RenewTimeSkewed: "the recorded renew time is far from the API server's time",
  RenewTimeBackward: 'the recorded renew time moves backwards on a renewal',
  TransitionsOdd: 'the transition count does not grow by one on a change of holder, or changes without one',
  AcquireTimeChanged: 'the acquire time changes without a change of holder',
  LeaseDurationOutOfBounds: 'the lease is shorter or longer than the policy allows',
  CandidateNotAllowed: 'the policy does not let this ServiceAccount take the lock',
  HolderMismatch: 'the new holder does not agree with the pod that takes the lock',
  ConditionNotMet: 'a condition of the policy is not met',
  CouldNotJudge: 'lockwarden could not check the write',
} as const;

export const allViolationReasons = Object.keys(reasonDescriptions) as readonly ViolationReason[];

/** The default profile. Rules that a policy must configure first are set to `Deny`. */
export const compatibleProfile: Readonly<Record<ViolationReason, Enforcement>> = {
  PrematureTakeover: 'Deny',
  PrematureRecreation: 'Deny',
  StaleRenewTime: 'Deny',
  StrippedTiming: 'Deny',
  StrippedRecord: 'Deny',
  ForeignRelease: 'Deny',
  ForeignRenewal: 'Deny',
  DuplicateIdentity: 'Deny',
  EvidenceTampered: 'Deny',
  LiveLockDeleted: 'Deny',
  HandedOn: 'Warn',
  DeadHolderTakeover: 'Warn',
  LockOfAnotherKind: 'Warn',
  UncertainExpiry: 'Warn',
  UntimedRecord: 'Warn',
  UnreadableRecord: 'Warn',
  RenewTimeSkewed: 'Warn',
  RenewTimeBackward: 'Warn',
  TransitionsOdd: 'Warn',
  AcquireTimeChanged: 'Warn',
  LeaseDurationOutOfBounds: 'Deny',
  CandidateNotAllowed: 'Deny',
  HolderMismatch: 'Deny',
  ConditionNotMet: 'Deny',
  CouldNotJudge: 'Warn',
};

/** For client-go and similar clients. It also rejects what client-go never writes. */
export const strictProfile: Readonly<Record<ViolationReason, Enforcement>> = {
  ...compatibleProfile,
  DeadHolderTakeover: 'Deny',
  RenewTimeSkewed: 'Deny',
  RenewTimeBackward: 'Deny',
  TransitionsOdd: 'Deny',
  AcquireTimeChanged: 'Deny',
};
