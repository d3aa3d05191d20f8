/** Reads the policy files that are named on the command line. */
import { glob, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { usageError } from '../../../runtime/errors.ts';
import { readText, type StandardInput } from '../../../text/input/files.ts';
import { readManifests, type SourceFile } from '../../../text/input/manifests.ts';
import { textAt } from '../../../core/locks/json.ts';

/**
 * Recognises policy files in a folder by `apiVersion` or `kind`. Either is enough, because the other may be misspelled. A
 * CustomResourceDefinition also contains the kind, but indented further.
 */
const policyPattern =
  /\bapiVersion["']?\s*:\s*["']?lockwarden\.dev\/|(?:^(?:- | {2})?|["'])kind["']?\s*:\s*["']?(?:Cluster)?LockPolicy\b/m;

/**
 * Reads the given paths without duplicates. A folder yields its policy files, and `-` is standard input.
 *
 * @throws LockwardenError `UsageInvalid` for a file that cannot be read
 */
export async function readPolicyFilesAndFolders(
  paths: readonly string[],
  stdin: StandardInput,
): Promise<SourceFile[]> {
  const files: SourceFile[] = [];
  for (const path of paths) {
    // If `stat` fails, `readText` reports why.
    const stats = path === '-' ? null : await stat(path).catch(() => null);
    if (stats?.isDirectory() === true) files.push(...(await filesIn(path, stdin)));
    else files.push({ name: path === '-' ? '<standard input>' : path, text: await readText(path, stdin) });
  }
  return [...new Map(files.map((file) => [file.name, file])).values()];
}

/** Matches the kinds that commands read, in upper or lower case. */
const kindPattern = /^(?:Namespace|(?:Cluster)?Lock(?:Policy|Fence))$/i;

/**
 * Whether a file in a folder has policies, fences or Namespaces.
 * Other files may be anything, so a file with errors counts only if it is plainly meant as one of these.
 */
function isOfInterest(file: SourceFile): boolean {
  if (policyPattern.test(file.text)) return true;
  if (!/\bkind["']?\s*:\s*["']?(?:N|(?:Cluster)?Lock)/i.test(file.text)) return false;
  const read = readManifests(file);
  if ('faults' in read) return /^kind: *["']?Nam/im.test(file.text) && !file.text.includes('{{');
  return read.manifests.some(({ value }) => kindPattern.test(textAt(value, 'kind')));
}

/** The files of a folder that hold policies, fences or Namespaces; not its policy tests, which `lockwarden test` reads. */
async function filesIn(folder: string, stdin: StandardInput): Promise<readonly SourceFile[]> {
  const exclude = (name: string): boolean => name === 'node_modules';
  const files: SourceFile[] = [];
  for await (const path of glob('**/*.{yaml,yml,json}', { cwd: folder, exclude })) {
    if (/\.locktest\.ya?ml$/.test(path)) continue;
    const name = join(folder, path);
    const text = await readText(name, stdin);
    if (isOfInterest({ name, text })) files.push({ name, text });
  }
  if (files.length > 0) return files.sort((a, b) => (a.name < b.name ? -1 : 1));
  throw usageError(`\`${folder}\` holds no policies: name files, or another folder`);
}
