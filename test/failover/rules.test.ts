/** The pure rules of early releases: when a renewal is late, what would happen, how often, and when a proof was wrong. */
import { describe, expect, it } from 'vitest';
import type { PodReport } from '../../src/core/process.ts';
import { monotonicMs } from '../../src/core/time.ts';
import { isRare, lateAt, renewedAt, type Renewals } from '../../src/failover/late.ts';
import { describeOutlook, outlookOf, type HeldLock } from '../../src/failover/outlook.ts';
import { ReleaseLimit } from '../../src/failover/release-limit.ts';
import { isRefuted, type LaterWrite } from '../../src/failover/self-check.ts';

const uuid = 'bbbbbbbb-0000-4000-8000-000000000002';

describe('a renewal is late', () => {
  const after = (...times: readonly number[]): Renewals =>
    times.reduce<Renewals | null>((known, at) => renewedAt(known, monotonicMs(at)), null) ??
    renewedAt(null, monotonicMs(0));

  it.each([
    ['every two seconds, as client-go does', [0, 2_000, 4_000], 15_000, 6_800, 8_800],
    ['once so far: a fifth of the lease is usual', [0], 15_000, 4_050, 7_050],
    ['once late: the longer pause counts', [0, 2_000, 7_000, 9_000], 15_000, 15_550, 20_550],
    ['every 26 seconds', [0, 26_000, 52_000], 137_000, 84_800, 110_800],
  ])('when it was renewed %s', (_, times, leaseMs, first, second) => {
    const renewals = after(...times);
    expect(lateAt(renewals, leaseMs)).toBe(first);
    expect(lateAt(renewals, leaseMs, 2)).toBe(second);
  });

  it('renewals are rare if they are more than ten seconds apart', () => {
    const histories = [after(0), after(0, 2_000), after(0, 10_000), after(0, 10_001)];
    expect(histories.map(isRare)).toEqual([false, false, false, true]);
  });
});

describe('if the holder died now', () => {
  const pod = { namespace: 'team', name: 'op-0', uid: 'uid-1' };
  const held: HeldLock = {
    kind: 'Lease',
    holder: `op-0_${uuid}`,
    pod,
    obstacle: null,
    deadHolder: { action: 'Release', container: null },
  };
  const policy = (action: HeldLock['deadHolder']['action'], container: string | null = null) => ({
    deadHolder: { action, container },
  });
  const reports = 'the kubelet reports within seconds that';
  const podEnded = `${reports} every container of its pod has ended`;

  it.each<[Partial<HeldLock>, string]>([
    [{}, `the lock is released: ${podEnded}.`],
    [policy('Release', 'manager'), `the lock is released: ${reports} container manager has ended.`],
    [{ holder: 'op-0' }, `the lock is released: ${podEnded} and will not be started again.`],
    [policy('Wait'), 'its lease runs out: no policy releases it early.'],
    [{ pod: null }, 'its lease runs out: lockwarden has not seen a pod take it.'],
    [{ kind: 'ConfigMap' }, 'its lease runs out: only Leases are released early.'],
    [{ obstacle: 'they are stopped' }, 'its lease runs out: they are stopped.'],
    [
      { ...policy('Record'), obstacle: 'they are stopped' },
      `its lease runs out, and the log says when the lock could have been released: ${podEnded}.`,
    ],
    [
      policy('ReleaseSilent'),
      `the lock is released: after two missed renewals if a fence refuses its late writes, else once ${podEnded}.`,
    ],
  ])('%j: %s', (change, sentence) =>
    expect(describeOutlook(outlookOf({ ...held, ...change }))).toBe(`If its holder died now, ${sentence}`),
  );
});

describe('the limit', () =>
  it('allows three releases of a lock in ten minutes', () => {
    const limit = new ReleaseLimit();
    for (const minute of [0, 1, 2]) {
      expect(limit.allows('lease/team/a', monotonicMs(minute * 60_000))).toBe(true);
      limit.released('lease/team/a', monotonicMs(minute * 60_000));
    }
    expect(limit.allows('lease/team/a', monotonicMs(599_999))).toBe(false);
    expect(limit.allows('lease/team/b', monotonicMs(599_999))).toBe(true);
    expect(limit.allows('lease/team/a', monotonicMs(600_000))).toBe(true);
  }));

describe('a declaration of death', () => {
  const report: PodReport = {
    uid: 'uid-1',
    isDeleted: false,
    isLast: false,
    isScheduled: true,
    uuids: [],
    containers: [{ name: 'main', endedAt: 30_000, isOver: false, runningSince: 31_000 }],
  };
  const ended: PodReport = {
    ...report,
    isLast: true,
    containers: [{ name: 'main', endedAt: 30_000, isOver: true, runningSince: null }],
  };
  const taken = { acquiredAt: 10_000, renewedAt: 29_000 };
  const unique = { holder: `op-0_${uuid}`, ...taken };
  const byName = { holder: 'op-0', ...taken };
  const later = (tenancy: typeof unique, podUid: string | null, version = 8): LaterWrite => ({
    tenancy: { ...tenancy, acquiredAt: 40_000, renewedAt: 40_000 },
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
      { tenancy: { ...byName, renewedAt: 40_000 }, podUid: 'uid-1', version: 8 },
      false,
    ],
    ['another holder takes the lock', unique, report, later({ ...unique, holder: 'op-1' }, 'uid-1'), false],
    ['a write is shown that was stored before', unique, report, later(unique, 'uid-1', 7), false],
    [
      'a renewal from before the end is shown late',
      unique,
      report,
      { tenancy: { ...unique, renewedAt: 30_500 }, podUid: 'uid-1', version: 8 },
      false,
    ],
  ])('when %s', (_, tenancy, proof, write, isWrong) =>
    expect(isRefuted({ tenancy, version: 7, report: proof }, write)).toBe(isWrong),
  );
});
