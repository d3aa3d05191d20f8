/** `lockwarden release`: frees a lock by hand, and shows who held it. */
import { accountOf } from '../../core/holder/identity.ts';
import { KubeError } from '../../kube-client/errors.ts';
import { readOwnUserInfo } from '../../kube-client/own-user.ts';
import { describeLock } from '../../core/lock.ts';
import { quoteUntrustedText } from '../../core/message.ts';
import { usageError } from '../../runtime/errors.ts';
import { withKubeClient } from '../../inspect/cluster/reading/connect.ts';
import { rejecterOf } from '../../inspect/cluster/checks/rejecter.ts';
import { inlineStep, shellStep } from '../../text/print/advice.ts';
import { formatData } from '../../text/print/data.ts';
import { quoteForShell } from '../../text/print/shell.ts';
import { printable } from '../../text/print/text.ts';
import { exitCodeForFindings, type CommandIo } from '../cli/io.ts';
import { locateLock, type LockArgumentOptions } from '../cli/lock-name.ts';
import { freeLock, type ReleaseNotice, type ReleaseOutcome } from './free-lock.ts';
import { advisesWaiting, describeHolderStatus, stopUnknownHolder, waitForRenewal } from './holding.ts';
import type { ReleaseRequest } from './write.ts';
import { ownNamespaceOf } from '../cli/own-namespace.ts';

export interface ReleaseOptions extends LockArgumentOptions {
  readonly reason: string;
  readonly force: boolean;
  readonly holder?: string;
  readonly dryRun: boolean;
  readonly output: 'text' | 'json' | 'yaml';
  readonly lockwardenNamespace: string;
}

/** LIMIT: each warning or note is cut to this many characters. */
const warningMax = 2_048;

/**
 * Frees the lock and prints the outcome. Resolves to 3 if it is still held or its holder took it back, else to 0.
 *
 * @throws KubeError, or LockwardenError if there is no such lock
 */
export async function runReleaseCommand(options: ReleaseOptions, io: CommandIo): Promise<number> {
  const { output, force, dryRun, holder = null } = options;
  const reason = options.reason.trim();
  if (reason === '') throw usageError('--reason is empty: say why the lock is freed');
  if (holder === '') throw usageError('--holder is empty: give the identity of the holder that you mean');
  const { lock, config } = locateLock(options);
  const ownNamespace = await ownNamespaceOf(options, options.lockwardenNamespace);
  return withKubeClient(config, async (client) => {
    const scope = { client, clock: io.clock, namespace: lock.namespace, ownNamespace };
    const task = { scope, config, lock, user: await readOwnUserInfo(client), reason, force, dryRun, holder };
    const result = await freeLock(task, (notice) => io.stderr.write(describeNotice(notice))).catch(
      explainFailure,
    );
    const data = { lock, ...result, user: task.user.name, reason, force, dryRun };
    io.stdout.write(output === 'text' ? describeOutcome(result, task) : formatData(data, output));
    return result.outcome === 'Held' || isTakenBack(result) ? exitCodeForFindings : 0;
  });
}

/** Rethrows an error, with the next step if the lock fails closed. */
function explainFailure(error: unknown): never {
  if (!(error instanceof KubeError) || rejecterOf(error) !== 'closed entry') throw error;
  const why = 'The lock fails closed, and lockwarden does not answer, so no candidate could take it either';
  throw new KubeError(
    error.kind,
    `${error.message}. ${why}. For the next step, run: ${shellStep`lockwarden status`}`,
    error,
  );
}

function describeNotice({ kind, text }: ReleaseNotice): string {
  return `${kind === 'warning' ? 'Warning' : 'lockwarden'}: ${printable(text, warningMax)}\n`;
}

function describeOutcome(result: ReleaseOutcome, task: ReleaseRequest): string {
  const holding = result.was === null || result.outcome === 'Free' ? '' : describeHolderStatus(result.was);
  return `${printable(firstLine(result, task))}\n${holding}${nextStep(result, task)}\n`;
}

function firstLine(result: ReleaseOutcome, { lock, user, dryRun }: ReleaseRequest): string {
  const { outcome, why, nextHolder = null } = result;
  const name = describeLock(lock);
  if (why !== null) return `${name} was not freed: ${why}`;
  if (outcome === 'Free') return `${name} is free already: nobody holds it.`;
  if (isTakenBack(result)) return `${name} was released, but the same holder has taken it back.`;
  const taken = nextHolder === null ? '' : `, and ${quoteUntrustedText(nextHolder)} has taken it`;
  return `${name} ${dryRun ? 'would be' : 'was'} freed by ${accountOf(user.name)}${taken}.`;
}

function isTakenBack({ was, nextHolder }: ReleaseOutcome): boolean {
  return was !== null && nextHolder === was.holder;
}

function nextStep(result: ReleaseOutcome, { lock, force, dryRun }: ReleaseRequest): string {
  const { outcome, was, mayComeBack = false, nextHolder = null } = result;
  if (result.instead !== undefined)
    return `Next: make sure that its holder has stopped, and ${result.instead}`;
  const stop = was?.advice ?? stopUnknownHolder;
  const isTask = advisesWaiting(stop);
  if (outcome === 'Held')
    return force || result.isRetaken
      ? `Next: ${inlineStep`lockwarden explain ${describeLock(lock)}`} shows its holder and its rules.`
      : stepWhileHeld(was, stop);
  if (isTakenBack(result))
    return `Next: it still runs, so another release would not help. ${isTask ? 'Instead' : 'To end its term'}, ${stop}.`;
  if (nextHolder !== null) return 'If the old holder still runs, it may work until it notices its loss.';
  const risk = mayComeBack
    ? `If the old holder still runs, it may take the lock back.${isTask ? '' : ` To prevent that, ${stop}.`}\n`
    : '';
  if (outcome === 'Released' && dryRun)
    return `${risk}Next: nothing was stored, so run this again without --dry-run.`;
  // Null if nobody was seen to take the lock, and undefined if it was not watched.
  if (result.nextHolder === null)
    return `${risk}Next: nobody was seen to take it within three seconds, so check that a candidate runs. ${inlineStep`lockwarden locks -n ${lock.namespace} -w`} shows who takes it.`;
  return `${risk}Next: any candidate may take it. ${inlineStep`lockwarden locks -n ${lock.namespace} -w`} shows who does.`;
}

function stepWhileHeld(was: ReleaseOutcome['was'], stop: string): string {
  const caution = was?.isNew
    ? 'This holder is new. If it has replaced the one that you meant, even under the same name, you are done.\n'
    : '';
  if (stop === waitForRenewal) return `${caution}Next: otherwise ${stop}, and then run this again.`;
  const then = was?.isMalformed
    ? 'Candidates may be unable to read its record, which --force repairs.'
    : 'A candidate then takes over when the lease expires.';
  const step = advisesWaiting(stop)
    ? `it may be the mutex of a running task, so ${stop}.\n`
    : `for a new leader, ${stop}.\n${then} `;
  const flags = was === null ? '--force' : `--holder ${printable(quoteForShell(was.holder))} --force`;
  return `${caution}Next: ${step}Add ${flags} only if you know that the holder has stopped, or two may lead at once.`;
}
