/**
 * The writes that a replica has allowed. Many are never stored: they lose a race, another webhook refuses them, or the API server has shown
 * an old object. So an admitted write counts only when the change that it would make is seen, on the object and version that it was made for.
 */
import type { Effect, Suspicion } from './decision.ts';
import type { LockState } from './lock.ts';
import type { ResourceVersion } from './resource-version.ts';
import { leastSuspicious, marksOf } from './shared-facts.ts';
import { recordOf } from './stamps.ts';
import { pairOf, samePair } from './stored.ts';
import type { MonotonicMs } from './time.ts';

export type Admitted<E extends Effect = Effect> = E & { readonly at: MonotonicMs };
export type AdmittedClaim = Admitted<Extract<Effect, { kind: 'asserted' }>>;
export type AdmittedEnd = Admitted<Extract<Effect, { kind: 'ended' }>>;

export const noneAdmitted: readonly Admitted[] = [];

/** LIMIT: writes to one lock come one at a time; eight of one sort are already a race among eight candidates. */
const eachSortMax = 8;
/** LIMIT: a watch that shows nothing for 150 s is replaced by a list. A write that has not shown after that was not stored. */
const keptMs = 180_000;

/** Each sort of write has its own room, so that a flood of failing creations cannot push out a deletion. */
export function withAdmitted(admitted: readonly Admitted[], write: Admitted): readonly Admitted[] {
  const isCreation = (each: Admitted): boolean => replacedBy(each) === 'nothing';
  const alike = admitted.filter((each) => each.kind === write.kind && isCreation(each) === isCreation(write));
  const oldest = alike.length < eachSortMax ? null : alike[0];
  return [...admitted.filter((each) => each !== oldest), write];
}

/** The writes that may still be stored after `state`, which followed `previous`. */
export function stillOpen(
  admitted: readonly Admitted[],
  previous: LockState | null,
  state: LockState,
  at: MonotonicMs,
): readonly Admitted[] {
  const shown = claimsBehind(admitted, previous, state).at(-1);
  const shownIndex = shown === undefined ? -1 : admitted.indexOf(shown);
  const open = admitted.filter((write, index) => {
    if (at - write.at > keptMs) return false;
    const replaces = replacedBy(write);
    if (replaces !== null && replaces !== 'nothing' && state.version !== null)
      return replaces >= state.version;
    if (write.kind === 'ended')
      return write.state.uid !== state.uid || samePair(pairOf(write.state), pairOf(state));
    // Without versions, as in some audit logs, the order of admission has to do.
    return replaces === 'nothing' && write.uid !== '' ? write.uid !== state.uid : index > shownIndex;
  });
  return open.length === 0 ? noneAdmitted : open;
}

/** The admitted writes of the holder in `state` that may have been stored between `previous` and `state`. */
export function claimsBetween(
  admitted: readonly Admitted[],
  previous: LockState | null,
  state: LockState,
): readonly AdmittedClaim[] {
  const holder = recordOf(state)?.holder;
  return admitted.filter(
    (write): write is AdmittedClaim =>
      write.kind === 'asserted' && write.holder === holder && fits(write, previous, state),
  );
}

/** The admitted writes that would have stored exactly the promise in `state`. */
export function claimsBehind(
  admitted: readonly Admitted[],
  previous: LockState | null,
  state: LockState,
): readonly AdmittedClaim[] {
  return claimsBetween(admitted, previous, state).filter((write) => samePair(write, pairOf(state)));
}

/** Whether the free lock in `state` is what an admitted write has made of a lock that nobody held. */
export function isAdmittedVacancy(
  admitted: readonly Admitted[],
  previous: LockState | null,
  state: LockState,
): boolean {
  const traces = tracesOf(state);
  return admitted.some(
    (write) => write.kind === 'vacant' && write.traces === traces && fits(write, previous, state),
  );
}

/** The fields of a free lock that a holder leaves behind, as one text. */
export function tracesOf(state: LockState): string {
  const { acquireTime, transitions } = marksOf(recordOf(state));
  return `${pairOf(state).renewTime} ${acquireTime} ${transitions}`;
}

/**
 * Who deleted or emptied the lock when it was `last`. Null if no such write was admitted here. Any of several may be the one that was stored,
 * so the least suspicious counts.
 */
export function enderOf(
  admitted: readonly Admitted[],
  last: LockState,
  isEmptying: boolean,
): Suspicion | null {
  const enders = admitted
    .filter((write) => write.kind === 'ended')
    .filter((write) => (write.isEmptying === true) === isEmptying && isSameVersion(write.state, last))
    .map(({ attribution }) => attribution);
  return enders.length === 0 ? null : enders.reduce(leastSuspicious);
}

/** The same after a gap in the watch, in which the lock may have been renewed or emptied before it disappeared. */
export function lastEnderOf(admitted: readonly Admitted[], shown: LockState): Suspicion | null {
  let last = shown;
  for (const write of admitted)
    if (
      write.kind === 'ended' &&
      write.state.uid === shown.uid &&
      (write.state.version ?? 0) > (last.version ?? 0)
    )
      last = write.state;
  const enders = [enderOf(admitted, last, true), enderOf(admitted, last, false)].filter((by) => by !== null);
  return enders.length === 0 ? null : enders.reduce(leastSuspicious);
}

export function isSameVersion(a: LockState, b: LockState): boolean {
  if (a.uid !== b.uid || !samePair(pairOf(a), pairOf(b))) return false;
  return a.version === null || b.version === null || a.version === b.version;
}

function replacedBy(write: Admitted): ResourceVersion | 'nothing' | null {
  return write.kind === 'ended' ? write.state.version : write.replaces;
}

/** Whether a write was made for the object of `state`, and for a version from `previous` up to the one before `state`. */
function fits(write: Exclude<Admitted, AdmittedEnd>, previous: LockState | null, state: LockState): boolean {
  const { uid, replaces } = write;
  if (uid !== '' && uid !== state.uid) return false;
  if (replaces === 'nothing') return previous?.uid !== state.uid;
  if (replaces === null || state.version === null) return true;
  return replaces >= (previous?.version ?? 0) && replaces < state.version;
}
