/** `lockwarden diagnose`: says why leaders lost their locks. Read-only. */
import { createKubeClient } from '../../../kube-client/client.ts';
import { contextNamespace } from '../../../kube-client/login/kubeconfig.ts';
import { parseNamespace } from '../../../webhook/replica/config.ts';
import { unknownLockName, type PartialLockName } from '../../diagnosis/evidence/lock-names.ts';
import { usageError } from '../../../runtime/errors.ts';
import { kubeconfigOf, type KubeconfigFlags } from '../../../inspect/cluster/reading/connect.ts';
import { buildDiagnosisReport, type DiagnosisReport } from './report.ts';
import { formatData } from '../../../text/print/data.ts';
import { supportsColour } from '../../../text/print/terminal.ts';
import { formatRfc3339Seconds } from '../../../text/print/words.ts';
import { coverageAsJson } from '../../../features/summary/coverage.ts';
import { readClusterClock } from '../../../commands/cli/cluster-clock.ts';
import { localTimeZone } from '../../../commands/cli/local-time-zone.ts';
import { parsePeriod } from '../../../commands/cli/period.ts';
import type { CommandIo } from '../../../commands/cli/io.ts';
import { parseLockArgument } from '../../../commands/cli/lock-name.ts';
import { ProgressLine } from '../../audit-logs/progress.ts';
import { renderDiagnosisReport } from './diagnosis-text.ts';
import { askedPeriodOf } from '../../../commands/cli/review-io.ts';
import { diagnoseNeedsCluster } from './sources.ts';
import { ownNamespaceOf } from '../../../commands/cli/own-namespace.ts';
import { auditSourceOf } from '../../audit-logs/command-source.ts';

export interface DiagnoseOptions extends KubeconfigFlags {
  readonly lock?: string;
  readonly namespace?: string;
  readonly allNamespaces: boolean;
  readonly since?: string;
  readonly log: readonly string[];
  readonly auditLog: readonly string[];
  readonly output: 'text' | 'wide' | 'json' | 'yaml';
  readonly lockwardenNamespace: string;
}

/**
 * Prints the report. Resolves to 0 whether or not there are incidents.
 *
 * @throws LockwardenError if none of the given files can be used
 * @throws KubeError if no kind of lock can be listed
 */
export async function runDiagnoseCommand(options: DiagnoseOptions, io: CommandIo): Promise<number> {
  const asked = scopeOf(options);
  // An invalid `--since` is rejected before the first request.
  parsePeriod(options, { nowMs: io.clock.wallMs(), zone: localTimeZone() });
  const config = diagnoseNeedsCluster(options) ? kubeconfigOf(options) : null;
  const usesContext = config !== null && !options.allNamespaces;
  const namespace = asked.namespace ?? (usesContext ? parseNamespace(contextNamespace(config)) : null);
  if ([...options.log, ...options.auditLog].filter((file) => file === '-').length > 1)
    throw usageError('give `-` once only');
  const ownNamespace = await ownNamespaceOf(options, options.lockwardenNamespace);
  const needsClock = config !== null && options.since !== undefined;
  const clock = needsClock ? await readClusterClock(options, io.clock) : io.clock;
  const { fromMs, nowMs } = askedPeriodOf(options, { ...io, clock });
  const sinceAgoMs = fromMs === null ? null : Math.max(1, nowMs - fromMs);
  const client = config && createKubeClient(config);
  const report = await buildDiagnosisReport({
    scope: { ...asked, namespace: namespace ?? unknownLockName.namespace },
    logs: options.log,
    audit: auditSourceOf(options.auditLog, io),
    cluster: client && { client, namespace },
    ownNamespace,
    sinceAgoMs,
    clock: io.clock,
    progress: new ProgressLine(io.stderr, 'reading the cluster'),
  }).finally(() => client?.close());
  const { output } = options;
  io.stdout.write(
    output === 'text' || output === 'wide'
      ? renderDiagnosisReport(
          report,
          { name: options.lock ?? null, namespace, isWide: output === 'wide' },
          supportsColour(io.stdout, io.env),
        )
      : formatData(dataOf(report), output),
  );
  return 0;
}

function scopeOf({
  lock,
  namespace,
  allNamespaces,
}: DiagnoseOptions): Omit<PartialLockName, 'namespace'> & { readonly namespace: string | null } {
  if (allNamespaces && namespace !== undefined) throw usageError('give -n or -A, not both');
  if (lock === undefined)
    return { ...unknownLockName, namespace: namespace === undefined ? null : parseNamespace(namespace) };
  const named = parseLockArgument(lock, namespace);
  return { ...named, kind: named.kind?.toLowerCase() ?? unknownLockName.kind };
}

/** The report as JSON and YAML have it. docs/reference/logs.md#diagnose describes these keys. */
function dataOf({
  sinceMs,
  incidents,
  culprits,
  findings,
  abandoned,
  work,
  otherFailures,
  waiting,
  writers,
  sources,
  coverage,
  caveats,
}: DiagnosisReport): object {
  return {
    since: sinceMs === null ? null : formatRfc3339Seconds(sinceMs),
    incidents,
    culprits,
    findings,
    abandoned: abandoned.map(({ lock, time, pod, abandoned: reason }) => ({ lock, time, pod, reason })),
    work: work && { concurrent: work.concurrent, writes: work.writes, resources: work.resources },
    otherFailures,
    waiting,
    writers: writers.map(({ fromMs, toMs, ...each }) => ({
      ...each,
      first: new Date(fromMs).toISOString(),
      last: new Date(toMs).toISOString(),
    })),
    sources,
    coverage: coverage && coverageAsJson(coverage),
    limits: caveats,
  };
}
