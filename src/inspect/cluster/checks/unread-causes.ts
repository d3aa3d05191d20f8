/**
 * Finds the reasons why `status` answers "not known": the command could not read holders' pods, the replicas' reports or all locks. What was
 * not seen never counts as protected. Each function returns its problem with a next step, or null if nothing is missing. Pure.
 */
import { limiting, type Found } from './answer.ts';
import { unreadWords } from './doubt-words.ts';
import { isEnforcementKnown } from '../rows/claims.ts';
import type { LockRow } from '../rows/lock-rows.ts';
import { hasTrials, type ClusterSnapshot } from '../snapshot/snapshot.ts';
import { doubtIfUnread } from '../snapshot/health/health.ts';
import { holderUnreadMessage, podsGuessedMessage, podsUnlistedMessage } from '../snapshot/limits.ts';

/** The warnings with which a command notes that it could not read pods. */
const warningsAboutPods = [podsGuessedMessage, podsUnlistedMessage, holderUnreadMessage];

/** Reports that the protection of some locks is not known, because it depends on their holders' pods, which were not read. */
export function holdersUnread(snapshot: ClusterSnapshot, rows: readonly LockRow[]): Found {
  // Then no lock's protection is known, whatever its pod, and another check says why.
  if (!isEnforcementKnown(snapshot)) return null;
  const { hasFacts, limits: warnings } = snapshot.context;
  if (!rows.some((row) => dependsOnUnreadHolder(row, hasFacts))) return null;
  const error = warnings.find(({ consequence }) => warningsAboutPods.includes(consequence))?.error;
  // If no request has failed, the command has reached its limit of requests for single pods.
  if (error == null)
    return {
      ...limiting('not known', 'the pods of too many holders are missing'),
      remedy: 'Ask again once their leases have expired, or ask about one namespace with -n.',
      fails: 'enforcing',
    };
  const why = `an API server calls lockwarden, but the pods of holders are not known: ${error.message}`;
  return { ...unreadWords({ isDenied: error.kind === 'forbidden' }), why };
}

/**
 * Whether a lock's protection is not known, or may only seem complete. A free lock is as well protected as under its last holder. Only the
 * replicas' shared facts name that holder, and `hasFacts` says whether they were read.
 */
function dependsOnUnreadHolder({ protection }: LockRow, hasFacts: boolean): boolean {
  return protection === null || (protection === 'Enforcing' && !hasFacts);
}

/** Reports that the replicas' reports could not be read: of writes that bypassed the webhook, or of locks that it keeps without a leader. */
export function reportsUnread(snapshot: ClusterSnapshot): Found {
  // A team may not read lockwarden's objects. Its answer comes from dry runs instead, and needs no reports.
  if (hasTrials(snapshot)) return null;
  const { bypasses, lockouts } = snapshot.objects;
  const unread =
    doubtIfUnread('whether a write has bypassed lockwarden', bypasses) ??
    doubtIfUnread('whether lockwarden keeps a lock without a leader', lockouts);
  return unread && { ...unreadWords({ isDenied: unread.kind === 'Denied' }), why: unread.why };
}

/** Reports that some locks could not be listed, unless they are of kinds that this installation does not protect anyway. */
export function locksUnread({ lockList, context }: ClusterSnapshot): Found {
  if (lockList.kind === 'complete') return null;
  const { store } = context.policies;
  if (lockList.kinds.every((kind) => store.excludesKind({ kind }))) return null;
  const answer = limiting('not known', 'not all locks could be listed');
  if (lockList.cause === 'too many')
    return { ...answer, remedy: 'Ask about one namespace with -n.', fails: 'enforcing' };
  return { ...unreadWords({ isDenied: lockList.cause === 'denied' }), ...answer };
}
