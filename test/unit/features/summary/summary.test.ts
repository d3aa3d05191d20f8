/** The summary in the cluster: what it keeps, and whose rows give way. */
import { describe, expect, it } from 'vitest';
import { newLoss } from '../../../../src/extras/diagnosis/evidence/evidence.ts';
import type { RejectionRecord } from '../../../../src/webhook/log/record-schema.ts';
import { mergeBatch, type SummaryBatch } from '../../../../src/features/summary/replica/batch.ts';
import { coverageOfCluster } from '../../../../src/inspect/logs/coverage.ts';
import { mergeTallies } from '../../../../src/features/summary/tally.ts';
import { SummaryBuffer } from '../../../../src/features/summary/replica/unsaved.ts';
import {
  emptySummary,
  parseSummary,
  summaryDataKey,
  type ReplicaRun,
  type ActivitySummary,
  type WriteTally,
} from '../../../../src/features/summary/summary.ts';
import { record } from '../../../support/webhook/log-records.ts';
import type { LockLoss } from '../../../../src/symptoms/loss.ts';

const t0 = Date.parse('2026-03-01T00:00:00Z');
const dayMs = 86_400_000;

function violation(afterMs: number, more: Partial<RejectionRecord> = {}): RejectionRecord {
  return record({ firstSeen: new Date(t0 + afterMs).toISOString(), ...more });
}

function batchOf(
  run: Partial<ReplicaRun>,
  fill: (unsaved: SummaryBuffer) => void = () => undefined,
): SummaryBatch {
  const unsaved = new SummaryBuffer(t0);
  fill(unsaved);
  const { period, ...seen } = unsaved.close(run.savedMs ?? t0);
  const times = { fromMs: period.fromMs, savedMs: period.toMs, aliveMs: period.toMs };
  const state = { hasEnded: false, isWatching: true, isLogging: true };
  return { ...seen, run: { id: 'a@1', replica: 'a', batch: 1, ...times, ...state, ...run } };
}

function summaryOf(...batches: readonly SummaryBatch[]): ActivitySummary {
  return batches.reduce((summary, batch) => mergeBatch(summary, batch) ?? summary, emptySummary());
}

const countOf = (tally: WriteTally = []): number => tally.reduce((sum, [, , count]) => sum + count, 0);

describe('violations', () => {
  it('of all replicas add up, and a batch that is sent again adds nothing', () => {
    const first = batchOf({}, (unsaved) => [10, 30].forEach((ms) => unsaved.addViolation(violation(ms))));
    const other = batchOf({ id: 'b@1', replica: 'b' }, (unsaved) => unsaved.addViolation(violation(20)));
    const { violations } = summaryOf(first, other, first, other);
    expect(violations.map(({ tally }) => tally)).toEqual([[10, 20, 30].map((ms) => [t0 + ms, t0 + ms, 1])]);
  });

  it('of one pod have a row for each of its newest identities, and one for the rest', () => {
    const { violations } = summaryOf(
      batchOf({}, (unsaved) => {
        for (let ms = 0; ms < 40; ms += 1) unsaved.addViolation(violation(ms, { wouldBeHolder: `id-${ms}` }));
      }),
    );
    const counts = violations.map((row) => [row.record['wouldBeHolder'], countOf(row.tally)]);
    const newest = Array.from({ length: 15 }, (_, age) => [`id-${39 - age}`, 1]);
    expect(counts).toEqual([...newest, ['(several)', 25]]);
  });

  it('keep their exact count over a week, and the last hour stays apart', () => {
    let tally: WriteTally = [];
    for (let ms = 0; ms <= 7 * dayMs; ms += 60_000) tally = mergeTallies(tally, [[ms, ms, 1]]);
    expect([tally.length, countOf(tally), tally[0]?.[0]]).toEqual([12, 7 * 1_440 + 1, 0]);
    expect(countOf(tally.filter(([, toMs]) => toMs >= 7 * dayMs - 3_600_000))).toBeLessThan(180);
  });

  it('of a flooding tenant displace only its own, in memory and in the ConfigMap', () => {
    const flood = (batch: number) =>
      batchOf({ batch }, (unsaved) => {
        unsaved.addViolation(violation(batch, { namespace: 'quiet' }));
        unsaved.addViolation(violation(batch, { namespace: 'loud', name: 'innocent' }));
        for (let index = 0; index < 1_500; index += 1) {
          const pod = `${batch}-${index}`.padEnd(256, 'é');
          unsaved.addViolation(violation(100 + index, { namespace: 'loud', pod, detail: '"'.repeat(1_024) }));
        }
      });
    const summary = summaryOf(flood(1), flood(2));
    const others = summary.violations.filter((row) => row.record.pod === 'b-0');
    expect(others.map(({ tally }) => countOf(tally))).toEqual([2, 2]);
    expect(summary.dropped).toMatchObject([{ of: 'violations', namespace: 'loud', fromMs: t0 + 100 }]);
  });

  it('are forgotten after thirty days, together with the time that was watched', () => {
    const old = batchOf({ hasEnded: true }, (unsaved) => {
      unsaved.addViolation(violation(1));
      unsaved.addWatched({ fromMs: t0, toMs: t0 + 2 * dayMs });
    });
    expect(summaryOf(old, batchOf({ id: 'b@1', replica: 'b', savedMs: t0 + 31 * dayMs }))).toMatchObject({
      violations: [],
      watched: [{ fromMs: t0 + dayMs }],
      runs: [{ replica: 'b' }],
    });
  });
});

describe('incidents', () => {
  const loss = (afterMs: number, more: Partial<LockLoss> = {}): LockLoss =>
    newLoss({
      lock: 'lease/team/orders',
      holder: 'a-0',
      ending: 'expired',
      atMs: t0 + afterMs,
      ...more,
    });

  it('count once for all replicas, and keep their facts when the lock has a leader again', () => {
    const fact = { kind: 'running', pod: 'team/a-0', fromMs: t0, toMs: t0 } as const;
    const next = { holder: 'b-0', atMs: t0 + 20_000 };
    const { incidents } = summaryOf(
      batchOf({}, (unsaved) => unsaved.addIncident({ loss: loss(0), facts: [fact] })),
      batchOf({ batch: 2 }, (unsaved) => unsaved.addIncident({ loss: loss(0, { next }), facts: [] })),
      batchOf({ id: 'b@1' }, (unsaved) => unsaved.addIncident({ loss: loss(40), facts: [fact] })),
    );
    expect(incidents).toMatchObject([{ observed: { loss: { next }, facts: [fact] } }]);
  });

  it('are not displaced by orderly handovers, and a loss of older ones is noted', () => {
    const { incidents, dropped } = summaryOf(
      batchOf({}, (unsaved) => {
        unsaved.addIncident({ loss: loss(0), facts: [] });
        for (let index = 1; index <= 12; index += 1)
          unsaved.addIncident({ loss: loss(index * 60_000, { ending: 'released' }), facts: [] });
      }),
    );
    expect([incidents.length, incidents.filter(({ isOrderly }) => !isOrderly).length]).toEqual([11, 1]);
    expect(dropped).toEqual([
      { of: 'incidents', namespace: 'team', fromMs: t0 + 60_000, toMs: t0 + 120_001 },
    ]);
  });
});

describe('after the summary was restored from a backup', () => {
  /** Batch `n` covers the minute that ends `n` minutes after `t0`. */
  const minute = (batch: number, id = 'a@1'): SummaryBatch => {
    const fromMs = t0 + (batch - 1) * 60_000;
    const toMs = t0 + batch * 60_000;
    const run = { id, replica: id, batch, fromMs, savedMs: toMs, hasEnded: true };
    return { ...batchOf(run, (unsaved) => unsaved.addWatched({ fromMs, toMs })), startedMs: t0 };
  };
  /** Another replica had nothing to save, so its only batch covers all the time. */
  const idle = batchOf({ id: 'b@1', replica: 'b', savedMs: t0 + 240_000, hasEnded: true }, (unsaved) =>
    unsaved.addWatched({ fromMs: t0, toMs: t0 + 240_000 }),
  );
  const gapsOf = (summary: ActivitySummary, of: 'violations' | 'incidents' = 'violations') =>
    coverageOfCluster({ summary, logs: [] }, { fromMs: t0, nowMs: t0 + 240_000, namespace: 'team', of }).gaps;

  it.each(['violations', 'incidents'] as const)('the lost batches are a gap in the %s', (of) => {
    expect(gapsOf(summaryOf(minute(1), minute(2), minute(3), minute(4), idle), of)).toEqual([]);
    expect(gapsOf(summaryOf(minute(1), minute(4), idle), of)).toEqual([
      { fromMs: t0 + 60_000, toMs: t0 + 180_000, cause: 'SummaryLost' },
    ]);
  });

  it('the gap begins at the start of a replica that the backup does not know', () =>
    expect(gapsOf(summaryOf(idle, minute(4)))).toEqual([
      { fromMs: t0, toMs: t0 + 180_000, cause: 'SummaryLost' },
    ]));

  it('a failed feature keeps its own cause', () => {
    const failed = { of: 'missed violations', namespace: '', fromMs: t0, toMs: t0 + 1_000 };
    const summary = summaryOf({ ...minute(1), dropped: [failed] }, minute(4), idle);
    expect(gapsOf(summary).map(({ cause }) => cause)).toEqual(['FeatureFailed', 'SummaryLost']);
  });

  it('it is not believed that another replica has saved everything', () => {
    const quiet = new Map([['c@1', { aliveMs: t0 + 230_000, quietMs: t0 + 220_000 }]]);
    const other = batchOf({ id: 'c@1', replica: 'c' });
    const quietMsAfter = (batch: number) =>
      summaryOf(other, minute(1), { ...minute(batch), quiet }).runs.find(({ id }) => id === 'c@1')?.quietMs;
    expect([quietMsAfter(2), quietMsAfter(4)]).toEqual([t0 + 220_000, undefined]);
  });
});

describe('another replica in the roster', () => {
  const witness = batchOf({}, (unsaved) => [1_000, 60_000].forEach((ms) => unsaved.addPeer('b', t0 + ms)));

  it('is noted as one that has saved nothing, as an older release does', () =>
    expect(summaryOf(witness).runs).toContainEqual(
      expect.objectContaining({ id: '', replica: 'b', savedMs: t0 + 1_000, aliveMs: t0 + 60_000 }),
    ));

  it('leaves no such note once it has saved, whoever is first', () => {
    const own = batchOf({ id: 'b@1', replica: 'b', savedMs: t0 + 61_000, hasEnded: true });
    for (const { runs } of [summaryOf(witness, own), summaryOf(own, witness)])
      expect(runs.map(({ id }) => id).sort()).toEqual(['a@1', 'b@1']);
  });
});

it('the summary fits a ConfigMap when every part is full', () => {
  const long = (index: number, length: number): string => String(index).padEnd(length, 'x');
  const full = batchOf({}, (unsaved) => {
    for (let index = 0; index < 2_000; index += 1) {
      const namespace = long(index, 63);
      unsaved.addViolation(violation(index, { namespace }));
      unsaved.addChange(namespace, t0 + index);
      unsaved.addIncident({
        loss: newLoss({ lock: `lease/${namespace}/l`, ending: 'expired', atMs: t0 }),
        facts: [],
      });
      unsaved.addWatched({ fromMs: t0 + index * 1e6, toMs: t0 + index * 1e6 + 1 });
    }
  });
  const runs = Array.from({ length: 250 }, (_, index) => ({
    ...full.run,
    id: long(index, 267),
    replica: long(index, 253),
  }));
  const summary = mergeBatch({ ...emptySummary(), runs }, full);
  const text = JSON.stringify(summary);
  expect(Buffer.byteLength(text)).toBeGreaterThan(800 * 1024);
  expect(Buffer.byteLength(text)).toBeLessThan(1024 * 1024);
  expect(parseSummary({ data: { [summaryDataKey]: text } })).toEqual(summary);
  // Runs were forgotten, and one of them may have lost records.
  expect(summary?.watched[0]?.fromMs).toBeGreaterThan(t0);
});

it('a later release’s keys are kept, and a damaged summary is not used at all', () => {
  const stored = (summary: object) => parseSummary({ data: { [summaryDataKey]: JSON.stringify(summary) } });
  expect(mergeBatch(stored({ ...emptySummary(), future: 1 })!, batchOf({}))).toMatchObject({
    future: 1,
  });
  expect(stored({ ...emptySummary(), violations: [{}] })).toBeNull();
});
