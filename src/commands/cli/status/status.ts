/** `lockwarden status`: whether a cluster is protected, and what is wrong. It stores nothing. */
import { namespaceOf } from '../../../replica/config.ts';
import { letsTheftsPass } from '../../inspect/cluster/api-servers.ts';
import { kubeconfigOf, withClient, type ClusterFlags } from '../../inspect/cluster/connect.ts';
import { limitsProtection } from '../../../enforcement/judge/failures.ts';
import { printData, type DataFormat } from '../../../text/print/data.ts';
import { takesColour, widthOf } from '../../../text/print/terminal.ts';
import { showProgress } from '../../../text/print/progress.ts';
import { processIo, type Io } from '../io.ts';
import { timeoutOf, waitUntil } from '../wait.ts';
import { awaitedStatus, readStatus } from '../../inspect/status/read-status.ts';
import { statusTable } from './table.ts';

export interface StatusOptions extends ClusterFlags {
  /** lockwarden's own namespace. */
  readonly namespace: string;
  readonly output: 'table' | DataFormat;
  /** Wait until an API server asks lockwarden, and with `enforcing` until thefts are refused. */
  readonly wait: boolean;
  /** Fail unless thefts are refused. */
  readonly enforcing?: boolean;
  readonly timeout: string;
}

/** Prints the status. Resolves to the exit code: 0 if lockwarden works as it is configured, else 1. */
export async function status(options: StatusOptions, io: Io = processIo()): Promise<number> {
  const { output, enforcing = false } = options;
  const timeoutMs = timeoutOf(options.timeout);
  const ownNamespace = namespaceOf(options.namespace);
  return withClient(kubeconfigOf(options), async (client) => {
    const scope = { client, clock: io.clock, namespace: null, ownNamespace };
    if (options.wait) {
      const shown = showProgress(io.stderr);
      await waitUntil(() => awaitedStatus(scope, enforcing), { ...io, shown, timeoutMs }).finally(shown.done);
    }
    const report = await readStatus(scope);
    const colour = takesColour(io.stdout, io.env);
    io.stdout.write(
      output === 'table' ? statusTable(report, colour, widthOf(io.stdout)) : printData(report, output),
    );
    const isCalled = report.called && !letsTheftsPass(report.apiServers?.gap ?? null);
    const works =
      isCalled &&
      report.suspension === null &&
      report.lockedOut.length === 0 &&
      !report.failures.some(limitsProtection);
    return works && (report.protection.isEnforced || !enforcing) ? 0 : 1;
  });
}
