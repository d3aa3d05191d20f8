/** The clause, reason, enforcement and message of every violation. */
import { describe, expect, it } from 'vitest';
import { decide } from '../../../../src/core/decide.ts';
import type { DecisionFacts, LeaseTombstone } from '../../../../src/core/facts.ts';
import type { LockState, LockWrite } from '../../../../src/core/lock.ts';
import { builtInDefaults, type Settings } from '../../../../src/core/settings.ts';
import {
  at,
  create,
  entry,
  facts,
  heldByA,
  holderPod,
  observedFor,
  pod,
  record,
  remove,
  stored,
  t0,
  tombstone,
  untracked,
  update,
  user,
  withEntries,
  type RecordOptions,
} from '../../../support/locks.ts';

const free = {
  ...stored(record({ holder: null, renewed: null, durationS: null, transitions: null }), t0, 'a'),
  uid: 'made anew',
};
const gone: LockState = { ...heldByA, reading: { kind: 'none' } };
const unreadable: LockState = { ...heldByA, reading: { kind: 'unreadable', why: 'two holders' } };

/** The state that replaces `before` three seconds later. */
function then(options: RecordOptions = {}, before = heldByA, manager: string | null = 'b'): LockState {
  const next = record({ renewed: t0 + 3000, acquired: t0, ...options });
  return stored(next, t0 + 3000, manager, before);
}
const taken = (options: RecordOptions = {}, before = heldByA, manager: string | null = 'b') =>
  update(before, then({ holder: 'b', transitions: 1, ...options }, before, manager));

const live = facts({ observation: observedFor(3000) });
const expired = facts({ observation: observedFor(15_000), serverNow: at(t0 + 15_000) });
const liveWith = (holderPods: Partial<DecisionFacts['holderPods']>) =>
  facts({ ...live, holderPods: { holderPod, ...holderPods } });
const withTombstone = (
  known: Partial<LeaseTombstone> = {},
  holderPods: Partial<DecisionFacts['holderPods']> = {},
) => facts({ tombstone: { ...tombstone, ...known }, holderPods });
const created = (holder: string) => create(stored(record({ holder, renewed: t0 + 3000 }), t0 + 3000, 'b'));
const strictDeletion: Settings = { ...builtInDefaults, deletion: 'Deny' };

interface Case {
  /** Clause, reason and enforcement. */
  readonly code: string;
  /** The part of the message between the lock’s name and the description of its lease. message.test.ts has that of a takeover. */
  readonly summary?: string;
  readonly write: LockWrite;
  readonly known?: DecisionFacts;
  readonly settings?: Settings;
}

const recreated = 'it was deleted while held';
const doubt = 'the evidence does not say whether the lease had expired';
const timing = 'renew time or duration of a live lock is removed while its holder stays';
const recordLost = 'the record of a live lock is removed or made unreadable';
const odd = 'the record cannot be read, or would be read differently by different clients';
const release = 'a live lock is released or cut short by someone other than its holder';
const renewal = 'a live lock is renewed or lengthened by a pod that goes by another identity';
const tampered = "the API server's stamps of a live lock are removed, forged, back-dated or planted";
const deletion = 'a live lock is deleted by someone who is not known to be its holder';
const skew = "the recorded renew time is far from the API server's time";
const count = 'the transition count does not grow by one on a change of holder, or changes without one';

const renewed = (options: RecordOptions = {}) =>
  update(heldByA, then({ holder: 'a', ...options }, heldByA, 'a'));
const stamped = (...entries: Parameters<typeof withEntries>[1]) =>
  update(heldByA, withEntries(heldByA, entries));
const own = entry('a', t0, { renewTime: true, holder: true });

const takeovers: readonly Case[] = [
  { code: 'U15 PrematureTakeover Deny', write: taken(), known: live },
  { code: 'U13 UncertainExpiry Warn', summary: doubt, write: taken({}, untracked, null) },
  {
    code: 'U12 UntimedRecord Warn',
    summary:
      'the record has no duration or no renew time, so there is no promise to protect (its holder promised no time)',
    write: taken({}, stored(record({ durationS: null }), t0, 'a')),
  },
  {
    code: 'U14 PrematureTakeover Warn',
    write: { ...taken(), requester: user('system:apiserver') },
    known: live,
  },
  { code: 'C3 PrematureRecreation Deny', summary: recreated, write: created('b'), known: withTombstone() },
  {
    code: 'C3 PrematureRecreation Warn',
    summary: `${recreated} (lockwarden cannot tell whether its holder did that)`,
    write: created('b'),
    known: withTombstone({ attribution: 'unknown' }),
  },
  {
    code: 'C3 PrematureRecreation Deny',
    summary: `${recreated} (in its holder's name, by someone other than its holder)`,
    write: created('a'),
    known: withTombstone({ holderPod }, { holderProcess: 'running' }),
  },
  {
    code: 'C3 UncertainExpiry Warn',
    summary: `${doubt} (it was deleted while held)`,
    write: created('b'),
    known: withTombstone({ state: untracked, observation: null }),
  },
  { code: 'U3 PrematureRecreation Deny', summary: recreated, write: taken({}, free), known: withTombstone() },
  {
    code: 'S1 StaleRenewTime Deny',
    summary:
      "the new renew time is 35 s behind the API server's clock, its duration only 15 s: correct the clock of the new holder, or try again in 15 s if nobody else has taken the lock",
    write: taken({ renewed: t0 - 20_000 }, untracked, null),
    known: expired,
  },
  {
    code: 'S2 StaleRenewTime Deny',
    summary:
      "the new renew time is 10 s behind the API server's clock, and repeats one that this identity has stored before: correct the clock of the new holder, or try again in 15 s if nobody else has taken the lock",
    write: taken({ renewed: t0 + 5000 }, untracked, null),
    known: { ...expired, storedRenewTimes: [t0 + 5000] },
  },
];

const removals: readonly Case[] = [
  {
    code: 'U7 StrippedTiming Deny',
    summary: timing,
    write: update(heldByA, then({ durationS: null })),
    known: live,
  },
  {
    code: 'U7 UncertainExpiry Warn',
    summary: `${doubt} (its timing is removed)`,
    write: update(untracked, then({ durationS: null }, untracked, null)),
  },
  {
    code: 'U16 StrippedRecord Deny',
    summary: `${recordLost} (the record is gone)`,
    write: update(heldByA, gone),
    known: live,
  },
  {
    code: 'U16 StrippedRecord Deny',
    summary: `${recordLost} (two holders)`,
    write: update(heldByA, unreadable),
    known: live,
  },
  {
    code: 'U16 UncertainExpiry Warn',
    summary: `${doubt} (the record is gone)`,
    write: update(untracked, gone),
  },
  {
    code: 'U16 UncertainExpiry Warn',
    summary: `${doubt} (two holders)`,
    write: update(untracked, unreadable),
  },
  { code: 'U17 UnreadableRecord Warn', summary: `${odd} (two holders)`, write: update(free, unreadable) },
  {
    code: 'U17 UnreadableRecord Warn',
    summary: `${odd} (two holders)`,
    write: create({ ...unreadable, stamps: free.stamps }),
  },
];

const foreignWrites: readonly Case[] = [
  ...(['running', 'unknown'] as const).flatMap((holderProcess): Case[] => {
    const summary = holderProcess === 'running' ? release : `${release} (its process may outlive its pod)`;
    const known = liveWith({ holderProcess });
    return [
      {
        code: 'U11 ForeignRelease Deny',
        summary,
        write: update(heldByA, then({ holder: null })),
        known,
      },
      { code: 'U6 ForeignRelease Deny', summary, write: update(heldByA, then({ durationS: 1 })), known },
    ];
  }),
  {
    code: 'U8 ForeignRenewal Deny',
    summary: renewal,
    write: update(heldByA, then()),
    known: liveWith({ requesterAsserted: 'b', holderProcess: 'running' }),
  },
  {
    code: 'U8 ForeignRenewal Deny',
    summary: `${renewal} (it would also lengthen the lease)`,
    write: update(heldByA, then({ durationS: 60 })),
    known: liveWith({ holderProcess: 'running' }),
  },
  {
    code: 'U8 DuplicateIdentity Deny',
    summary: 'two pods renew one lock under the same identity (pod a goes by the same identity)',
    write: update(heldByA, then()),
    known: liveWith({ holderProcess: 'running', requesterSuperseded: true }),
  },
  {
    code: 'U8 DuplicateIdentity Warn',
    summary: 'two pods renew one lock under the same identity (pod reconciler goes by the same identity)',
    write: update(heldByA, then()),
    known: liveWith({ holderPod: { ...holderPod, name: 'reconciler' }, requesterSuperseded: true }),
  },
  {
    code: 'U11 ForeignRelease Deny',
    summary: `${release} (its process may outlive its pod)`,
    write: update(heldByA, then({ holder: null })),
    known: liveWith({ holderProcess: 'abandoned' }),
  },
  {
    code: 'U3 PrematureRecreation Deny',
    summary: 'it was released or cut short while held',
    write: taken({}, { ...free, uid: heldByA.uid }),
    known: withTombstone(),
  },
  { code: 'D4 LiveLockDeleted Audit', summary: deletion, write: remove(heldByA, user()), known: live },
  {
    code: 'D4 LiveLockDeleted Audit',
    summary: `${deletion} (by another pod than its holder's)`,
    write: remove(heldByA),
    known: liveWith({ holderProcess: 'running' }),
  },
  {
    code: 'D4 LiveLockDeleted Deny',
    summary: 'the policy lets only its holder delete a live lock',
    write: remove(heldByA, user()),
    known: live,
    settings: strictDeletion,
  },
  {
    code: 'D4 LiveLockDeleted Deny',
    summary: "the policy lets only its holder delete a live lock (by another pod than its holder's)",
    write: remove(heldByA),
    known: liveWith({ holderProcess: 'running' }),
    settings: strictDeletion,
  },
];

const forgeries: readonly Case[] = [
  {
    code: 'U18 EvidenceTampered Deny',
    summary: `${tampered} (the stamp of the renew time is removed)`,
    write: stamped(),
    known: live,
  },
  {
    code: 'U18 EvidenceTampered Deny',
    summary: `${tampered} (the stamp of the renew time is moved back)`,
    write: stamped(entry('a', t0 - 60_000, { renewTime: true, holder: true })),
    known: live,
  },
  {
    code: 'U18 EvidenceTampered Deny',
    summary: `${tampered} (the stamp of the renew time is moved to another entry)`,
    write: stamped(entry('x', t0, { renewTime: true, holder: true })),
    known: live,
  },
  {
    code: 'U18 EvidenceTampered Deny',
    summary: `${tampered} (a stamp is forged)`,
    write: stamped(own, entry('x', t0 + 3000), entry('y', t0 + 3000)),
    known: live,
  },
  {
    code: 'U19 EvidenceTampered Deny',
    summary: 'managedFields gains entries that the API server did not write for this request',
    write: stamped(own, entry('x', t0 + 3000), entry('y', t0 + 3000)),
    known: live,
  },
  {
    code: 'U19 EvidenceTampered Deny',
    summary: `${tampered} (managedFields grows to 65 entries)`,
    write: update(heldByA, { ...heldByA, stamps: { entries: [own], count: 65 } }),
    known: live,
  },
];

const warnings: readonly Case[] = [
  {
    code: 'W1 RenewTimeSkewed Warn',
    summary: `${skew} (62.5 s ahead)`,
    write: renewed({ renewed: t0 + 65_500 }),
    known: facts({ serverNow: at(t0 + 3000) }),
  },
  {
    code: 'W1 RenewTimeSkewed Warn',
    summary: `${skew} (63 s behind)`,
    write: renewed({ renewed: t0 - 60_000 }),
    known: facts({ serverNow: at(t0 + 3000) }),
  },
  {
    code: 'W2 RenewTimeBackward Warn',
    summary: 'the recorded renew time moves backwards on a renewal (by 1.5 s)',
    write: renewed({ renewed: t0 - 1500 }),
  },
  {
    code: 'W2 RenewTimeBackward Warn',
    summary: 'the recorded renew time moves backwards on a renewal (by 2555d 11h)',
    write: renewed({ renewed: t0 - 220_792_023_400 }),
  },
  { code: 'W3 TransitionsOdd Warn', summary: `${count} (0 becomes 2)`, write: renewed({ transitions: 2 }) },
  {
    code: 'W3 TransitionsOdd Warn',
    summary: `${count} (7 becomes 7)`,
    write: taken({ transitions: 7 }, stored(record({ transitions: 7 }), t0, 'a')),
  },
  {
    code: 'W4 AcquireTimeChanged Warn',
    summary: 'the acquire time changes without a change of holder',
    write: renewed({ acquired: t0 + 1 }),
  },
];

describe.each([
  ['taking a lock', takeovers],
  ['removing parts of a record', removals],
  ["acting in another's name", foreignWrites],
  ['tampering with stamps', forgeries],
  ['oddities that only cause warnings', warnings],
])('%s', (_, cases) => {
  it.each(cases)(
    '$code: $summary',
    ({ code, summary, write, known = facts(), settings = builtInDefaults }) => {
      const violations = decide(write, known, settings).violations.map((each) => [
        `${each.clause} ${each.reason} ${each.enforcement}`,
        each.message.replace('lease/team/election: ', '').split('; ')[0],
      ]);
      expect(violations).toContainEqual([code, summary ?? expect.any(String)]);
    },
  );

  it.each(cases)(
    '$code is named in the message, with the policy',
    ({ code, write, known = facts(), settings }) => {
      const { violations } = decide(write, known, { ...(settings ?? builtInDefaults), policy: 'house' });
      const [clause = '', reason = ''] = code.split(' ');
      const found = violations.filter((each) => each.clause === clause && each.reason === reason);
      expect(found.map((each) => each.message.endsWith(`; [lockwarden ${clause} ${reason}, house]`))).toEqual(
        [true],
      );
    },
  );

  it.each(cases)('$code has an ASCII message', ({ write, known = facts(), settings = builtInDefaults }) => {
    for (const { message } of decide(write, known, settings).violations) expect(message).toMatch(/^[ -~]+$/u);
  });
});

describe('there is no violation', () => {
  const withoutInstant = (state: LockState): LockState =>
    state.reading.kind !== 'record'
      ? state
      : {
          ...state,
          reading: {
            kind: 'record',
            record: { ...state.reading.record, renewTime: { raw: '2026-03-01 12:00:00', at: null } },
          },
        };
  const farAhead = stored(record({ holder: 'a', renewed: t0 + 120_000, acquired: t0 }), t0, 'a');
  const zeroTime = Date.parse('0001-01-01T00:00:00Z');

  it.each<[string, LockWrite, DecisionFacts]>([
    [
      'when a lock is taken with a renew time that has no time zone',
      update(untracked, withoutInstant(then({ holder: 'b', transitions: 1 }, untracked, null))),
      expired,
    ],
    [
      'when a renewal writes a time without a time zone',
      update(heldByA, withoutInstant(then({}, heldByA, 'a'))),
      facts(),
    ],
    [
      'when a renewal replaces a time without a time zone',
      update(withoutInstant(heldByA), then({}, heldByA, 'a')),
      facts(),
    ],
    ['when a renewal comes within the same instant', renewed({ renewed: t0, durationS: 20 }), facts()],
    [
      'when a count appears on a change of holder',
      taken({ transitions: 5 }, stored(record({ transitions: null }), t0, 'a')),
      { ...expired, observation: observedFor(15_000) },
    ],
    ['when the transition count is absent', taken({ transitions: null }), expired],
    [
      'when the count grows by one',
      taken({ transitions: 8 }, stored(record({ transitions: 7 }), t0, 'a')),
      expired,
    ],
    [
      'when the renew time is just a minute ahead',
      renewed({ renewed: t0 + 63_000 }),
      facts({ serverNow: at(t0 + 3000) }),
    ],
    [
      'when a lengthening leaves a renew time that is far ahead as it was',
      update(farAhead, then({ renewed: t0 + 120_000, durationS: 60 }, farAhead, 'a')),
      facts({ serverNow: at(t0 + 3000) }),
    ],
    [
      'when a record that has no acquire time is renewed',
      update(stored(record({ acquired: null }), t0, 'a'), then({ acquired: null })),
      facts(),
    ],
    [
      'when a free lock loses its record',
      update({ ...free, reading: { kind: 'record', record: record({ holder: null }) } }, gone),
      facts(),
    ],
    ['when an expired record disappears', update(heldByA, gone), expired],
    ['when an expired record loses its duration', update(heldByA, then({ durationS: null })), expired],
    [
      'when an untimed record loses its renew time',
      update(
        stored(record({ durationS: null }), t0, 'a'),
        stored(record({ durationS: null, renewed: null, acquired: t0 }), t0, 'a'),
      ),
      facts(),
    ],
  ])('%s', (_, write, known) => expect(decide(write, known, builtInDefaults).violations).toEqual([]));

  it('of W1 when the renew time is exactly a minute behind', () => {
    const { violations } = decide(
      renewed({ renewed: t0 - 57_000 }),
      facts({ serverNow: at(t0 + 3000) }),
      builtInDefaults,
    );
    expect(violations.map((each) => each.clause)).toEqual(['W2']);
  });

  it("of W2 when a renewal replaces a time without a time zone by Go's zero time", () => {
    const write = update(withoutInstant(untracked), then({ renewed: zeroTime }, untracked, null));
    const { violations } = decide(write, facts({ serverNow: at(t0 + 3000) }), builtInDefaults);
    expect(violations.map((each) => each.clause)).toEqual(['W1']);
  });

  it('when a repeated renew time is at most a second plus the tolerance old', () => {
    const repeated = (ageMs: number) => {
      const write = taken({ renewed: t0 + 15_000 - ageMs }, untracked, null);
      const storedRenewTimes = [t0 + 15_000 - ageMs];
      return decide(write, { ...expired, storedRenewTimes }, builtInDefaults).violations.map(
        (each) => each.clause,
      );
    };
    expect(repeated(2000)).toEqual([]);
    expect(repeated(2001)).toEqual(['S2']);
  });
});

describe('a write by the holder’s own pod', () => {
  const unanswered = liveWith({ holderProcess: 'unknown' });
  const renamed = liveWith({ requesterAsserted: 'b' });
  const itself = pod('a');

  it.each([
    [
      'a release, though a question was not answered',
      update(heldByA, then({ holder: null }), itself),
      unanswered,
    ],
    [
      'a cut, though a question was not answered',
      update(heldByA, then({ durationS: 1 }), itself),
      unanswered,
    ],
    ['a renewal from a pod that used another identity before', update(heldByA, then(), itself), renamed],
    ['a release from such a pod', update(heldByA, then({ holder: null }), itself), renamed],
  ])('has no violation: %s', (_, write, known) =>
    expect(decide(write, known, builtInDefaults).violations).toEqual([]),
  );
});
