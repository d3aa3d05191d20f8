/** Clients in a loop, and storms of many: what is reported, when, and what is lost. */
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { monotonicMs } from '../../src/core/time.ts';
import { Deduplicator, deduplicatorLimits } from '../../src/records/deduplicator.ts';
import type { RejectionRecord } from '../../src/records/record-schema.ts';
import { record } from './support/records.ts';

const t0 = Date.parse('2026-03-01T03:12:00.000Z');
const at = (ms: number): string => new Date(t0 + ms).toISOString();

/** A write `ms` after the beginning. */
function seen(ms: number, more: Partial<RejectionRecord> = {}): RejectionRecord {
  return record({ reviewUid: `review-${String(ms)}`, firstSeen: at(ms), lastSeen: at(ms), ...more });
}

function due(deduplicator: Deduplicator, ms: number): readonly RejectionRecord[] {
  return deduplicator.due(monotonicMs(ms)).map((report) => report.record);
}

/** Adds a write; what is reported at once. */
function add(
  deduplicator: Deduplicator,
  ms: number,
  more: Partial<RejectionRecord> = {},
): readonly RejectionRecord[] {
  expect(deduplicator.add(seen(ms, more), monotonicMs(ms))).toBe(true);
  return due(deduplicator, ms);
}

const sum = (records: readonly RejectionRecord[]): number =>
  records.reduce((total, { count }) => total + count, 0);

describe('writes that differ in nothing but their moment', () => {
  it('are reported at once, then in numbers, less and less often', () => {
    const deduplicator = new Deduplicator();
    const reported: RejectionRecord[] = [];
    for (let ms = 0; ms <= 3_600_000; ms += 1_000) reported.push(...add(deduplicator, ms));
    // After 10 s, 20 s more, 40 s, 80 s, 160 s, and then every 5 minutes.
    expect(reported.map(({ count }) => count).slice(0, 8)).toEqual([1, 10, 20, 40, 80, 160, 300, 300]);
    expect(reported).toHaveLength(16);
    expect(reported[1]).toEqual(seen(0, { count: 10, firstSeen: at(1_000), lastSeen: at(10_000) }));
    expect(reported.every(({ reviewUid }) => reviewUid === 'review-0')).toBe(true);
  });

  it('are all accounted for at the end', () =>
    fc.assert(
      fc.property(fc.array(fc.integer({ min: 0, max: 200_000 }), { maxLength: 200 }), (gapsMs) => {
        const deduplicator = new Deduplicator();
        let now = 0;
        let reported = 0;
        for (const gapMs of gapsMs) reported += sum(add(deduplicator, (now += gapMs)));
        reported += sum(deduplicator.flush().map((report) => report.record));
        expect(deduplicator.flush()).toEqual([]);
        expect(reported).toBe(gapsMs.length);
      }),
    ));

  it('are reported anew after ten minutes of quiet', () => {
    const deduplicator = new Deduplicator();
    add(deduplicator, 0);
    expect(due(deduplicator, 599_999)).toEqual([]);
    expect(deduplicator.size).toBe(1);
    due(deduplicator, 600_000);
    expect(deduplicator.size).toBe(0);
    expect(add(deduplicator, 600_001)).toEqual([seen(600_001)]);
  });

  it.each([
    ['another lock', { name: 'other' }],
    ['a lock made anew', { lockUid: 'other' }],
    ['another would-be holder', { wouldBeHolder: 'other' }],
    ['another pod of the same name', { podUid: 'other' }],
    ['another requester', { requester: 'other' }],
    ['another rule', { rule: 'U16', reason: 'StaleRenewTime' }],
    ['another enforcement', { enforcement: 'Warn' }],
    ['another policy', { policy: 'other' }],
    ['a dry run', { dryRun: true }],
  ] as const)('do not include %s', (_what, more) => {
    const deduplicator = new Deduplicator();
    add(deduplicator, 0);
    expect(add(deduplicator, 1, more)).toEqual([seen(1, more)]);
    expect(add(deduplicator, 2, { elapsedMinMs: 7, remainingMaxMs: 3, detail: 'other' })).toEqual([]);
  });
});

describe('a storm', () => {
  const thief = (each: number) => ({ wouldBeHolder: `thief-${String(each)}` });

  it('on one lock is reported by its first sixteen kinds, and then all others together', () => {
    const deduplicator = new Deduplicator();
    const reported = Array.from({ length: 40 }, (_, each) => add(deduplicator, each, thief(each))).flat();
    expect(reported.map(({ wouldBeHolder }) => wouldBeHolder)).toEqual(
      Array.from({ length: 17 }, (_, each) => `thief-${String(each)}`),
    );
    expect(due(deduplicator, 10_017)).toMatchObject([{ ...thief(17), count: 23, lastSeen: at(39) }]);
    expect(add(deduplicator, 10_018, { name: 'other' })).toHaveLength(1);
  });

  it('on one lock does not hide a later theft of it', () => {
    const deduplicator = new Deduplicator();
    for (let each = 0; each < 40; each += 1) add(deduplicator, each, thief(each));
    due(deduplicator, 10_017);
    const numbers = deduplicator.due(monotonicMs(10_017)).map(({ group }) => group);
    deduplicator.add(seen(60_000, thief(99)), monotonicMs(60_000));
    const [report] = deduplicator.due(monotonicMs(60_000));
    expect(report?.record).toEqual(seen(60_000, thief(99)));
    expect(numbers).not.toContain(report?.group);
  });

  it('on one lock does not delay what another writer does to it', () => {
    const deduplicator = new Deduplicator();
    for (let each = 0; each < 40; each += 1) add(deduplicator, each, thief(each));
    expect(add(deduplicator, 41, { podUid: 'other' })).toEqual([seen(41, { podUid: 'other' })]);
  });

  it('over many locks is reported in a burst, then no faster than ten a second, in bounded memory', () => {
    const deduplicator = new Deduplicator();
    let reported = 0;
    let dropped = 0;
    for (let ms = 0; ms < 60_000; ms += 1) {
      if (!deduplicator.add(seen(ms, { name: `lock-${String(ms)}` }), monotonicMs(ms))) dropped += 1;
      if (ms % 100 === 0) reported += due(deduplicator, ms).length;
      expect(deduplicator.size).toBeLessThanOrEqual(deduplicatorLimits.groupsMax);
    }
    expect(reported).toBeGreaterThanOrEqual(500 + 59 * 10);
    expect(reported).toBeLessThanOrEqual(500 + 60 * 10);
    expect(reported + dropped + deduplicator.flush().length).toBe(60_000);
  });

  it('does not count evicted groups against their writer', () => {
    const deduplicator = new Deduplicator({ ...deduplicatorLimits, groupsMax: 2 });
    for (let each = 0; each < 40; each += 1) expect(add(deduplicator, each, thief(each))).toHaveLength(1);
  });

  it('has the group forgotten that was seen longest ago, and none that is still to be reported', () => {
    const deduplicator = new Deduplicator({
      ...{ groupsMax: 2, perWriterMax: 2, reports: { burst: 100, perSecond: 0 } },
    });
    add(deduplicator, 0, { name: 'a' });
    add(deduplicator, 1, { name: 'b' });
    add(deduplicator, 2, { name: 'a' });
    expect(add(deduplicator, 3, { name: 'c' })).toHaveLength(1);
    add(deduplicator, 4, { name: 'c' });
    expect(deduplicator.add(seen(5, { name: 'd' }), monotonicMs(5))).toBe(false);
    expect(deduplicator.flush().map(({ record: { name, count } }) => [name, count])).toEqual([
      ['a', 1],
      ['c', 1],
    ]);
  });
});
