/**
 * Finds the objects whose content the audit log lacks, and that are written like a lock: by one pod at a time, at a steady pace. A
 * ConfigMap with a program's status looks the same, so such an object never counts as a lock. Pure.
 */
import {
  applyWriteToLeadershipHistory,
  emptyLeadershipHistory,
  type LockLeadershipHistory,
} from '../../history/history.ts';
import { medianRenewalIntervalMs, type LeadershipTerm } from '../../history/term.ts';
import { setInLruMap } from '../../records/lru.ts';
import type { PodRequestInAuditLog } from './role.ts';

/** LIMIT: a lock is renewed before its program has written so many other objects of these kinds. */
const objectsMax = 64;
/** LIMIT: electors pause equally long after each renewal. Work seldom has three gaps within a quarter of their median. */
const [steadyGapsMin, jitter] = [3, 0.25];

export class LockLikeObjectDetector {
  readonly #objects = new Map<
    string,
    { history: LockLeadershipHistory; isSteady: boolean; isShared: boolean }
  >();

  get names(): readonly string[] {
    return [...this.#objects].filter(([, each]) => each.isSteady && !each.isShared).map(([name]) => name);
  }

  /** Takes the stored writes of one user, in time order. */
  add({ possibleLock, user, pod, doneMs: atMs }: PodRequestInAuditLog): void {
    if (possibleLock === null || pod === null) return;
    const object = this.#objects.get(possibleLock) ?? {
      history: emptyLeadershipHistory,
      isSteady: false,
      isShared: false,
    };
    setInLruMap(this.#objects, possibleLock, object, objectsMax);
    const client = { user, pod, address: '', agent: '' };
    object.history = applyWriteToLeadershipHistory(object.history, {
      did: 'wrote',
      record: null,
      atMs,
      isNext: true,
      client,
      pod: null,
    });
    const { term, changes } = object.history;
    object.isSteady ||= term !== null && isSteady(term);
    object.isShared ||= changes.some(({ how }) => how === 'shared');
  }
}

function isSteady(term: LeadershipTerm): boolean {
  const usualMs = medianRenewalIntervalMs(term) ?? 0;
  return term.gapsMs.filter((gapMs) => Math.abs(gapMs - usualMs) < jitter * usualMs).length >= steadyGapsMin;
}
