/** An outage that silences all replicas must not make the leader take the others for dead, and drop the CA that they still need. */
import { expect, it } from 'vitest';
import {
  nextReportTimes,
  livenessTimeMs,
  type ReportTimes,
} from '../../../../src/webhook/replica/presence.ts';

it.each<[string, readonly number[], number, number]>([
  ['now, before the first report', [], 50, 50],
  ['now, while reports are on time', [0, 5, 10], 14, 14],
  ['now, after one report has failed', [0, 10, 15], 16, 16],
  ['the last report, during an outage', [0, 5], 40, 5],
  ['that report, shortly after the outage', [0, 5, 40, 45, 50, 55], 55.9, 5],
  ['now, once the others have had their time', [0, 5, 40, 45, 50, 55], 56, 56],
  ['the start of the first of two outages in a row', [0, 5, 40, 80], 81, 5],
  ['the start of the second of two that lie apart', [0, 5, 40, 50, 60, 100], 101, 60],
])('replicas are checked as of %s', (_, reportsS, nowS, expectedS) => {
  const own = reportsS.reduce<ReportTimes | null>(
    (before, atS) => nextReportTimes(before, atS * 1_000),
    null,
  );
  expect(livenessTimeMs(own, nowS * 1_000)).toBe(expectedS * 1_000);
});
