/**
 * A replica reports its failures in two ways: in its line of `presence.ts`, and as warnings in its answers to the canary. The second way
 * also works if it cannot store anything. Pure.
 */
import { z } from 'zod';
import type { Failure } from '../judge/failures.ts';
import { parseJson } from '../locks/json.ts';

/** The keys are stored, so they must keep their names. */
export const failureSchema = z.object({ replica: z.string(), task: z.string(), reason: z.string() });

/** Earlier releases take a warning that starts with `lockwarden` for a wrong verdict. */
const prefix = 'replica failure: ';

export function asWarnings(failures: readonly Failure[]): readonly string[] {
  return failures.map((failure) => `${prefix}${JSON.stringify(failure)}`);
}

export function failuresIn(warnings: readonly string[]): readonly Failure[] {
  return warnings
    .filter((warning) => warning.startsWith(prefix))
    .flatMap((warning) => failureSchema.safeParse(parseJson(warning.slice(prefix.length))).data ?? []);
}
