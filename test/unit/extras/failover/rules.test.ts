/** The pure rules of early releases: when a renewal is late, what would happen, how often, and when a proof was wrong. */
import { describe, expect, it } from 'vitest';
import type { PodProcessStatus } from '../../../../src/core/holder/process.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { forecastFailover, type FailoverForecastInput } from '../../../../src/extras/failover/outlook.ts';
import { ReleaseLimiter } from '../../../../src/extras/failover/release-limit.ts';
import {
  wasWronglyDeclaredDead,
  type LaterWrite,
} from '../../../../src/extras/failover/replica/self-check.ts';
import {
  nextRhythm,
  renewalDeadlinesOf,
  renewsRarely,
  podWatchStartsAt,
  type WatchedRenewal,
  type RenewalRhythm,
} from '../../../../src/extras/failover/rhythm.ts';
import { record, stored, t0, wholeSecond, type RecordOptions } from '../../../support/locks.ts';
import { describeFailoverForecast } from '../../../../src/policy/dead-holder.ts';

const uuid = 'bbbbbbbb-0000-4000-8000-000000000002';

const report: PodProcessStatus = {
  name: 'op-0',
  createdAt: 0,
  restartsAll: false,
  hostNames: [],
  uid: 'uid-1',
  isDeleted: false,
  isLast: false,
  isScheduled: true,
  uuids: [],
  containers: [{ name: 'main', endedAt: 30_000, isOver: false, runningSince: 31_000 }],
};

describe('a rhythm', () => {
  const renewal = (atMs: number): WatchedRenewal => ({
    shownAt: atMs,
    stampedAt: wholeSecond(atMs),
    writtenAt: atMs,
  });
  const rhythmOf = (renewals: readonly WatchedRenewal[]): RenewalRhythm =>
    renewals.reduce<RenewalRhythm | null>(nextRhythm, null)!;
  const after = (...times: readonly number[]): RenewalRhythm => rhythmOf(times.map(renewal));

  it.each([
    ['every two seconds, as client-go does', [0, 2_000, 4_000], 15_000, 6_800],
    ['once so far: a fifth of the lease is usual', [0], 15_000, 4_050],
    ['only right after acquiring: the same', [0, 10], 15_000, 4_060],
    ['once late: the longer pause counts', [0, 2_000, 7_000, 9_000], 15_000, 15_550],
    ['every 26 seconds: at once', [0, 26_000, 52_000], 137_000, 52_000],
  ])('says when to look at the pod of a lock that was renewed %s', (_, times, leaseMs, atMs) =>
    expect(podWatchStartsAt(after(...times), leaseMs)).toBe(atMs),
  );

  it.each([[[0]], [[0, 10, 2_010, 4_010]], [[0, 300, 600, 900, 1_200]], [[0, 10, 20, 30, 9_000]]])(
    'is unknown after renewals at %j',
    (times) => expect(renewalDeadlinesOf(after(...times), 15_000)).toBeNull(),
  );

  it.each([
    ['three gaps: one more renewal may be missing', 4, 15_000, 6_800],
    ['eight gaps: two renewals are missing', 9, 15_000, 4_800],
    ['eight gaps and a long lease: a fifth of it has passed', 9, 60_000, 12_000],
  ])('of two seconds gives a silence after %s', (_, count, leaseMs, silentMs) => {
    const rhythm = after(...Array.from({ length: count }, (_, i) => i * 2_000));
    const { shownAt } = rhythm.last;
    expect(renewalDeadlinesOf(rhythm, leaseMs)).toEqual({
      periodMs: 2_800,
      lateAt: shownAt + 2_800,
      silentAt: shownAt + silentMs,
    });
  });

  it.each<[string, (atMs: number) => Partial<WatchedRenewal>, readonly number[]]>([
    ['the events arrive in a burst', () => ({ shownAt: 9_000 }), [2_500, 2_500]],
    ['the holder writes local time', (atMs) => ({ writtenAt: atMs - 5 * 3_600_000 }), [2_500, 2_500]],
    ['the holder’s clock runs slow', (atMs) => ({ writtenAt: atMs / 10 }), [3_000, 4_000]],
    ['the holder’s clock jumps', (atMs) => ({ writtenAt: atMs === 0 ? 60_000 : atMs }), [3_000, 2_500]],
    ['the lock has no stamps', () => ({ stampedAt: null }), []],
  ])('has no gap that is too short if %s', (_, change, gapsMs) =>
    expect(rhythmOf([0, 2_500, 5_000].map((atMs) => ({ ...renewal(atMs), ...change(atMs) }))).gapsMs).toEqual(
      gapsMs,
    ),
  );

  it('is rare if renewals are more than ten seconds apart', () => {
    const histories = [after(0), after(0, 2_000), after(0, 10_000), after(0, 10_001)];
    expect(histories.map((each) => renewsRarely(each, 15_000))).toEqual([false, false, false, true]);
  });
});

describe('if the holder died now', () => {
  const pod = { namespace: 'team', name: 'op-0', uid: 'uid-1' };
  const state = (options: RecordOptions) => ({
    state: stored(record({ holder: `op-0_${uuid}`, ...options }), t0),
  });
  const held: FailoverForecastInput = {
    kind: 'Lease',
    ...state({}),
    pod,
    obstacle: null,
    deadHolder: { action: 'Release', container: null },
  };
  const policy = (
    action: FailoverForecastInput['deadHolder']['action'],
    container: string | null = null,
  ) => ({
    deadHolder: { action, container },
  });
  const reports = 'the kubelet reports within seconds that';
  const podEnded = `${reports} every container of its pod has ended`;
  const never = 'its lease expires: no proof of a crash will come, because';
  const fencing = { rejects: false, why: 'it has no fence' } as const;

  it.each<[Partial<FailoverForecastInput>, string]>([
    [{}, `the lock is released: ${podEnded}.`],
    [policy('Release', 'manager'), `the lock is released: ${reports} container manager has ended.`],
    [state({ holder: 'op-0' }), `the lock is released: ${podEnded} and will not be started again.`],
    [policy('Wait'), 'its lease expires: no policy releases it early.'],
    [{ pod: null }, 'its lease expires: lockwarden has not seen a pod take it.'],
    [{ kind: 'ConfigMap' }, 'its lease expires: only Leases are released early.'],
    [
      { ...policy('Record'), olderKind: 'Endpoints' },
      'its lease expires: its holder also holds the Endpoints lock of the same name, and only Leases are released early.',
    ],
    [{ obstacle: 'they are stopped' }, 'its lease expires: they are stopped.'],
    [
      { ...policy('Record'), obstacle: 'they are stopped' },
      `its lease expires, and the log says when the lock could have been released: ${podEnded}.`,
    ],
    [
      policy('ReleaseSilent'),
      `the lock is released: after two missed renewals if a fence rejects its late writes and its recent renewals were frequent and regular, else once ${podEnded}.`,
    ],
    [
      { ...policy('ReleaseSilent'), gapMs: 7_000 },
      `the lock is released: ${podEnded}; silence is not enough, because its recent renewals were too far apart to tell before the lease expires.`,
    ],
    [{ ...policy('Release', 'manger'), report }, `${never} its pod has no container manger.`],
    [
      { report: { ...report, restartsAll: true } },
      `${never} its pod has a RestartAllContainers rule, which hides the end of a container.`,
    ],
    [
      state({ acquired: null }),
      `${never} the lock has no usable acquire time, so a crash cannot be told from an earlier one.`,
    ],
    [
      state({ holder: 'plugin' }),
      `${never} its identity does not belong to one pod, so another pod may renew under it.`,
    ],
    [
      state({ renewed: t0 - 60_000 }),
      `the lock is released: ${podEnded}, but no proof will come if its node’s clock is as far behind as the times that it writes.`,
    ],
    [
      { ...policy('ReleaseSilent'), fencing },
      `the lock is released: ${podEnded}; silence is not enough, because it has no fence.`,
    ],
    [
      { ...policy('ReleaseSilent', 'manger'), fencing, report },
      `${never} its pod has no container manger; and it has no fence.`,
    ],
  ])('%j: %s', (change, sentence) =>
    expect(describeFailoverForecast(forecastFailover({ ...held, ...change })!)).toBe(
      `If its holder died now, ${sentence}`,
    ),
  );
});

describe('the limit', () =>
  it('allows three releases of a lock in ten minutes', () => {
    const limit = new ReleaseLimiter();
    for (const minute of [0, 1, 2]) {
      expect(limit.allows('lease/team/a', monotonicMs(minute * 60_000))).toBe(true);
      limit.released('lease/team/a', monotonicMs(minute * 60_000));
    }
    expect(limit.allows('lease/team/a', monotonicMs(599_999))).toBe(false);
    expect(limit.allows('lease/team/b', monotonicMs(599_999))).toBe(true);
    expect(limit.allows('lease/team/a', monotonicMs(600_000))).toBe(true);
  }));

describe('a declaration of death', () => {
  const ended: PodProcessStatus = {
    ...report,
    isLast: true,
    containers: [{ name: 'main', endedAt: 30_000, isOver: true, runningSince: null }],
  };
  const taken = { acquiredAt: 10_000, renewedAt: 29_000 };
  const unique = { holder: `op-0_${uuid}`, ...taken };
  const byName = { holder: 'op-0', ...taken };
  const later = (holderTerm: typeof unique, podUid: string | null, version = 8): LaterWrite => ({
    holderTerm: { ...holderTerm, acquiredAt: 40_000, renewedAt: 40_000 },
    podUid,
    version,
  });

  it.each([
    ['its identity, made up by one process, takes the lock again', unique, report, later(unique, null), true],
    ['the same pod writes under its name again', byName, ended, later(byName, 'uid-1'), true],
    ['the next pod of the StatefulSet has the same name', byName, ended, later(byName, 'uid-2'), false],
    [
      'the next pod goes on with a lock that was only recorded, which looks like a renewal by the one before',
      byName,
      ended,
      { holderTerm: { ...byName, renewedAt: 40_000 }, podUid: 'uid-1', version: 8 },
      false,
    ],
    [
      'the next pod goes on with a clock that is behind, which moves the acquire time of its holderTerm',
      byName,
      ended,
      {
        holderTerm: { ...byName, acquiredAt: 12_300, renewedAt: 40_000 },
        behindMs: 2_300,
        podUid: 'uid-1',
        version: 8,
      },
      false,
    ],
    ['another holder takes the lock', unique, report, later({ ...unique, holder: 'op-1' }, 'uid-1'), false],
    ['a write is shown that was stored before', unique, report, later(unique, 'uid-1', 7), false],
    [
      'a renewal from before the end is shown late',
      unique,
      report,
      { holderTerm: { ...unique, renewedAt: 30_500 }, podUid: 'uid-1', version: 8 },
      false,
    ],
    [
      'a renewal from before the report is shown late, and the clock of the node is behind',
      unique,
      { ...report, reportedAt: 33_000 },
      { holderTerm: { ...unique, renewedAt: 33_000 }, podUid: 'uid-1', version: 8 },
      false,
    ],
    [
      'the holder renews after the report',
      unique,
      { ...report, reportedAt: 33_000 },
      { holderTerm: { ...unique, renewedAt: 34_000 }, podUid: 'uid-1', version: 8 },
      true,
    ],
  ])('when %s', (_, holderTerm, proof, write, isWrong) =>
    expect(wasWronglyDeclaredDead({ holderTerm, version: 7, report: proof }, write)).toBe(isWrong),
  );
});
