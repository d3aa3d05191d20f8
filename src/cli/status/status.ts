/** `lockwarden status`: whether a cluster is protected, and what is wrong. It writes nothing. */
import { createKubeClient } from '../../api-server/client.ts';
import { loadKubeconfig } from '../../api-server/kubeconfig.ts';
import { namespaceOf } from '../../config.ts';
import { printData, type DataFormat } from '../../print/data.ts';
import { takesColour } from '../../print/terminal.ts';
import { showProgress } from '../../print/progress.ts';
import { readInstallation, switchStandsIn } from '../cluster/installation.ts';
import { limitIfDenied, type ClusterScope } from '../cluster/read.ts';
import { processIo, type Io } from '../io.ts';
import { ClusterView } from '../locks/cluster-view.ts';
import { timeoutOf, waitUntil } from '../wait.ts';
import { clusterStatus, whyUnprotected, type ClusterStatus } from './report.ts';
import { statusTable } from './table.ts';

export interface StatusOptions {
  readonly kubeconfig?: string;
  readonly context?: string;
  /** lockwarden's own namespace. */
  readonly namespace: string;
  readonly output: 'table' | DataFormat;
  /** Wait until the cluster is protected. */
  readonly wait: boolean;
  readonly timeout: string;
}

/** Prints the status. Resolves to the exit code: 0 if the cluster is protected, 1 if it is not. */
export async function status(options: StatusOptions, io: Io = processIo()): Promise<number> {
  const { output } = options;
  const timeoutMs = timeoutOf(options.timeout);
  const namespace = namespaceOf(options.namespace);
  const client = createKubeClient(loadKubeconfig({ file: options.kubeconfig, context: options.context }));
  try {
    if (options.wait) {
      const shown = showProgress(io.stderr);
      const check = async (): Promise<string | null> =>
        whyUnprotected(await readInstallation(client, namespace));
      await waitUntil(check, { ...io, shown, timeoutMs }).finally(shown.done);
    }
    const report = await readStatus({ client, clock: io.clock, namespace: null, ownNamespace: namespace });
    const colour = takesColour(io.stdout, io.env);
    io.stdout.write(output === 'table' ? statusTable(report, colour) : printData(report, output));
    return report.protected ? 0 : 1;
  } finally {
    client.close();
  }
}

async function readStatus(scope: ClusterScope): Promise<ClusterStatus> {
  const { client, ownNamespace } = scope;
  const view = new ClusterView(scope);
  const [standsIn, lockLimits] = await Promise.all([
    switchStandsIn(client, ownNamespace),
    limitIfDenied('locks are left out', view.load()),
  ]);
  if (lockLimits.length > 0) await view.reloadContext();
  // Read last, because a proof is out of date after ten seconds.
  const installation = await readInstallation(client, ownNamespace);
  return { ...clusterStatus(installation, standsIn, view), limits: [...view.limits, ...lockLimits] };
}
