/** A violation is capped if no policy can make it reject the write. */
import { expect, it } from 'vitest';
import type { DecisionFacts } from '../../../src/core/facts.ts';
import { releasersGroup } from '../../../src/core/holder/identity.ts';
import type { LockWrite } from '../../../src/core/lock.ts';
import { builtInDefaults, type Settings } from '../../../src/core/settings.ts';
import { decide } from '../../../src/core/decide.ts';
import { holderPod, pod, user, remove } from '../../support/locks.ts';
import { election, change, knowing, enforcing } from './writes.ts';

const firstViolation = (write: LockWrite, known: DecisionFacts, settings: Partial<Settings> = {}) => {
  const [{ reason, isCapped = false } = { reason: null }] = decide(write, known, {
    ...builtInDefaults,
    ...settings,
  }).violations;
  return { reason, isCapped };
};
const takeover = change({}, { holder: 'b' }, user());

it('a violation is capped if its requester is exempt, or if its evidence is weak', () => {
  const exempt = { usernames: ['jane'], groups: [] };
  expect(firstViolation(takeover, knowing(), { exempt })).toEqual({
    reason: 'PrematureTakeover',
    isCapped: true,
  });
  expect(firstViolation(remove(election()), knowing())).toEqual({
    reason: 'LiveLockDeleted',
    isCapped: true,
  });
});

it.each([
  ['PrematureTakeover', takeover, knowing()],
  ['HandedOn', change({ holder: 'db-0' }, { holder: 'db-1' }, pod('db-0')), knowing()],
  ['DeadHolderTakeover', takeover, knowing({ holderPod, holderProcess: 'ended' })],
])(
  '%s is not capped while takeovers only cause warnings, because a policy can reject it',
  (reason, write, known) =>
    expect(firstViolation(write, known, enforcing({ PrematureTakeover: 'Warn' }))).toEqual({
      reason,
      isCapped: false,
    }),
);

const releaseBy = (...groups: string[]) => change({}, { holder: null }, user('jane', groups));

it.each<[string, LockWrite, Partial<Settings>, true | undefined]>([
  ['a takeover', takeover, {}, true],
  ['a release', releaseBy(), {}, true],
  ['a forbidden deletion', remove(election(), user()), { deletion: 'Deny' }, true],
  ['a deletion that is only recorded', remove(election(), user()), {}, undefined],
  ['a forced release', releaseBy(releasersGroup), {}, undefined],
])('says whether %s passes only because its requester is exempt', (_, write, settings, isExempted) => {
  const exempt = { usernames: ['jane'], groups: [] };
  const { violations } = decide(write, knowing({ holderPod }), { ...builtInDefaults, ...settings, exempt });
  expect(violations.map((each) => each.isExempted)).toEqual([isExempted]);
});
