/** Preflights of tests: fed from events of an audit log, or from what a watch would have shown of the same writes. */
import { lockKindOf } from '../../../src/locks/registry.ts';
import { isObject, textAt, type JsonObject } from '../../../src/locks/json.ts';
import { monotonicMs } from '../../../src/core/time.ts';
import type { PolicyStore } from '../../../src/policy/store.ts';
import { AuditReader, ReadCounts } from '../../../src/history/audit-reader.ts';
import type { LockReport } from '../../../src/history/lock-report.ts';
import { History } from '../../../src/history/history.ts';
import {
  preflightReport,
  type PreflightReport,
  type ReportSource,
} from '../../../src/history/preflight-report.ts';
import { watchedWrite } from '../../../src/history/seen-write.ts';
import { policiesOf } from '../../../src/lint/lint.ts';
import type { RecordedWrite } from '../../support/recordings.ts';
import type { AuditEvent } from './audit-events.ts';

const ownNamespace = 'lockwarden-system';

/** The store of a cluster with the policies of a YAML text. */
export function storeOf(yaml = ''): PolicyStore {
  return policiesOf([{ name: 'policies.yaml', text: yaml }], ownNamespace).store;
}

/** What an audit log with these events tells. */
export function auditReport(events: readonly AuditEvent[], store = storeOf()): PreflightReport {
  const seen = new History({ store, ownNamespace, namespace: null });
  const reader = new AuditReader(new ReadCounts());
  for (const event of events)
    for (const write of reader.read({ bytes: Buffer.from(JSON.stringify(event)), complete: true }))
      seen.logged(write);
  const lines = events.length;
  const source: ReportSource = {
    ...{ kind: 'audit-log', name: 'test', namespace: null, lines },
    ...seen.span,
  };
  return preflightReport(seen, source, []);
}

/** LIMIT: how late a watch tells on a machine with little to do. */
const watchLateMs = 3;

/** What a watch tells that has shown these writes; whatever was not stored it does not show. */
export function watchReport(writes: readonly RecordedWrite[], store = storeOf()): PreflightReport {
  const seen = new History({ store, ownNamespace, namespace: null });
  for (const { atMs, stored, request } of writes) {
    const sampledAt = monotonicMs(atMs);
    seen.locks.addClockSample({
      sentAt: sampledAt,
      receivedAt: sampledAt,
      dateMs: Math.floor(atMs / 1_000) * 1_000,
    });
    const { object, oldObject, operation, kind, namespace, name } = request;
    const lockKind = lockKindOf(kind);
    if (!stored || lockKind === null || operation === 'CONNECT') continue;
    const at = monotonicMs(atMs + watchLateMs);
    const shown = operation === 'DELETE' ? oldObject : object;
    seen.wrote(
      watchedWrite({ kind: lockKind, namespace, name }, operation, isObject(shown) ? shown : null, at),
    );
  }
  const watchedMs = 60_000;
  const source = {
    kind: 'watch',
    server: 'https://test',
    namespace: null,
    watchedMs,
    kinds: ['Lease'],
  } as const;
  return preflightReport(seen, source, []);
}

/** The one lock that a report is about. */
export function onlyLock({ locks }: PreflightReport): LockReport {
  const [lock, ...others] = locks;
  if (lock === undefined || others.length > 0) throw new Error(`there are ${String(locks.length)} locks`);
  return lock;
}

/** What is denied, as `RULE Reason`, lock by lock. */
export function denials({ locks }: PreflightReport): readonly string[] {
  return locks.flatMap(({ offences }) =>
    offences
      .filter(({ enforcement }) => enforcement === 'Deny')
      .map(({ rule, reason }) => `${rule} ${reason}`),
  );
}

/** The index of a renewal by the holder, with room after it for a thief. */
export function aRenewalOf(writes: readonly RecordedWrite[]): number {
  return writes.findIndex(({ request, stored }, index) => {
    const [before, after] = [request.oldObject, request.object];
    return index > 2 && stored && request.operation === 'UPDATE' && holder(before) === holder(after);
  });
}

function holder(object: unknown): string {
  const spec = textAt(object, 'spec', 'holderIdentity');
  if (spec !== '') return spec;
  const record = /"holderIdentity": ?"([^"]+)"/.exec(JSON.stringify(object).replaceAll('\\"', '"'));
  return record?.[1] ?? '';
}

/** A renewal as if somebody else had taken the lock with it: the same object under another holder, and another user. */
export function theftInsteadOf(renewal: RecordedWrite, thief = 'thief-0'): RecordedWrite {
  const { request } = renewal;
  const object = JSON.parse(
    JSON.stringify(request.object).replaceAll(holder(request.object), thief),
  ) as JsonObject;
  const userInfo = { username: 'eve', groups: ['system:authenticated'], extra: {} };
  return { ...renewal, request: { ...request, object, userInfo } };
}
