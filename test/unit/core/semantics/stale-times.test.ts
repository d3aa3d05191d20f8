/** What `staleRenewTime: Deny` rejects, and what it must let pass. */
import { describe, expect, it } from 'vitest';
import { decide } from '../../../../src/core/decide.ts';
import type { Decision } from '../../../../src/core/decision.ts';
import type { DecisionFacts } from '../../../../src/core/facts.ts';
import type { LockRecord } from '../../../../src/core/lock.ts';
import { readClientWrittenTime } from '../../../../src/core/locks/recorded-time.ts';
import { builtInDefaults, type Settings } from '../../../../src/core/settings.ts';
import {
  at,
  create,
  facts,
  heldByA,
  holderPod,
  pod,
  record,
  stored,
  t0,
  tombstone,
  update,
  type RecordOptions,
} from '../../../support/locks.ts';

const denying: Settings = { ...builtInDefaults, staleRenewTime: 'Deny' };
const weekMs = 7 * 86_400_000;
const free = record({ holder: null, durationS: 1 });
const byB = (options: RecordOptions): LockRecord => record({ holder: 'b', transitions: 1, ...options });

/** Decides a write of `next`, `afterMs` after `last` was stored. Without `last`, the lock is created. */
function judged(last: LockRecord | null, next: LockRecord, afterMs: number, settings = denying): Decision {
  const before = last && stored(last, t0, 'a');
  const after = stored(next, t0 + afterMs, 'b', before);
  const requester = pod(next.holder ?? 'a');
  const write = before === null ? create(after, requester) : update(before, after, requester);
  return decide(write, facts({ serverNow: at(t0 + afterMs) }), settings);
}

const staleness = ({ violations }: Decision): string =>
  violations
    .flatMap((each) => (each.reason === 'StaleRenewTime' ? [each.clause, each.enforcement] : []))
    .join(' ');

function withTimes(of: LockRecord, text: string): LockRecord {
  return { ...of, renewTime: readClientWrittenTime(text), acquireTime: readClientWrittenTime(text) };
}

describe.each<[string, LockRecord | null, number, string]>([
  ['new', null, 0, 'S1 Warn'],
  ['free', free, 3_000, 'S1 Warn'],
  ['untimed', record({ durationS: null }), 3_000, 'S1 Warn'],
  ['just expired', record(), 21_000, 'S1 Deny'],
  ['long expired', record(), weekMs, 'S1 Warn'],
])('a lock that is %s', (_, last, afterMs, byDefault) => {
  const behind = (ms: number): LockRecord => byB({ renewed: t0 + afterMs - ms });

  it('S3: is not taken with a clock that is more than a lease behind', () => {
    expect(staleness(judged(last, behind(16_001), afterMs))).toBe('S3 Deny');
    expect(staleness(judged(last, behind(16_001), afterMs, builtInDefaults))).toBe(byDefault);
  });

  it.each([-3_600_000, 0, 14_999, 15_999])('S3: is taken with a clock that is %i ms behind', (ms) =>
    expect(judged(last, behind(ms), afterMs).outcome).toBe('Allow'),
  );

  it('S3: is taken with a time without a zone, which cannot be checked', () =>
    expect(judged(last, withTimes(byB({}), '2026-03-01 04:00:00.123456'), afterMs).outcome).toBe('Allow'));

  const onlyAcquired = (ms: number): LockRecord => byB({ renewed: null, acquired: t0 + afterMs - ms });

  it('S3: is not taken with only an acquire time that is more than a lease behind', () => {
    const decision = judged(last, onlyAcquired(16_001), afterMs);
    expect(staleness(decision)).toBe('S3 Deny');
    expect(decision.violations[0]?.message).toContain('its acquire time is');
    expect(staleness(judged(last, onlyAcquired(16_001), afterMs, builtInDefaults))).toBe('');
  });

  it.each([-3_600_000, 0, 15_999])('S3: is taken with only an acquire time that is %i ms behind', (ms) =>
    expect(judged(last, onlyAcquired(ms), afterMs).outcome).toBe('Allow'),
  );

  it('S3: is taken with an old acquire time beside a present renew time', () =>
    expect(judged(last, byB({ renewed: t0 + afterMs, acquired: t0 - weekMs }), afterMs).outcome).toBe(
      'Allow',
    ));

  it('S3: is taken without any time', () =>
    expect(staleness(judged(last, byB({ renewed: null }), afterMs))).not.toContain('S3'));
});

describe('the times of the last holder', () => {
  const onlyAcquired = { renewed: null, acquired: t0 };

  it.each<[string, string, LockRecord, RecordOptions, number]>([
    ['S3 Deny', 'kept in a long expired lock', record(), {}, weekMs],
    ['S3 Deny', 'kept in a free lock', free, {}, 5_000],
    ['S3 Deny', 'kept, while the duration is removed', record(), { durationS: null }, weekMs],
    ['S3 Deny', 'kept, and only an acquire time', record(onlyAcquired), onlyAcquired, weekMs],
    ['S3 Deny', 'kept beside a stale acquire time', record(), { acquired: t0 + 60_000 }, weekMs],
    ['', 'kept beside a present acquire time', record(), { acquired: t0 + weekMs }, weekMs],
    ['', 'only the acquire time, while the renew time is removed', record(), onlyAcquired, weekMs],
    ['', 'kept in the second of the release', free, {}, 900],
    ['', 'kept in a lock without a lease', record({ durationS: null }), { durationS: null }, weekMs],
  ])('S3: get `%s` if they are %s', (answer, _, last, written, afterMs) =>
    expect(staleness(judged(last, byB(written), afterMs))).toBe(answer),
  );

  it.each([
    ['', 'free', free, 10_000],
    ['S3 Deny', 'free', free, 20_000],
    ['', 'expired', record({ durationS: 1 }), 10_000],
    ['S3 Deny', 'expired', record({ durationS: 1, transitions: 1 }), 10_000],
    ['S3 Deny', 'expired', record({ durationS: 1 }), 20_000],
  ])(
    'S3: in whole seconds, which a slow clock can repeat, get `%s` in a %s lock',
    (answer, _, last, afterMs) => {
      const [then, now] = [last, byB({})].map((each) => withTimes(each, '2026-03-01T12:00:00Z'));
      expect(staleness(judged(then!, now!, afterMs))).toBe(answer);
    },
  );

  it.each([
    ['', 1],
    ['S1 Deny', 0],
  ])('S1: repeated by a clock that is 2.5 s behind, get `%s` with %i transitions', (answer, transitions) => {
    const records = [record({ durationS: 3 }), byB({ durationS: 3, transitions })];
    const [then, now] = records.map((each) => withTimes(each, '2026-03-01T12:00:00Z'));
    expect(staleness(judged(then!, now!, 3_400, builtInDefaults))).toBe(answer);
  });
});

describe('a holder whose clock is behind', () => {
  const renewed = t0 - 30_000;

  it.each<[string, RecordOptions, number]>([
    ['renews', {}, 2_000],
    ['renews after a long restart', {}, weekMs],
    ['releases', { holder: null, durationS: 1 }, 2_000],
  ])('S3: %s as by default', (_, written, afterMs) => {
    const write = [record(), record({ renewed, acquired: t0, ...written }), afterMs] as const;
    expect(judged(...write)).toEqual(judged(...write, builtInDefaults));
    expect(judged(...write).outcome).toBe('Allow');
  });

  it.each<[string, string, string, Partial<DecisionFacts>]>([
    ['S1 Warn', 'a stranger has deleted its live lock', 'a', {}],
    ['S3 Deny', 'another pod uses its identity', 'b', {}],
    ['S3 Deny', 'it has deleted the lock itself', 'a', { tombstone: null }],
  ])('S3: gets `%s` for a creation if %s', (answer, _, writer, known) => {
    const write = create(stored(record({ renewed, durationS: 20 }), t0 + 3_000), pod(writer));
    const given = facts({
      serverNow: at(t0 + 3_000),
      tombstone: { ...tombstone, state: heldByA, holderPod },
      holderPods: { holderProcess: 'running' },
      ...known,
    });
    expect(staleness(decide(write, given, denying))).toBe(answer);
  });
});

describe('the message', () => {
  const stale = byB({ renewed: t0 - 30_000 });
  const messageUnder = (settings: Partial<Settings>) =>
    judged(null, stale, 0, { ...denying, ...settings }).violations[0];

  it.each([
    ['a stale time', null, stale],
    ['kept times', record({ holder: 'a'.repeat(200) }), byB({})],
  ])('S3: says of %s that waiting does not help', (_, last, next) =>
    expect(judged(last, next, 100_000).violations[0]?.message).toContain(
      'this will not end by itself: correct the clock',
    ),
  );

  it('S3: does not call a rejection lasting if the write may only be late', () => {
    expect(messageUnder({})).toMatchObject({ enforcement: 'Deny' });
    expect(messageUnder({})?.message).toContain('unless this write was only late, correct the clock');
  });

  it.each<Partial<Settings>>([
    { enforcement: { ...denying.enforcement, StaleRenewTime: 'Warn' } },
    { exempt: { usernames: [pod('b').username], groups: [] } },
  ])('S3: does not say so in a warning (%#)', (settings) => {
    expect(messageUnder(settings)).toMatchObject({ clause: 'S3', enforcement: 'Warn' });
    expect(messageUnder(settings)?.message).not.toContain('will not end');
  });
});
