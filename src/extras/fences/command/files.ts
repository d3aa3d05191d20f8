/** Reads and validates LockFence manifests. */
import { usageError } from '../../../runtime/errors.ts';
import { lockFenceKind, type LockFence } from '../api.ts';
import { lintDuplicateFences } from '../lint.ts';
import { fencesAmong, readFences } from '../parse.ts';
import { manifestsIn, readManifests, type SourceFile } from '../../../text/input/manifests.ts';
import { textAt } from '../../../general/json.ts';
import { apiGroup, clusterPolicyDefinition, lockPolicyDefinition } from '../../../policy/api.ts';
import { printable } from '../../../text/print/text.ts';
import { defaultOwnNamespace } from '../../../commands/cli/command.ts';
import type { CommandIo } from '../../../commands/cli/io.ts';
import { warnOfLintFindings } from '../../../commands/cli/lint-warnings.ts';
import { readPolicyFiles } from '../../../commands/cli/policy-files.ts';

/**
 * Reads the LockFences in files and folders, and warns of what `lint` finds. Skips objects of other kinds.
 *
 * @throws LockwardenError `UsageInvalid` with the file and line of the first error, or if there is no fence
 */
export async function readFencesFromFiles(
  names: readonly string[],
  { stdin, stderr, env }: CommandIo,
): Promise<readonly LockFence[]> {
  const files = await readPolicyFiles(names, stdin);
  const fences = files.flatMap(fencesIn);
  if (fences.length === 0) throw usageError('there is no LockFence in these files');
  rejectDuplicates(files);
  const named = env['LOCKWARDEN_NAMESPACE'] ?? '';
  await warnOfLintFindings(files, named === '' ? defaultOwnNamespace : named, stderr);
  return fences;
}

function rejectDuplicates(files: readonly SourceFile[]): void {
  const [first] = lintDuplicateFences(fencesAmong(manifestsIn(files)));
  if (first === undefined) return;
  throw usageError(`${first.file}:${first.line}: ${first.message}: ${first.suggestion}`);
}

function fencesIn(file: SourceFile): readonly LockFence[] {
  const read = readFences(file);
  if ('faults' in read) {
    const { line = 1, message = '' } = read.faults[0] ?? {};
    throw usageError(`${file.name}:${line}: ${message}`);
  }
  rejectUnknownKinds(file);
  return read.fences.map(({ manifest, parsed }) => {
    if ('fence' in parsed) return parsed.fence;
    const { path = [], message = '' } = parsed.faults[0] ?? {};
    throw usageError(`${file.name}:${manifest.placeOf(path).line}: \`${path.join('.')}\`: ${message}`);
  });
}

const ownKinds = [lockFenceKind.kind, lockPolicyDefinition.kind, clusterPolicyDefinition.kind, 'LockTest'];

/** Throws for an object of an unknown lockwarden kind. Skipping a misspelled LockFence would let a former leader's writes pass. */
function rejectUnknownKinds(file: SourceFile): void {
  const read = readManifests(file);
  for (const { value, placeOf } of 'manifests' in read ? read.manifests : []) {
    const kind = textAt(value, 'kind');
    const isOurs =
      textAt(value, 'apiVersion').startsWith(`${apiGroup}/`) || kind.toLowerCase() === 'lockfence';
    if (isOurs && !ownKinds.includes(kind))
      throw usageError(
        `${file.name}:${placeOf(['kind']).line}: \`${printable(kind)}\` is no kind of ${apiGroup}; a fence is a \`LockFence\``,
      );
  }
}
