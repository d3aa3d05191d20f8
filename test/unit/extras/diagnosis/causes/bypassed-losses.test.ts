/** A bypass that ends a term is an incident, also if nothing else tells of that loss. */
import { expect, test } from 'vitest';
import { newLoss, type DiagnosisFactOfKind } from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import { diagnoseLockLosses } from '../../../../../src/extras/diagnosis/incidents/incident.ts';
import { t0 } from '../../../../support/locks.ts';
import type { LockLoss } from '../../../../../src/symptoms/loss.ts';

type Bypass = DiagnosisFactOfKind<'bypass'>;

const term = { lock: 'lease/team/orders', holder: 'a' };

function bypass(change: Bypass['change'], second: number, newHolder: string | null = null): Bypass {
  return { kind: 'bypass', ...term, change, newHolder, atMs: t0 + second * 1_000 };
}

const incidentsOf = (facts: Bypass[], losses: LockLoss[] = []) =>
  diagnoseLockLosses({ facts, losses, acquisitions: [] }).incidents;
const theft = (second = 0) => [bypass('delete', second), bypass('create', second + 2, 'b')];

test('a deletion and a creation are one incident, although the log and an Event both have them', () => {
  const incidents = incidentsOf([...theft(), ...theft()]);
  expect(incidents).toMatchObject([{ ...term, cause: 'Unknown', nextHolder: 'b', leaderlessMs: null }]);
  expect(incidents[0]?.evidence.join()).toMatch(/two may have led at once.*it was deleted/);
  expect(incidents[0]?.advice).toContain('every API server reaches its pods');
});

test.for<[string, Bypass[], string[]]>([
  ['a deletion alone', [bypass('delete', 0)], ['Unknown']],
  ['a takeover', [bypass('takeover', 0, 'b')], ['TakenEarly']],
  ['two thefts from one identity', [...theft(), ...theft(600)], ['Unknown', 'Unknown']],
  ['a deleted lock that its holder creates again', [bypass('delete', 0), bypass('create', 2, 'a')], []],
  ['a shorter lease that nobody takes', [bypass('shorten', 0, 'a')], []],
])('%s', ([, facts, causes]) => expect(incidentsOf(facts).map(({ cause }) => cause)).toEqual(causes));

test('a loss that a replica has reported is not repeated', () => {
  const next = { holder: 'b', atMs: t0 + 2_000 };
  const loss = newLoss({
    ...term,
    ending: 'taken',
    releaser: 'deleter',
    atMs: t0 - 1_000,
    next,
  });
  expect(incidentsOf(theft(), [loss])).toMatchObject([{ cause: 'LockDeleted' }]);
});
