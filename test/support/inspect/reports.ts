/** Reports from audit events, or from what a watch would have shown of the same writes. */
import { monotonicMs } from '../../../src/core/time/time.ts';
import type { AuditedWrite } from '../../../src/extras/audit-logs/audit-event.ts';
import { lockEventFilter } from '../../../src/extras/audit-logs/audit-filters.ts';
import {
  AuditFileReader,
  AuditLogCounts,
  checkableWritesOf,
} from '../../../src/extras/audit-logs/audit-reader.ts';
import {
  PastWriteChecker,
  type PastWriteCheckerOptions,
} from '../../../src/extras/preflight/past-writes/past-write-checker.ts';
import {
  preflightReport,
  type PreflightReport,
} from '../../../src/extras/preflight/preflight/preflight-report.ts';
import { replayReport, type ReplayReport } from '../../../src/extras/preflight/replay/replay-report.ts';
import { observedWriteOf } from '../../../src/inspect/locks/seen-write.ts';
import { loadPoliciesFromFiles } from '../../../src/inspect/policy-files/lint.ts';
import type { JsonObject } from '../../../src/general/json.ts';
import { lockKindOf } from '../../../src/core/locks/registry.ts';
import type { PolicyStore } from '../../../src/policy/store.ts';
import type { RecordedWrite } from '../recordings.ts';
import type { AuditEvent } from './audit-events.ts';

const ownNamespace = 'lockwarden-system';

export function clusterPolicy(spec: string): string {
  return `apiVersion: lockwarden.dev/v1alpha1\nkind: ClusterLockPolicy\nmetadata: { name: all }\nspec: { ${spec} }\n`;
}

export function storeOf(yaml = ''): PolicyStore {
  return loadPoliciesFromFiles([{ name: 'policies.yaml', text: yaml }], ownNamespace).store;
}

export function newHistory(yaml = '', options: Partial<PastWriteCheckerOptions> = {}): PastWriteChecker {
  return new PastWriteChecker({ store: storeOf(yaml), ownNamespace, namespace: null, ...options });
}

export function writesInLine(text: string, counts: AuditLogCounts): readonly AuditedWrite[] {
  const events = new AuditFileReader(counts, lockEventFilter).eventsIn({
    bytes: Buffer.from(text),
    complete: true,
  });
  return events.flatMap((event) => checkableWritesOf(event, counts));
}

export function replayed(events: readonly AuditEvent[], history = newHistory()): ReplayReport {
  const counts = new AuditLogCounts();
  for (const event of events)
    for (const write of writesInLine(JSON.stringify(event), counts)) history.logged(write);
  return replayReport(history, ['test'], counts);
}

export function auditReport(events: readonly AuditEvent[], history = newHistory()): PreflightReport {
  const { lines } = replayed(events, history).source;
  return preflightReport(
    history,
    { kind: 'audit-log', name: '', namespace: null, lines, ...history.span },
    [],
  );
}

/** LIMIT: the delay of a watch on an idle machine. */
const watchDelayMs = 3;

export function watchReport(writes: readonly RecordedWrite[], history = newHistory()): PreflightReport {
  for (const { atMs, stored, request } of writes) {
    const { object, oldObject, operation, kind, namespace, name } = request;
    const at = monotonicMs(atMs);
    history.locks.addClockSample({ sentAt: at, receivedAt: at, dateMs: Math.floor(at / 1_000) * 1_000 });
    if (!stored || operation === 'CONNECT') continue;
    const lock = { kind: lockKindOf(kind)!, namespace, name };
    const shown = (object ?? oldObject) as JsonObject;
    history.wrote(observedWriteOf(lock, operation, shown, monotonicMs(at + watchDelayMs)));
  }
  const source = { kind: 'watch', server: '', namespace: null, watchedMs: 0, kinds: ['Lease'] } as const;
  return preflightReport(history, source, []);
}
