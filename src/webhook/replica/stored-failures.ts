/**
 * The format in which a replica reports its failing background tasks. It writes them into the ConfigMap `lockwarden-replicas`
 * (`presence.ts`), and adds them as warnings to its answers to dry-run takeovers of the canary Lease. The warnings work even if the replica
 * cannot store anything.
 */
import { z } from 'zod';
import type { ReplicaTaskFailure } from './tasks.ts';
import { parseJson } from '../../core/locks/json.ts';

/** A replica's failing background task. The field names are stored in clusters, so they must not be renamed. */
export const replicaTaskFailureSchema = z.object({
  replica: z.string(),
  task: z.string(),
  reason: z.string(),
});

/**
 * The prefix of an admission warning that reports a replica's failing task. It must not begin with `lockwarden`: earlier releases would
 * take such a warning for a wrong answer to their dry-run test of the webhook.
 */
const prefix = 'replica failure: ';

/**
 * LIMIT: the warnings about a replica's failing tasks have at most this many characters in total. Beyond 4,096 characters, the API server
 * truncates every warning, and none could be parsed.
 * SOURCE: https://github.com/kubernetes/apiserver/blob/v0.36.3/pkg/endpoints/filters/warning.go
 */
const totalMax = 3_000;

/**
 * Encodes a replica's failing tasks as admission warnings, for the response to a dry-run takeover of the canary Lease. The last failures
 * are omitted if the warnings would get too long.
 */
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
