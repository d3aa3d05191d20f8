/** Runs the checks of `lockwarden lint` for the other commands that read policies or fences from files. */
import { lintFenceManifests } from '../../features/fences/lint.ts';
import type { LintFinding } from '../../features/lint/finding.ts';
import { lintPolicyManifests, type LintNamespaces } from '../../inspect/policy-files/lint.ts';
import { manifestsIn, type Manifest, type SourceFile } from '../../text/input/manifests.ts';
import type { TextOutputStream } from '../../text/print/terminal.ts';
import { escapeCiCommands, printable } from '../../text/print/text.ts';

/** What `lint` finds in the policies and fences among these objects. */
export function lintManifests(
  manifests: readonly Manifest[],
  namespaces: LintNamespaces,
): readonly LintFinding[] {
  return [...lintPolicyManifests(manifests, namespaces), ...lintFenceManifests(manifests).findings];
}

/** Prints what `lint` finds in the files. It writes to standard error, because a program may read the command's output. */
export function warnOfLintFindings(
  files: readonly SourceFile[],
  ownNamespace: string,
  stderr: TextOutputStream,
): void {
  for (const finding of lintManifests(manifestsIn(files), { ownNamespace })) {
    const { file, line, column } = finding;
    const warning = `lockwarden: ${file}:${line}:${column}: ${describeLintFinding(finding)}`;
    stderr.write(`${escapeCiCommands(printable(warning))}\n`);
  }
}

export function describeLintFinding({ message, suggestion, rule }: LintFinding): string {
  return `${message} (${suggestion}) [${rule}]`;
}
