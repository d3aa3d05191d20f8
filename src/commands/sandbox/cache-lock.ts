/**
 * One builder at a time in a cache that several runs share.
 *
 * The lock is a file that its owner touches regularly. A waiter breaks it if the owner's process is gone, or if it sees no change for
 * `staleMs`. That covers owners in other containers and reused process IDs, without comparing clocks.
 * INVARIANT: correctness does not depend on the lock. Entries are built in a temporary folder and renamed into place, so a wrongly
 * broken lock costs a second build but never corrupts the cache.
 */
import { randomUUID } from 'node:crypto';
import { readFile, rename, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';

import { systemErrorCodeOf } from '../../runtime/errors.ts';
import type { ProgressSink } from '../../text/print/progress.ts';

export interface CacheLockOptions {
  readonly progress?: ProgressSink;
  readonly signal?: AbortSignal;
}

interface Owner {
  /** The content of the lock file: process ID, host name and a random ID. */
  readonly text: string;
  readonly pid: number;
  readonly host: string;
  readonly mtimeMs: number;
}

/**
 * LIMIT: a lock file that is unchanged for this long is stale.
 * Its owner touches it ten times in this period, but may miss several on a machine that swaps.
 */
const staleMs = 60_000;
/** LIMIT: a waiter checks the lock file this often, which is short compared with a build and long compared with a read. */
const pollMs = 500;

const ownText = `${process.pid} ${hostname()} ${randomUUID()}\n`;

/** Runs `work` while holding the lock file `path`. If it must wait, it reports the owner once. */
export async function withCacheLock<T>(
  path: string,
  options: CacheLockOptions,
  work: () => Promise<T>,
): Promise<T> {
  await acquire(path, options);
  let refreshes = 0;
  const refresh = setInterval(() => {
    refreshes += 1;
    // The mtime only needs to differ from the last one. A failed refresh makes the lock look stale, which is harmless.
    utimes(path, refreshes, refreshes).catch(() => undefined);
  }, staleMs / 10).unref();
  try {
    return await work();
  } finally {
    clearInterval(refresh);
    if ((await nullOn('ENOENT', readFile(path, 'utf8'))) === ownText) await rm(path, { force: true });
  }
}

async function acquire(path: string, { progress, signal }: CacheLockOptions): Promise<void> {
  let previous: Owner | null = null;
  let unchangedMs = 0;
  while ((await nullOn('EEXIST', writeFile(path, ownText, { flag: 'wx', mode: 0o600 }))) === null) {
    const owner = await nullOn('ENOENT', readOwner(path));
    if (owner === null) continue;
    unchangedMs = isDeepStrictEqual(owner, previous) ? unchangedMs + pollMs : 0;
    if (!isAlive(owner) || unchangedMs > staleMs) {
      progress?.(`breaking the lock \`${path}\` that process ${owner.pid} left behind`);
      await nullOn('ENOENT', breakLock(path, owner));
      continue;
    }
    if (previous === null)
      progress?.(`waiting for process ${owner.pid}, which is filling the cache (lock \`${path}\`)`);
    previous = owner;
    await sleep(pollMs, undefined, { signal });
  }
}

async function readOwner(path: string): Promise<Owner> {
  const [text, { mtimeMs }] = await Promise.all([readFile(path, 'utf8'), stat(path)]);
  const [pid, host = ''] = text.split(' ');
  return { text, pid: Number(pid), host, mtimeMs };
}

function isAlive(owner: Owner): boolean {
  // A new lock file may still be empty, and another host's process cannot be checked. Both are left to the stale timeout.
  if (owner.host !== hostname() || !Number.isInteger(owner.pid) || owner.pid <= 0) return true;
  try {
    process.kill(owner.pid, 0);
    return true;
  } catch (error) {
    return systemErrorCodeOf(error) !== 'ESRCH';
  }
}

/** Renames the lock before deleting it, so that only one waiter breaks it. Restores it if its owner has changed meanwhile. */
async function breakLock(path: string, owner: Owner): Promise<void> {
  const aside = `${path}.${randomUUID()}`;
  await rename(path, aside);
  const taken = await readFile(aside, 'utf8');
  if (taken !== owner.text) await writeFile(path, taken, { flag: 'wx' }).catch(() => undefined);
  await rm(aside, { force: true });
}

/** Resolves to null if the operation fails with this error code. */
function nullOn<T>(code: string, operation: Promise<T>): Promise<T | null> {
  return operation.catch((error: unknown) => {
    if (systemErrorCodeOf(error) === code) return null;
    throw error;
  });
}
