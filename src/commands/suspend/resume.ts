/** `lockwarden resume`: ends a suspension, and waits until dry runs show that locks are protected again. */
import { kubeconfigOf, withKubeClient } from '../../inspect/cluster/reading/connect.ts';
import { describeReservedLocks, whyResumingBlocks } from '../../inspect/cluster/checks/suspended.ts';
import { readReservedLocks } from '../../inspect/cluster/reading/suspensions.ts';
import { readStatus } from '../status/read-status.ts';
import { endSuspension } from './binding.ts';
import { readResumeWait } from './suspension.ts';
import { isNamespaceMissing, type ReadScope } from '../../inspect/cluster/reading/read.ts';
import { shellStep } from '../../text/print/advice.ts';
import { printable } from '../../text/print/text.ts';
import type { CommandIo } from '../cli/io.ts';
import { parseTimeoutFlagMs, waitUntil } from '../cli/wait.ts';
import { findTarget, requireTargetNamespace, type SuspensionTarget } from './target.ts';
import { ownNamespaceOf, type OwnNamespaceFlags } from '../cli/own-namespace.ts';
import { nullOnKubeError } from '../../kube-client/errors.ts';

interface ResumeOptions extends OwnNamespaceFlags {
  /** lockwarden's own namespace, or a team's. */
  readonly namespace: string;
  readonly timeout: string;
}

const lineMax = 1_024;

/** Ends the suspension. Resolves to 0 once protection is proven again, and to 1 at the timeout or without an installation. */
export async function runResumeCommand(options: ResumeOptions, io: CommandIo): Promise<number> {
  const timeoutMs = parseTimeoutFlagMs(options.timeout);
  const named = await ownNamespaceOf(options, options.namespace);
  return withKubeClient(kubeconfigOf(options), async (client) => {
    const target = await findTarget(client, named, options, io);
    const { ownNamespace, namespace = null } = target;
    const wasSuspended = await endSuspension(client, target);
    if (wasSuspended) say(io, `The suspension${namespace === null ? '' : ` of ${namespace}`} has ended.`);
    else await requireTargetNamespace(client, target);
    // A suspension can outlive its namespace.
    if (namespace !== null && (await isNamespaceMissing(client, namespace))) return 0;
    const scope = { client, clock: io.clock, namespace, ownNamespace, isOfTeam: namespace !== null };
    return proveProtection(scope, { target, wasSuspended, timeoutMs }, io);
  });
}

interface Resumption {
  readonly target: SuspensionTarget;
  readonly wasSuspended: boolean;
  readonly timeoutMs: number;
}

/** Waits until thefts are rejected, prints the status, and resolves to the exit code. */
async function proveProtection(scope: ReadScope, resumption: Resumption, io: CommandIo): Promise<number> {
  const { target, wasSuspended } = resumption;
  const forTeam = target.namespace === undefined ? [] : ['-n', target.namespace];
  const health = (await nullOnKubeError(readStatus(scope, null, { isThorough: false })))?.snapshot ?? null;
  const blocks = wasSuspended && health !== null ? whyResumingBlocks(health) : null;
  if (blocks !== null)
    say(
      io,
      `Warning: ${blocks}. To suspend it again: ${shellStep`lockwarden suspend ${forTeam} --reason TEXT`}`,
    );
  const reserved = wasSuspended && health !== null ? await readReservedLocks(scope, health) : [];
  if (reserved.length > 0) say(io, describeReservedLocks(reserved));
  // Waiting will neither grant a permission, nor end the suspension of the whole cluster.
  const isDenied = health?.own.obstacle?.kind === 'Unread' && health.own.doubt?.kind === 'Denied';
  const staysSuspended = target.namespace !== undefined && health?.own.state === 'Suspended';
  const timeoutMs = isDenied || staysSuspended ? 0 : resumption.timeoutMs;
  const missing = await waitUntil(() => readResumeWait(scope), { ...io, timeoutMs });
  const { report: status } = await readStatus(scope);
  const { headline, next } = status.summary;
  const isUnproven = missing !== null && (status.called || status.protection.isEnforced) && !staysSuspended;
  say(io, isUnproven ? `Protection is not proven: gave up waiting for ${missing}.` : headline);
  if (target.namespace !== undefined && !isUnproven)
    say(io, `Only the locks of ${target.namespace} are counted.`);
  if (!wasSuspended) say(io, `There was no suspension of ${target.namespace ?? 'the whole cluster'} to end.`);
  say(io, isUnproven ? `To look again: ${shellStep`lockwarden status ${forTeam}`}` : next);
  return missing === null && status.state !== 'NotInstalled' ? 0 : 1;
}

function say({ stdout }: CommandIo, line: string): void {
  stdout.write(`${printable(line, lineMax)}\n`);
}
