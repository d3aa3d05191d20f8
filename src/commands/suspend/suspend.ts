/** `lockwarden suspend`: turns off all rejections in an emergency, and confirms that with dry runs. */
import { usageError } from '../../runtime/errors.ts';
import { kubeconfigOf, withKubeClient, type KubeconfigFlags } from '../../inspect/cluster/reading/connect.ts';
import { describeLeftOverEntry } from './leftovers.ts';
import { verifySuspension, recordSuspensionEvent, storeSuspension } from './suspension.ts';
import { describeSuspension, suspensionTextLengthMax } from '../../webhook/judge/suspension.ts';
import { parseDurationFlagMs } from '../../policy/duration.ts';
import { shellStep } from '../../text/print/advice.ts';
import { printable } from '../../text/print/text.ts';
import { countWithNoun } from '../../text/print/words.ts';
import { exitCodeForFindings, type CommandIo } from '../cli/io.ts';
import { ownNamespaceOf } from '../cli/own-namespace.ts';
import { nullOnKubeError } from '../../kube-client/errors.ts';

interface SuspendOptions extends KubeconfigFlags {
  /** lockwarden's own namespace. */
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
  const namespace = await ownNamespaceOf(options, options.namespace);
  const say = (line: string): unknown => io.stdout.write(`${printable(line, lineMax)}\n`);
  return withKubeClient(kubeconfigOf(options), async (client) => {
    const suspension = await storeSuspension(client, namespace, reason, forMs);
    say(`lockwarden is ${describeSuspension(suspension)}`);
    const { problems, passed } = await verifySuspension(client, namespace, io);
    await recordSuspensionEvent(client, namespace, suspension);
    for (const problem of problems) say(`But ${problem}`);
    if (problems.length === 0) say(`Nothing rejects any more: ${countWithNoun(passed, 'dry run')} passed.`);
    const leftOver = await nullOnKubeError(describeLeftOverEntry(client, namespace));
    if (leftOver !== null) say(problems.length === 0 ? `Before you resume: ${leftOver}` : leftOver);
    say(`To end the suspension: ${shellStep`lockwarden resume`}`);
    return problems.length === 0 ? 0 : exitCodeForFindings;
  });
}

function parseReason(text: string): string {
  const reason = text.trim();
  if (reason === '') throw usageError('--reason is empty: say why lockwarden is suspended');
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
