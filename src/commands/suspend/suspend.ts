/** `lockwarden suspend`: turns off the rejections in the cluster or in one namespace, and confirms that with dry runs. */
import { usageError } from '../../runtime/errors.ts';
import { kubeconfigOf, withKubeClient } from '../../inspect/cluster/reading/connect.ts';
import { describeLeftOverEntry, hasLiveHeartbeat } from './leftovers.ts';
import { storeSuspension } from './binding.ts';
import { verifySuspension, recordSuspensionEvents } from './suspension.ts';
import {
  describeSuspension,
  resumeStep,
  suspensionTextLengthMax,
  whatIsSuspended,
} from '../../webhook/judge/suspension.ts';
import { parseDurationFlagMs } from '../../policy/duration.ts';
import { formatStep } from '../../text/print/advice.ts';
import { printable } from '../../text/print/text.ts';
import { countWithNoun } from '../../text/print/words.ts';
import { exitCodeForFindings, type CommandIo } from '../cli/io.ts';
import { findTarget, requireTargetNamespace } from './target.ts';
import { ownNamespaceOf, type OwnNamespaceFlags } from '../cli/own-namespace.ts';
import { nullOnKubeError } from '../../kube-client/errors.ts';

interface SuspendOptions extends OwnNamespaceFlags {
  /** lockwarden's own namespace, or a team's. */
  readonly namespace: string;
  readonly reason: string;
  readonly for?: string;
}

/** LIMIT: a longer suspension is in effect endless, which users get by omitting `--for`. */
const durationMaxMs = 365 * 86_400_000;
const lineMax = 1_024;

/** Stores and verifies the suspension. Resolves to 0, or to 3 if something still rejects writes or could not be checked. */
export async function runSuspendCommand(options: SuspendOptions, io: CommandIo): Promise<number> {
  const reason = parseReason(options.reason);
  const forMs = options.for === undefined ? null : parseForFlagMs(options.for);
  const named = await ownNamespaceOf(options, options.namespace);
  const say = (line: string): unknown => io.stdout.write(`${printable(line, lineMax)}\n`);
  return withKubeClient(kubeconfigOf(options), async (client) => {
    const target = await findTarget(client, named, options, io);
    await requireTargetNamespace(client, target);
    const stored = await storeSuspension(client, target, reason, forMs);
    say(`${whatIsSuspended(target)} is ${describeSuspension(stored.suspension)}`);
    const { problems, passed } = await verifySuspension(client, target, io);
    await recordSuspensionEvents(client, stored);
    for (const problem of problems) say(`But ${problem}`);
    const where = target.namespace === undefined ? '' : ` in ${target.namespace}`;
    if (problems.length === 0)
      say(`Nothing rejects any more${where}: ${countWithNoun(passed, 'dry run')} passed.`);
    const leftOver = await nullOnKubeError(describeLeftOverEntry(client, target.ownNamespace));
    if (leftOver !== null) say(problems.length === 0 ? `Before you resume: ${leftOver}` : leftOver);
    if (forMs !== null && (await nullOnKubeError(hasLiveHeartbeat(client, target.ownNamespace))) === false)
      say('Only a running replica ends it at that time, and none is known to run.');
    say(`To end the suspension: ${formatStep(resumeStep(target))}`);
    return problems.length === 0 ? 0 : exitCodeForFindings;
  });
}

function parseReason(text: string): string {
  const reason = text.trim();
  if (reason === '') throw usageError('--reason is empty: say why you suspend');
  if (reason.length > suspensionTextLengthMax)
    throw usageError(`--reason has more than ${suspensionTextLengthMax} characters`);
  return reason;
}

function parseForFlagMs(text: string): number {
  const ms = parseDurationFlagMs(text) ?? 0;
  if (ms >= 1_000 && ms <= durationMaxMs) return ms;
  throw usageError(
    `--for does not take \`${text}\`: give a duration between 1s and a year, such as 30m or 48h`,
  );
}
