/**
 * A lock file that lets one process at a time fill the cache of binaries.
 *
 * The owner touches it regularly. A waiting process removes it if the owner is gone, or if it stays unchanged for `staleMs`, which handles
 * other containers and reused process IDs without comparing clocks.
 *
 * INVARIANT: entries are renamed into place, so a wrongly removed lock file costs a second build, but never corrupts the cache.
 */
import { randomUUID } from 'node:crypto';
import { readFile, rename, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';

import { systemErrorCodeOf } from '../runtime/errors.ts';
import type { ProgressSink } from '../text/print/progress.ts';

export interface CacheLockOptions {
  readonly progress?: ProgressSink;
  readonly signal?: AbortSignal;
}

interface Owner {
  /** The file's content: process ID, host name and a random ID. */
  readonly text: string;
  readonly pid: number;
  readonly host: string;
  readonly mtimeMs: number;
}

/** LIMIT: the owner touches the file ten times in this period, but may miss several on a machine that swaps. */
const staleMs = 60_000;
/** LIMIT: short compared with a build, and long compared with a read. */
const pollMs = 500;

const ownText = `${process.pid} ${hostname()} ${randomUUID()}\n`;

/** Runs `work` while holding the lock file at `path`, and waits for that first if necessary. */
export async function withCacheLock<T>(
  path: string,
  options: CacheLockOptions,
  work: () => Promise<T>,
): Promise<T> {
  await acquire(path, options);
  let refreshes = 0;
  const refresh = setInterval(() => {
    refreshes += 1;
    // Others only check that the mtime changes, so a counter serves as the time. A failed update at worst causes a second build.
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
  for (;;) {
    const created = await nullOn('EEXIST', writeFile(path, ownText, { flag: 'wx', mode: 0o600 }));
    if (created !== null) return;
    const owner = await nullOn('ENOENT', readOwner(path));
    if (owner === null) continue;
    unchangedMs = isDeepStrictEqual(owner, previous) ? unchangedMs + pollMs : 0;
    if (!mayBeAlive(owner) || unchangedMs > staleMs) {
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

function mayBeAlive(owner: Owner): boolean {
  // The timeout handles an owner on another host, or one that has not yet written its process ID.
  if (owner.host !== hostname() || !Number.isInteger(owner.pid) || owner.pid <= 0) return true;
  try {
    process.kill(owner.pid, 0);
    return true;
  } catch (error) {
    return systemErrorCodeOf(error) !== 'ESRCH';
  }
}

/**
 * Removes a stale lock file. It renames the file first, so that only one waiting process succeeds, and restores it if it has a new owner.
 */
async function breakLock(path: string, owner: Owner): Promise<void> {
  const aside = `${path}.${randomUUID()}`;
  await rename(path, aside);
  const taken = await readFile(aside, 'utf8');
  if (taken !== owner.text) await writeFile(path, taken, { flag: 'wx' }).catch(() => undefined);
  await rm(aside, { force: true });
}

function nullOn<T>(code: string, operation: Promise<T>): Promise<T | null> {
  return operation.catch((error: unknown) => {
    if (systemErrorCodeOf(error) === code) return null;
    throw error;
  });
}
