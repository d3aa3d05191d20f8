/** Runs the checks of `lockwarden lint` for the other commands that read policies or fences from files. */
import type { LintFinding } from '../../features/lint/finding.ts';
import { lintPolicyManifests, type LintNamespaces } from '../../inspect/policy-files/lint.ts';
import { manifestsIn, type Manifest, type SourceFile } from '../../text/input/manifests.ts';
import type { TextOutputStream } from '../../text/print/terminal.ts';
import { escapeCiCommands, printable } from '../../text/print/text.ts';
import { fenceLinters, type FenceLinter } from './seams.ts';

/** What `lint` finds in the policies and fences among these objects. */
export function lintManifests(
  manifests: readonly Manifest[],
  namespaces: LintNamespaces,
  linters: readonly FenceLinter[],
): readonly LintFinding[] {
  const inFences = linters.flatMap((each) => each.lintFenceManifests(manifests).findings);
  return [...lintPolicyManifests(manifests, namespaces), ...inFences];
}

/** Prints what `lint` finds in the files. It writes to standard error, because a program may read the command's output. */
export async function warnOfLintFindings(
  files: readonly SourceFile[],
  ownNamespace: string,
  stderr: TextOutputStream,
): Promise<void> {
  const linters = await fenceLinters.load();
  for (const finding of lintManifests(manifestsIn(files), { ownNamespace }, linters)) {
    const { file, line, column } = finding;
    const warning = `lockwarden: ${file}:${line}:${column}: ${describeLintFinding(finding)}`;
    stderr.write(`${escapeCiCommands(printable(warning))}\n`);
  }
}

export function describeLintFinding({ message, suggestion, rule }: LintFinding): string {
  return `${message} (${suggestion}) [${rule}]`;
}
