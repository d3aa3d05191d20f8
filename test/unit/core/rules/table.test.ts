/**
 * Which clauses of docs/reference/rules.md can object to each kind of write. Every write of a small domain is decided under a policy that uses
 * all rules, so a rule that is missing from a kind shows here, and so does one that does not belong to it.
 */
import { expect, it } from 'vitest';
import { decide } from '../../../../src/core/decide.ts';
import type { DecisionFacts } from '../../../../src/core/facts.ts';
import type { LockState, LockWrite } from '../../../../src/core/lock.ts';
import { builtInDefaults, type Settings } from '../../../../src/core/settings.ts';
import { lockWriteKindOf, type LockWriteKind } from '../../../../src/core/transition.ts';
import {
  at,
  create,
  entry,
  facts,
  heldByA,
  holderPod,
  observedFor,
  record,
  remove,
  stored,
  t0,
  tombstone,
  update,
  withEntries,
  type RecordOptions,
} from '../../../support/locks.ts';
import { requiredReasonsOf } from '../../../../src/enforcing/requirements.ts';
import { requirements } from '../../../../src/policy/values.ts';

const now = t0 + 3_000;
const free = stored(record({ holder: null }), t0, 'a');

/** No write of the domain meets this policy. */
const demanding: Settings = {
  ...builtInDefaults,
  onePodPerIdentity: true,
  staleRenewTime: 'Deny',
  leaseDurationMs: { min: null, max: 500 },
  candidates: { usernames: [], holder: 'PodName', holderCondition: null },
  conditions: [{ name: 'never', message: 'never', holds: () => false }],
};

/** Under `Deny`, S3 takes the place of S1. */
const delaying: Settings = { ...demanding, staleRenewTime: 'Delay' };

const changes: readonly RecordOptions[] = [
  {},
  { renewed: t0 },
  { renewed: t0 - 120_000 },
  { acquired: now },
  { transitions: 5 },
  { durationS: 1 },
  { durationS: 60 },
  { durationS: null },
  { durationS: 60, renewed: null },
];

function statesAfter(before: LockState | null): readonly LockState[] {
  const records = [null, 'a', 'c'].flatMap((holder) =>
    changes.map((change) => record({ holder, renewed: now, acquired: t0, ...change })),
  );
  const states = records.map((each) => stored(each, now, 'b', before));
  const lost = [{ kind: 'none' }, { kind: 'unreadable', why: 'two holders' }] as const;
  return [...states, ...lost.map((reading) => ({ ...(before ?? free), reading }))].flatMap(withTampering);
}

function withTampering(state: LockState): readonly LockState[] {
  const planted = Array.from({ length: 70 }, (_, index) => entry(`planted-${index}`, now));
  return [state, withEntries(state, []), withEntries(state, [...state.stamps.entries, ...planted])];
}

const writes: readonly LockWrite[] = [
  ...statesAfter(null).map((after) => create(after)),
  ...[free, heldByA].flatMap((before) => statesAfter(before).map((after) => update(before, after))),
  remove(heldByA),
];

const holderPods = { holderPod, holderProcess: 'running' } as const;
const live = facts({ observation: observedFor(3_000), serverNow: at(now), holderPods });
const situations: readonly DecisionFacts[] = [
  live,
  { ...live, holderPods: { ...live.holderPods, requesterAsserted: 'b' } },
  { ...live, tombstone: { ...tombstone, state: stored(record({ holder: 'former' }), t0) } },
  { ...live, namesakes: [{ kind: 'ConfigMap', state: heldByA, observation: observedFor(3_000) }] },
  facts({ observation: observedFor(15_000), serverNow: at(t0 + 15_000) }),
];

function clausesAgainst(kind: string, among: readonly LockWrite[]): Set<string> {
  const ofKind = among.filter((write) => lockWriteKindOf(write) === kind);
  const decisions = [demanding, delaying].flatMap((settings) =>
    ofKind.flatMap((write) => situations.map((known) => decide(write, known, settings))),
  );
  return new Set(decisions.flatMap(({ violations }) => violations.map(({ clause }) => clause)));
}

const clausesOf: Readonly<Record<LockWriteKind, string>> = {
  'create-free': 'C3 C4 P4 U17 U19',
  'create-held': 'C3 C4 P1 P2 P3 P4 S1 S3 U19 W1',
  unchanged: 'U18 U19',
  unheld: 'U19',
  acquire: 'C4 P1 P2 P3 P4 S1 S3 U3 U19 W1 W3',
  renew: 'P1 P5 U8 U18 U19 W1 W2 W3 W4',
  shorten: 'P4 P5 U6 U18 U19',
  'strip-timing': 'P1 P4 U7 U18 U19',
  'strip-record': 'P4 U3 U16 U17 U19',
  release: 'P4 P5 U11 U18 U19',
  takeover: 'P1 P2 P3 P4 S1 S3 U3 U15 U18 U19 W1 W3',
  delete: 'D4 P4',
};

it.each(Object.entries(clausesOf))('a write of the kind %s can break %s', (kind, clauses) =>
  expect(clausesAgainst(kind, writes)).toEqual(new Set(clauses.split(' '))),
);

it.each([
  ['create-free', 'C3'],
  ['unheld', 'U3'],
  ['release', 'U3'],
])('a readable write of the kind %s can break %s only if it is from `lockwarden release`', (kind, clause) => {
  const readable = writes.filter(({ after }) => after?.reading.kind === 'record');
  const byHand = readable.map((write) => ({ ...write, releaseReason: 'by hand' }));
  const usual = clausesAgainst(kind, readable);
  expect([...clausesAgainst(kind, byHand)].filter((each) => !usual.has(each))).toEqual([clause]);
});

it('has a policy that turns on every requirement', () =>
  expect(requiredReasonsOf(demanding)).toEqual(requirements.map(({ reason }) => reason)));
