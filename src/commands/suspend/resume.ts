/** `lockwarden resume`: ends a suspension, and waits until dry runs show that locks are protected again. */
import { kubeconfigOf, withKubeClient, type KubeconfigFlags } from '../../inspect/cluster/reading/connect.ts';
import { readHealthSnapshot } from '../../inspect/cluster/reading/read-cluster.ts';
import { whyResumingBlocks } from '../../inspect/cluster/checks/suspended.ts';
import { readStatus } from '../status/read-status.ts';
import { endSuspension, readResumeWait } from './suspension.ts';
import { shellStep } from '../../text/print/advice.ts';
import { printable } from '../../text/print/text.ts';
import type { CommandIo } from '../cli/io.ts';
import { parseTimeoutFlagMs, waitUntil } from '../cli/wait.ts';
import { ownNamespaceOf } from '../cli/own-namespace.ts';
import { nullOnKubeError } from '../../kube-client/errors.ts';

interface ResumeOptions extends KubeconfigFlags {
  /** lockwarden's own namespace. */
  readonly namespace: string;
  readonly timeout: string;
}

const lineMax = 1_024;

/** Ends the suspension. Resolves to 0 once protection is proven again, and to 1 at the timeout or without an installation. */
export async function runResumeCommand(options: ResumeOptions, io: CommandIo): Promise<number> {
  const givenTimeoutMs = parseTimeoutFlagMs(options.timeout);
  const namespace = await ownNamespaceOf(options, options.namespace);
  const say = (line: string): unknown => io.stdout.write(`${printable(line, lineMax)}\n`);
  return withKubeClient(kubeconfigOf(options), async (client) => {
    const scope = { client, clock: io.clock, namespace: null, ownNamespace: namespace };
    const wasSuspended = await endSuspension(client, namespace);
    if (wasSuspended) say('The suspension has ended.');
    const health = await nullOnKubeError(readHealthSnapshot(scope));
    const blocks = wasSuspended && health !== null ? whyResumingBlocks(health) : null;
    if (blocks !== null)
      say(`Warning: ${blocks}. To suspend it again: ${shellStep`lockwarden suspend --reason TEXT`}`);
    // Waiting will not grant a permission.
    const isDenied = health?.own.obstacle?.kind === 'Unread' && health.own.doubt?.kind === 'Denied';
    const timeoutMs = isDenied ? 0 : givenTimeoutMs;
    const missing = await waitUntil(() => readResumeWait(scope), { ...io, timeoutMs });
    const { report: status } = await readStatus(scope);
    const { headline, next } = status.summary;
    const isUnproven = missing !== null && status.called;
    say(isUnproven ? `Protection is not proven: gave up waiting for ${missing}.` : headline);
    if (!wasSuspended) say('There was no suspension to end.');
    say(isUnproven ? `To look again: ${shellStep`lockwarden status`}` : next);
    return missing === null && status.state !== 'NotInstalled' ? 0 : 1;
  });
}
