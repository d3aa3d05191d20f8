/**
 * `lockwarden preflight`: judges a cluster's locks before lockwarden is installed, from a watch or an audit log. It reports which policy to
 * start with and who would be denied. It writes nothing to the cluster.
 */
import { createKubeClient } from '../../api-server/client.ts';
import { loadKubeconfig } from '../../api-server/kubeconfig.ts';
import { namespaceOf } from '../../config.ts';
import { span } from '../../core/span.ts';
import { usageError } from '../../errors.ts';
import { History, type HistoryOptions } from '../../history/history.ts';
import { caveatsOf, caveatsOfAuditLog } from '../../history/caveats.ts';
import { preflightReport, type PreflightReport } from '../../history/preflight-report.ts';
import { nameOf } from '../../input/files.ts';
import { durationMs } from '../../policy/duration.ts';
import { PolicyStore } from '../../policy/store.ts';
import { printData } from '../../print/data.ts';
import { takesColour } from '../../print/terminal.ts';
import { watchLocks } from '../../inspect/cluster/locks.ts';
import { readPolicies } from '../../inspect/cluster/policies.ts';
import { exitFound, processIo, type Io } from '../io.ts';
import { Progress } from '../progress.ts';
import { judgeAndDiagnose, refuseUnjudged } from '../../history/judge-logs.ts';
import { briefOf } from '../../inspect/diagnose/brief.ts';
import { printLeftOut, sourceToJudge } from '../shared/audit-logs.ts';
import { refuseExisting, writePolicies } from './policy-files.ts';
import { preflightTable } from './table.ts';

export interface PreflightOptions {
  readonly kubeconfig?: string;
  readonly context?: string;
  /** All namespaces by default. */
  readonly namespace?: string;
  /** How long to watch: a duration such as `1m`. */
  readonly for: string;
  /** Files, or `-` for standard input. If set, no cluster is contacted. */
  readonly auditLog?: string | readonly string[];
  readonly output: 'table' | 'wide' | 'json' | 'yaml' | 'policies';
  /** lockwarden's own namespace, whose locks are not judged. */
  readonly lockwardenNamespace: string;
}

type Namespaces = Pick<HistoryOptions, 'namespace' | 'ownNamespace'>;

const caveatOfWatch =
  'a watch shows what was stored: not who wrote it, nor what was refused, nor a write that changed nothing. So releases, renewals and deletions by the wrong pod are not found; an audit log (--audit-log) shows them';
const caveatOfPolicies = 'policies of a cluster were not asked for: the built-in defaults were judged by';

/**
 * Prints the report. Resolves to the exit code: 0 if nothing would be denied, 3 if something would be.
 *
 * @throws LockwardenError for an audit log that cannot be used; KubeError if the cluster cannot be watched
 */
export async function preflight(options: PreflightOptions, io: Io = processIo()): Promise<number> {
  const { output, auditLog } = options;
  if (output === 'policies') refuseExisting();
  const namespace = options.namespace === undefined ? null : namespaceOf(options.namespace);
  const scope = { namespace, ownNamespace: namespaceOf(options.lockwardenNamespace) };
  const report = await (auditLog === undefined
    ? fromCluster(options, scope, io)
    : fromLogs([auditLog].flat(), output, scope, io));
  if (output === 'policies') io.stdout.write(await writePolicies(report));
  else if (output === 'json' || output === 'yaml') io.stdout.write(printData(report, output));
  else io.stdout.write(preflightTable(report, output === 'wide', takesColour(io.stdout, io.env)));
  return report.conclusion.denied === 0 ? 0 : exitFound;
}

async function fromCluster(options: PreflightOptions, scope: Namespaces, io: Io): Promise<PreflightReport> {
  const { namespace, ownNamespace } = scope;
  const forMs = watchTimeOf(options.for);
  const client = createKubeClient(loadKubeconfig({ file: options.kubeconfig, context: options.context }));
  const timer = new AbortController();
  const startMs = io.clock.monotonicMs();
  const elapsedMs = (): number => Math.round(io.clock.monotonicMs() - startMs);
  const progress = new Progress(io.stderr, 'looking at locks');
  try {
    const policies = await readPolicies(client, namespace, ownNamespace);
    const history = new History({ ...scope, store: policies.store });
    const until = Promise.race([io.sleep(forMs, timer.signal), io.interrupted()]);
    progress.begin(() => {
      return `${span(elapsedMs())} of ${span(forMs)}, ${history.locks.size} locks, ${history.counts.writes} writes; Ctrl-C ends it early`;
    });
    const { kinds, caveats } = await watchLocks({ ...scope, client, clock: io.clock }, history, until);
    const watchedMs = elapsedMs();
    const { incidents } = await briefOf({ ...scope, client, clock: io.clock }, history.locks, watchedMs);
    const report = preflightReport(
      history,
      { kind: 'watch', server: client.server, namespace, watchedMs, kinds },
      [caveatOfWatch, ...policies.caveats, ...caveats, ...caveatsOf(history)],
    );
    return { ...report, incidents };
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
  io: Io,
): Promise<PreflightReport> {
  const history = new History({ ...scope, store: new PolicyStore(scope.ownNamespace) });
  const { read, incidents } = await judgeAndDiagnose(sourceToJudge(files, io), history);
  // The conclusion itself says so if only other namespaces had writes.
  if (history.counts.writes > 0 || history.counts.elsewhere === 0) refuseUnjudged(files, read, history);
  printLeftOut(read, history, output, io);
  const report = preflightReport(
    history,
    {
      kind: 'audit-log',
      name: files.map(nameOf).join(', '),
      namespace: scope.namespace,
      lines: read.lines,
      ...history.span,
    },
    [caveatOfPolicies, ...caveatsOfAuditLog(read, history)],
  );
  return { ...report, incidents };
}

/** LIMIT: three weeks fit into a timer. For longer periods, use `Audit` and the log. */
const forMsMax = 21 * 24 * 3_600_000;

function watchTimeOf(text: string): number {
  const ms = durationMs(text);
  if (ms !== null && ms > 0 && ms <= forMsMax) return ms;
  const advice = 'give a duration such as 30s, 5m or 24h, of 504h at most';
  throw usageError(`--for does not take \`${text}\`: ${advice}`);
}
