/** Frees a lock by hand, unless its holder may still be at work. */
import { isKind, KubeError } from '../../../api-server/errors.ts';
import { releasersGroup } from '../../../core/identity.ts';
import { describeLock, type LockRef } from '../../../core/lock.ts';
import { usageError } from '../../../runtime/errors.ts';
import type { JsonObject } from '../../../core/locks/json.ts';
import { findLock, type FoundLock } from '../cluster/one-lock.ts';
import { holdingOf, whyChanged, whyHeld, type Holding } from './holding.ts';
import { writeEvent, writeLock, type HeldLock, type Release } from './write.ts';

/** The result of a release. `Free`: nobody held the lock. `Held`: the lock was not changed, for the reason in `why`. */
export interface Outcome {
  readonly outcome: 'Released' | 'Free' | 'Held';
  readonly why: string | null;
  /** The holder that was last checked. */
  readonly was: Holding | null;
}

/** Something that happened on the way. A `warning` comes from the API server. */
export interface Notice {
  readonly kind: 'warning' | 'note';
  readonly text: string;
}

/** LIMIT: a leader renews every two seconds and an attempt takes far less, so renewals cannot cause five conflicts in a row. */
const attemptsMax = 5;

/**
 * Overwrites only the version that was checked. After a conflict, it reads and checks the lock again.
 *
 * @throws KubeError, or LockwardenError if there is no such lock
 */
export async function freeLock(task: Release, notify: (notice: Notice) => void): Promise<Outcome> {
  const { scope, lock, force } = task;
  let previous: Holding | null = null;
  for (let attempt = 1; ; attempt += 1) {
    const found = await findLock(scope, lock);
    const object = requireLock(found, lock);
    const holding = holdingOf(found);
    if (holding === null) return { outcome: 'Free', why: null, was: previous };
    const change = previous === null ? null : whyChanged(previous, holding, force);
    const obstacle = change ?? (force ? null : whyHeld(holding));
    try {
      const held = { object, holder: holding.holder, atMs: Math.round(found.now.min) };
      const why = obstacle ?? (await write(task, held, notify));
      return { outcome: why === null ? 'Released' : 'Held', why, was: holding };
    } catch (error) {
      if (!isKind(error, 'conflict') || attempt === attemptsMax) throw error;
      notify({ kind: 'note', text: 'somebody has written the lock meanwhile; looking again' });
    }
    previous = holding;
  }
}

function requireLock({ object, state }: FoundLock, lock: LockRef): JsonObject {
  const name = `\`${describeLock(lock)}\``;
  if (object === null || state === null) throw usageError(`${name} does not exist: check the name, and -n`);
  const { reading } = state;
  if (reading.kind === 'record') return object;
  if (reading.kind === 'none') throw usageError(`${name} is not a lock: it has no election record`);
  throw usageError(`${name} has an unreadable record (${reading.why}): correct it, or delete the object`);
}

/** Resolves to lockwarden's refusal, or to null if the lock was released. */
async function write(
  task: Release,
  held: HeldLock,
  notify: (notice: Notice) => void,
): Promise<string | null> {
  try {
    const { warnings } = await writeLock(task, held);
    for (const text of warnings) notify({ kind: 'warning', text });
  } catch (error) {
    if (!isKind(error, 'forbidden') || !error.message.includes('[lockwarden ')) throw error;
    const advice = `; --force needs the right to impersonate your own user and the group \`${releasersGroup}\``;
    return `${error.message}${task.force ? advice : ''}`;
  }
  if (task.dryRun) return null;
  // The lock is already released, so an API error only causes a warning.
  await writeEvent(task, held).catch((error: unknown) => {
    if (!(error instanceof KubeError)) throw error;
    notify({ kind: 'note', text: `no Event was recorded: ${error.message}` });
  });
  return null;
}
