/** Archives that do not depend on the time, the user or the file system, so that a second build has the same digests. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { outputOf, run } from './run.ts';

/** Writes all that is in `folder` to `file`, compressed if its name ends with `gz`. It resets the times of the files. */
export function writeArchive(folder: string, file: string, { withFolders = true } = {}): void {
  const paths = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => withFolders || !entry.isDirectory())
    .map((entry) => join(entry.parentPath, entry.name).slice(join(folder, '/').length))
    .sort();
  for (const path of paths) utimesSync(join(folder, path), 0, 0);
  // A Mac comes with BSD's tar, but may have GNU's earlier in the path.
  const isBsd = outputOf('tar', ['--version']).includes('bsdtar');
  const owner = isBsd ? ['--uid=0', '--gid=0'] : ['--owner=0', '--group=0'];
  const flags = ['--format=ustar', '--no-recursion', '--numeric-owner', ...owner];
  run('tar', ['-cf', file, ...flags, ...paths], { cwd: folder });
  if (file.endsWith('gz')) writeFileSync(file, gzipSync(readFileSync(file)));
}

/** Unpacks an archive, lets `edit` change its files, and writes them to `to`. */
export function rewriteArchive(from: string, to: string, edit: (folder: string) => void): void {
  const folder = mkdtempSync(join(tmpdir(), 'lockwarden-archive-'));
  try {
    run('tar', ['-xpzf', from, '-C', folder]);
    edit(folder);
    // npm and Helm list only files in their own archives.
    writeArchive(folder, to, { withFolders: false });
  } finally {
    rmSync(folder, { recursive: true });
  }
}
