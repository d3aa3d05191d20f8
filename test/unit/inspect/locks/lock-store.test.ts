/** The commands judge with a replica's table, so they see what a replica sees beside a lock. */
import { expect, it } from 'vitest';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { AuditLogCounts } from '../../../../src/extras/audit-logs/audit-reader.ts';
import { replayReport } from '../../../../src/extras/preflight/replay/replay-report.ts';
import { observedWriteOf } from '../../../../src/inspect/locks/seen-write.ts';
import { leaderAnnotation } from '../../../../src/core/locks/annotation.ts';
import { formatMetaV1Time } from '../../../../src/core/locks/recorded-time.ts';
import { lease, orders, t0 } from '../../../support/inspect/leases.ts';
import { newHistory } from '../../../support/inspect/reports.ts';

/** `old` takes a ConfigMap lock for 15 seconds, and `holder` creates a Lease of the same name `afterMs` later. */
function warnsOfOtherKind(holder: string, afterMs: number): boolean {
  const history = newHistory();
  const start = monotonicMs(0);
  history.locks.addClockSample({ sentAt: start, receivedAt: start, dateMs: t0 });
  const record = { holderIdentity: 'old', leaseDurationSeconds: 15, renewTime: formatMetaV1Time(t0) };
  const fieldsV1 = { 'f:metadata': { 'f:annotations': { [`f:${leaderAnnotation}`]: {} } } };
  const metadata = {
    annotations: { [leaderAnnotation]: JSON.stringify(record) },
    managedFields: [{ manager: 'elector', time: formatMetaV1Time(t0), fieldsV1 }],
  };
  history.wrote(observedWriteOf({ ...orders, kind: 'ConfigMap' }, 'CREATE', { metadata }, start));
  const created = lease(orders, { holder, renewedAgoMs: -afterMs, createdAgoMs: -afterMs });
  history.wrote(observedWriteOf(orders, 'CREATE', created, monotonicMs(afterMs)));
  return JSON.stringify(replayReport(history, [], new AuditLogCounts())).includes('"LockOfAnotherKind"');
}

it.each([
  ['new', 2_000, true],
  ['old', 2_000, false],
  ['new', 20_000, false],
])('a Lease of %s, %i ms after a ConfigMap lock of its name, gets a warning: %s', (holder, afterMs, warns) =>
  expect(warnsOfOtherKind(holder, afterMs)).toBe(warns),
);
