/** Shows the requests of a story as each source would, and reads that with the source's own adapter. */
import { checkAuditEvent } from '../../../src/extras/audit-logs/audit-check.ts';
import { AuditHistories } from '../../../src/extras/audit-logs/audit-history.ts';
import {
  parseLoggedHolderChange,
  parseLoggedViolation,
  type LockLogEntry,
} from '../../../src/inspect/logs/entry.ts';
import { lockTimelineOf, type TimelineSpan } from '../../../src/inspect/logs/timeline.ts';
import type { JsonObject } from '../../../src/general/json.ts';
import { readLock } from '../../../src/core/locks/registry.ts';
import { nextStoredLock, type ObservedStoredLock } from '../../../src/core/memory/stored.ts';
import { watchedWriteOf } from '../../../src/history/watched-write.ts';
import type { TermChange } from '../../../src/history/change.ts';
import { nextHistory, emptyHistory } from '../../../src/history/history.ts';
import type { Fields, Request } from './story.ts';
import { lossExplainer } from '../../../src/extras/diagnosis/command/timeline-losses.ts';

export interface AuditPolicy {
  readonly level: 'RequestResponse' | 'Metadata';
  readonly namesPods: boolean;
}

const lock = { lockKind: 'Lease', namespace: 'team', name: 'app' } as const;
const timeOf = (ms: number): string => new Date(ms).toISOString();

function leaseOf({ label, ...spec }: Fields, metadata: JsonObject = {}): JsonObject {
  const { namespace, name } = lock;
  return { kind: 'Lease', metadata: { namespace, name, uid: 'uid', labels: { label }, ...metadata }, spec };
}

export function auditedChanges(requests: readonly Request[], policy: AuditPolicy): readonly TermChange[] {
  const history = new AuditHistories();
  return requests
    .map((each) => checkAuditEvent(auditEventOf(each, policy)))
    .flatMap((each) => history.read(each).flatMap(({ followed }) => followed.history.changes));
}

function auditEventOf(
  { atMs, by, verb, code, after }: Request,
  { level, namesPods }: AuditPolicy,
): JsonObject {
  const extra = {
    'authentication.kubernetes.io/pod-name': [by.pod],
    'authentication.kubernetes.io/pod-uid': [by.pod],
  };
  const object = level === 'Metadata' || after === null ? null : leaseOf(after);
  return {
    level,
    auditID: String(atMs),
    stage: 'ResponseComplete',
    verb,
    user: { username: by.user, ...(namesPods && by.pod !== null && { extra }) },
    userAgent: by.agent,
    sourceIPs: [by.address],
    objectRef: { apiGroup: 'coordination.k8s.io', resource: 'leases', namespace: 'team', name: 'app' },
    responseStatus: { code },
    requestObject: object,
    responseObject: code === 200 ? object : null,
    requestReceivedTimestamp: timeOf(atMs),
    stageTimestamp: timeOf(atMs),
  };
}

/** The API server's record of who has changed each field last, and when, in whole seconds. */
class ManagedFields {
  readonly #owners = new Map<string, string>();
  readonly #times = new Map<string, string>();

  add({ by, changed, atMs }: Request): void {
    const [manager = ''] = by.agent.split('/');
    for (const field of Object.keys(changed)) this.#owners.set(field, manager);
    this.#times.set(manager, timeOf(atMs).replace(/\.\d+/, ''));
  }

  get entries(): readonly JsonObject[] {
    return [...Map.groupBy(this.#owners, ([, manager]) => manager)].map(([manager, owned]) => {
      const fieldsV1 = { 'f:spec': Object.fromEntries(owned.map(([field]) => [`f:${field}`, {}])) };
      return { manager, operation: 'Update', time: this.#times.get(manager), fieldsV1 };
    });
  }
}

/** The watch starts with a list after `missed` requests. It does not show who has deleted a lock, so the history then starts anew. */
export function watchedChanges(requests: readonly Request[], missed: number): readonly TermChange[] {
  const changes: TermChange[] = [];
  let history = emptyHistory;
  let fields = new ManagedFields();
  let stored: ObservedStoredLock | null = null;
  for (const [index, request] of requests.entries()) {
    const { atMs, after, code } = request;
    if (code !== 200) continue;
    if (after === null) {
      history = emptyHistory;
      fields = new ManagedFields();
      stored = null;
    } else fields.add(request);
    if (after === null || index < missed) continue;
    const state = readLock('Lease', leaseOf(after, { managedFields: fields.entries }));
    const before: ObservedStoredLock | null = stored;
    const source = before === null && request.verb !== 'create' ? 'list' : 'watch';
    stored = nextStoredLock(before, state, source, { min: atMs, max: atMs });
    const event = watchedWriteOf(before, stored, () => atMs);
    if (event === null) continue;
    history = nextHistory(history, event);
    changes.push(...history.changes);
  }
  return changes;
}

export function holderIn(lease: Fields | null): string | null {
  const holder = lease?.holderIdentity ?? '';
  return holder === '' ? null : holder;
}

export function changesHolder({ code, before, after }: Request): boolean {
  return code === 200 && holderIn(before) !== holderIn(after);
}

/** lockwarden logs changes of holder and rejections, and no renewals. */
export function loggedSpans(requests: readonly Request[]): readonly TimelineSpan[] {
  const entries = requests.flatMap((each) => logEntryOf(each) ?? []);
  return entries.length === 0 ? [] : lockTimelineOf(lock, entries, { explainer: lossExplainer }).spans;
}

function logEntryOf(request: Request): LockLogEntry | null {
  const { atMs, by, verb, code, before, after } = request;
  const operation = verb === 'patch' ? 'UPDATE' : verb.toUpperCase();
  const line = { ...lock, operation, holder: holderIn(before), pod: by.pod, reviewUid: String(atMs) };
  if (code === 403) return parseLoggedViolation({ ...line, reason: 'LeaseNotExpired' }, 'Deny', atMs);
  return changesHolder(request)
    ? parseLoggedHolderChange({ ...line, newHolder: holderIn(after) }, atMs)
    : null;
}
