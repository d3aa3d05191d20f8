/** Reconstructs who held each lock when from the successful writes in an audit log, which must come in time order. It never throws. */
import { serviceAccountOf } from '../../core/holder/identity.ts';
import { isIdentityOfOnePod } from '../../core/holder/identity.ts';
import { describeLock, emptyLockRecord, type LockRef } from '../../core/lock.ts';
import { metadataOf } from '../../core/locks/fields.ts';
import { asText } from '../../general/json.ts';
import { parseTimestampMs } from '../../core/locks/recorded-time.ts';
import { podNameKey, podUidKey } from '../../core/locks/write.ts';
import { lockRecordOf } from '../../core/time/stamps.ts';
import {
  classifyManager,
  type AuditedClient,
  type PodBoundToToken,
  type LockWriteEvent,
} from '../../history/event.ts';
import { nextHistory, emptyHistory, leadingTerms, type TermHistory } from '../../history/history.ts';
import type { LeadershipTerm } from '../../history/term.ts';
import { setInLruMap } from '../../general/lru.ts';
import type { AuditEvent } from './audit-check.ts';
import { auditedWritesOf, type AuditedWrite } from './audit-event.ts';
import { stateAfterWrite, type KnownLockState } from '../../inspect/locks/seen-write.ts';
import { isSystemLease } from '../../policy/election-locks.ts';

export interface FollowedLock {
  readonly lock: LockRef;
  /** The lock as `KIND/NAMESPACE/NAME`. */
  readonly key: string;
  history: TermHistory;
  /** The latest terms that have ended, oldest first. */
  past: readonly LeadershipTerm[];
  /** The lock's last state. It is needed because the log may show only the changes of a patch. */
  state: KnownLockState | null;
}

/** A write, and its lock, whose history already includes it. */
interface HistoryStep {
  readonly followed: FollowedLock;
  readonly write: LockWriteEvent;
}

/** LIMIT: bounds the memory, at as many locks as `lockwarden replay` tracks. */
export const locksMax = 20_000;
/** LIMIT: only the latest terms of a lock matter. */
const pastMax = 32;
/** LIMIT: a longer write counts as slow, because a healthy API server needs a few milliseconds. */
const slowWriteMs = 100;

export class AuditHistories {
  readonly #locks = new Map<string, FollowedLock>();
  #last: { readonly event: AuditEvent; readonly steps: readonly HistoryStep[] } | null = null;

  get(key: string): FollowedLock | undefined {
    return this.#locks.get(key);
  }

  /** A lock's latest terms, oldest first, including the current one. */
  termsOf(key: string): readonly LeadershipTerm[] {
    const { past = [], history = emptyHistory } = this.#locks.get(key) ?? {};
    return [...past, ...leadingTerms(history)];
  }

  /**
   * Adds an event's writes to the histories of their locks, and returns them. An event that is passed twice in a row is added once, because
   * several callers share these histories.
   */
  read(event: AuditEvent): readonly HistoryStep[] {
    if (event === this.#last?.event) return this.#last.steps;
    const writes = auditedWritesOf(event);
    const added = typeof writes === 'string' ? [] : writes.map((each) => this.#add(event, each));
    const steps = added.filter((step) => step !== null);
    this.#last = { event, steps };
    return steps;
  }

  #add(event: AuditEvent, logged: AuditedWrite): HistoryStep | null {
    const { lock } = logged;
    if (lock === null || lock.name === '' || isSystemLease(lock)) return null;
    if (logged.shows !== 'nothing' && logged.request?.dryRun === true) return null;
    const key = describeLock(lock);
    const followed = this.#locks.get(key) ?? {
      lock,
      key,
      history: emptyHistory,
      past: [],
      state: null,
    };
    const state = logged.shows === 'nothing' ? null : stateAfterWrite(logged, followed.state);
    // Only the leader annotation shows that a ConfigMap or Endpoints object is a lock.
    if (lock.kind !== 'Lease' && !this.#locks.has(key) && lockRecordOf(state?.state ?? null) === null)
      return null;
    const write = writeEventOf(event, logged, followed.state, state);
    followed.state = state;
    followed.history = nextHistory(followed.history, write);
    for (const { from } of followed.history.changes)
      if (from.endedMs !== Infinity) followed.past = [...followed.past, from].slice(-pastMax);
    setInLruMap(this.#locks, followed.key, followed, locksMax);
    return { followed, write };
  }
}

function writeEventOf(
  event: AuditEvent,
  logged: AuditedWrite,
  before: KnownLockState | null,
  after: KnownLockState | null,
): LockWriteEvent {
  const { verb } = event;
  const isShown = logged.shows !== 'nothing';
  const client = auditedClientOf(event);
  // lockwarden patches a lock only to release it, so the effect is known even without the object.
  const isRelease = verb === 'patch' && classifyManager(client.agent) === 'lockwarden';
  const hasContent = after !== null || isRelease;
  const record = hasContent ? (lockRecordOf(after?.state ?? null) ?? emptyLockRecord) : null;
  const basedOn = isShown ? (logged.request?.basedOn ?? '') : '';
  const version = before?.isSent === false ? asText(metadataOf(before.object).resourceVersion) : '';
  const { pod } = client;
  const uid = isShown ? (logged.request?.requester.pod?.uid ?? '') : '';
  const isOfPod =
    pod !== null && (record === null || isIdentityOfOnePod(record.holder ?? '', { ...pod, uid }));
  const isDeletion = isShown ? logged.shows === 'deleted' : verb === 'delete';
  const didUnlessDeleted = hasContent ? 'stored' : 'wrote';
  return {
    did: isDeletion ? 'deleted' : didUnlessDeleted,
    record,
    atMs: storedMs(event, logged),
    // A precondition on another version shows that the log lacks writes, such as another API server's.
    isNext: basedOn === '' || version === '' || basedOn === version,
    client,
    pod: isOfPod ? `${pod.namespace}/${pod.name}` : null,
    isCreation: verb === 'create',
    isPatch: verb === 'patch',
  };
}

/**
 * Estimates the write's managedFields timestamp, which replicas take as its time. The API server sets it after the API Priority and
 * Fairness queue and before admission, so a slow write is stored much later.
 */
function storedMs(event: AuditEvent, logged: AuditedWrite): number {
  const isShown = logged.shows !== 'nothing';
  const arrivedMs = isShown ? logged.arrivedAt : (parseTimestampMs(event.requestReceivedTimestamp) ?? 0);
  const doneMs = isShown ? logged.storedAt : (parseTimestampMs(event.stageTimestamp) ?? arrivedMs);
  return Math.floor(
    doneMs - arrivedMs < slowWriteMs ? doneMs : arrivedMs + stageLatencyMs(event, 'apf-queue-wait'),
  );
}

/**
 * The time that a slow request has spent in one stage, such as etcd. Values below a second, which Go writes in other units, count as zero.
 * SOURCE: https://github.com/kubernetes/apiserver/blob/v0.36.3/pkg/endpoints/request/webhook_duration.go
 */
export function stageLatencyMs({ annotations }: AuditEvent, stage: string): number {
  const written = asText(annotations[`apiserver.latency.k8s.io/${stage}`]);
  const [, minutes = 0, seconds = 0] = /^(?:(\d+)m)?([\d.]+)s$/.exec(written) ?? [];
  return 60_000 * Number(minutes) + 1_000 * Number(seconds) || 0;
}

/** Who sent a request. A controller that impersonates a tenant is reported as its own ServiceAccount and pod, which only `user` names. */
export function auditedClientOf({ impersonatedUser, user, sourceIPs, userAgent }: AuditEvent): AuditedClient {
  const impersonatedPod = impersonatedUser && tokenPodOf(impersonatedUser);
  const ownPod = tokenPodOf(user);
  const actor = impersonatedPod === null && ownPod !== null ? user : (impersonatedUser ?? user);
  return {
    user: actor.username,
    pod: impersonatedPod ?? ownPod,
    address: sourceIPs[0] ?? '',
    agent: userAgent,
  };
}

function tokenPodOf({ username, extra }: AuditEvent['user']): PodBoundToToken | null {
  const name = extra[podNameKey]?.[0] ?? '';
  const namespace = name === '' ? undefined : serviceAccountOf({ username })?.namespace;
  if (namespace === undefined) return null;
  const uid = extra[podUidKey]?.[0] ?? '';
  return { namespace, name, id: `${namespace}/${name} ${uid}` };
}
