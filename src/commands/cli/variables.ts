/** Makes an error name the environment variable that an invalid value came from. The validation code knows only the flags. */
import type { Command } from 'commander';
import { FlagError, LockwardenError, type FlagNamer } from '../../runtime/errors.ts';

export function withVariableNames(error: unknown, command: Command): unknown {
  if (!(error instanceof FlagError)) return error;
  return new LockwardenError(error.code, error.wording(flagNamerOf(command)), { cause: error });
}

function flagNamerOf(command: Command): FlagNamer {
  const setByVariables = command.options.filter(
    (option) => command.getOptionValueSource(option.attributeName()) === 'env',
  );
  return (flag, value) => {
    const option = setByVariables.find(({ envVar }) => envVar === variableOf(flag));
    if (option === undefined) return flag;
    // The error for any invalid namespace names `--namespace`, so only its value tells whether it is lockwarden's own.
    const isMeant = value === undefined || value === command.getOptionValue(option.attributeName());
    return isMeant ? variableOf(flag) : flag;
  };
}

/** The variable that can set a flag: `LOCKWARDEN_HEALTH_PORT` sets `--health-port`. */
export function variableOf(flag: string): string {
  return flag.toUpperCase().replace('--', 'LOCKWARDEN_').replaceAll('-', '_');
}

/** Rewords commander's error about an invalid environment variable, which would name a flag that the user never typed. */
export function rewordVariableError(message: string): string {
  return message.replace(
    /^error: option '[^']*' value '([^']*)' from env '(\w+)' is invalid/,
    'error: $2 does not take `$1`',
  );
}
