/** Fetches programs from conda-forge into the cache. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ensureCacheEntry } from '../../src/sandbox/cache-entry.ts';
import { cacheFolder } from '../../src/sandbox/cache-folder.ts';
import { findConda } from '../../src/sandbox/conda-forge.ts';
import { run } from '../../tools/kind/engine.ts';

/**
 * Resolves to a whole conda environment, because some programs need its libraries.
 * @param packages the package of each file, by the file's path in the environment
 */
export async function condaEnvironment(
  name: string,
  packages: Readonly<Record<string, string>>,
): Promise<string> {
  const entry = {
    name,
    files: Object.keys(packages).map((file) => join('environment', file)),
    make: (folder: string) => createEnvironment(folder, Object.values(packages)),
  };
  const folder = await ensureCacheEntry(cacheFolder(process.env), entry, { progress: console.log });
  return join(folder, 'environment');
}

async function createEnvironment(folder: string, packages: readonly string[]): Promise<string> {
  const conda = await findConda({});
  if (conda === null) throw new Error(`install micromamba, mamba or conda, to fetch ${packages.join(', ')}`);
  const downloads = join(folder, 'packages');
  const env = { ...process.env, CONDA_PKGS_DIRS: downloads, CONDA_REGISTER_ENVS: 'false' };
  const flags = ['--yes', '--quiet', '--override-channels', '--channel', 'conda-forge'];
  await run(conda, ['create', ...flags, '--prefix', join(folder, 'environment'), ...packages], env);
  await rm(downloads, { recursive: true, force: true });
  return 'conda-forge';
}
