/**
 * Reads from an audit log which pod made which request, with which result, and whether it held a lock then. Events must come in time order,
 * and the level Metadata is enough. It never throws.
 */
import { describeLock, hasRecordInAnnotation } from '../../core/lock.ts';
import { asText } from '../../general/json.ts';
import { parseTimestampMs } from '../../core/locks/recorded-time.ts';
import { podNameKey } from '../../core/locks/write.ts';
import { podTermOf, electionRoleAt, type PodRequest, type PodTerm, type PodElectionRole } from './role.ts';
import type { LeadershipTerm } from '../../history/term.ts';
import { setInLruMap } from '../../general/lru.ts';
import type { AuditEvent } from './audit-check.ts';
import { isDryRun, isWriteVerb, auditedKindOf } from './audit-event.ts';
import { auditedClientOf, AuditHistories } from './audit-history.ts';
import { isSystemLease } from '../../policy/election-locks.ts';
import { fenceRejectionSuffix } from '../../webhook/registration/fence-names.ts';

/** LIMIT: the log time for which a request is held back. The slowest common leaders renew twice in it, which shows who held the lock. */
const lookAheadMs = 60_000;
/** LIMIT: about 10 MiB. In a busier log, requests are held back for less time. */
const waitingMax = 20_000;
/** LIMIT: as many pods and users as `replay` tracks locks. */
const writersMax = 20_000;
/** LIMIT: each pod or user keeps only the locks that it wrote last. */
const locksMax = 32;

export class PodRequestReader {
  readonly #onRequest: (request: PodRequest, role: () => PodElectionRole) => void;
  readonly #history: AuditHistories;
  /** The locks that each writer has written, both by pod ID and by user name. */
  readonly #locks = new Map<string, Map<string, true>>();
  /** The pod's view of each term. Callers keep these objects with many requests, so sharing them saves memory. */
  readonly #podTerms = new WeakMap<LeadershipTerm, PodTerm | null>();
  readonly #fencedMs = new Map<string, number>();
  #waiting: PodRequest[] = [];

  /** `onRequest` gets the requests in order. `role` may be called only until it returns. */
  constructor(
    onRequest: (request: PodRequest, role: () => PodElectionRole) => void,
    history = new AuditHistories(),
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
    // Requests are passed on in batches, because removing the first item of a long array is slow.
    if (this.#waiting.length >= waitingMax) this.#pass(waitingMax / 4);
    else if (doneMs - (this.#waiting[0]?.doneMs ?? doneMs) > 1.25 * lookAheadMs)
      this.#pass(this.#waiting.findIndex((each) => doneMs - each.doneMs <= lookAheadMs));
  }

  /** Passes on the requests that are still held back. */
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

  #roleOf(request: PodRequest): PodElectionRole {
    const writers = [request.user, request.pod?.id ?? ''];
    const locks = new Set(writers.flatMap((writer) => [...(this.#locks.get(writer)?.keys() ?? [])]));
    const terms = [...locks].flatMap((lock) =>
      this.#history
        .termsOf(lock)
        .flatMap((term) => this.#podTerms.getOrInsertComputed(term, () => podTermOf(lock, term)) ?? []),
    );
    return electionRoleAt(request, terms, this.#fencedMs.get(fenceKeyOf(request)) ?? -Infinity);
  }
}

function fenceKeyOf({ pod, target: { apiGroup, resource, namespace } }: PodRequest): string {
  return `${pod?.id ?? ''} ${apiGroup} ${resource} ${namespace}`;
}

function requestOf(event: AuditEvent, history: AuditHistories): PodRequest | null {
  const { impersonatedUser, verb, objectRef, responseStatus } = event;
  const arrivedMs = parseTimestampMs(event.requestReceivedTimestamp);
  if (arrivedMs === null) return null;
  const { user, pod, agent } = auditedClientOf(event);
  const target = { ...objectRef, name: objectRef.name || asText(event.responseObject?.metadata?.name) };
  const kind = target.name === '' || isSystemLease(target) ? null : auditedKindOf(event);
  const key = kind && describeLock({ kind, namespace: target.namespace, name: target.name });
  const isLock = kind !== null && (!hasRecordInAnnotation(kind) || history.get(key ?? '') !== undefined);
  const isPodImpersonating =
    pod !== null && impersonatedUser !== null && !(podNameKey in impersonatedUser.extra);
  return {
    user,
    pod,
    impersonated: isPodImpersonating ? impersonatedUser.username : null,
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

function resultOf({ code, message }: AuditEvent['responseStatus']): PodRequest['result'] {
  if (code === 403 && message.includes(fenceRejectionSuffix)) return 'fenced';
  if (code === 409) return 'conflict';
  return code !== null && code < 300 ? 'succeeded' : 'failed';
}
