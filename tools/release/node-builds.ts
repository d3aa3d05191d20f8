/** The builds of Node that tools/node pins, for the executables of a release. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../image/bundle.ts';

/** npm's package with the binary. */
export type NodeBuild = Readonly<Record<'name' | 'version' | 'integrity', string>>;

interface LockFile {
  readonly packages: Record<string, Omit<NodeBuild, 'name'> & { optionalDependencies?: object }>;
}

/** By system, as Node names it: `linux-x64`. */
export function nodeBuilds(): Record<string, NodeBuild> {
  const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')) as LockFile;
  const builds = Object.keys(packages['tools/node']?.optionalDependencies ?? {}).map((name) => {
    const locked = packages[`node_modules/${name}`];
    if (locked === undefined) throw new Error(`package-lock.json lacks ${name}`);
    const system = name.split('-').slice(-2).join('-');
    return [system, { name, version: locked.version, integrity: locked.integrity }] as const;
  });
  return Object.fromEntries(builds);
}
