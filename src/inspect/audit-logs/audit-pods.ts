/**
 * Reads from an audit log which pod made which API request, with which result, and whether that pod held a lock at the time. `lockwarden
 * diagnose` and `lockwarden fence suggest` use it. Events must come in time order, and the audit level Metadata is enough. It never throws.
 */
import { describeLock, hasRecordInAnnotation } from '../../core/lock.ts';
import { asText } from '../../core/locks/json.ts';
import { parseTimestampMs } from '../../core/locks/recorded-time.ts';
import { podNameKey } from '../../core/locks/write.ts';
import { fenceRejectionSuffix } from '../../features/fences/expressions.ts';
import { isNodeOrApiServerLease } from '../../features/diagnosis/elections.ts';
import {
  leadershipTermOfPodIfElection,
  podElectionRoleAtRequest,
  type PodRequestInAuditLog,
  type LeadershipTermOfPod,
  type PodElectionRole,
} from '../../features/diagnosis/work/role.ts';
import type { LeadershipTerm } from '../../features/history/term.ts';
import { setInLruMap } from '../../runtime/lru.ts';
import type { AuditEvent } from './audit-check.ts';
import { isDryRun, isWriteVerb, lockKindOfAuditEvent } from './audit-event.ts';
import { clientOfAuditEvent, AuditLogLockHistories } from './audit-history.ts';

/**
 * LIMIT: each request is held back for this long in log time, before deciding whether its pod was the leader. The slowest common leaders
 * renew twice in that time, which shows who held the lock when the request was made.
 */
const lookAheadMs = 60_000;
/**
 * LIMIT: at most this many requests, about 10 MiB, are buffered until later renewals show which pod was the leader when they were made. In
 * a busier audit log, requests leave the buffer earlier.
 */
const waitingMax = 20_000;
/** LIMIT: as many pods and users are tracked as `lockwarden replay` tracks locks. For each, only the locks it wrote last are kept. */
const [writersMax, locksMax] = [20_000, 32];

export class AuditLogPodRequestReader {
  readonly #onRequest: (request: PodRequestInAuditLog, role: () => PodElectionRole) => void;
  readonly #history: AuditLogLockHistories;
  /** The locks that each writer has written, keyed both by the ID of the writer's pod and by its user name. */
  readonly #locks = new Map<string, Map<string, true>>();
  /** Caches the object that pairs a leadership term with its pod. Callers keep it with many requests, so sharing it saves memory. */
  readonly #podTerms = new WeakMap<LeadershipTerm, LeadershipTermOfPod | null>();
  readonly #fencedMs = new Map<string, number>();
  #waiting: PodRequestInAuditLog[] = [];

  /**
   * `onRequest` receives each API request in order. Its argument `role` tells whether the requesting pod was the leader at that time, and
   * may be called only until `onRequest` returns.
   */
  constructor(
    onRequest: (request: PodRequestInAuditLog, role: () => PodElectionRole) => void,
    history = new AuditLogLockHistories(),
  ) {
    this.#onRequest = onRequest;
    this.#history = history;
  }

  read(event: AuditEvent): void {
    const steps = this.#history.read(event);
    const request = requestOf(event, this.#history);
    if (request === null) return;
    const { pod, user, result, doneMs } = request;
    if (pod !== null) for (const { followed } of steps) this.#index([pod.id, user], followed.key);
    if (result === 'fenced') setInLruMap(this.#fencedMs, fenceKeyOf(request), doneMs, writersMax);
    this.#waiting.push(request);
    // The buffered requests go to `onRequest` in batches, because removing the first item of a long array is slow.
    if (this.#waiting.length >= waitingMax) this.#pass(waitingMax / 4);
    else if (doneMs - (this.#waiting[0]?.doneMs ?? doneMs) > 1.25 * lookAheadMs)
      this.#pass(this.#waiting.findIndex((each) => doneMs - each.doneMs <= lookAheadMs));
  }

  /** Call this at the end of the audit log, to pass the requests that are still held back to `onRequest`. */
  end(): void {
    this.#pass(Infinity);
  }

  #index(writers: readonly string[], lock: string): void {
    for (const writer of writers) {
      const locks = this.#locks.get(writer) ?? new Map<string, true>();
      setInLruMap(locks, lock, true, locksMax);
      setInLruMap(this.#locks, writer, locks, writersMax);
    }
  }

  #pass(count: number): void {
    for (const request of this.#waiting.splice(0, count))
      this.#onRequest(request, () => this.#roleOf(request));
  }

  #roleOf(request: PodRequestInAuditLog): PodElectionRole {
    const writers = [request.user, request.pod?.id ?? ''];
    const locks = new Set(writers.flatMap((writer) => [...(this.#locks.get(writer)?.keys() ?? [])]));
    const terms = [...locks].flatMap((lock) =>
      this.#history.termsOf(lock).flatMap((term) => {
        if (!this.#podTerms.has(term)) this.#podTerms.set(term, leadershipTermOfPodIfElection(lock, term));
        return this.#podTerms.get(term) ?? [];
      }),
    );
    return podElectionRoleAtRequest(request, terms, this.#fencedMs.get(fenceKeyOf(request)) ?? -Infinity);
  }
}

function fenceKeyOf({ pod, target: { apiGroup, resource, namespace } }: PodRequestInAuditLog): string {
  return `${pod?.id ?? ''} ${apiGroup} ${resource} ${namespace}`;
}

function requestOf(event: AuditEvent, history: AuditLogLockHistories): PodRequestInAuditLog | null {
  const { impersonatedUser: asked, verb, objectRef, responseStatus } = event;
  const arrivedMs = parseTimestampMs(event.requestReceivedTimestamp);
  if (arrivedMs === null) return null;
  const { user, pod, agent } = clientOfAuditEvent(event);
  const target = { ...objectRef, name: objectRef.name || asText(event.responseObject?.metadata?.name) };
  const kind = target.name === '' || isNodeOrApiServerLease(target) ? null : lockKindOfAuditEvent(event);
  const key = kind && describeLock({ kind, namespace: target.namespace, name: target.name });
  const isLock = kind !== null && (!hasRecordInAnnotation(kind) || history.get(key ?? '') !== undefined);
  return {
    user,
    pod,
    impersonated: asked === null || podNameKey in asked.extra || pod === null ? null : asked.username,
    program: /^[^/ ]{0,64}/.exec(agent)?.[0] ?? '',
    verb: responseStatus.code === 201 ? 'create' : verb,
    target,
    result: resultOf(responseStatus),
    isWrite: isWriteVerb(verb),
    isDryRun: isDryRun(event),
    lock: isLock ? key : null,
    possibleLock: !isLock && event.level === 'Metadata' ? key : null,
    arrivedMs,
    doneMs: parseTimestampMs(event.stageTimestamp) ?? arrivedMs,
  };
}

function resultOf({ code, message }: AuditEvent['responseStatus']): PodRequestInAuditLog['result'] {
  if (code === 403 && message.includes(fenceRejectionSuffix)) return 'fenced';
  return code !== null && code < 300 ? 'succeeded' : code === 409 ? 'conflict' : 'failed';
}
