/** Builds the elector, bundled, with its types: for `@lockwarden/election` and `lockwarden/election`, which are the same. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { execaSync } from 'execa';
import { build } from 'esbuild';
import { root } from '../image/bundle.ts';

/** Writes it to `packages/election/dist`, and resolves to that folder. */
export async function buildLibrary(): Promise<string> {
  const folder = join(root, 'packages/election/dist');
  rmSync(folder, { recursive: true, force: true });
  await build({
    absWorkingDir: root,
    entryPoints: ['src/election/elector.ts'],
    outfile: join(folder, 'election/elector.js'),
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node26',
    logLevel: 'warning',
  });
  const tsc = join(root, 'node_modules/typescript/bin/tsc');
  const args = [tsc, '-p', join(root, 'tsconfig.build.json')];
  execaSync(process.execPath, args, { stdio: 'inherit' });
  return folder;
}

if (import.meta.main) await buildLibrary();
