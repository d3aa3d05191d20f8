/** Finds the version of the lockwarden package, and the paths of the files that ship with it. */
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';

/**
 * The package's root, relative to this file. The bundled program is one folder below it (`dist` in the npm package, `bin` in the image),
 * and the source is two below.
 */
const root = import.meta.url.endsWith('.ts') ? '../..' : '..';

export function packageFilePath(path: string): string {
  return fileURLToPath(new URL(`${root}/${path}`, import.meta.url));
}

/** Loads package.json as a module, because the program from Secrets has its files only in memory. */
export function ownVersion(): string {
  const manifest: unknown = createRequire(import.meta.url)(`${root}/package.json`);
  const isManifest = typeof manifest === 'object' && manifest !== null && 'version' in manifest;
  return isManifest && typeof manifest.version === 'string' ? manifest.version : 'unknown';
}
