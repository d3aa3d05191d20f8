import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { systemCodeOf, usageError } from '../errors.ts';

/**
 * The suite files at a path. A file, or `-` for standard input, is taken as a suite. A folder is searched recursively, except for hidden
 * folders and node_modules.
 *
 * @throws LockwardenError `UsageInvalid` if the path does not exist, or is a folder without suites
 */
export function findSuites(path: string): readonly string[] {
  if (path === '-' || !isFolder(path)) return [path];
  const suites = [...suitesIn(path)];
  if (suites.length > 0) return suites;
  throw usageError(`there is no suite in \`${path}\`: give a folder with \`*.locktest.yaml\` files`);
}

function isFolder(path: string): boolean {
  try {
    return statSync(path).isDirectory();
  } catch (error) {
    const problem = systemCodeOf(error) === 'ENOENT' ? 'does not exist' : 'cannot be accessed';
    throw usageError(`\`${path}\` ${problem}; give the path of a suite or a folder`);
  }
}

function* suitesIn(folder: string): Generator<string> {
  const entries = readdirSync(folder, { withFileTypes: true });
  for (const entry of entries.sort((a, b) => (a.name < b.name ? -1 : 1))) {
    const { name } = entry;
    if (entry.isFile() && /\.locktest\.ya?ml$/.test(name)) yield join(folder, name);
    if (entry.isDirectory() && name !== 'node_modules' && !name.startsWith('.'))
      yield* suitesIn(join(folder, name));
  }
}
