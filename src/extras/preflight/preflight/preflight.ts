/**
 * `lockwarden preflight`: says from a watch or an audit log whose writes lockwarden would reject, and which policy to start with. It writes
 * nothing to the cluster.
 */
import { createKubeClient } from '../../../kube-client/client.ts';
import { formatTimeSpan } from '../../../core/time/span.ts';
import { parseDurationFlagMs } from '../../../policy/duration.ts';
import { parseNamespace } from '../../../webhook/replica/config.ts';
import { usageError } from '../../../runtime/errors.ts';
import { formatData, type DataFormat } from '../../../text/print/data.ts';
import { terminalLook } from '../../../text/print/terminal.ts';
import type { PastWriteCheckerOptions } from '../past-writes/past-write-checker.ts';
import { kubeconfigOf, type KubeconfigFlags } from '../../../inspect/cluster/reading/connect.ts';
import { unreadDataLines } from '../../../inspect/cluster/snapshot/limits.ts';
import { preflightFromLogs } from './read-logs.ts';
import { preflightFromWatch } from './watch-cluster.ts';
import { exitCodeForFindings, type CommandIo } from '../../../commands/cli/io.ts';
import { ProgressLine } from '../../audit-logs/progress.ts';
import { printAuditCaveats, auditSourceWithWarning } from '../past-writes/warnings.ts';
import { requireNewFolder, writePolicyFiles } from './policy-files.ts';
import { renderPreflightReport, type Report } from './table.ts';
import { ownNamespaceOf } from '../../../commands/cli/own-namespace.ts';

export interface PreflightOptions extends KubeconfigFlags {
  /** The namespace to check; by default all. */
  readonly namespace?: string;
  readonly allNamespaces?: boolean;
  /** How long to watch, such as `1m`. */
  readonly for: string;
  /** Audit logs to read instead of a cluster; `-` is standard input. */
  readonly auditLog?: readonly string[];
  readonly output: 'table' | 'wide' | 'json' | 'yaml' | 'policies';
  /** Where lockwarden is or will be installed. The locks there are excluded. */
  readonly lockwardenNamespace: string;
}

type Namespaces = Pick<PastWriteCheckerOptions, 'namespace' | 'ownNamespace'>;

/**
 * Checks the writes and prints the report. Resolves to 3 if one would be rejected, to 1 if no lock was checked, and else to 0.
 *
 * @throws LockwardenError for an audit log that cannot be used; KubeError if the cluster cannot be watched
 */
export async function runPreflightCommand(options: PreflightOptions, io: CommandIo): Promise<number> {
  const { output, auditLog } = options;
  if (output === 'policies') requireNewFolder();
  const namespace =
    options.allNamespaces === true || options.namespace === undefined
      ? null
      : parseNamespace(options.namespace);
  const forMs = watchTimeOf(options.for);
  const scope = { namespace, ownNamespace: await ownNamespaceOf(options, options.lockwardenNamespace) };
  const report = await (auditLog === undefined
    ? fromCluster(options, forMs, scope, io)
    : fromLogs(auditLog, output, scope, io));
  if (output === 'policies') {
    io.stdout.write(await writePolicyFiles(report));
    for (const line of report.withoutPolicy) io.stderr.write(`lockwarden: ${line}\n`);
  } else if (isData(output)) io.stdout.write(formatData(report, output));
  else {
    const layout = { ...terminalLook(io.stdout, io.env), wide: output === 'wide' };
    io.stdout.write(renderPreflightReport(report, layout));
  }
  if (report.conclusion.denied > 0) return exitCodeForFindings;
  return report.locks.some(({ guarded }) => guarded) ? 0 : 1;
}

function isData(output: PreflightOptions['output']): output is DataFormat {
  return output === 'json' || output === 'yaml';
}

async function fromCluster(
  options: PreflightOptions,
  forMs: number,
  scope: Namespaces,
  io: CommandIo,
): Promise<Report> {
  const client = createKubeClient(kubeconfigOf(options));
  const timer = new AbortController();
  const startMs = io.clock.monotonicMs();
  const elapsedMs = (): number => Math.round(io.clock.monotonicMs() - startMs);
  const progress = new ProgressLine(io.stderr, 'looking at locks');
  try {
    const { report, limits } = await preflightFromWatch(
      { ...scope, client, clock: io.clock },
      ({ locks, counts }) => {
        progress.begin(() => {
          return `${formatTimeSpan(elapsedMs())} of ${formatTimeSpan(forMs)}, ${locks.size} locks, ${counts.writes} writes; Ctrl-C ends it early`;
        });
        return Promise.race([io.sleep(forMs, timer.signal), io.interrupted()]);
      },
    );
    return isData(options.output) ? report : { ...report, limits: unreadDataLines(limits) };
  } finally {
    timer.abort();
    progress.end();
    client.close();
  }
}

async function fromLogs(
  files: readonly string[],
  output: string,
  scope: Namespaces,
  io: CommandIo,
): Promise<Report> {
  const { report, read, history } = await preflightFromLogs(auditSourceWithWarning(files, io), scope);
  printAuditCaveats(read, history, output, io);
  return report;
}

/** LIMIT: `--for` must fit into a Node.js timer. To observe longer, install lockwarden with `enforcement: Audit` and read its log. */
const forMsMax = 21 * 24 * 3_600_000;

function watchTimeOf(text: string): number {
  const ms = parseDurationFlagMs(text);
  if (ms !== null && ms > 0 && ms <= forMsMax) return ms;
  const advice = 'give a duration such as 30s, 5m or 24h, of 504h at most';
  throw usageError(`--for does not take \`${text}\`: ${advice}`);
}
