/** LIMIT: each conflict means that somebody else has written; after five in a row a back-off has to take over. */
const conflictsMaxDefault = 5;

/** Retries `attempt` up to `conflictsMax` times on errors that `isConflict` accepts. Other errors are rethrown. */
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
