/** `lockwarden release`: frees a lock by hand, once it has shown who holds it. */
import { ownUser } from '../../../api-server/own-user.ts';
import { describeLock } from '../../../core/lock.ts';
import { usageError } from '../../../runtime/errors.ts';
import { withClient } from '../../inspect/cluster/connect.ts';
import { printData } from '../../../text/print/data.ts';
import { printable } from '../../../text/print/text.ts';
import { exitFound, processIo, type Io } from '../io.ts';
import { lockAndConfig, type LockOptions } from '../lock-name.ts';
import { freeLock, type Notice, type Outcome } from '../../inspect/release/free-lock.ts';
import { describeHolding } from '../../inspect/release/holding.ts';
import type { Release } from '../../inspect/release/write.ts';

export interface ReleaseOptions extends LockOptions {
  readonly reason: string;
  /** Release the lock even if its holder may be alive. */
  readonly force: boolean;
  readonly dryRun: boolean;
  readonly output: 'text' | 'json' | 'yaml';
  readonly lockwardenNamespace: string;
}

/** LIMIT: the maximum length of a warning. */
const warningMax = 2_048;

/**
 * Frees the lock. Resolves to the exit code: 0, or 3 if it is still held.
 *
 * @throws KubeError, or LockwardenError if there is no such lock
 */
export async function release(options: ReleaseOptions, io: Io = processIo()): Promise<number> {
  const { output, force, dryRun, lockwardenNamespace: ownNamespace } = options;
  const reason = options.reason.trim();
  if (reason === '') throw usageError('--reason is empty: say why the lock is freed');
  const { lock, config } = lockAndConfig(options);
  return withClient(config, async (client) => {
    const scope = { client, clock: io.clock, namespace: lock.namespace, ownNamespace };
    const task = { scope, config, lock, user: await ownUser(client), reason, force, dryRun };
    const result = await freeLock(task, (notice) => io.stderr.write(describeNotice(notice)));
    const data = { lock, ...result, user: task.user.name, reason, force, dryRun };
    io.stdout.write(output === 'text' ? describeOutcome(result, task) : printData(data, output));
    return result.outcome === 'Held' ? exitFound : 0;
  });
}

function describeNotice({ kind, text }: Notice): string {
  return `${kind === 'warning' ? 'Warning' : 'lockwarden'}: ${printable(text, warningMax)}\n`;
}

function describeOutcome(result: Outcome, task: Release): string {
  const holding = result.was === null || result.outcome === 'Free' ? '' : describeHolding(result.was);
  return `${printable(firstLine(result, task))}\n${holding}${nextStep(result, task)}\n`;
}

function firstLine({ outcome, why }: Outcome, { lock, user, dryRun }: Release): string {
  const name = describeLock(lock);
  if (why !== null) return `${name} was not freed: ${why}`;
  if (outcome === 'Free') return `${name} is free already: nobody holds it.`;
  return `${name} ${dryRun ? 'would be' : 'was'} freed by ${user.name}.`;
}

function nextStep({ outcome }: Outcome, { lock, force, dryRun }: Release): string {
  if (outcome === 'Held')
    return force
      ? `Next: \`lockwarden explain ${describeLock(lock)}\` shows its holder and its rules.`
      : 'Next: stop its holder. Or use --force, and accept two leaders until the old one notices.';
  if (outcome === 'Released' && dryRun)
    return 'Next: nothing was stored, so run this again without --dry-run.';
  return `Next: any candidate may take it. \`lockwarden locks -n ${lock.namespace} -w\` shows who does.`;
}
