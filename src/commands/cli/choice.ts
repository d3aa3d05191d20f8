/** Flags that take one of a few words. */
import { usageError } from '../../runtime/errors.ts';
import { didYouMean } from '../../text/input/nearest.ts';
import { joinAsEnglishList } from '../../text/print/words.ts';

/** Parses one of `choices`. @throws LockwardenError that lists them */
export function parseFlagChoice<T extends string>(flag: string, text: string, choices: readonly T[]): T {
  const found = choices.find((each) => each === text);
  if (found !== undefined) return found;
  const advice = `give ${joinAsEnglishList(choices, 'or')}${didYouMean(text, choices)}`;
  throw usageError(`${flag} does not take \`${text}\`: ${advice}`);
}

/** Parses an optional comma-separated list of `choices`. `any` expands to `all`. @throws LockwardenError that lists them */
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
