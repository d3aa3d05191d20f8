/**
 * Rewrites error messages to name the environment variable, instead of the flag, if an invalid value came from that variable. The
 * validation code itself knows only the flags.
 */
import type { Command } from 'commander';
import { LockwardenError } from '../../runtime/errors.ts';

/**
 * Replaces each flag name in a usage error with the name of its environment variable, if the value came from that variable. Other errors
 * are returned unchanged.
 */
export function nameEnvVariablesInError(error: unknown, command: Command): unknown {
  if (!(error instanceof LockwardenError) || !['UsageInvalid', 'ListenFailed'].includes(error.code))
    return error;
  const variables = new Map<string | undefined, string | undefined>();
  for (const option of command.options) {
    const key = option.attributeName();
    if (command.getOptionValueSource(key) !== 'env') continue;
    variables.set(option.long, option.envVar).set(option.short, option.envVar);
    // The error for any invalid namespace says `--namespace`, even if the value came from `LOCKWARDEN_NAMESPACE`. So the value that the
    // message quotes tells whether that variable is meant.
    const isQuoted = error.message.includes(`\`${String(command.getOptionValue(key))}\``);
    if (key === 'lockwardenNamespace' && isQuoted) variables.set('--namespace', option.envVar);
  }
  // Flag names inside backticks are not replaced in the message, because such text is the user's input or a suggested command.
  const message = error.message.replaceAll(/`[^`]*`|[\w-]+/g, (word) => variables.get(word) ?? word);
  return new LockwardenError(error.code, message, { cause: error });
}

/**
 * Rewords commander's error about an invalid environment variable so that it names only the variable, and not a flag that the user never
 * typed.
 */
export function rewordInvalidEnvVariableError(message: string): string {
  return message.replace(
    /^error: option '[^']*' value '([^']*)' from env '(\w+)' is invalid/,
    'error: $2 does not take `$1`',
  );
}
