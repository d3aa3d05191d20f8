/** `lockwarden release`: frees a lock by hand, once it has shown who holds it. */
import { createKubeClient } from '../../api-server/client.ts';
import { isKind, KubeError } from '../../api-server/errors.ts';
import type { JsonObject } from '../../locks/json.ts';
import { ownUser } from '../../api-server/own-user.ts';
import { releasersGroup } from '../../core/identity.ts';
import { describeLock, type LockRef } from '../../core/lock.ts';
import { usageError } from '../../errors.ts';
import { printData } from '../../print/data.ts';
import { printable } from '../../print/text.ts';
import { findLock, type FoundLock } from '../../inspect/cluster/one-lock.ts';
import { exitFound, processIo, type Io } from '../io.ts';
import { lockAndConfig, type LockOptions } from '../lock-name.ts';
import {
  describeHolding,
  holdingOf,
  whyChanged,
  whyHeld,
  type Holding,
} from '../../inspect/release/holding.ts';
import { writeEvent, writeLock, type HeldLock, type Release } from './write.ts';

export interface ReleaseOptions extends LockOptions {
  readonly reason: string;
  /** Release the lock even if its holder may be alive. */
  readonly force: boolean;
  readonly dryRun: boolean;
  readonly output: 'text' | 'json' | 'yaml';
  readonly lockwardenNamespace: string;
}

/** The result of a release. `Free`: nobody held the lock. `Held`: the lock was not changed, for the reason in `why`. */
interface Outcome {
  readonly outcome: 'Released' | 'Free' | 'Held';
  readonly why: string | null;
  /** The holder details that were last shown. */
  readonly was: Holding | null;
}

/** LIMIT: the maximum length of a warning. */
const warningMax = 2_048;
/** LIMIT: a leader renews every two seconds and an attempt takes far less, so renewals cannot cause five conflicts in a row. */
const attemptsMax = 5;

/**
 * Frees the lock. Resolves to the exit code: 0, or 3 if it is still held.
 *
 * @throws KubeError, or LockwardenError if there is no such lock
 */
export async function release(options: ReleaseOptions, io: Io = processIo()): Promise<number> {
  const { output, force, dryRun, lockwardenNamespace: ownNamespace } = options;
  const reason = options.reason.trim();
  if (reason === '') throw usageError('--reason is empty: say why the lock is freed');
  const { lock, config } = lockAndConfig(options);
  const client = createKubeClient(config);
  try {
    const scope = { client, clock: io.clock, namespace: lock.namespace, ownNamespace };
    const task = { scope, config, lock, user: await ownUser(client), reason, force, dryRun };
    const result = await checkAndRelease(task, output === 'text', io);
    const data = { lock, ...result, user: task.user.name, reason, force, dryRun };
    io.stdout.write(output === 'text' ? `${describeOutcome(result, task)}\n` : printData(data, output));
    return result.outcome === 'Held' ? exitFound : 0;
  } finally {
    client.close();
  }
}

/** Overwrites only the version that was checked. After a conflict, it reads and checks the lock again. */
async function checkAndRelease(task: Release, showsHolder: boolean, io: Io): Promise<Outcome> {
  const { scope, lock, force } = task;
  let previous: Holding | null = null;
  for (let attempt = 1; ; attempt += 1) {
    const found = await findLock(scope, lock);
    const object = requireLock(found, lock);
    const holding = holdingOf(found);
    if (holding === null) return { outcome: 'Free', why: null, was: previous };
    if (showsHolder) io.stdout.write(`${describeLock(lock)}\n${describeHolding(holding)}`);
    const change = previous === null ? null : whyChanged(previous, holding, force);
    const obstacle = change ?? (force ? null : whyHeld(holding));
    try {
      const held = { object, holder: holding.holder, atMs: Math.round(found.now.min) };
      const why = obstacle ?? (await write(task, held, io));
      return { outcome: why === null ? 'Released' : 'Held', why, was: holding };
    } catch (error) {
      if (!isKind(error, 'conflict') || attempt === attemptsMax) throw error;
      io.stderr.write('lockwarden: somebody has written the lock meanwhile; looking again\n');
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
async function write(task: Release, held: HeldLock, { stderr }: Io): Promise<string | null> {
  try {
    const { warnings } = await writeLock(task, held);
    for (const warning of warnings) stderr.write(`Warning: ${printable(warning, warningMax)}\n`);
  } catch (error) {
    if (!isKind(error, 'forbidden') || !error.message.includes('[lockwarden ')) throw error;
    const advice = `; who forces it has to be allowed to impersonate himself and the group \`${releasersGroup}\``;
    return `${error.message}${task.force ? advice : ''}`;
  }
  if (task.dryRun) return null;
  // The lock is already released, so an API error only causes a warning.
  await writeEvent(task, held).catch((error: unknown) => {
    if (!(error instanceof KubeError)) throw error;
    stderr.write(`lockwarden: no Event was recorded: ${printable(error.message)}\n`);
  });
  return null;
}

function describeOutcome({ outcome, why }: Outcome, { lock, user, force, dryRun }: Release): string {
  if (why !== null) return `not freed: ${why}${force ? '' : '; --force frees it all the same'}`;
  if (outcome === 'Free') return `nobody holds ${describeLock(lock)}: any candidate may take it`;
  return `${dryRun ? 'would be freed' : 'freed'} by ${user.name}: any candidate takes it at its next attempt`;
}
