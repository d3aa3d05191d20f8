/** `lockwarden lint`: reports mistakes in policies, with file and line. */
import { usageError } from '../../runtime/errors.ts';
import { requireEmptyExport } from '../../text/input/looks-like.ts';
import { lint as lintFiles } from '../../inspect/policy-files/lint.ts';
import { formatData } from '../../text/print/data.ts';
import { printable, escapeCiCommands } from '../../text/print/text.ts';
import { countWithNoun } from '../../text/print/words.ts';
import type { CommandIo } from '../cli/io.ts';
import { readPolicyFiles } from '../cli/policy-files.ts';
import { manifestsIn } from '../../text/input/manifests.ts';
import { fenceLinters } from '../cli/seams.ts';

interface LintOptions {
  /** Files or folders; `-` is standard input. */
  readonly files: readonly string[];
  readonly output: 'text' | 'json';
  /** lockwarden's own namespace. No policy applies to the locks in it. */
  readonly lockwardenNamespace: string;
}

/**
 * Checks the files and prints the findings. Resolves to 1 if there are errors, else to 0, even with warnings.
 *
 * @throws LockwardenError `UsageInvalid` if a file cannot be read, or if the files have no policy or fence and are no empty export
 */
export async function runLintCommand(options: LintOptions, io: CommandIo): Promise<number> {
  if (options.files.length === 0)
    throw usageError('there is nothing to check: name files or folders, or `-` for standard input');
  const files = await readPolicyFiles(options.files, io.stdin);
  const { policies, findings: inPolicies } = lintFiles(files, options.lockwardenNamespace);
  const [linter] = await fenceLinters.load();
  const { fences = 0, findings: inFences = [] } = linter?.lintFenceManifests(manifestsIn(files)) ?? {};
  const findings = [...inPolicies, ...inFences];
  const errors = findings.filter(({ severity }) => severity === 'error').length;
  const warnings = findings.filter(({ severity }) => severity === 'warning').length;
  if (policies + fences + errors === 0) requireEmptyExport(files);

  if (options.output === 'json') {
    io.stdout.write(
      formatData({ findings, files: files.length, policies, fences, errors, warnings }, 'json'),
    );
  } else {
    const andFences = fences === 0 ? '' : ` and ${countWithNoun(fences, 'fence')}`;
    const checked = `${countWithNoun(policies, 'policy', 'policies')}${andFences} in ${countWithNoun(files.length, 'file')}`;
    io.stdout.write(`${checked}: ${countWithNoun(errors, 'error')}, ${countWithNoun(warnings, 'warning')}\n`);
    for (const { file, line, column, severity, rule, message, suggestion } of findings) {
      const title = `${file}:${line}:${column}: ${severity}: ${message} [${rule}]`;
      for (const line of [title, `  ${suggestion}`])
        io.stdout.write(`${escapeCiCommands(printable(line))}\n`);
    }
  }
  return errors === 0 ? 0 : 1;
}
