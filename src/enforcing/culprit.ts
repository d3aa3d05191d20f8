/** Tells the *culprit*, who deleted or emptied a held lock, from the candidate that broke a rule only because of that. Pure. */
import { accountOf, controlPlaneDeleters } from '../core/holder/identity.ts';
import { compatibleProfile, isViolationReason } from '../core/reasons.ts';
import { asStringList } from '../general/json.ts';
import { severalIdentities } from '../webhook/log/identities.ts';

/** The fields of a violation that say who freed its lock. */
export interface WriteAfterFreeing {
  readonly requester: string;
  readonly holder: string | null;
  readonly wouldBeHolder: string | null;
  readonly freedBy?: string | undefined;
}

interface Violation extends WriteAfterFreeing {
  readonly reason: string;
  readonly alsoViolated: readonly string[];
  readonly neverRefusedFor?: unknown;
}

/** The other user who had freed the lock. Null if none is known, or if the writer poses as the last holder, which is its own fault. */
export function otherUserWhoFreed({
  freedBy = '',
  requester,
  holder,
  wouldBeHolder,
}: WriteAfterFreeing): string | null {
  const posesAsHolder = wouldBeHolder === holder && holder !== severalIdentities;
  return posesAsHolder || ['', requester, severalIdentities].includes(freedBy) ? null : freedBy;
}

/** The other user who had freed the lock, unless the write is rejected by default for another reason too. */
export function culpritOf(violation: Violation): string | null {
  const { reason, alsoViolated, neverRefusedFor } = violation;
  const excused = ['PrematureRecreation', ...asStringList(neverRefusedFor)];
  const hasOwnFault = [reason, ...alsoViolated].some(
    (each) => !excused.includes(each) && (!isViolationReason(each) || compatibleProfile[each] === 'Deny'),
  );
  return hasOwnFault ? null : otherUserWhoFreed(violation);
}

/** Words what was done to a lock before these violations. Only a creation proves that the lock was deleted. */
export function freeingBefore(violations: readonly { readonly operation: string }[]): string {
  return violations.every(({ operation }) => operation === 'CREATE') ? 'deleted' : 'deleted or emptied';
}

/** Says what helps against users who delete held locks. No policy can reject the control plane's deletions. */
export function adviceAgainstDeleting(users: readonly string[]): string {
  if (users.every((user) => controlPlaneDeleters.includes(user)))
    return 'Kubernetes deletes a lock whose owner or namespace is gone, so check the lock’s `ownerReferences`.';
  const who = users.length === 1 ? accountOf(users[0] ?? '') : 'them';
  return `Stop ${who} from deleting held locks. A policy with \`deletion: Deny\` rejects such deletions.`;
}
