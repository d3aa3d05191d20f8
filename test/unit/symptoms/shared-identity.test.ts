import { describe, expect, it } from 'vitest';
import { renewalStampsAt, type LockRecord, type LockState } from '../../../src/core/lock.ts';
import { serverMs } from '../../../src/core/time/time.ts';
import { SharedIdentityDetector, sharingAgeMaxMs } from '../../../src/symptoms/shared-identity.ts';
import { randomFrom, renewalsOf, type Renewal, type Renewer } from '../webhook/log/support/renewers.ts';

function stateAt(ms: number, changed: Partial<LockRecord> = {}): LockState {
  const timeOf = (at: number) => ({ raw: String(at), at: serverMs(at) });
  const held = { holder: 'node-0', leaseDurationMs: 15_000, transitions: 0, acquireTime: timeOf(0) };
  const reading = { kind: 'record', record: { ...held, renewTime: timeOf(ms), ...changed } } as const;
  return {
    uid: 'uid',
    version: null,
    reading,
    stamps: renewalStampsAt(null),
    createdAt: null,
    terminating: false,
  };
}

/** The times at which the detector gives a sign. */
function signsIn(renewals: readonly Renewal[], changed?: (index: number) => Partial<LockRecord>): number[] {
  const detector = new SharedIdentityDetector();
  const states = renewals.map(({ renewMs }, index) => stateAt(renewMs, changed?.(index)));
  return renewals
    .filter(
      ({ storedMs }, index) => index > 0 && detector.stored(states[index - 1]!, states[index]!, storedMs),
    )
    .map(({ storedMs }) => storedMs);
}

/** A request takes 3 to 10 ms, and one in thirty up to 100 ms more. */
function signsOf(renewers: readonly Renewer[], untilMs: number): number[] {
  const random = randomFrom(Math.round(renewers.at(-1)?.startMs ?? 0));
  const requestMs = (): number => 3 + 7 * random() + (random() < 1 / 30 ? 100 * random() : 0);
  return signsIn(renewalsOf(renewers, untilMs, requestMs));
}

function withGaps(gapsMs: readonly number[]): readonly Renewal[] {
  let ms = 137;
  return [0, ...gapsMs].map((gapMs) => ({ storedMs: (ms += gapMs), renewMs: ms }));
}

const times = <T>(count: number, ...cycle: readonly T[]): T[] =>
  Array.from({ length: count }, () => cycle).flat();
const hundredths = Array.from({ length: 100 }, (_, index) => index / 100);

describe.each([2_000, 5_000])('processes that renew every %d ms', (periodMs) => {
  const at = (startMs: number, more?: Partial<Renewer>): Renewer => ({ startMs, periodMs, ...more });
  /** Whether the alarm starts within two minutes of the last start, and lasts from then on. */
  const isFound = (...renewers: readonly Renewer[]): boolean => {
    const startMs = Math.max(...renewers.map((each) => each.startMs));
    const signs = [...signsOf(renewers, startMs + 300_000), startMs + 300_000];
    const lasts = signs.every((ms, index) => ms - (signs[index - 1] ?? ms) < sharingAgeMaxMs);
    return lasts && signs[0]! < startMs + 120_000;
  };

  it('are found at every phase if the second joins later', () =>
    expect(hundredths.filter((phase) => !isFound(at(0), at((20 + phase) * periodMs)))).toEqual([]));

  it('are found if they start together, unless they take turns almost evenly', () => {
    const missed = hundredths.filter((phase) => !isFound(at(0), at(phase * periodMs)));
    expect(missed.filter((phase) => Math.abs(phase - 0.5) > 0.06)).toEqual([]);
    expect(missed.length).toBeLessThanOrEqual(5);
  });

  it('are found if they write within milliseconds of each other', () =>
    expect(hundredths.filter((share) => !isFound(at(0), at(30 * share)))).toEqual([]));

  it.each([3, 5])('are found if they are %d', (count) => {
    const random = randomFrom(count);
    const groups = times(20, count).map((length) => Array.from({ length }, () => at(random() * 10_000)));
    expect(groups.filter((group) => !isFound(...group))).toEqual([]);
  });

  it('are found if their clocks differ by more than the period', () =>
    expect(isFound(at(0), at(700, { skewMs: -7_000 }))).toBe(true));

  it.each([0.002, 0.3, 0.5])('give no more signs once one is left, at the phase %d', (phase) => {
    const signs = signsOf([at(0), at((20 + phase) * periodMs, { endMs: 250_000 })], 600_000);
    expect(signs.at(-1)).toBeGreaterThan(250_000 - 3 * periodMs);
    expect(signs.at(-1)).toBeLessThan(250_000 + 2 * periodMs);
  });

  it('give no sign if each ends before the next starts', () => {
    const pauses = hundredths.map((share) => 20_000 * share);
    const restarted = (pauseMs: number) => signsOf([at(0, { endMs: 60_000 }), at(60_100 + pauseMs)], 200_000);
    expect(pauses.flatMap(restarted)).toEqual([]);
  });
});

describe('one process gives no sign', () => {
  const steady = times(6, 2_003);

  it.each<[string, readonly number[]]>([
    ['if every third request fails', [...steady, ...times(40, 2_003, 4_003), ...times(40, 2_003)]],
    ['if every request failed once for a while', [...steady, ...times(40, 4_003), ...times(40, 2_003)]],
    ['if every second request is slow', [...steady, ...times(40, 2_003, 2_900)]],
    ['if it comes back with half its period', [...times(10, 4_003), 9_000, 5, ...times(60, 2_003)]],
    [
      'if it has no steady gap, and pauses once',
      [...times(3, 901, 1_210, 1_030, 1_320, 990, 1_150, 1_070), 14_001, 1_001],
    ],
    ['if it crashes after two renewals, again and again', times(20, 5, 2_003, 2_003, 20_000)],
  ])('%s', (_, gapsMs) => expect(signsIn(withGaps(gapsMs))).toEqual([]));

  it('if its requests took a whole period from the start, and become fast', () => {
    let requests = 0;
    const requestMs = (): number => ((requests += 1) < 30 ? 2_005 : 5);
    expect(signsIn(renewalsOf([{ startMs: 0, periodMs: 2_000 }], 300_000, requestMs))).toEqual([]);
  });

  it('if a third of its requests fail by chance', () => {
    const random = randomFrom(1);
    expect(signsIn(withGaps(times(10_000, 2_003).map((ms) => (random() < 1 / 3 ? 2 * ms : ms))))).toEqual([]);
  });

  it('if it keeps a fixed rate, and is often late', () => {
    const random = randomFrom(2);
    const lateMs = (): number => Math.round(30 * random() + (random() < 0.1 ? 600 * random() : 0));
    const instants = times(10_000, 0).map((_, index) => 2_000 * index + lateMs());
    expect(signsIn(instants.map((ms) => ({ storedMs: ms, renewMs: ms })))).toEqual([]);
  });
});

it.each<[string, (index: number) => Partial<LockRecord>]>([
  ['count no transitions', () => ({ transitions: null })],
  ['have no acquire time', () => ({ acquireTime: null })],
  ['have no holder', () => ({ holder: null })],
  ['count a transition for each new writer', (index) => ({ transitions: index })],
])('pods may share a Lease whose records %s', (_, changed) => {
  const renewals = withGaps(times(40, 901, 2_102));
  expect(signsIn(renewals)).not.toEqual([]);
  expect(signsIn(renewals, changed)).toEqual([]);
});
