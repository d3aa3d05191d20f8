/**
 * A replica reports its failing tasks in two ways: in its line of the ConfigMap of replicas (`presence.ts`), and as warnings in its answers
 * to the canary. The second way also works if it cannot store anything. Pure.
 */
import { z } from 'zod';
import type { ReplicaTaskFailure } from '../enforcement/claims/failures.ts';
import { parseJson } from '../core/locks/json.ts';

/** A failing task of a replica. The keys are stored, so they must keep their names. */
export const replicaTaskFailureSchema = z.object({
  replica: z.string(),
  task: z.string(),
  reason: z.string(),
});

/** The prefix of such a warning. It must not be `lockwarden`, which earlier releases take for a wrong verdict on the canary. */
const prefix = 'replica failure: ';

/**
 * LIMIT: beyond 4,096 characters in all, the API server cuts every warning short, and none could be parsed.
 * SOURCE: https://github.com/kubernetes/apiserver/blob/v0.36.3/pkg/endpoints/filters/warning.go
 */
const totalMax = 3_000;

/** Encodes failures as warnings for an answer to the canary. The last ones are omitted if there is no room for them. */
export function replicaFailuresAsWarnings(failures: readonly ReplicaTaskFailure[]): readonly string[] {
  const all = failures.map((failure) => `${prefix}${JSON.stringify(failure)}`);
  return all.filter((_, index) => all.slice(0, index + 1).join('').length <= totalMax);
}

export function replicaFailuresInWarnings(warnings: readonly string[]): readonly ReplicaTaskFailure[] {
  return warnings
    .filter((warning) => warning.startsWith(prefix))
    .flatMap(
      (warning) => replicaTaskFailureSchema.safeParse(parseJson(warning.slice(prefix.length))).data ?? [],
    );
}
