/** The project's own files and what they import, read as text. */
import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, matchesGlob, normalize } from 'node:path';
import { fileURLToPath } from 'node:url';

export const root = fileURLToPath(new URL('../../..', import.meta.url));

/**
 * Paths below the root that match `pattern`, with forward slashes, sorted.
 *
 * @throws if the pattern or an alternative in its braces matches nothing, because a check of no files cannot fail
 */
export function files(pattern: string): string[] {
  const found = globSync(pattern, {
    cwd: root,
    exclude: (name) => name === 'node_modules' || name === 'dist',
  }).sort();
  if (found.length === 0) throw new Error(`no file matches ${pattern}`);
  const unused = alternativesOf(pattern).find((each) => !found.some((path) => matchesGlob(path, each)));
  if (unused !== undefined) throw new Error(`no file matches ${unused}`);
  return found;
}

/** The pattern once for each alternative, with its other braces left as they are. */
function alternativesOf(pattern: string): string[] {
  return [...pattern.matchAll(/\{([^{}]*)\}/g)].flatMap(({ 0: braces, 1: list = '', index }) =>
    list.split(',').map((each) => pattern.slice(0, index) + each + pattern.slice(index + braces.length)),
  );
}

export function read(path: string): string {
  return readFileSync(join(root, path), 'utf8');
}

/** A module's imports, including types. Our own files are relative to the root, and package names are unchanged. */
export function imports(path: string): string[] {
  const found = read(path).matchAll(
    /(?:^|\n)\s*(?:import|export)\s[^;'"]*?from\s+'([^']+)'|(?:^|\n)\s*import\s+'([^']+)'|import\('([^']+)'\)/g,
  );
  return [...found]
    .map(([, from, bare, dynamic]) => from ?? bare ?? dynamic ?? '')
    .map((specifier) => (specifier.startsWith('.') ? normalize(join(dirname(path), specifier)) : specifier));
}

/** The YAML blocks of a page whose first line is a comment with a file name. The text includes that line. */
export function filesOnPage(page: string): readonly { readonly name: string; readonly text: string }[] {
  const blocks = read(page).matchAll(/^```yaml\n(# (\S+)\n.*?)^```/gmsu);
  return [...blocks].map(([, text = '', name = '']) => ({ name, text }));
}

/** Saves the files of a page below a folder, as its reader does. */
export function saveFilesOnPage(page: string, folder: string, edit = (text: string): string => text): void {
  for (const { name, text } of filesOnPage(page)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), edit(text));
  }
}
