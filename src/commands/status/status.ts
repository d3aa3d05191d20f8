/** `lockwarden status`: reports whether a cluster's locks are protected, and what is wrong. It stores nothing. */
import { contextNamespace } from '../../kube-client/login/kubeconfig.ts';
import { formatData, type DataFormat } from '../../text/print/data.ts';
import { printable } from '../../text/print/text.ts';
import { terminalLook } from '../../text/print/terminal.ts';
import { shouldStatusFail } from '../../inspect/cluster/checks/assessment.ts';
import { kubeconfigOf, withKubeClient } from '../../inspect/cluster/reading/connect.ts';
import type { ReadScope } from '../../inspect/cluster/reading/read.ts';
import { readStatus, readStatusWait, type StatusReading } from './read-status.ts';
import type { CommandIo } from '../cli/io.ts';
import { parseTimeoutFlagMs, waitUntil } from '../cli/wait.ts';
import { statusTable } from './table.ts';
import { findSubject } from '../cli/subject.ts';
import { teamTable } from './team.ts';
import { ownNamespaceOf, type OwnNamespaceFlags } from '../cli/own-namespace.ts';
import { omitNamespaceFromAdvice } from '../../text/print/advice.ts';

export interface StatusOptions extends OwnNamespaceFlags {
  /** lockwarden's own namespace, or a team's, whose locks are then shown instead. */
  readonly namespace: string;
  readonly allNamespaces?: boolean;
  readonly output: 'table' | DataFormat;
  /** Wait until an API server calls the webhook and, with `enforcing`, until thefts are rejected. */
  readonly wait: boolean;
  /** Fail unless the installation and the policies reject thefts. */
  readonly enforcing?: boolean;
  readonly timeout: string;
}

/** Prints the status of the cluster, or of a team's locks. Resolves to 0 if lockwarden works as configured, else to 1. */
export async function runStatusCommand(options: StatusOptions, io: CommandIo): Promise<number> {
  const { output, enforcing = false, allNamespaces = false } = options;
  const timeoutMs = parseTimeoutFlagMs(options.timeout);
  // Beside `-A`, an `-n` may be a team's, from a shell alias.
  const findsOwnNamespace = allNamespaces || options.findsOwnNamespace === true;
  const named = await ownNamespaceOf({ ...options, findsOwnNamespace }, options.namespace);
  const config = kubeconfigOf(options);
  return withKubeClient(config, async (client) => {
    // Each poll asks again, because the installation may not exist yet.
    const findScope = async (): Promise<ReadScope> => {
      const subject = findsOwnNamespace
        ? { ownNamespace: named, namespace: null }
        : await findSubject(client, named, io.env['LOCKWARDEN_NAMESPACE']);
      if (allNamespaces || subject.namespace !== null) omitNamespaceFromAdvice();
      return { client, clock: io.clock, ...subject };
    };
    const poll = async () => readStatusWait(await findScope(), { enforcing });
    const isInTime = !options.wait || (await waitFor(poll, timeoutMs, io));
    const scope = await findScope();
    const reading = await (scope.namespace === null
      ? readStatus({ ...scope, config }, contextNamespace(config))
      : readStatus(scope));
    const { summary, ...data } = reading.report;
    io.stdout.write(output === 'table' ? textOf(reading, io) : formatData(data, output));
    // A new stand-in may be lost without anybody knowing yet. `--wait` has given it the time to show that.
    const isTooEarly = enforcing && !options.wait && data.switch === 'Unproven';
    return isInTime && !isTooEarly && !shouldStatusFail(summary.causes, enforcing) ? 0 : 1;
  });
}

/** Polls until nothing is awaited any more, and resolves to whether that was in time. */
async function waitFor(
  poll: () => Promise<string | null>,
  timeoutMs: number,
  io: CommandIo,
): Promise<boolean> {
  const missing = await waitUntil(poll, { ...io, timeoutMs });
  if (missing !== null) io.stderr.write(`lockwarden: timed out while waiting for ${printable(missing)}\n`);
  return missing === null;
}

function textOf({ snapshot, report }: StatusReading, { stdout, env }: CommandIo): string {
  const { colour, width } = terminalLook(stdout, env);
  return report.team === undefined
    ? statusTable(report, colour, width)
    : teamTable(snapshot, report.team, report, { colour, width });
}
