/** The text of each rule in docs/reference/rules.md. A test checks that it matches that document. */

export const clauseTexts = {
  C3: 'with a holder, while the promise of a deleted lock is live, except as in C5: rejected (`PrematureRecreation`) if the holder is another identity, or the same identity from a pod that is proven not to be the holder. There is only a warning if it is not known who deleted the lock. The write is allowed if the process of the old holder has ended, or if the namespace was deleted and created again',
  C4: 'as a Lease, beside a live ConfigMap or Endpoints lock of the same name and another holder: allowed with a warning (`LockOfAnotherKind`), also when a Lease that was created without holder and times gets its first holder. An upgrade that changes the kind of lock in one step gives two leaders',
  U3: 'free → held, while the tombstone of a deleted lock is live; or any change of holder after another requester released the lock or shortened its lease: as C3',
  U6: 'the holder stays, and its duration shrinks, while live, by a requester proven not to be the holder: rejected (`ForeignRelease`)',
  U7: 'the holder stays, and the duration or the time that it counts from disappears, while live, unless the requester is proven to be the holder: rejected (`StrippedTiming`)',
  U8: "the holder stays and is renewed, while live, by a requester proven not to be the holder: rejected (`ForeignRenewal`) if the requester's pod used another identity in this lock before, or if the write lengthens the lease. Rejected (`DuplicateIdentity`) if another pod has taken over the requester's identity since; only a warning if that identity does not belong to one pod. Otherwise allowed",
  U11: "held → free, while live, by a requester proven not to be the holder, or as a late release: rejected (`ForeignRelease`). There is only a warning if the lock is a mutex whose pod is gone without a trace, or if the requester once held the lock under its node's name and the holder now has another name. A person whom the policy exempts always gets a warning",
  U12: 'untimed → another holder: allowed with a warning (`UntimedRecord`); without one if the record has neither duration nor renew time, or has no duration before and after',
  U13: 'expired → another holder: allowed; with a warning if in doubt',
  U14: 'live → another holder, by the API server or by a requester whom the policy exempts: allowed with a warning',
  U15: 'live → another holder: rejected (`PrematureTakeover`)',
  U16: 'the record disappears or becomes unreadable, while live: rejected (`StrippedRecord`)',
  U17: 'the record disappears or becomes unreadable, while not live: allowed; with a warning if the record is unreadable (`UnreadableRecord`)',
  U18: 'the stamp of a promise that is live or in doubt is removed, forged, moved back or moved to another entry, while the renew time stays or is renewed: rejected (`EvidenceTampered`), except for a restore',
  U19: "`managedFields` gains entries that are not the requester's own, or grows beyond 64 entries: rejected in any state (`EvidenceTampered`), except for a restore. Planted entries make the holder's own renewals so slow that they time out. If a holder or its successor exceeds the limit with its own entry, it only gets a warning",
  U20: 'live → another holder, by the leader or the pod that keeps the lock for others: allowed with a warning (`HandedOn`)',
  U21: "live → another holder, after the holder's process is proven to have ended: allowed with a warning (`DeadHolderTakeover`); rejected as in U15 under `Strict`",
  D4: 'a live lock, by another requester: allowed and recorded (`LiveLockDeleted`), or rejected if the policy says so',
  S1: 'A takeover is rejected (`StaleRenewTime`) if it writes a renew time that is more than its lease behind, or if it keeps the renew time of an expired lock and writes no new acquire time. A time in whole seconds may repeat by chance, so that does not count as kept if the transition count grows. The rejection ends when the previous promise is certainly older than two of its leases. After that the takeover is allowed with a warning. It is also allowed with a warning if the lock is new, free or untimed. But a takeover of a held lock that writes a renew time more than a day behind is always rejected, unless the record has no duration before and after. So is a new holder that writes no time into a record with a transition count, if it keeps an expired lease, or the lease of one second that a release leaves.',
  S2: 'A takeover with an old renew time that the same identity has stored in this lock before is rejected as in S1.',
  S3: 'With `staleRenewTime: Deny`, whoever takes a lock is rejected (`StaleRenewTime`) if it writes a renew time that is more than its lease behind, or if it keeps the times of the last holder. That holds for a new, free or held lock, and does not end. If it writes a new acquire time but no new renew time, the acquire time is checked instead. A holder may still take back its live lock after somebody else has deleted or emptied it.',
  W1: "`RenewTimeSkewed`: a new renew time is more than a minute away from the API server's time.",
  W2: '`RenewTimeBackward`: a renewal moves the renew time back.',
  W3: '`TransitionsOdd`: the transition count does not grow by one when the holder changes, or it changes while the holder stays.',
  W4: '`AcquireTimeChanged`: the acquire time changes while the holder stays.',
  P1: '`LeaseDurationOutOfBounds`: somebody takes a lock, lengthens its lease, or gives a held lock its first duration, with a duration outside `leaseDuration`.',
  P2: '`CandidateNotAllowed`: the requester that takes a lock is not one of `candidates.serviceAccounts`.',
  P3: "`HolderMismatch`: the new holder is not, or does not begin with, the name of the pod that the requester's token is bound to; or `candidates.holderExpression` is false.",
  P4: '`ConditionNotMet`: an expression in `conditions` is false. Conditions apply to all writes except renewals and writes that do not change the promise. An expression that cannot be evaluated counts as `CouldNotJudge`, which by default only warns.',
  P5: '`DuplicateIdentity`: a second pod renews or releases a live lock under the identity of the pod that has it.',
};

/** The number of a clause in docs/reference/rules.md, such as `U15`. Each rule implements one or more. */
export type SpecClauseId = keyof typeof clauseTexts;

/** The clause of `staleRenewTime: Deny`. Neither waiting nor a release of the lock ends its rejections. */
export const lastingStaleClause = 'S3' satisfies SpecClauseId;
