/**
 * LIMIT: a write is retried at once at most five times after a conflict. Each conflict means that somebody else has written, so after that
 * the caller should back off.
 */
const conflictsMaxDefault = 5;

/**
 * Calls `attempt`, and retries it up to `conflictsMax` times while it fails with an error that `isConflict` classifies as a write conflict.
 * Other errors are rethrown.
 */
export async function retryOnConflict<T>(
  attempt: () => Promise<T>,
  isConflict: (error: unknown) => boolean,
  conflictsMax = conflictsMaxDefault,
): Promise<T> {
  for (let conflicts = 0; ; conflicts += 1) {
    try {
      return await attempt();
    } catch (error) {
      if (!isConflict(error) || conflicts === conflictsMax) throw error;
    }
  }
}
