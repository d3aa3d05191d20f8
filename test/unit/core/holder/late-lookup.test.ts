/** The lookup of the holder's pod may have no result. */
import { describe, expect, it } from 'vitest';
import { decide } from '../../../../src/core/decide.ts';
import { processLookupFor } from '../../../../src/core/lookup.ts';
import type { KnownHolderPods } from '../../../../src/core/facts.ts';
import { builtInDefaults } from '../../../../src/core/settings.ts';
import {
  create,
  facts,
  holderPod,
  observedFor,
  pod,
  record,
  remove,
  stored,
  t0,
  tombstone,
  update,
  user,
  type RecordOptions,
} from '../../../support/locks.ts';

/** Taken once for ten minutes, so its pod may have ended long ago. */
const mutex = stored(record({ durationS: 600 }), t0, null);
const changed = (options: RecordOptions, requester = pod('b')) =>
  update(mutex, stored(record({ durationS: 600, ...options }), t0, null), requester);
const release = changed({ holder: null });
const known = (holderProcess: KnownHolderPods['holderProcess'], ageMs = 2000) =>
  facts({ observation: observedFor(ageMs), holderPods: { holderPod, holderProcess } });

describe('a write to a task’s mutex that passes because the lookup has no result', () => {
  it.each([
    ['a release', release],
    ['a shorter lease', changed({ durationS: 1 })],
    ['a deletion', remove(mutex)],
  ])('is suspected: %s', (_, write) => {
    expect(decide(write, known('unknown'), builtInDefaults).effect).toEqual({
      kind: 'ended',
      state: mutex,
      attribution: 'suspected',
      endedBy: write.requester.username,
      ...(write.operation === 'UPDATE' && { keepsObject: true }),
    });
  });

  it.each([
    ['it changes nothing', changed({}), known('unknown'), null],
    ['the lease has expired', release, known('unknown', 600_000), null],
    ['the holder has ended', release, known('ended'), 'system'],
    ['the holder sends it', changed({ holder: null }, pod('a')), known('unknown'), 'holder'],
    [
      'a releaser sends it',
      changed({ holder: null }, user('jane', ['lockwarden:releasers'])),
      known('unknown'),
      'system',
    ],
  ])('is not suspected if %s', (_, write, given, attribution) =>
    expect(decide(write, given, builtInDefaults).effect).toEqual(
      attribution && { kind: 'ended', state: mutex, attribution, keepsObject: true },
    ),
  );
});

it.each([
  ['suspected', 'running', 'Deny'],
  ['suspected', 'abandoned', 'Deny'],
  ['suspected', 'unknown', 'Warn'],
  ['unknown', 'running', 'Warn'],
  ['unknown', 'unasked', 'Warn'],
] as const)(
  'a recreation, with the deleter %s and the holder’s process %s: %s',
  (attribution, holderProcess, enforcement) => {
    const given = facts({
      tombstone: { ...tombstone, state: mutex, attribution, holderPod },
      holderPods: { holderProcess },
    });
    const write = create(stored(record({ holder: 'b' }), t0 + 3000));
    expect(decide(write, given, builtInDefaults)).toMatchObject({
      violations: [{ clause: 'C3', enforcement }],
      question: null,
    });
  },
);

it.each([
  ['the pod is unknown', null, mutex],
  ['the lock does not exist', holderPod, null],
  ['the lock is free', holderPod, release.after],
])('there is nothing to look up if %s', (_, ref, state) => expect(processLookupFor(ref, state)).toBeNull());
