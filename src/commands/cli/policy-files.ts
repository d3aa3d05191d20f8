/** Reads the policy files that are named on the command line. */
import { glob, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { usageError } from '../../runtime/errors.ts';
import { readText, rejectPipes, type StandardInput } from '../../text/input/files.ts';
import { distinctFiles } from '../../text/input/folders.ts';
import { readManifests, type SourceFile } from '../../text/input/manifests.ts';
import { textAt } from '../../general/json.ts';

/**
 * Matches the text of a file with a policy. Either `apiVersion` or `kind` is enough, because the other may be misspelled. A deeply indented
 * `kind` does not match, because the policies' CustomResourceDefinition has one too.
 */
const policyPattern =
  /\bapiVersion["']?\s*:\s*["']?lockwarden\.dev\/|(?:^(?:- | {2})?|["'])kind["']?\s*:\s*["']?(?:Cluster)?LockPolicy\b/m;

/**
 * Reads the files, and drops duplicates. A folder is searched for policy files, and `-` is standard input.
 *
 * @throws LockwardenError `UsageInvalid` for a file that cannot be read
 */
export async function readPolicyFiles(paths: readonly string[], stdin: StandardInput): Promise<SourceFile[]> {
  const files: SourceFile[] = [];
  for (const path of paths) {
    // If `stat` fails, reading the file fails too, with a better message.
    const stats = path === '-' ? null : await stat(path).catch(() => null);
    if (stats?.isDirectory() === true) files.push(...(await filesIn(path, stdin)));
    else files.push({ name: path === '-' ? '<standard input>' : path, text: await readText(path, stdin) });
  }
  return distinctFiles(files, ({ name }) => name);
}

const kindPattern = /^(?:Namespace|(?:Cluster)?Lock(?:Policy|Fence))$/i;

/**
 * Whether a file contains policies, fences or Namespaces. A folder may hold unrelated files, so one with syntax errors counts only if it
 * plainly names such a kind.
 */
function isOfInterest(file: SourceFile): boolean {
  if (policyPattern.test(file.text)) return true;
  if (!/\bkind["']?\s*:\s*["']?(?:N|(?:Cluster)?Lock)/i.test(file.text)) return false;
  const read = readManifests(file);
  if ('faults' in read) return plainlyHasNamespace(file);
  return read.manifests.some(({ value }) => kindPattern.test(textAt(value, 'kind')));
}

/** Whether the text seems to declare a Namespace, for a file that cannot be parsed. A template of Helm does not count. */
export function plainlyHasNamespace({ text }: SourceFile): boolean {
  return /^kind: *["']?Nam/im.test(text) && !text.includes('{{');
}

/** Reads the files below a folder that have policies, fences or Namespaces. Policy tests are left to `lockwarden test`. */
async function filesIn(folder: string, stdin: StandardInput): Promise<readonly SourceFile[]> {
  const exclude = (name: string): boolean => name === 'node_modules';
  const files: SourceFile[] = [];
  for await (const path of glob('**/*.{yaml,yml,json}', { cwd: folder, exclude })) {
    if (/\.locktest\.ya?ml$/.test(path)) continue;
    const name = join(folder, path);
    rejectPipes([name]);
    const file = { name, text: await readText(name, stdin) };
    if (isOfInterest(file)) files.push(file);
  }
  if (files.length > 0) return files.sort((a, b) => (a.name < b.name ? -1 : 1));
  throw usageError(`\`${folder}\` holds no policies: name files, or another folder`);
}
