/**
 * `node tools/release/audit-node.ts FILE`: fails if a build of Node that a release ships lacks a security release. FILE is a copy of
 * https://nodejs.org/dist/index.json. Scanners of packages miss Node, because neither Debian nor npm installs it in the image.
 */
import { readFileSync } from 'node:fs';
import { nodeBuilds } from './node-builds.ts';

/** An entry of Node's index, with a version such as `v24.1.0`. */
export interface NodeRelease {
  readonly version: string;
  readonly security: boolean;
}

/** The later security releases of the same major version. @throws Error if the index lacks `version`, and so cannot tell */
export function missedFixes(version: string, index: readonly NodeRelease[]): readonly string[] {
  const own = `v${version}`;
  if (!index.some((each) => each.version === own)) throw new Error(`Node’s index does not list ${own}`);
  return index
    .filter((each) => each.security && each.version.split('.')[0] === own.split('.')[0])
    .map((each) => each.version)
    .filter((each) => each.localeCompare(own, 'en', { numeric: true }) > 0);
}

if (import.meta.main) {
  const [, , file] = process.argv;
  if (file === undefined) throw new Error('name a copy of Node’s index.json');
  const index = JSON.parse(readFileSync(file, 'utf8')) as readonly NodeRelease[];
  for (const [system, { version }] of Object.entries(nodeBuilds())) {
    const missed = missedFixes(version, index);
    console.log(`${system}: Node ${version} lacks ${missed.join(', ') || 'no security release'}`);
    if (missed.length > 0) process.exitCode = 1;
  }
}
