/**
 * Bundles the command and the program for Secrets in a checkout, and lists the files that they are made of. tools/image/checkout.js runs
 * the bundle until one of them changes.
 */
import { existsSync, globSync, mkdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { bundle, root } from '../image/bundle.ts';
import { buildReplica } from './replica.ts';

const folder = join(root, '.bundle-checkout');

/** What shapes the bundles without being one of the inputs of the command. */
const otherSources = [
  'package.json',
  'tsconfig.json',
  'Dockerfile',
  'src/commands/serve/main.ts',
  ...globSync(['tools/{image,package}/*.ts', 'tools/image/base/*', 'src/**/browser/*.js'], { cwd: root }),
];

/** A program can set a file's time of modification, as `cp -p` and `rsync` do, but not this one. */
function changedAtMs(path: string): number {
  return statSync(path).ctimeMs;
}

export async function bundleCheckout(): Promise<void> {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder);
  // By the clock of the file system, which may be another machine's.
  const beganAtMs = changedAtMs(folder);
  const { inputs } = await bundle(folder);
  await buildReplica(folder);
  // Node's own modules are inputs too, but no files.
  const files = Object.keys(inputs).filter((path) => existsSync(join(root, path)));
  const sources = [...files, ...otherSources].map((path) => [path, changedAtMs(join(root, path))] as const);
  // A file that has changed in the meantime may be in the bundle as it was before.
  if (sources.every(([, ms]) => ms < beganAtMs))
    writeFileSync(join(folder, 'sources.json'), JSON.stringify(sources));
}

if (import.meta.main) await bundleCheckout();
