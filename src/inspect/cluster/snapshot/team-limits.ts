/** Words what a team could not read. RBAC hides all outside its namespace by design, so that takes one line, and names no resource. Pure. */
import type { UnreadData } from './limits.ts';
import { unreadDataOf, type ClusterSnapshot } from './snapshot.ts';

export const teamCaveat =
  'only an administrator can see the cluster’s policies, and whether a theft in two steps would pass';

/** The warnings that are worth printing. If dry runs answer for a team, those are the ones that it could do something about. */
export function shownLimitsOf(snapshot: ClusterSnapshot, team = snapshot.team): readonly UnreadData[] {
  const limits = unreadDataOf(snapshot);
  if (team?.trials === undefined) return limits;
  return limits.filter(({ error }) => error?.missing == null || error.missing.namespace === team.namespace);
}
