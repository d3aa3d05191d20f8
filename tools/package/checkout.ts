/** Bundles the command for a checkout, and lists the files that it is made of. tools/image/checkout.js runs it until one of them changes. */
import { existsSync, globSync, mkdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { bundle, root } from '../image/bundle.ts';

const folder = join(root, '.bundle-checkout');

/** What shapes the bundle without being one of esbuild's inputs. */
const otherSources = [
  'package.json',
  'tsconfig.json',
  'tools/image/bundle.ts',
  'tools/image/replacements.ts',
  ...globSync('src/**/browser/*.js', { cwd: root }),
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
  // Node's own modules are inputs too, but no files.
  const files = Object.keys(inputs).filter((path) => existsSync(join(root, path)));
  const sources = [...files, ...otherSources].map((path) => [path, changedAtMs(join(root, path))] as const);
  // A file that has changed in the meantime may be in the bundle as it was before.
  if (sources.every(([, ms]) => ms < beganAtMs))
    writeFileSync(join(folder, 'sources.json'), JSON.stringify(sources));
}

if (import.meta.main) await bundleCheckout();
