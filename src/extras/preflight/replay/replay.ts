/**
 * `lockwarden replay`: says whose writes in an audit log the given policies would have rejected, and how often. It contacts no cluster and
 * writes nothing.
 */
import { parseNamespace } from '../../../webhook/replica/config.ts';
import { usageError } from '../../../runtime/errors.ts';
import { inputFileName } from '../../../text/input/files.ts';
import { requireEmptyExport } from '../../../text/input/looks-like.ts';
import { loadPoliciesFromFiles } from '../../../inspect/policy-files/lint.ts';
import type { LintRule } from '../../../features/lint/finding.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import { PastWriteChecker } from '../past-writes/past-write-checker.ts';
import { replayReport } from './replay-report.ts';
import { exitCodeForFindings, type CommandIo } from '../../../commands/cli/io.ts';
import { warnOfLintFindings } from '../../../commands/cli/lint-warnings.ts';
import { readPolicyFiles } from '../../../commands/cli/policy-files.ts';
import { checkAuditLogs, requireConclusiveLog } from '../past-writes/check-logs.ts';
import { printAuditCaveats, auditSourceWithWarning } from '../past-writes/warnings.ts';
import { formatAsLogLine, renderReplayReport } from './table.ts';
import type { RejectionOutputFormat } from '../../../commands/output/rejection-table.ts';
import { inlineStep } from '../../../text/print/advice.ts';
import { terminalLook } from '../../../text/print/terminal.ts';
import { parseFailOn } from '../../../commands/cli/fail-on.ts';

export interface ReplayOptions {
  /** Audit logs; `-` is standard input. */
  readonly files: readonly string[];
  /** Files or folders with policies. If empty, only the built-in defaults apply. */
  readonly policies: readonly string[];
  /** The namespace to check; by default all. */
  readonly namespace?: string;
  readonly output: RejectionOutputFormat;
  /** Print the violations as lines of lockwarden's JSON log instead of a report. */
  readonly records: boolean;
  /** The enforcements that give exit code 3, such as `Deny,Warn`, or `any`. */
  readonly failOn?: string;
  readonly lockwardenNamespace: string;
}

/**
 * Checks the logged writes and prints the report. Resolves to 3 if `--fail-on` finds something, else to 0.
 *
 * @throws LockwardenError for logs and policies that cannot be used, and if `--fail-on` had no write to check
 */
export async function runReplayCommand(options: ReplayOptions, io: CommandIo): Promise<number> {
  const failOn = parseFailOn(options.failOn);
  const namespace = options.namespace === undefined ? null : parseNamespace(options.namespace);
  const ownNamespace = parseNamespace(options.lockwardenNamespace);
  if (options.files.includes('-') && options.policies.includes('-'))
    throw usageError('standard input cannot be both the log and the policies: give one of them as a file');
  const store = await loadPolicies(options.policies, ownNamespace, io);
  const checker = new PastWriteChecker({ store, ownNamespace, namespace, onlyViolations: true });
  const { read, incidents } = await checkAuditLogs(auditSourceWithWarning(options.files, io), checker);
  if (failOn.length > 0) requireConclusiveLog(options.files, read, checker);
  const report = { ...replayReport(checker, options.files.map(inputFileName), read), incidents };
  const { stdout, env } = io;
  if (options.records) stdout.write(report.records.map(formatAsLogLine).join(''));
  else stdout.write(renderReplayReport(report, options.output, terminalLook(stdout, env)));
  const format = options.records ? 'records' : options.output;
  // A table has the caveats itself, so they are not repeated if a terminal has just shown it.
  if (stdout.isTTY !== true || !['table', 'wide'].includes(format))
    printAuditCaveats(read, checker, format, io);
  return failOn.some((enforcement) => checker.records.writes[enforcement] > 0) ? exitCodeForFindings : 0;
}

async function loadPolicies(
  names: readonly string[],
  ownNamespace: string,
  { stdin, stderr }: CommandIo,
): Promise<PolicyStore> {
  const files = await readPolicyFiles(names, stdin);
  const { store, errors } = loadPoliciesFromFiles(files, ownNamespace);
  const faults = errors.filter(({ rule }) => impossibleInCluster.includes(rule));
  if (faults.length > 0) {
    const all = faults.map(({ file, line, column, message }) => `${file}:${line}:${column}: ${message}`);
    const advice = `fix what ${inlineStep`lockwarden lint`} finds, or leave the file out`;
    throw usageError(`the policies cannot be used: ${all.join('; ')}: ${advice}`);
  }
  // Policy files with only Namespaces are accepted, because that is what a cluster without policies exports.
  if (files.length > 0 && [...store.namespaces, ...store.policies].length === 0) requireEmptyExport(files);
  await warnOfLintFindings(files, ownNamespace, stderr);
  return store;
}

/**
 * The lint errors of policies that no cluster could store as they are written. Policies with other errors can exist in a cluster, so they
 * are replayed with a warning.
 */
const impossibleInCluster: readonly LintRule[] = [
  'InvalidYaml',
  'InvalidObject',
  'UnknownField',
  'InvalidValue',
  'DuplicateEntry',
  'DuplicatePolicy',
];
