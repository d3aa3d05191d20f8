/** The builds of Node for the executables of a release, which the lock file in the folder `node` pins. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** npm's package with the binary. */
export type NodeBuild = Readonly<Record<'name' | 'version' | 'integrity', string>>;

interface LockFile {
  readonly packages: Record<string, Omit<NodeBuild, 'name'> & { optionalDependencies?: object }>;
}

/** By system, as Node names it: `linux-x64`. */
export function nodeBuilds(): Record<string, NodeBuild> {
  const lockFile = join(import.meta.dirname, 'node/package-lock.json');
  const { packages } = JSON.parse(readFileSync(lockFile, 'utf8')) as LockFile;
  const builds = Object.keys(packages['']?.optionalDependencies ?? {}).map((name) => {
    const locked = packages[`node_modules/${name}`];
    if (locked === undefined) throw new Error(`${lockFile} lacks ${name}`);
    const system = name.split('-').slice(-2).join('-');
    return [system, { name, version: locked.version, integrity: locked.integrity }] as const;
  });
  return Object.fromEntries(builds);
}
