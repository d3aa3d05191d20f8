import { describe, expect, it } from 'vitest';
import type { LeaseTombstone, KnownHolderPods, DecisionFacts } from '../../../../src/core/facts.ts';
import { releaseOfTombstone } from '../../../../src/core/rules/premature-recreation.ts';
import { judge, clausesOf } from '../../../support/decisions.ts';
import { t0, record, stored, holderPod, user, tombstone } from '../../../support/locks.ts';
import { uuid, election, change, creation, knowing, enforcing, contextOf } from '../writes.ts';

const mutex = stored(record({ holder: uuid }), t0);
const unread = { holderProcess: 'unknown', isUnread: true } as const;
const outlived = { holderProcess: 'outlived' } as const;

function deleted(known: Partial<KnownHolderPods>, how: Partial<LeaseTombstone>): DecisionFacts {
  return knowing(known, { tombstone: { ...tombstone, attribution: 'suspected', holderPod, ...how } });
}

describe('a new holder of a deleted lock', () => {
  it.each<[string, DecisionFacts]>([
    ['somebody has renewed under the name of an ended pod', deleted(outlived, {})],
    [
      'a stranger is known to have deleted a mutex',
      deleted(outlived, { state: mutex, attribution: 'other' }),
    ],
    [
      'the report on the deleter is late, and no pod is known',
      deleted({}, { attribution: 'awaited', holderPod: null }),
    ],
    [
      'the report is late, and the pod is gone',
      deleted({ holderProcess: 'unknown' }, { attribution: 'awaited' }),
    ],
    ['the pod that the identity names cannot be read', deleted(unread, {})],
    ['the pod of a running election cannot be read', deleted(unread, { state: election({ holder: uuid }) })],
  ])('is rejected if %s', (_, known) =>
    expect(clausesOf(judge(creation({ holder: 'b' }), known))).toEqual(['C3 Deny']),
  );

  it.each<[string, DecisionFacts]>([
    ['the deleter is only suspected, and no pod is known', deleted(unread, { holderPod: null })],
    ['the pod that took a mutex cannot be read', deleted(unread, { state: mutex })],
  ])('gets a warning if %s', (_, known) =>
    expect(clausesOf(judge(creation({ holder: 'b' }), known))).toEqual(['C3 Warn']),
  );

  it('is rejected under the last holder’s identity, whatever has happened to that pod', () => {
    for (const holderProcess of ['running', 'abandoned', 'unknown'] as const)
      expect(clausesOf(judge(creation({ holder: 'a' }), deleted({ holderProcess }, {})))).toEqual([
        'C3 Deny',
      ]);
  });
});

it('a release command is rejected only while the tombstone keeps candidates out', () => {
  const write = { ...change({ holder: null }, {}, user()), releaseReason: 'it is dead' };
  const known = knowing({}, { tombstone });
  expect(releaseOfTombstone(contextOf(write, known))?.reason).toBe('PrematureRecreation');
  expect(releaseOfTombstone(contextOf(write, known, enforcing({ PrematureRecreation: 'Warn' })))).toBeNull();
  expect(releaseOfTombstone(contextOf(write, deleted({}, { attribution: 'unknown' })))).toBeNull();
});
