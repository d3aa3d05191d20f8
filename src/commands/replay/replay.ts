/**
 * `lockwarden replay`: checks the writes in an audit log against given policies, and reports whose writes would have
 * been rejected and how often. It contacts no cluster and writes nothing.
 */
import { parseNamespace } from '../../webhook/replica/config.ts';
import { enforcementActions } from '../../core/reasons.ts';
import { usageError } from '../../runtime/errors.ts';
import { displayNameOfInputFile } from '../../text/input/files.ts';
import { throwUnlessExportOfNoPolicies } from '../../text/input/looks-like.ts';
import { loadPoliciesFromFiles } from '../../features/lint/lint.ts';
import type { LintRule } from '../../features/lint/finding.ts';
import type { PolicyStore } from '../../policy/store.ts';
import { PastWriteChecker } from '../../inspect/past-writes/past-write-checker.ts';
import { replayReport } from './replay-report.ts';
import { parseFlagChoiceList } from '../cli/choice.ts';
import { exitCodeForFindings, processIo, type CommandIo } from '../cli/io.ts';
import { readPolicyFilesAndFolders } from '../cli/policy-files.ts';
import {
  checkAndDiagnoseAuditLogs,
  throwIfAuditLogIsInconclusive,
} from '../../inspect/past-writes/check-logs.ts';
import { printUncheckedWritesAndCaveats, auditLogSourceWarningIfMetadataOnly } from '../output/audit-logs.ts';
import { formatViolationAsLogLine, renderReplayReport } from './table.ts';
import type { RejectionOutputFormat } from '../output/rejection-table.ts';
import { supportsColour, terminalWidthOrDefault } from '../../text/print/terminal.ts';

export interface ReplayOptions {
  /** The API server audit logs to replay; `-` is standard input. */
  readonly files: readonly string[];
  /** The files and folders with the policies to try. If the list is empty, only the built-in defaults apply. */
  readonly policies: readonly string[];
  /** The only namespace whose locks are checked. By default, all namespaces are checked. */
  readonly namespace?: string;
  readonly output: RejectionOutputFormat;
  /** `--records`: whether to print the rule violations as lines of lockwarden's JSON log instead of a report. */
  readonly records: boolean;
  /** `--fail-on`: the enforcement levels at which a violation causes exit code 3, such as `Deny,Warn`, or `any`. */
  readonly failOn?: string;
  /** The namespace in which lockwarden is installed. Its locks are excluded. */
  readonly lockwardenNamespace: string;
}

/**
 * Replays the audit logs against the policies, and prints the report. Resolves to the exit code: 3 if `--fail-on` found a violation, else
 * 0.
 *
 * @throws LockwardenError for logs and policies that cannot be used, and if `--fail-on` had no write to check
 */
export async function runReplayCommand(options: ReplayOptions, io: CommandIo = processIo()): Promise<number> {
  const failOn = parseFlagChoiceList(
    '--fail-on',
    options.failOn,
    [...enforcementActions, 'any'],
    enforcementActions,
  );
  const namespace = options.namespace === undefined ? null : parseNamespace(options.namespace);
  const ownNamespace = parseNamespace(options.lockwardenNamespace);
  if (options.files.includes('-') && options.policies.includes('-'))
    throw usageError('standard input cannot be both the log and the policies: give one of them as a file');
  const store = await loadPolicies(options.policies, ownNamespace, io);
  const history = new PastWriteChecker({ store, ownNamespace, namespace, onlyViolations: true });
  const { read, incidents } = await checkAndDiagnoseAuditLogs(
    auditLogSourceWarningIfMetadataOnly(options.files, io),
    history,
  );
  if (failOn.length > 0) throwIfAuditLogIsInconclusive(options.files, read, history);
  const report = { ...replayReport(history, options.files.map(displayNameOfInputFile), read), incidents };
  const { stdout, env } = io;
  if (options.records) stdout.write(report.records.map(formatViolationAsLogLine).join(''));
  else
    stdout.write(
      renderReplayReport(report, options.output, {
        colour: supportsColour(stdout, env),
        width: terminalWidthOrDefault(stdout),
      }),
    );
  const format = options.records ? 'records' : options.output;
  // The note about unchecked writes goes to standard error, unless a terminal has just shown the report, which says the same.
  if (stdout.isTTY !== true || !['table', 'wide'].includes(format))
    printUncheckedWritesAndCaveats(read, history, format, io);
  return failOn.some((enforcement) => history.records.writes[enforcement] > 0) ? exitCodeForFindings : 0;
}

async function loadPolicies(
  names: readonly string[],
  ownNamespace: string,
  { stdin }: CommandIo,
): Promise<PolicyStore> {
  const files = await readPolicyFilesAndFolders(names, stdin);
  const { store, errors } = loadPoliciesFromFiles(files, ownNamespace);
  const faults = errors.filter(({ rule }) => rejectedByCluster.includes(rule));
  if (faults.length > 0) {
    const all = faults.map(({ file, line, column, message }) => `${file}:${line}:${column}: ${message}`);
    const advice = 'fix what `lockwarden lint` finds, or leave the file out';
    throw usageError(`the policies cannot be used: ${all.join('; ')}: ${advice}`);
  }
  // Policy files with only Namespaces are accepted, because that is what a cluster without policies exports.
  if (files.length > 0 && [...store.namespaces, ...store.policies].length === 0)
    throwUnlessExportOfNoPolicies(files);
  return store;
}

/**
 * The lint errors for which the API server would reject a policy, and which therefore stop `replay`. Policies with other lint errors can
 * exist in a cluster, so they are replayed as they are.
 */
const rejectedByCluster: readonly LintRule[] = [
  'InvalidYaml',
  'InvalidObject',
  'UnknownField',
  'InvalidValue',
  'DuplicateEntry',
];
