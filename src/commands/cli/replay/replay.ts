/**
 * `lockwarden replay`: checks the writes in an audit log against given policies, and reports whose writes would have
 * been rejected and how often. It contacts no cluster and writes nothing.
 */
import { parseNamespace } from '../../../replica/config.ts';
import { enforcementActions } from '../../../core/reasons.ts';
import { usageError } from '../../../runtime/errors.ts';
import { displayNameOfInputFile } from '../../../text/input/files.ts';
import { throwUnlessEmptyPolicyList } from '../../../text/input/looks-like.ts';
import { loadPoliciesFromFiles } from '../../../policy/lint/lint.ts';
import type { LintRule } from '../../../policy/lint/finding.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import { PastWriteChecker } from '../../history/history.ts';
import { replayReport } from '../../history/replay-report.ts';
import { parseFlagChoiceList } from '../choice.ts';
import { exitCodeForFindings, processIo, type CommandIo } from '../io.ts';
import { readPolicyFilesAndFolders } from '../shared/policy-files.ts';
import { checkAndDiagnoseAuditLogs, throwIfAuditLogIsInconclusive } from '../../history/judge-logs.ts';
import { printSkippedWrites, auditLogSourceWithLevelWarning } from '../shared/audit-logs.ts';
import { formatViolationAsLogLine, renderReplayReport } from './table.ts';
import type { RejectionOutputFormat } from '../shared/rejection-table.ts';
import { supportsColour, terminalWidthOrDefault } from '../../../text/print/terminal.ts';

export interface ReplayOptions {
  /** Audit logs; `-` is standard input. */
  readonly files: readonly string[];
  /** Files and folders with policies; empty: the built-in defaults alone. */
  readonly policies: readonly string[];
  /** All namespaces by default. */
  readonly namespace?: string;
  readonly output: RejectionOutputFormat;
  /** Prints the records as log lines instead of a report. */
  readonly records: boolean;
  /** Enforcements, separated by commas, or `any`. */
  readonly failOn?: string;
  /** lockwarden's own namespace, whose locks are not checked. */
  readonly lockwardenNamespace: string;
}

/**
 * Prints the report. Resolves to the exit code: 3 if `--fail-on` found something, 0 otherwise.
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
    auditLogSourceWithLevelWarning(options.files, io),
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
  // A table already names the skipped writes. On a terminal, the note on standard error would repeat that right below it.
  if (stdout.isTTY !== true || !['table', 'wide'].includes(format))
    printSkippedWrites(read, history, format, io);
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
  // Files with only Namespaces are accepted, because that is what a cluster without policies exports.
  if (files.length > 0 && [...store.namespaces, ...store.policies].length === 0)
    throwUnlessEmptyPolicyList(files);
  return store;
}

/** Errors for which a cluster rejects a policy. Policies with other errors can exist in a cluster, so they are used as they are. */
const rejectedByCluster: readonly LintRule[] = [
  'InvalidYaml',
  'InvalidObject',
  'UnknownField',
  'InvalidValue',
  'DuplicateEntry',
];
