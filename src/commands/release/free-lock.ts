/**
 * Frees a lock by hand, or ends the reservation of a deleted lock's name for its last holder. Without --force, it does neither while the
 * holder may still be working.
 */
import {
  isKubeError,
  KubeError,
  isWriteRace,
  nullOnKubeError,
  resultOrKubeError,
} from '../../kube-client/errors.ts';
import type { LockObject } from '../../kube-client/lock-resources.ts';
import type { ObjectResponse } from '../../kube-client/requests.ts';
import { releasersGroup } from '../../core/holder/identity.ts';
import { describeLock, formOf, type LockRef, type LockState } from '../../core/lock.ts';
import { readClientWrittenTime } from '../../core/locks/recorded-time.ts';
import { lockRecordOf } from '../../core/time/stamps.ts';
import { javaClientWarning, isOfJavaClient, mayBeOfJavaClient } from '../../core/names/java-client.ts';
import { usageError } from '../../runtime/errors.ts';
import { fetchLock, type FetchedLock } from '../../inspect/cluster/reading/one-lock.ts';
import { holderStatusOf, whyRaceStopsRelease, whyForceIsNeeded, type HolderStatus } from './holding.ts';
import { pollForNextHolder } from './next-holder.ts';
import { stepInsteadOfRelease } from './other-step.ts';
import { recordReleaseEvent, writeReleasedLock, type ReleaseRequest, type LockToRelease } from './write.ts';

/** The result of `lockwarden release`. `Free`: nobody held the lock. `Held`: it was not changed, for the reason in `why`. */
export interface ReleaseOutcome {
  readonly outcome: 'Released' | 'Free' | 'Held';
  readonly why: string | null;
  /** The holder at the last read, before the command released the lock or gave up. */
  readonly was: HolderStatus | null;
  /** What frees the lock, if a release does not. */
  readonly instead?: string;
  /** Another holder took the lock while the command ran, so it has a new leader already. */
  readonly isRetaken?: true;
  /** Set after a release: whether the previous holder may still be running, and could acquire the lock again. */
  readonly mayComeBack?: boolean;
  /** Who took the lock within seconds of the release, or null. Checked only if the previous holder may still run. */
  readonly nextHolder?: string | null;
}

/** A message for standard error. A `warning` comes from the API server, and a `note` from the command itself. */
export interface ReleaseNotice {
  readonly kind: 'warning' | 'note';
  readonly text: string;
}

type Notify = (notice: ReleaseNotice) => void;

const aboutSpring: ReleaseNotice = {
  kind: 'note',
  text: 'if Spring uses the official Java client here, and not fabric8, the candidates wait one more lease before they take the lock',
};

/** LIMIT: a leader renews every two seconds and an attempt takes far less, so renewals cannot cause five conflicts in a row. */
const attemptsMax = 5;

/**
 * Frees the lock, unless that is unsafe. Overwrites only the resourceVersion whose holder it has checked. After a conflict, it reads and
 * checks the lock again.
 *
 * @throws KubeError, or LockwardenError if there is no such lock
 */
export async function freeLock(task: ReleaseRequest, notify: Notify): Promise<ReleaseOutcome> {
  // The holder at the last attempt, whose write met a conflict. Null in the first attempt.
  let previous: HolderStatus | 'nobody' | null = null;
  for (let attempt = 1; ; attempt += 1) {
    const found = await fetchLock(task.scope, task.lock);
    const holding = holderStatusOf(found);
    const instead = stepInsteadOfRelease(task.lock, found);
    if (instead !== null)
      return {
        outcome: 'Held',
        why: 'its program may treat a released Lease as taken',
        was: holding,
        instead,
      };
    try {
      if (holding === null) return await freeUnheldLock(task, found, notify);
      if (!isMeant(holding, task)) return heldByAnother(holding);
      const change = previous === null ? null : whyRaceStopsRelease(previous, holding, task.force);
      const obstacle = change ?? (task.force ? null : whyForceIsNeeded(holding));
      const isRetaken = previous !== null && (previous === 'nobody' || previous.holder !== holding.holder);
      if (obstacle !== null)
        return { outcome: 'Held', why: obstacle, was: holding, ...(isRetaken && { isRetaken }) };
      const result = await writeRelease(task, lockToRelease(found, holding), holding, notify);
      if (result.outcome === 'Released' && mayBeOfJavaClient(found.state)) notify(aboutSpring);
      return result;
    } catch (error) {
      if (!isWriteRace(error) || attempt === attemptsMax) throw error;
      notify({ kind: 'note', text: 'somebody has written the lock meanwhile; looking again' });
    }
    previous = holding ?? 'nobody';
  }
}

function isMeant({ holder }: HolderStatus, task: ReleaseRequest): boolean {
  return holder === (task.holder ?? holder);
}

function heldByAnother(was: HolderStatus): ReleaseOutcome {
  return { outcome: 'Held', why: 'it has another holder than --holder names', was, isRetaken: true };
}

/**
 * Handles a lock that nobody holds. If somebody other than the holder has deleted or released it, lockwarden may still reserve it for that
 * holder, and --force ends the reservation.
 */
async function freeUnheldLock(
  task: ReleaseRequest,
  found: FetchedLock,
  notify: Notify,
): Promise<ReleaseOutcome> {
  const { state, tombstone } = found;
  const isUnreadable = state?.reading.kind === 'unreadable';
  const answers = isUnreadable ? [] : await answersToDryRun(task, found, notify);
  if (!answers.some(isAboutTombstone)) {
    // Some client may read a holder in an unreadable record, so its repair needs --force.
    const isRepaired = isUnreadable ? task.force : formOf(state) === 'unknown';
    if (isRepaired) return writeRelease(task, lockToRelease(found, null), null, notify);
    requireLock(found, task.lock);
    return { outcome: 'Free', why: null, was: null };
  }
  const was = tombstone && holderStatusOf({ ...found, state: withAcquireTime(tombstone.state, found) });
  if (was !== null && !isMeant(was, task)) return heldByAnother(was);
  const isOfJava = answers.includes(javaClientWarning);
  if (task.force) return writeRelease(task, { ...lockToRelease(found, was), isOfJava }, was, notify);
  return { outcome: 'Held', why: 'lockwarden keeps it for its last holder, which may still be running', was };
}

/**
 * Adds the acquire time from the replicas' shared facts to the state in a tombstone, their memory of a lease that was ended early. That
 * time tells an election's leader from a task that uses the Lease as a mutex.
 */
function withAcquireTime(state: LockState, { memory }: FetchedLock): LockState {
  const record = lockRecordOf(state);
  if (record === null) return state;
  const fact = memory.known.holderPodFacts.findLast(({ holder }) => holder === record.holder);
  const acquireTime = readClientWrittenTime(fact?.acquireTime);
  return { ...state, reading: { kind: 'record', record: { ...record, acquireTime } } };
}

/**
 * Sends the release as a dry run, and returns the warnings or the rejection. They show exactly whether the name is reserved, and need no
 * permission to read lockwarden's ConfigMaps.
 */
async function answersToDryRun(
  task: ReleaseRequest,
  found: FetchedLock,
  notify: Notify,
): Promise<readonly string[]> {
  try {
    const { warnings } = await writeReleasedLock({ ...task, dryRun: true }, lockToRelease(found, null));
    return warnings;
  } catch (error) {
    if (!(error instanceof KubeError) || isWriteRace(error)) throw error;
    const { message } = error;
    if (isRejection(error) && isAboutTombstone(message)) return [message];
    // A lock whose name is invalid, or whose namespace does not exist, cannot be reserved.
    if (isKubeError(error, 'not-found', 'invalid')) return [];
    if (found.tombstone !== null) throw error;
    notify({
      kind: 'note',
      text: `whether lockwarden keeps this name for a former holder is not known: ${message}`,
    });
    return [];
  }
}

function requireLock({ state }: FetchedLock, lock: LockRef): void {
  const name = `\`${describeLock(lock)}\``;
  if (state === null) throw usageError(`${name} does not exist: check the name, and -n`);
  const { reading } = state;
  if (reading.kind === 'record') return;
  if (reading.kind === 'none') throw usageError(`${name} is not a lock: it has no election record`);
  throw usageError(`${name} has an unreadable record (${reading.why}): if nobody leads, --force repairs it`);
}

/** Writes the released lock and an Event. If the old holder may still run, it then watches briefly who acquires the lock. */
async function writeRelease(
  task: ReleaseRequest,
  shown: LockToRelease,
  was: HolderStatus | null,
  notify: Notify,
): Promise<ReleaseOutcome> {
  let answer: ObjectResponse<LockObject>;
  try {
    answer = await writeReleasedLock(task, shown);
  } catch (error) {
    if (!isRejection(error)) throw error;
    const advice = `; --force needs the permission to impersonate your own user and the group \`${releasersGroup}\`, and no proxy that drops the impersonation`;
    return { outcome: 'Held', why: `${error.message}${task.force ? advice : ''}`, was };
  }
  for (const text of answer.warnings) if (text !== javaClientWarning) notify({ kind: 'warning', text });
  const mayComeBack =
    answer.warnings.some(isAboutTombstone) || was === null || whyForceIsNeeded(was) !== null;
  const released = { outcome: 'Released', why: null, was, mayComeBack } as const;
  if (task.dryRun) return released;
  // The lock is already released, so neither a failed Event nor a failed read fails the command.
  const object = shown.object ?? answer.object;
  const error = await resultOrKubeError(recordReleaseEvent(task, { ...shown, object }));
  if (error instanceof KubeError) notify({ kind: 'note', text: `no Event was recorded: ${error.message}` });
  return mayComeBack ? { ...released, nextHolder: await nullOnKubeError(pollForNextHolder(task)) } : released;
}

function lockToRelease({ object, state, now }: FetchedLock, holding: HolderStatus | null): LockToRelease {
  return {
    object,
    holder: holding?.holder ?? null,
    isOfJava: isOfJavaClient(state),
    atMs: Math.round(now.min),
  };
}

function isRejection(error: unknown): error is KubeError {
  return isKubeError(error, 'forbidden') && error.message.includes('[lockwarden ');
}

/** Whether lockwarden's rejection or warning says that the lock's name is reserved for its last holder. */
function isAboutTombstone(message: string): boolean {
  return /\[lockwarden \w+ PrematureRecreation, /.test(message);
}
