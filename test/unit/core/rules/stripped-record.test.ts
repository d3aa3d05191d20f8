/** Edits of a leader annotation that lockwarden can still read, but the lock's client cannot. */
import { describe, expect, it } from 'vitest';
import { decide } from '../../../../src/core/decide.ts';
import { readJsonRecord } from '../../../../src/core/locks/json-record.ts';
import { builtInDefaults } from '../../../../src/core/settings.ts';
import type { KnownHolderPods } from '../../../../src/core/facts.ts';
import { spoiltFormat } from '../../../../src/core/rules/stripped-record.ts';
import {
  entry,
  facts,
  heldByA,
  lock,
  observedFor,
  t0,
  update,
  user,
  withEntries,
  holderPod,
  pod,
} from '../../../support/locks.ts';
import { knowing, contextOf } from '../writes.ts';

const heldAt = (time: string) => ({ holderIdentity: 'a', acquireTime: time, renewTime: time });
const go = { ...heldAt('2026-03-01T12:00:00Z'), leaseDurationSeconds: 15, leaderTransitions: 0 };
const fabric8 = { ...heldAt('2026-03-01T12:00:00.000000Z'), leaseDuration: 'PT15S', leaderTransitions: 0 };
const python = { ...heldAt('2026-03-01 12:00:00.000001'), leaseDurationSeconds: '15' };

function stateOf(record: object | string, manager: string, atMs: number) {
  const reading = readJsonRecord(typeof record === 'string' ? record : JSON.stringify(record));
  return withEntries({ ...heldByA, reading }, [entry(manager, atMs, { holder: true, renewTime: true })]);
}

function verdictsOn(
  before: object,
  after: object | string,
  { manager = 'kubectl-edit', ageMs = 2_000 } = {},
) {
  const write = update(stateOf(before, 'app', t0), stateOf(after, manager, t0 + ageMs), user());
  const { violations } = decide(
    { ...write, lock: { ...lock, kind: 'ConfigMap' }, manager },
    facts({ observation: observedFor(ageMs) }),
    builtInDefaults,
  );
  return violations
    .map(({ clause, enforcement }) => `${clause} ${enforcement}`)
    .filter((each) => /^U1[67]/.test(each));
}

const badTimes = [
  'now',
  '',
  '2020-01-01',
  '2026-02-30T12:00:00Z',
  '2026-03-01T12:00:00',
  '2026-03-01 12:00:00Z',
  '2026-03-01T12:00:00z',
  '2026-03-01T12:00:00+0100',
  '2026-03-01T12:00:00+25:00',
];
const inEachTime = (times: readonly unknown[]) =>
  times.flatMap((time) => [{ renewTime: time }, { acquireTime: time }]);

describe.each<[string, object, object[]]>([
  [
    'client-go',
    go,
    [
      ...inEachTime(badTimes),
      { leaseDurationSeconds: '15' },
      { leaderTransitions: 2 ** 31 },
      { strategy: 1 },
    ],
  ],
  [
    'fabric8',
    fabric8,
    [
      ...inEachTime([...badTimes, go.renewTime, null]),
      { note: 'x' },
      { leaseDuration: undefined, leaseDurationSeconds: 15 },
    ],
  ],
])('an edit that %s cannot parse', (_, record, changes) => {
  const edits = [...changes.map((change) => ({ ...record, ...change })), python, '', ' '];

  it.each([
    ['is rejected while the lease is live', {}, 'U16 Deny'],
    ['gets a warning after the expiry', { ageMs: 60_000 }, 'U17 Warn'],
    ['only gets a warning if it may be the holder’s', { manager: 'app' }, 'U17 Warn'],
  ])('%s', (_title, options, verdict) => {
    for (const edit of edits)
      expect(verdictsOn(record, edit, options), JSON.stringify(edit)).toEqual([verdict]);
  });
});

it.each<[object, string]>([
  [go, '2026-03-01T13:00:01.5+01:00'],
  [fabric8, '2026-03-01T12:00:01.000000Z'],
  [python, '2026-03-01 12:00:01'],
  [{ ...go, renewTime: '1772366400' }, '1772366401'],
])('says nothing if %j keeps its form with the time %s', (record, renewTime) =>
  expect(verdictsOn(record, { ...record, renewTime })).toEqual([]),
);

it('lets another client take a free lock in its own form, but warns a person', () => {
  const free = { ...fabric8, holderIdentity: '' };
  for (const record of [go, python]) {
    expect(verdictsOn(free, record, { manager: 'next' })).toEqual([]);
    expect(verdictsOn(free, record)).toEqual(['U17 Warn']);
  }
});

describe('a record that loses its form', () => {
  const broken = { ...go, renewTime: 'now' };
  const findingFor = (after: object, by: string, manager: string, known: Partial<KnownHolderPods>) => {
    const write = update(stateOf(go, 'app', t0), stateOf(after, manager, t0 + 2000), pod(by));
    const { clause, atMost = 'Deny' } = spoiltFormat(contextOf({ ...write, manager }, knowing(known))) ?? {};
    return [clause, atMost];
  };

  it('only causes a warning for the holder’s pod, whatever its field manager', () =>
    expect(findingFor(broken, 'a', 'other', { holderPod })).toEqual(['U17', 'Warn']));

  it('is rejected for another pod, even under the holder’s field manager', () =>
    expect(findingFor(broken, 'b', 'app', { holderPod, holderProcess: 'running' })).toEqual(['U16', 'Deny']));

  it('is reported as unreadable for a new holder that no client can parse', () =>
    expect(findingFor({ ...broken, holderIdentity: 'b' }, 'b', 'other', {})).toEqual(['U17', 'Deny']));
});

it.each([
  { ...go, leaderTransitions: undefined, renewTime: 'now' },
  { ...fabric8, leaseDuration: null },
])('no client can parse %j', (record) =>
  expect(readJsonRecord(JSON.stringify(record))).toMatchObject({ form: 'unknown' }),
);
