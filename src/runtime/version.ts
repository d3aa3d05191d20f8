/** The version and the files of this package. */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** A bundle is one folder below the root: in `dist` of a package, or `bin` of an image. This source file is two below. */
const root = import.meta.url.endsWith('.ts') ? '../..' : '..';

/** The path of a file that ships with lockwarden, such as `package.json`. */
export function packageFilePath(path: string): string {
  return fileURLToPath(new URL(`${root}/${path}`, import.meta.url));
}

/** The version of the package, such as `0.1.0`. */
export function ownVersion(): string {
  const manifest: unknown = JSON.parse(readFileSync(packageFilePath('package.json'), 'utf8'));
  const isManifest = typeof manifest === 'object' && manifest !== null && 'version' in manifest;
  return isManifest && typeof manifest.version === 'string' ? manifest.version : 'unknown';
}
