/**
 * Finds the objects that an audit log shows without content, but that are written like a lock: by one pod at a time, at a steady pace. They
 * are only possible locks, because a ConfigMap with a program's status is written in the same way. Pure.
 */
import { nextHistory, emptyHistory, type TermHistory } from '../../../history/history.ts';
import { medianRenewalIntervalMs, type LeadershipTerm } from '../../../history/term.ts';
import { setInLruMap } from '../../../general/lru.ts';
import type { PodRequest } from '../../audit-logs/role.ts';

/** LIMIT: a lock is renewed before its program has written this many other objects of the kinds that can be locks. */
const objectsMax = 64;
/**
 * LIMIT: a pace is steady if this many intervals are close to their median. Election libraries pause equally long after each renewal, and
 * other work seldom does.
 */
const steadyGapsMin = 3;
/** LIMIT: the share of the median by which such an interval may differ from it. */
const jitter = 0.25;

export class PossibleLocks {
  readonly #objects = new Map<string, { history: TermHistory; isSteady: boolean; isShared: boolean }>();

  get names(): readonly string[] {
    return [...this.#objects].filter(([, each]) => each.isSteady && !each.isShared).map(([name]) => name);
  }

  /** Takes the stored writes of one user, in time order. */
  add({ possibleLock, user, pod, doneMs: atMs }: PodRequest): void {
    if (possibleLock === null || pod === null) return;
    const object = this.#objects.get(possibleLock) ?? {
      history: emptyHistory,
      isSteady: false,
      isShared: false,
    };
    setInLruMap(this.#objects, possibleLock, object, objectsMax);
    const client = { user, pod, address: '', agent: '' };
    object.history = nextHistory(object.history, {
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
