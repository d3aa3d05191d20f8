import { readdirSync, realpathSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { firstOfEach } from '../../general/lists.ts';

/**
 * Yields the files in a folder and its subfolders, sorted by name. It skips hidden folders and node_modules. Symbolic links are followed,
 * and a broken one is yielded like a file. So is a pipe: call `requireNoPipe` before reading.
 */
export function* filesBelow(folder: string, visited = new Set<string>()): Generator<string> {
  const real = realpathSync(folder);
  if (visited.has(real)) return;
  visited.add(real);
  const entries = readdirSync(folder, { withFileTypes: true });
  for (const entry of entries.sort((a, b) => (a.name < b.name ? -1 : 1))) {
    const path = join(folder, entry.name);
    const isFolder = entry.isSymbolicLink() ? leadsToFolder(path) : entry.isDirectory();
    // Hidden links are skipped too, because some editors mark an open file with one that leads nowhere.
    if (entry.name.startsWith('.') && !entry.isFile()) continue;
    if (!isFolder) yield path;
    else if (entry.name !== 'node_modules') yield* filesBelow(path, visited);
  }
}

function leadsToFolder(link: string): boolean {
  try {
    return statSync(link).isDirectory();
  } catch {
    return false;
  }
}

/** Drops each item that names the same file as an earlier one, however its path is spelt. */
export function distinctFiles<T>(items: readonly T[], pathOf: (item: T) => string): T[] {
  return firstOfEach(items, (item) => realPathOf(pathOf(item)));
}

function realPathOf(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    // Standard input and pipes have no path.
    return path;
  }
}

/** Whether `kubectl apply -f FOLDER` reads a file of this name. */
export function isManifestPath(path: string): boolean {
  return /\.(?:ya?ml|json)$/i.test(path);
}
