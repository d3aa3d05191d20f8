/** The default enforcement of each reason. */
import { describe, expect, it } from 'vitest';
import { compatibleProfile, reasonDescriptions, type ViolationReason } from '../../../src/core/reasons.ts';
import { builtInDefaults } from '../../../src/core/settings.ts';

const rejected: readonly ViolationReason[] = [
  'PrematureTakeover',
  'PrematureRecreation',
  'StaleRenewTime',
  'StrippedTiming',
  'StrippedRecord',
  'ForeignRelease',
  'ForeignRenewal',
  'DuplicateIdentity',
  'EvidenceTampered',
  // Applies only if a policy sets `deletion: Deny`. By default, a tombstone protects the name instead.
  'LiveLockDeleted',
];

const warnedAbout: readonly ViolationReason[] = [
  'HandedOn',
  'DeadHolderTakeover',
  'LockOfAnotherKind',
  'UncertainExpiry',
  'UntimedRecord',
  'UnreadableRecord',
  'RenewTimeSkewed',
  'RenewTimeBackward',
  'TransitionsOdd',
  'AcquireTimeChanged',
  'CouldNotJudge',
];

/** These are only checked if a policy asks for it. */
const askedForByPolicies: readonly ViolationReason[] = [
  'LeaseDurationOutOfBounds',
  'CandidateNotAllowed',
  'HolderMismatch',
  'ConditionNotMet',
];

describe('without a policy', () => {
  it.each(rejected)('%s, which needs proof, is rejected', (reason) =>
    expect(compatibleProfile[reason]).toBe('Deny'),
  );

  it.each(warnedAbout)('%s, which doubt or an honest client may cause, is warned about', (reason) =>
    expect(compatibleProfile[reason]).toBe('Warn'),
  );

  it.each(askedForByPolicies)('%s, which only a policy asks for, is rejected', (reason) =>
    expect(compatibleProfile[reason]).toBe('Deny'),
  );

  it('these lists cover every reason', () => {
    const all = [...rejected, ...warnedAbout, ...askedForByPolicies];
    expect(all.sort()).toEqual(Object.keys(reasonDescriptions).sort());
  });

  it('the compatible profile applies, nobody is exempt, and a deletion leaves a tombstone', () =>
    expect(builtInDefaults).toMatchObject({
      enforcement: compatibleProfile,
      exempt: { usernames: [], groups: [] },
      deletion: 'Tombstone',
    }));
});
