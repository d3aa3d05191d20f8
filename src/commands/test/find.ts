/** Finds the suites at the paths given to `lockwarden test`. */
import { statSync } from 'node:fs';
import { basename } from 'node:path';
import { systemErrorCodeOf, usageError } from '../../runtime/errors.ts';
import { wholeFileBytesMax } from '../../text/input/decode.ts';
import { readTextSync, rejectPipes, whyFileIsUnreadable } from '../../text/input/files.ts';
import { filesBelow, isManifestPath } from '../../text/input/folders.ts';
import { readManifests } from '../../text/input/manifests.ts';

type Warn = (message: string) => void;

/**
 * Lists the suite files at a path. A file, or `-` for standard input, is taken as a suite. A folder is searched recursively, except for
 * hidden folders and node_modules.
 *
 * @param warn called for each file that contains a LockTest but is not named `*.locktest.yaml`
 * @throws LockwardenError `UsageInvalid` if the path does not exist, or is a folder without suites, or with a pipe that is named like one
 */
export function findSuites(path: string, warn: Warn): readonly string[] {
  if (path === '-' || !isFolder(path)) return [path];
  const suites = [...filesBelow(path)].filter(
    (file) => hasSuiteFileName(file) || runsDespiteName(file, warn),
  );
  rejectPipes(suites);
  if (suites.length > 0) return suites;
  throw usageError(`there is no suite in \`${path}\`: give a folder with \`*.locktest.yaml\` files`);
}

function isFolder(path: string): boolean {
  try {
    return statSync(path).isDirectory();
  } catch (error) {
    const problem = systemErrorCodeOf(error) === 'ENOENT' ? 'does not exist' : 'cannot be accessed';
    throw usageError(`\`${path}\` ${problem}; give the path of a suite or a folder`);
  }
}

export function hasSuiteFileName(path: string): boolean {
  return /\.locktest\.ya?ml$/.test(path);
}

/**
 * Whether a file that is not named like a suite runs anyway: it must contain a LockTest, and have the extension of a manifest. One such as
 * `a.locktest.yaml.orig` is probably a backup, so it only causes a warning.
 */
function runsDespiteName(path: string, warn: Warn): boolean {
  const isManifest = isManifestPath(path);
  const name = basename(path);
  const isNamedLikeTest = /lock.?test/i.test(name);
  const mayBeText = /\.(?:ya?ml|txt)/i.test(name) || !name.includes('.');
  if (!isManifest && !isNamedLikeTest && !mayBeText) return false;
  try {
    if (!hasLockTest(path)) return false;
    warn(
      `\`${path}\` has a LockTest, ${isManifest ? 'and is run' : 'but is NOT run'}; name it \`*.locktest.yaml\``,
    );
    return isManifest;
  } catch (error) {
    if (isManifest || isNamedLikeTest)
      warn(`\`${path}\` was not searched for a LockTest: ${whyFileIsUnreadable(error)}`);
    return false;
  }
}

function hasLockTest(name: string): boolean {
  const stats = statSync(name);
  if (!stats.isFile() || stats.size >= wholeFileBytesMax) return false;
  const text = readTextSync(name);
  if (!text.includes('LockTest')) return false;
  const read = readManifests({ name, text });
  if ('faults' in read) return /\bkind["']?\s*:\s*["']?LockTest\b/.test(text);
  return read.manifests.some(({ value }) => value['kind'] === 'LockTest');
}
