/** Reports the data about locks that a command could not read. What was not seen never counts as protected. Pure. */
import { limiting, type Found } from './answer.ts';
import { unreadWords } from './doubt-words.ts';
import { isEnforcementKnown } from '../rows/claims.ts';
import type { LockRow } from '../rows/lock-rows.ts';
import { hasTrials, type ClusterSnapshot } from '../snapshot/snapshot.ts';
import { doubtIfUnread } from '../snapshot/health/health.ts';
import { holderUnreadMessage, podsGuessedMessage, podsUnlistedMessage } from '../snapshot/limits.ts';

/** Reports that the protection of some locks is unknown, because their holders' pods are. */
export function holdersUnread(snapshot: ClusterSnapshot, rows: readonly LockRow[]): Found {
  // A free lock keeps the state that it had under its last holder, whom only the shared facts name.
  const isInDoubt = ({ protection }: LockRow): boolean =>
    protection === null || (protection === 'Enforcing' && !snapshot.context.hasFacts);
  if (!isEnforcementKnown(snapshot) || !rows.some(isInDoubt)) return null;
  const aboutPods = [podsGuessedMessage, podsUnlistedMessage, holderUnreadMessage];
  const error = snapshot.context.limits.find(({ consequence }) => aboutPods.includes(consequence))?.error;
  if (error == null)
    return {
      ...limiting('not known', 'the pods of too many holders are missing'),
      remedy: 'Ask again once their leases have expired, or ask about one namespace with -n.',
      fails: 'enforcing',
    };
  const why = `an API server calls lockwarden, but the pods of holders are not known: ${error.message}`;
  return { ...unreadWords({ isDenied: error.kind === 'forbidden' }), why };
}

/** Reports that the replicas' reports of bypasses or lockouts could not be read. */
export function reportsUnread(snapshot: ClusterSnapshot): Found {
  if (hasTrials(snapshot)) return null;
  const { bypasses, lockouts } = snapshot.objects;
  const doubt =
    doubtIfUnread('whether a write has bypassed lockwarden', bypasses) ??
    doubtIfUnread('whether lockwarden keeps a lock without a leader', lockouts);
  return doubt && { ...unreadWords({ isDenied: doubt.kind === 'Denied' }), why: doubt.why };
}

/** Reports that some locks were not seen. A kind that the installation excludes does not count. */
export function locksUnread({ lockList, context }: ClusterSnapshot): Found {
  if (lockList.kind === 'complete') return null;
  const { store } = context.policies;
  if (lockList.kinds.every((kind) => store.excludesKind({ kind }))) return null;
  const words = limiting('not known', 'not all locks could be listed');
  if (lockList.cause === 'too many')
    return { ...words, remedy: 'Ask about one namespace with -n.', fails: 'enforcing' };
  return { ...unreadWords({ isDenied: lockList.cause === 'denied' }), ...words };
}
