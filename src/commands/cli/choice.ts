/** Parses flags whose values come from a fixed list. */
import { usageError } from '../../runtime/errors.ts';
import { didYouMean } from '../../text/input/nearest.ts';
import { joinWords } from '../../text/print/words.ts';

/**
 * Parses a comma-separated list, in which the word `any` stands for `all`.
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
    const choice = choices.find((known) => known === each);
    if (choice !== undefined) return choice === 'any' ? all : [choice];
    const advice = `give ${joinWords(choices, 'or')}${didYouMean(each, choices)}`;
    throw usageError(`${flag} does not take \`${each}\`: ${advice}`);
  });
}
