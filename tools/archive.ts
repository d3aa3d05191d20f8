/** Archives that do not depend on the time, the user or the file system, so that a second build has the same digests. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createSync, extractSync } from 'tar';

/** Writes these paths of `folder` to `file`, compressed if its name ends with `gz`. */
export function packPaths(
  folder: string,
  paths: readonly string[],
  file: string,
  { noDirRecurse = false } = {},
): void {
  const gzip = file.endsWith('gz');
  createSync({ file, cwd: folder, gzip, noDirRecurse, portable: true, mtime: new Date(0), strict: true }, [
    ...paths,
  ]);
}

/** Writes all that is in `folder` to `file`, in the order of the alphabet. */
export function writeArchive(folder: string, file: string, { withFolders = true } = {}): void {
  const paths = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => withFolders || !entry.isDirectory())
    .map((entry) => join(entry.parentPath, entry.name).slice(join(folder, '/').length))
    .sort();
  packPaths(folder, paths, file, { noDirRecurse: true });
}

/** Unpacks an archive into `folder`. The user's umask is set aside, because an image's files must stay readable for everybody. */
export function unpackArchive(file: string, folder: string): void {
  const umask = process.umask(0o022);
  try {
    extractSync({ file, cwd: folder, strict: true });
  } finally {
    process.umask(umask);
  }
}

/** Unpacks an archive, lets `edit` change its files, and writes them to `to`. */
export function rewriteArchive(from: string, to: string, edit: (folder: string) => void): void {
  const folder = mkdtempSync(join(tmpdir(), 'lockwarden-archive-'));
  try {
    unpackArchive(from, folder);
    edit(folder);
    // npm and Helm list only files in their own archives.
    writeArchive(folder, to, { withFolders: false });
  } finally {
    rmSync(folder, { recursive: true });
  }
}
