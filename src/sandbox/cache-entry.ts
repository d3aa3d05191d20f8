/**
 * The on-disk cache of binaries. Each *entry* is one folder, and is either complete or absent: it is built in a temporary folder and
 * renamed into place, with a manifest of its files' digests. If they do not match, it is rebuilt.
 */
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import fs from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';

import { objectAt } from '../general/json.ts';
import { LockwardenError, messageOf } from '../runtime/errors.ts';
import { cacheFolder } from './cache-folder.ts';
import { withCacheLock, type CacheLockOptions } from './cache-lock.ts';

export interface BinaryCacheEntry {
  readonly name: string;
  readonly files: readonly string[];
  /** Downloads or builds the files into an empty folder. Resolves to their origin for the manifest, such as `download`. */
  readonly make: (folder: string) => Promise<string>;
}

const manifestName = 'manifest.json';

/** Deletes the log of the previous attempt, and returns its path. */
export async function resetBuildLog(env: NodeJS.ProcessEnv, name: string): Promise<string> {
  const folder = join(cacheFolder(env), 'logs');
  await fs.mkdir(folder, { recursive: true });
  const path = join(folder, `${name}.log`);
  await fs.rm(path, { force: true });
  return path;
}

/**
 * Creates an entry unless it is intact, and resolves to its folder.
 *
 * @throws LockwardenError `StorageFailed` if the cache cannot be written, and whatever `entry.make` throws.
 */
export async function ensureCacheEntry(
  root: string,
  entry: BinaryCacheEntry,
  lock: CacheLockOptions,
): Promise<string> {
  const folder = join(root, entry.name);
  if (await isIntact(folder, entry)) return folder;
  await createRoot(root);
  await withCacheLock(`${folder}.lock`, lock, async () => {
    if (!(await isIntact(folder, entry))) await createEntry(root, entry);
  });
  return folder;
}

/** Resolves to an entry's folder, or to null if the entry is missing or damaged. */
export async function findCacheEntry(
  root: string,
  entry: Pick<BinaryCacheEntry, 'name' | 'files'>,
): Promise<string | null> {
  const folder = join(root, entry.name);
  return (await isIntact(folder, entry)) ? folder : null;
}

export async function fileDigest(path: string, algorithm: 'sha256' | 'sha512'): Promise<string> {
  const hash = createHash(algorithm);
  await pipeline(createReadStream(path), hash);
  return hash.digest('hex');
}

async function createRoot(root: string): Promise<void> {
  try {
    // Files in the cache are executed, so other users must not be able to write them.
    await fs.mkdir(root, { recursive: true, mode: 0o700 });
    await fs.access(root, fs.constants.W_OK);
  } catch (cause) {
    const message = `the cache \`${root}\` cannot be written (${messageOf(cause)}); set \`LOCKWARDEN_CACHE\` to a writable folder`;
    throw new LockwardenError('StorageFailed', message, { cause });
  }
}

async function createEntry(root: string, { name, files, make }: BinaryCacheEntry): Promise<void> {
  const prefix = `${name}.partial-`;
  const leftovers = (await fs.readdir(root)).filter((each) => each.startsWith(prefix));
  for (const leftover of leftovers) await remove(join(root, leftover));

  const partial = await fs.mkdtemp(join(root, prefix));
  try {
    const origin = await make(partial);
    const sha256: Record<string, string> = {};
    for (const file of files) sha256[file] = await fileDigest(join(partial, file), 'sha256');
    await fs.writeFile(join(partial, manifestName), `${JSON.stringify({ origin, sha256 }, null, 2)}\n`);
    await remove(join(root, name));
    await fs.rename(partial, join(root, name));
  } finally {
    await remove(partial);
  }
}

async function isIntact(folder: string, { files }: Pick<BinaryCacheEntry, 'files'>): Promise<boolean> {
  try {
    const expected = objectAt(JSON.parse(await fs.readFile(join(folder, manifestName), 'utf8')), 'sha256');
    for (const file of files) {
      if ((await fileDigest(join(folder, file), 'sha256')) !== expected[file]) return false;
    }
    return true;
  } catch {
    // A file or the manifest is missing, unreadable or half written.
    return false;
  }
}

function remove(folder: string): Promise<void> {
  return fs.rm(folder, { recursive: true, force: true });
}
