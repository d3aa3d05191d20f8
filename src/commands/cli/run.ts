/** Creates and runs a program of commands. It turns errors into a message and an exit code. */
import { inspect } from 'node:util';
import { CommanderError, type Command } from 'commander';
import { exitCodeOf, LockwardenError, systemErrorCodeOf } from '../../runtime/errors.ts';
import { asLockwardenError, KubeError } from '../../kube-client/errors.ts';
import { printableLines } from '../../text/print/text.ts';
import { setAdviceTarget } from '../../text/print/advice.ts';
import { adviseFor, replicaCommands } from './advice.ts';
import { CliCommand } from './command.ts';
import { unknownVariableWarnings } from './unknown-variables.ts';

export function createProgram(version: string): CliCommand {
  // Flags are tied to the command that they follow, here and in `review`. Otherwise `review` would consume those of `review show`.
  return new CliCommand('lockwarden').version(version).enablePositionalOptions().exitOverride();
}

/**
 * Runs the command that `args` name, and resolves to the exit code: 0 for success, 1 for a failure, 2 for wrong usage, 3 if a check has
 * found a problem. It never rejects.
 */
export async function runProgram(program: CliCommand, args: readonly string[]): Promise<number> {
  ignoreClosedPipes();
  program.hook('preAction', (_, command) => adviseFor(command));
  program.hook('preAction', (_, command) => warnOfUnknownVariables(command));
  try {
    await program.parseAsync(args, { from: 'user' });
    return program.exitCode;
  } catch (error) {
    return reportFailure(error, program.running);
  } finally {
    setAdviceTarget({});
  }
}

function warnOfUnknownVariables(command: Command): void {
  // A replica reports them in its log.
  if (replicaCommands.includes(command.name())) return;
  for (const warning of unknownVariableWarnings(command, process.env))
    console.error(`lockwarden: ${warning}`);
}

/** Ignores EPIPE: `lockwarden --help | head` is not a failure, and the server must keep running if nobody reads its log. */
export function ignoreClosedPipes(): void {
  for (const stream of [process.stdout, process.stderr])
    if (stream.listenerCount('error', throwUnlessClosedPipe) === 0) stream.on('error', throwUnlessClosedPipe);
}

function throwUnlessClosedPipe(error: Error): void {
  if (systemErrorCodeOf(error) !== 'EPIPE') throw error;
}

function reportFailure(error: unknown, command: string): number {
  // Commander has already printed its message. It also throws, with the code 0, after printing help.
  if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : 2;
  const known = error instanceof KubeError ? asLockwardenError(error) : error;
  const text =
    known instanceof LockwardenError
      ? `${printableLines(known.message)}${helpHintFor(known, command)}`
      : `this is a defect; please report it with what follows\n${printableLines(inspect(known))}`;
  console.error(`lockwarden: ${text}`);
  return exitCodeOf(known);
}

function helpHintFor({ code, message }: LockwardenError, command: string): string {
  if (code !== 'UsageInvalid') return '';
  return `${message.endsWith('?') ? ' See' : '; see'} \`${command} --help\``;
}
