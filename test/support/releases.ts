/** Earlier releases, and their programs, which are built from the repository's own history. */
import { spawnSync } from 'node:child_process';
import { mkdir, readFile, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';

import { ensureCacheEntry } from '../../src/sandbox/cache-entry.ts';
import { cacheFolder } from '../../src/sandbox/cache-folder.ts';
import { runCommand } from '../../src/sandbox/run-command.ts';
import { root } from '../project/style/tree.ts';

export interface Release {
  /** Also names its folder in `test/fixtures/stored`. */
  readonly name: string;
  readonly commit: string;
  /**
   * The version of its stored format. Version 2 adds LockFences, `deadHolder`, and the enforcement label of lockwarden's namespace.
   * Version 3 adds suspensions, and the Events and log lines of incidents. Version 4 adds the summary, version 5 the bypasses,
   * version 6 the failing tasks, version 7 the CAs that each replica needs, version 8 the marks of tests, version 9 their namespaces,
   * version 10 the Secrets with the program, version 11 the installer's record and defaults, version 12 the webhook that fails
   * closed for provable thefts, version 13 its table of namespaces, version 14 the hash of an edited policy's checks,
   * version 15 the stand-in's check of a release by a stranger, version 16 its fixed bindings, version 17 the replicas' flags,
   * and version 18 the last valid version of a fence.
   */
  readonly format: 1 | 2 | 3 | 4 | 5 | 6 | 7 | 8 | 9 | 10 | 11 | 12 | 13 | 14 | 15 | 16 | 17 | 18;
}

export const lastRelease: Release = {
  name: 'c8812c4c',
  commit: 'c8812c4c270e2974bfd050e277bbaf998322eb50',
  format: 18,
};

/** The releases from which an upgrade must work, oldest first. A rollback must work to the last one. */
export const releases: readonly Release[] = [
  { name: '407db8d', commit: '407db8d0bea922ee4975e54b768e9f46e65e7502', format: 1 },
  { name: 'd4888f2', commit: 'd4888f2cb9697a4b8ecad20c984f8a8bcdc9332d', format: 2 },
  { name: 'b9e5b8a', commit: 'b9e5b8a3afae70cb872d521bf6a00db970a62c70', format: 3 },
  { name: '3e52074d', commit: '3e52074dc5bf9b98b3b44d54ff1d2cf9e5b34886', format: 4 },
  { name: '9c5f35d0', commit: '9c5f35d0b0a5ceff44b2e5c3297a0a1c923186e2', format: 5 },
  { name: 'bff09ab3', commit: 'bff09ab3ed3afacea3206171c89bbaa410ca1382', format: 6 },
  { name: '64b93ffd', commit: '64b93ffd3fbdc90c251a387ffc800b5f5af03573', format: 7 },
  { name: 'a5f0ad41', commit: 'a5f0ad417f38f373d25d89d2daf866bdf4a67070', format: 8 },
  { name: 'df65d006', commit: 'df65d00682c111689010c0021abe070aca4ede48', format: 9 },
  { name: '9cd75512', commit: '9cd75512b0f057d447b870917de08242d74cf968', format: 10 },
  { name: 'ab94a9b3', commit: 'ab94a9b3c7aa255922e0f320923ce3999e684d8a', format: 11 },
  { name: '9fca81f1', commit: '9fca81f1076b882656bfeb78395c4a63886d15a2', format: 12 },
  { name: 'ea16f268', commit: 'ea16f268488b044e598901132ab9bb45491b4851', format: 13 },
  { name: '3b2c5731', commit: '3b2c573135b43becba127af9a7fa3006fff3490c', format: 14 },
  { name: 'f8d79379', commit: 'f8d793794e0f57e77094ff3ca524707e3002c165', format: 15 },
  { name: 'd73638d9', commit: 'd73638d94f4d152bc4cc9746f7f92ff8e4ddf07e', format: 16 },
  { name: '1e597652', commit: '1e59765255deb66e6a47e3d6ab6f747013932b46', format: 17 },
  lastRelease,
];

export interface BuiltRelease {
  /** The folder with its source. */
  readonly folder: string;
  /** Path of the entry point. */
  readonly program: string;
  /** The text of its `manifests/install.yaml`. */
  readonly manifests: string;
}

/** False in a shallow clone or a source archive. */
export function isInHistory({ commit }: Release): boolean {
  return spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: root }).status === 0;
}

/** Builds a release, or finds it in the cache. */
export async function buildRelease({ commit }: Release): Promise<BuiltRelease> {
  const program = 'program/lockwarden.js';
  const manifests = 'manifests/install.yaml';
  const folder = await ensureCacheEntry(
    cacheFolder(process.env),
    {
      name: `release-${commit}`,
      files: [program, manifests, 'package.json'],
      make: async (folder) => {
        await extract(commit, folder);
        await installPackages(folder);
        // Use the release's own bundler settings.
        const script = "import { bundle } from './tools/image/bundle.ts'; await bundle('program');";
        await run(process.execPath, ['--input-type=module', '--eval', script], folder);
        await rm(join(folder, 'node_modules'), { recursive: true });
        return commit;
      },
    },
    { progress: console.log },
  );
  return {
    folder,
    program: join(folder, program),
    manifests: await readFile(join(folder, manifests), 'utf8'),
  };
}

/** Makes a checkout of a release, with the packages that its `install` needs to bundle the program. Resolves to the path of its command. */
export async function checkOutRelease({ commit }: Release, folder: string): Promise<string> {
  await mkdir(folder, { recursive: true });
  await extract(commit, folder);
  await installPackages(folder);
  return join(folder, 'bin/lockwarden.js');
}

async function extract(commit: string, folder: string): Promise<void> {
  const archive = join(folder, 'source.tar');
  await run('git', ['archive', `--output=${archive}`, commit], root);
  await run('tar', ['-xf', archive, '-C', folder], root);
  await rm(archive);
}

/** Reuses this checkout's node_modules if it has locked the same versions of the release's dependencies. Otherwise runs `npm ci`. */
async function installPackages(folder: string): Promise<void> {
  const [theirs, ours] = await Promise.all([lockedIn(folder), lockedIn(root)]);
  const { dependencies, devDependencies } = theirs[''];
  const needed = Object.keys(dependencies ?? devDependencies)
    .filter((name) => !name.startsWith('@types/'))
    .map((name) => `node_modules/${name}` as const);
  if (needed.every((path) => ours[path]?.version === theirs[path]?.version))
    await symlink(join(root, 'node_modules'), join(folder, 'node_modules'));
  else await run('npm', ['ci', '--ignore-scripts'], folder);
}

interface LockedPackages {
  readonly '': {
    /** LIMIT: releases after 407db8d have none, because they are bundled. */
    readonly dependencies?: Readonly<Record<string, string>>;
    readonly devDependencies: Readonly<Record<string, string>>;
  };
  readonly [path: `node_modules/${string}`]: { readonly version: string };
}

async function lockedIn(folder: string): Promise<LockedPackages> {
  const text = await readFile(join(folder, 'package-lock.json'), 'utf8');
  return (JSON.parse(text) as { packages: LockedPackages }).packages;
}

async function run(command: string, args: readonly string[], cwd: string): Promise<void> {
  const { exitCode, lastLines } = await runCommand(command, args, { cwd, env: process.env });
  if (exitCode !== 0) throw new Error(`${command} failed in ${cwd}:\n${lastLines.join('\n')}`);
}
