/** Several periods, gaps and batches at once, compared with a count of single minutes and writes. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { mergeBatch } from '../../../../src/features/summary/replica/batch.ts';
import {
  timeCoverageOf,
  withUnseen,
  type CoverageGap,
  type TimeCoverage,
  type TimePeriod,
} from '../../../../src/features/summary/coverage.ts';
import { notedGaps } from '../../../../src/features/summary/notes.ts';
import { emptySummary, type ActivitySummary } from '../../../../src/features/summary/summary.ts';
import { SummaryBuffer } from '../../../../src/features/summary/replica/unsaved.ts';
import { cases } from '../../../support/effort.ts';
import { record } from '../../../support/webhook/log-records.ts';

const t0 = Date.parse('2026-03-01T00:00:00Z');
const msOf = (minute: number): number => t0 + minute * 60_000;
const minutes = Array.from({ length: 20 }, (_, minute) => minute);
const asked = { fromMs: msOf(0), toMs: msOf(minutes.length) };

const period = fc
  .tuple(fc.constantFrom(...minutes), fc.integer({ min: 1, max: 8 }))
  .map(([start, length]) => ({ fromMs: msOf(start), toMs: msOf(start + length) }));
const periods = fc.array(period, { minLength: 1, maxLength: 4 });

const during = <T extends TimePeriod>(all: readonly T[], minute: number): readonly T[] =>
  all.filter(({ fromMs, toMs }) => fromMs <= msOf(minute) && msOf(minute) < toMs);
const minutesIn = (all: readonly TimePeriod[]) => minutes.filter((minute) => during(all, minute).length > 0);

const gravestFirst = ['Bypassed', 'Overflow', 'StandIn', 'NoRecord', 'Suspended', 'Trimmed'] as const;
const cause = fc.constantFrom(...gravestFirst.filter((each) => each !== 'NoRecord'));
const gaps = fc.array(
  fc.tuple(period, cause).map(([times, each]): CoverageGap => ({ ...times, cause: each })),
  { maxLength: 4 },
);

/** What a coverage says of each minute. An overlap would give a minute two words. */
function wordsOf(coverage: TimeCoverage): readonly string[] {
  const all = [...coverage.gaps, ...coverage.seen.map((each) => ({ ...each, cause: 'seen' }))];
  return minutes.map((minute) =>
    during(all, minute)
      .map((each) => each.cause)
      .join(),
  );
}

function expectedWord(minute: number, isRecorded: boolean, lost: readonly CoverageGap[]): string {
  const causes = [...during(lost, minute).map((each) => each.cause), ...(isRecorded ? [] : ['NoRecord'])];
  return gravestFirst.find((each) => causes.includes(each)) ?? 'seen';
}

it('a minute is seen if any record covers it and no gap does, and otherwise has its gravest cause', async () => {
  const property = fc.property(periods, gaps, (seen, lost) => {
    const expected = minutes.map((minute) => expectedWord(minute, minutesIn(seen).includes(minute), lost));
    expect(wordsOf(timeCoverageOf(asked, seen, lost))).toEqual(expected);
  });
  await fc.assert(property, { numRuns: cases(1_000) });
});

it('periods that count as not seen leave the other gaps their causes', async () => {
  const property = fc.property(periods, gaps, periods, (seen, lost, unseen) => {
    const recorded = minutesIn(seen).filter((minute) => !minutesIn(unseen).includes(minute));
    const expected = minutes.map((minute) => expectedWord(minute, recorded.includes(minute), lost));
    expect(wordsOf(withUnseen(timeCoverageOf(asked, seen, lost), unseen))).toEqual(expected);
  });
  await fc.assert(property, { numRuns: cases(1_000) });
});

const namespaces = ['shop', 'team'];
const writes = fc.array(
  fc.record({ namespace: fc.constantFrom(...namespaces), minute: fc.constantFrom(...minutes) }),
  { maxLength: 6 },
);
const observations = fc.record({
  replica: fc.constantFrom('a', 'b'),
  violations: writes,
  changes: writes,
  watched: periods,
  suspended: periods,
  bypasses: fc.array(fc.record({ period, mayBeHolder: fc.boolean() }), { maxLength: 2 }),
  isSentTwice: fc.boolean(),
});
type Observations = typeof observations extends fc.Arbitrary<infer T> ? T : never;

function bufferOf({ replica, violations, changes, watched, suspended, bypasses }: Observations) {
  const buffer = new SummaryBuffer(t0);
  for (const { namespace, minute } of violations)
    buffer.addViolation(
      record({ namespace, instance: replica, firstSeen: new Date(msOf(minute)).toISOString() }),
    );
  for (const { namespace, minute } of changes) buffer.addChange(namespace, msOf(minute));
  for (const each of watched) buffer.addWatched(each);
  for (const each of suspended) buffer.addSuspended(each);
  for (const { period: times, mayBeHolder } of bypasses)
    buffer.addNote({ of: 'bypasses', namespace: '', ...times, ...(mayBeHolder && { mayBeHolder }) });
  return buffer;
}

function summaryOf(all: readonly Observations[]): ActivitySummary {
  let summary = emptySummary();
  const sent = new Map<string, number>();
  for (const each of all) {
    const { replica, isSentTwice } = each;
    sent.set(replica, (sent.get(replica) ?? 0) + 1);
    const times = { fromMs: t0, savedMs: asked.toMs, aliveMs: asked.toMs };
    const state = { hasEnded: false, isWatching: true, isLogging: true };
    const run = { id: replica, replica, batch: sent.get(replica)!, ...times, ...state };
    const batch = { ...bufferOf(each).close(asked.toMs), run };
    for (const copy of isSentTwice ? [batch, batch] : [batch]) summary = mergeBatch(summary, copy) ?? summary;
  }
  return summary;
}

it('the summary has each write once, and every period, from the batches of two replicas', async () => {
  const total = (rows: readonly { tally: readonly (readonly number[])[] }[]): number =>
    rows.flatMap(({ tally }) => tally).reduce((sum, [, , count = 0]) => sum + count, 0);
  const property = fc.property(fc.array(observations, { minLength: 2, maxLength: 5 }), (all) => {
    const summary = summaryOf(all);
    for (const namespace of namespaces) {
      const isHere = (each: { namespace: string }): boolean => each.namespace === namespace;
      const violations = summary.violations.filter((row) => isHere(row.record));
      expect(total(violations)).toBe(all.flatMap((each) => each.violations).filter(isHere).length);
      const changes = summary.changes.filter(isHere);
      expect(total(changes)).toBe(all.flatMap((each) => each.changes).filter(isHere).length);
    }
    for (const key of ['watched', 'suspended'] as const)
      expect(minutesIn(summary[key] ?? [])).toEqual(minutesIn(all.flatMap((each) => each[key])));
    const noted = notedGaps(summary.dropped, 'violations', null);
    for (const [name, mayBeHolder] of Object.entries({ Bypassed: false, SteppedDown: true })) {
      const given = all.flatMap((each) => each.bypasses).filter((each) => each.mayBeHolder === mayBeHolder);
      const found = noted.filter((gap) => gap.cause === name);
      expect(minutesIn(found)).toEqual(minutesIn(given.map((each) => each.period)));
    }
  });
  await fc.assert(property, { numRuns: cases(400) });
});
