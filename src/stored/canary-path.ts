/** Tries the canary on the API server at the end of one connection, and compares the clocks of several. For replicas and commands. */
import type { KubeClient } from '../api-server/client.ts';
import { isKind } from '../api-server/errors.ts';
import { builtInDefaults } from '../core/settings.ts';
import type { Interval } from '../core/time.ts';
import { CanaryLease, type CanaryReading } from './canary-lease.ts';
import {
  failureOfError,
  failureOfPass,
  isConclusive,
  isProof,
  type CanaryFailure,
} from './canary-outcome.ts';

/** `stalled`: no answer in time, as from a server without etcd. `unknown`: an answer that shows nothing about the way to the webhook. */
export type PathOutcome = 'proven' | 'stalled' | 'unknown' | CanaryFailure;

/** LIMIT: a busy API server needs time beyond its two seconds for the webhook. A timeout here would lose both its answer and the connection. */
const timeoutMs = 5_000;

export async function tryPath(
  client: KubeClient,
  namespace: string,
  reading: CanaryReading,
  signal: AbortSignal,
): Promise<PathOutcome> {
  try {
    return outcomeOf(
      failureOfPass(await new CanaryLease(client, namespace, timeoutMs).trySteal(reading, signal)),
    );
  } catch (error) {
    if (isProof(error)) return 'proven';
    const failure = failureOfError(error);
    return !isConclusive(failure) && isKind(error, 'timeout') ? 'stalled' : outcomeOf(failure);
  }
}

/** A wrong verdict came from a replica, so the API server has called one. */
function outcomeOf(failure: CanaryFailure): PathOutcome {
  return isConclusive(failure) && failure.cause !== 'judgedWrongly' ? failure : 'unknown';
}

/** Bounds on the largest difference between clocks with these offsets; null unless it certainly exceeds the default tolerance. */
export function skewOf(offsetsMs: readonly Interval[]): Interval | null {
  const [mins, maxes] = [offsetsMs.map(({ min }) => min), offsetsMs.map(({ max }) => max)];
  const min = Math.floor(Math.max(...mins) - Math.min(...maxes));
  const max = Math.ceil(Math.max(...maxes) - Math.min(...mins));
  return min > builtInDefaults.toleranceMs ? { min, max } : null;
}
