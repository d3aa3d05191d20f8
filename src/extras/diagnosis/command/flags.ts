import { existsSync, statSync } from 'node:fs';
import { Option } from 'commander';
import { usageError } from '../../../runtime/errors.ts';
import { collectRepeatedFlag, type CliCommand } from '../../../commands/cli/command.ts';
import type { DiagnoseOptions } from './diagnose.ts';
import { diagnoseNeedsCluster } from './sources.ts';

const howToGiveFiles = 'give files after --log or --audit-log, and one lock as lease/NAME';
const logFileName = /\.(?:log|gz|txt|jsonl?|csv|zst)$/;

export function addDiagnoseCommand(program: CliCommand): void {
  const files = (flags: string, description: string): Option =>
    new Option(flags, `${description}; several files may follow`)
      .default([], 'none')
      .argParser(collectRepeatedFlag);
  program
    .command('diagnose')
    .description('Say why leaders lost their locks, and what to change.')
    .argument('[lock]', 'only this lock: lease/NAME, KIND/NAMESPACE/NAME, or a name')
    .argumentHint(howToGiveFiles)
    .clusterFlags()
    .option(
      '-n, --namespace <name>',
      'one namespace; by default the context’s, or all if only files are read',
    )
    .option('-A, --all-namespaces', 'all namespaces', false)
    .option(
      '--since <time>',
      'only incidents newer than this: 12h, 7d, 22:00, 2026-03-01; by default 24h for a cluster, and no limit for files',
    )
    .addOption(files('--log <file...>', 'a log of lockwarden or of a candidate (`-`: standard input)'))
    .addOption(files('--audit-log <file...>', 'an audit log of an API server'))
    .outputFlag('text', 'wide', 'json', 'yaml')
    .lockwardenNamespaceFlag('', (given) => diagnoseNeedsCluster(given))
    .addHelpText('after', examples)
    .runs(async () => {
      const { runDiagnoseCommand: diagnose } = await import('./diagnose.ts');
      return (options: DiagnoseOptions, io) => diagnose(separateLockArgument(options), io);
    });
}

/**
 * Takes the lock's name out of the lists of files. In `--log a.log lease/orders`, commander mistakes the lock for a second file. Such a
 * word becomes the lock argument if no file has that name.
 *
 * @throws LockwardenError if the lock argument is a file instead
 */
export function separateLockArgument(options: DiagnoseOptions): DiagnoseOptions {
  const { lock: given, log, auditLog } = options;
  if (given !== undefined && ![...log, ...auditLog].includes(given) && mayBeLog(given))
    throw usageError(`\`${given}\` is a file, not a lock: ${howToGiveFiles}`);
  if (given !== undefined) return options;
  // The first word after a flag is always a file.
  const isLock = (word: string, index: number): boolean =>
    index > 0 && /^[a-zA-Z0-9]/.test(word) && !logFileName.test(word) && !existsSync(word);
  const [lock] = [...log.filter(isLock), ...auditLog.filter(isLock)];
  if (lock === undefined) return options;
  const files = (words: readonly string[]): readonly string[] => words.filter((each) => each !== lock);
  return { ...options, lock, log: files(log), auditLog: files(auditLog) };
}

/**
 * Whether the word is `-`, or names a file that may be a log. Folders and programs do not count, because they often have the name of their
 * lock.
 */
function mayBeLog(word: string): boolean {
  if (!existsSync(word)) return word === '-';
  const stats = statSync(word);
  return !stats.isDirectory() && (logFileName.test(word) || (stats.mode & 0o100) === 0);
}

const examples = `
Examples:
  lockwarden diagnose -A --since 7d -o json
  lockwarden diagnose lease/orders --log orders-*.log
  lockwarden diagnose --audit-log audit.log
  Find out why the operator restarted last night:
    lockwarden diagnose -n team

It only reads, and also works where lockwarden is not installed. If you give it files, it reads a cluster too only if --kubeconfig or
--context names one.

Exit codes:
  0  the evidence was read, whether or not it shows incidents
  1  the evidence could not be read
  2  wrong usage`;
