/** Parsers for command-line flags whose value must come from a fixed list of words. */
import { usageError } from '../../runtime/errors.ts';
import { didYouMean } from '../../text/input/nearest.ts';
import { joinAsEnglishList } from '../../text/print/words.ts';

/** Returns a flag's value if it is one of the allowed `choices`. @throws LockwardenError that lists the allowed values */
export function parseFlagChoice<T extends string>(flag: string, text: string, choices: readonly T[]): T {
  const found = choices.find((each) => each === text);
  if (found !== undefined) return found;
  const advice = `give ${joinAsEnglishList(choices, 'or')}${didYouMean(text, choices)}`;
  throw usageError(`${flag} does not take \`${text}\`: ${advice}`);
}

/**
 * Parses a flag's comma-separated list of choices. The word `any` in that list is replaced by the choices in the parameter `all`.
 * @throws LockwardenError that lists the choices
 */
export function parseFlagChoiceList<T extends string>(
  flag: string,
  text: string | undefined,
  choices: readonly (T | 'any')[],
  all: readonly T[],
): readonly T[] {
  const given = text?.split(',') ?? [];
  return given.flatMap((each) => {
    const choice = parseFlagChoice(flag, each, choices);
    return choice === 'any' ? all : [choice];
  });
}
