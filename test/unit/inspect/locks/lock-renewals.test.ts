/** The rhythm of a holder. Near misses and shared identities, each beside the nearest healthy rhythm. */
import { describe, expect, it } from 'vitest';
import type { Requester } from '../../../../src/core/lock.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { electionRiskFindings } from '../../../../src/inspect/locks/lock-findings.ts';
import type { LockHistory } from '../../../../src/inspect/locks/lock-history.ts';
import { LockHistoryStore } from '../../../../src/inspect/locks/lock-store.ts';
import { unknownRequester, observedWriteOf } from '../../../../src/inspect/locks/seen-write.ts';
import { isObject, textAt } from '../../../../src/general/json.ts';
import { recordings, writesOf } from '../../../support/recordings.ts';
import { lease, orders, type Written } from '../../../support/inspect/leases.ts';

interface Renewal extends Written {
  readonly gapMs: number;
  readonly lagMs?: number;
  readonly skewMs?: number;
  readonly pod?: string;
  readonly isListed?: boolean;
}

function historyAfter(renewals: readonly (number | Renewal)[], lock = orders): LockHistory {
  const locks = new LockHistoryStore();
  let atMs = 137;
  for (const [index, each] of [0, ...renewals].entries()) {
    const {
      gapMs,
      lagMs = 0,
      skewMs = 0,
      pod,
      isListed,
      ...rest
    } = typeof each === 'number' ? { gapMs: each } : each;
    atMs += gapMs;
    const object = lease(lock, {
      renewedAgoMs: -atMs - skewMs,
      stampedAgoMs: -atMs,
      acquiredAgoMs: 0,
      version: index + 1,
      ...rest,
    });
    const requester: Requester = { ...unknownRequester, pod: { name: pod ?? '', uid: pod ?? '' } };
    const request =
      pod === undefined ? null : { auditId: '', requester, agent: '', basedOn: '', dryRun: false };
    if (index === 0 || isListed === true) locks.found(lock, object, monotonicMs(atMs));
    else locks.wrote({ ...observedWriteOf(lock, 'UPDATE', object, monotonicMs(atMs + lagMs)), request });
  }
  return locks.open(lock);
}

function findingsAfter(renewals: readonly (number | Renewal)[], lock = orders): readonly string[] {
  return electionRiskFindings(historyAfter(renewals, lock), 'lockwarden-system').map(
    ({ code, message }) => `${code}: ${message}`,
  );
}

const times = <T>(count: number, ...cycle: readonly T[]): T[] =>
  Array.from({ length: count }, () => cycle).flat();
const steady = times(6, 2_003);

describe.each<[string, Partial<Renewal>]>([
  ['a watch', {}],
  ['a watch of a lock without stamps', { stampedAgoMs: null }],
  ['an audit log', { pod: 'a' }],
])('the rhythm in %s', (_, source) => {
  const asIs = { renewedAgoMs: -137 - 6 * 2_003, stampedAgoMs: -137 - 6 * 2_003 };
  const by = (holder: string, ...gapsMs: number[]): Renewal[] => gapsMs.map((gapMs) => ({ gapMs, holder }));

  it.each<[string, readonly (number | Renewal)[], number, number, number]>([
    ['a steady holder', steady, 6, 2_003, 0],
    ['one slow renewal, long ago', [...steady, 9_000, ...steady, ...steady], 19, 9_000, 0],
    ['a holder that was silent before the list', [60_000, ...steady], 7, 2_003, 0],
    ['a list in between', [...steady, { gapMs: 9_000, isListed: true }, 9_000, 2_003], 8, 2_003, 0],
    ['a successor that renews at once', [...steady, ...by('b', 60_000, 5)], 7, 2_003, 1],
    ['a release by a short lease', [...steady, { gapMs: 9_000, durationS: 1 }, 60_000], 6, 2_003, 0],
    [
      'a release',
      [...steady, { gapMs: 1, holder: null }, ...by('b', 9_000), ...by('a', 20_000)],
      6,
      2_003,
      2,
    ],
    ['a label', [...steady, { gapMs: 1_000, ...asIs }, 1_003], 7, 2_003, 0],
  ])('is that of the renewals, with %s', (_, writes, count, longestMs, holderChanges) => {
    const written = writes.map((each) => ({
      ...(typeof each === 'number' ? { gapMs: each } : each),
      ...source,
    }));
    expect(historyAfter(written)).toMatchObject({
      renewals: { count, everyMs: 2_003, longestMs },
      holderChanges,
      lastHeld: { record: { leaseDurationMs: 15_000 } },
    });
  });
});

it.each([{}, { stampedAgoMs: null }])('a watch that lags shows no gap, with %j', (source) => {
  const writes = [0, 0, 0, 8_000, 6_000].map((lagMs) => ({ gapMs: 2_003, lagMs, ...source }));
  expect(historyAfter(writes).renewals).toMatchObject({ everyMs: 2_003, longestMs: 2_003 });
});

describe('a near miss', () => {
  it.each([
    ['after a steady rhythm', [...steady, 10_000]],
    ['before the rhythm is known', [10_000, ...steady]],
    ['of a holder that was replaced later', [...steady, 10_000, { gapMs: 1_000, holder: 'b' }]],
  ])('is found %s', (_, renewals) =>
    expect(findingsAfter(renewals)).toEqual([
      'near-miss: its holder kept it, but once did not renew for 10 s of its lease of 15 s; it usually renews every 2 s',
    ]),
  );

  it.each<[string, readonly (number | Renewal)[]]>([
    ['a gap of half the lease', [...steady, 7_500, ...steady]],
    ['a gap in which the lease expired', [...steady, 16_000, ...steady]],
    ['a holder that always renews late', times(8, 10_001)],
    ['a takeover', [...steady, { gapMs: 10_000, holder: 'b' }]],
    ['a release by a short lease', [...steady, { gapMs: 10_000, durationS: 1 }]],
    ['a watch that lags', [...steady, { gapMs: 2_000, lagMs: 8_000 }]],
    ['renewals that a new list has skipped', [...steady, { gapMs: 10_000, isListed: true }, ...steady]],
    ['a clock that is set forward', [...steady, { gapMs: 2_000, skewMs: 8_000 }]],
  ])('is not %s', (_, renewals) => expect(findingsAfter(renewals)).toEqual([]));

  it('is not reported for the heartbeat of a node', () =>
    expect(findingsAfter([...steady, 10_000], { ...orders, namespace: 'kube-node-lease' })).toEqual([]));
});

describe('a shared identity', () => {
  const by = (pod: string): Renewal => ({ gapMs: 2_001, pod });

  it.each<[string, readonly (number | Renewal)[], string]>([
    [
      'two series',
      times(8, 601, 1_402),
      '2 processes seem to renew it as `a`, so both lead (each renews every 2 s; last gaps: 0.6 s, 1.4 s,',
    ],
    ['two that started together', times(8, 12, 1_991), '2 processes'],
    ['three series', times(6, 301, 501, 1_201), '3 processes seem to renew it as `a`, so all lead'],
    ['two clocks that disagree', times(9, { gapMs: 1_001, skewMs: 300 }, { gapMs: 1_002 }), '2 processes'],
    ['even gaps that have halved', [...steady, ...times(40, 1_001)], '2 processes'],
    ['pods that take turns in an audit log', ['a', 'b', 'a'].map(by), 'the pods a and b take turns'],
  ])('shows in %s', (_, renewals, evidence) => {
    const findings = findingsAfter(renewals);
    expect(findings).toEqual([expect.stringMatching(/^shared-identity: .* it as `a`, so (both|all) lead/)]);
    expect(findings[0]).toContain(evidence);
  });

  it.each<[string, readonly (number | Renewal)[]]>([
    ['one fast process', times(40, 1_001)],
    ['a fixed rate with one late renewal', [...times(10, 2_001), 2_901, 1_101, ...times(10, 2_001)]],
    ['a faster successor', [...steady, ...times(20, { gapMs: 1_001, holder: 'b' })]],
    ['an API server that becomes a little faster', [...times(8, 2_601), ...times(20, 2_001)]],
    ['times in whole seconds', [863, ...times(10, 1_000, 2_000)]],
    ['pods that share a heartbeat', ['a', 'b', 'a'].map((pod) => ({ ...by(pod), transitions: null }))],
    ['pods that follow each other under one name', ['a', 'a', 'b', 'b', 'c'].map(by)],
    [
      'a pod that comes back after its lease',
      ['a', 'b', 'b', 'b', 'a'].map((pod) => ({ gapMs: 5_001, pod })),
    ],
    [
      'pods that count a transition each',
      ['a', 'b', 'a'].map((pod, transitions) => ({ ...by(pod), transitions })),
    ],
  ])('does not show in %s', (_, renewals) => expect(findingsAfter(renewals)).toEqual([]));

  it.each([0.04, 0.2, 1.2])('does not show in 3,000 renewals with a jitter of %d', (jitter) => {
    let state = 1;
    const random = (): number => (state = (state * 48_271) % 2_147_483_647) / 2_147_483_647;
    const gaps = Array.from({ length: 3_000 }, () => Math.round(2_000 * (1 + jitter * random())));
    expect(findingsAfter(gaps)).toEqual([]);
  });
});

it.each(recordings())('the recording %s has neither', (name) => {
  const locks = new LockHistoryStore();
  for (const { atMs, stored, request } of writesOf(name)) {
    const kind = textAt(request.object, 'kind') as typeof orders.kind;
    if (stored && isObject(request.object))
      locks.wrote(observedWriteOf({ ...orders, kind }, 'UPDATE', request.object, monotonicMs(atMs)));
  }
  expect([...locks.all()].some(({ renewals }) => renewals.count > 3)).toBe(true);
  expect([...locks.all()].flatMap((each) => electionRiskFindings(each, 'lockwarden-system'))).toEqual([]);
});
