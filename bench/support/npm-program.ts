/** Installs npm programs that have their own lock file, separately from the checkout's dependencies. */
import { createHash } from 'node:crypto';
import { copyFile, mkdir, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';

import { cacheFolder, ensureEntry } from '../../src/commands/sandbox/cache-entry.ts';
import { withElapsed, type Progress } from '../../src/text/print/progress.ts';
import { runCommand } from '../../src/commands/sandbox/run-command.ts';

/** npm writes this file after a complete installation. */
const installed = 'node_modules/.package-lock.json';

/** Returns the cache folder of the installed package. Each version is installed once, without scripts or development dependencies. */
export async function ensureNpmProgram(name: string, folder: string, progress: Progress): Promise<string> {
  const entries = await readdir(folder, { withFileTypes: true });
  const files = entries
    .filter((entry) => entry.isFile())
    .map((entry) => entry.name)
    .sort();
  const root = cacheFolder(process.env);
  const make = async (to: string): Promise<string> => {
    for (const file of files) await copyFile(join(folder, file), join(to, file));
    await withElapsed(`installing ${name}`, { progress }, () =>
      install(to, join(root, 'logs', `${name}.log`)),
    );
    return 'npm ci';
  };
  const key = await digestOf(folder, files);
  const entry = { name: `${name}-${key}`, files: [...files, installed], make };
  return ensureEntry(root, entry, { progress });
}

async function install(folder: string, logFile: string): Promise<void> {
  await mkdir(join(logFile, '..'), { recursive: true });
  const args = ['ci', '--omit=dev', '--omit=peer', '--ignore-scripts'];
  const { exitCode, lastLines } = await runCommand('npm', args, { env: process.env, cwd: folder, logFile });
  if (exitCode !== 0)
    throw new Error(`npm ci failed (${lastLines.at(-1) ?? 'no output'}; log in ${logFile})`);
}

/** LIMIT: 64 bits of the digest are enough to distinguish the versions of one folder. */
async function digestOf(folder: string, files: readonly string[]): Promise<string> {
  const hash = createHash('sha256');
  for (const file of files) hash.update(`${file}\0`).update(await readFile(join(folder, file)));
  return hash.digest('hex').slice(0, 16);
}
