/** `lockwarden status`: reports whether a cluster's locks are protected, and what is wrong. It stores nothing. */
import { contextNamespace } from '../../kube-client/login/kubeconfig.ts';
import { formatAsJsonOrYaml, type DataFormat } from '../../text/print/data.ts';
import { showProgress } from '../../text/print/progress.ts';
import { supportsColour, terminalWidthOrDefault } from '../../text/print/terminal.ts';
import { shouldStatusCommandFail } from '../../inspect/cluster/assessment.ts';
import { kubeconfigOf, withKubeClient, type KubeconfigFlags } from '../../inspect/cluster/connect.ts';
import { readWhatStatusWaitsFor, readStatusReport } from './read-status.ts';
import { processIo, type CommandIo } from '../cli/io.ts';
import { parseTimeoutFlagMs, waitUntil } from '../cli/wait.ts';
import { statusTable } from './table.ts';
import { detectTeamNamespaceScope, printTeamNamespaceStatus } from './team.ts';
import { ownNamespaceOf } from '../cli/own-namespace.ts';

export interface StatusOptions extends KubeconfigFlags {
  /** lockwarden's own namespace, or a team's, whose locks are then shown instead. */
  readonly namespace: string;
  readonly allNamespaces?: boolean;
  readonly output: 'table' | DataFormat;
  /** Wait until an API server calls the webhook and, with `enforcing`, until thefts are rejected. */
  readonly wait: boolean;
  /** Fail unless thefts are rejected. */
  readonly enforcing?: boolean;
  readonly timeout: string;
}

/** Resolves to 0 if lockwarden works as configured, else to 1. */
export async function runStatusCommand(options: StatusOptions, io: CommandIo = processIo()): Promise<number> {
  const { output, enforcing = false, allNamespaces = false } = options;
  const timeoutMs = parseTimeoutFlagMs(options.timeout);
  // Beside `-A`, an `-n` may be a team's, from a shell alias.
  const flags = allNamespaces ? { ...options, findsOwnNamespace: true } : options;
  const ownNamespace = await ownNamespaceOf(flags, options.namespace);
  const config = kubeconfigOf(options);
  return withKubeClient(config, async (client) => {
    const scope = { client, clock: io.clock, namespace: null, ownNamespace };
    if (options.wait) {
      const shown = showProgress(io.stderr);
      await waitUntil(() => readWhatStatusWaitsFor(scope, enforcing), { ...io, shown, timeoutMs }).finally(
        shown.done,
      );
    }
    const report = await readStatusReport(scope, contextNamespace(config));
    // Scripts check the installation itself, so for them `-n` never names a team's namespace.
    const isForScript = output !== 'table' || options.wait || enforcing;
    const team = isForScript || allNamespaces ? null : await detectTeamNamespaceScope(report, scope, io);
    if (team !== null) return printTeamNamespaceStatus(team, io);
    const { summary, ...data } = report;
    const colour = supportsColour(io.stdout, io.env);
    io.stdout.write(
      output === 'table'
        ? statusTable(report, colour, terminalWidthOrDefault(io.stdout))
        : formatAsJsonOrYaml(data, output),
    );
    return shouldStatusCommandFail(summary.causes, enforcing) ? 1 : 0;
  });
}
