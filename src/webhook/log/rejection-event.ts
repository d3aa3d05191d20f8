/** The Event on a lock about a write that violates a rule. */
import { accountOf } from '../../core/holder/identity.ts';
import { truncateEventNote, type EventContent } from '../../kube-client/event.ts';
import { apiVersionOf } from '../../core/locks/lock-object.ts';
import type { RejectionRecord } from './record-schema.ts';

const actions = { Deny: 'Reject', Warn: 'Warn', Audit: 'Audit' };
/** The note begins with this, because `kubectl get events` does not show the action. */
const outcomes = { Deny: 'Rejected', Warn: 'Allowed with a warning', Audit: 'Allowed and recorded' };

/**
 * Builds the Event for a record. It names the writer first, and then the client's message, which begins with the lock. The review's uid
 * leads to the full record in the log. INVARIANT: all reports of a repeated violation have the same content, or each would become a
 * separate Event.
 */
export function violationEvent(record: RejectionRecord): EventContent {
  const { lockKind: kind, namespace, name, lockUid, enforcement, reason } = record;
  const lock = { apiVersion: apiVersionOf(kind), kind, namespace, name };
  return {
    regarding: lockUid === '' ? lock : { ...lock, uid: lockUid },
    type: enforcement === 'Audit' ? 'Normal' : 'Warning',
    reason,
    action: actions[enforcement],
    note: truncateEventNote(
      `${outcomes[enforcement]}: a write by ${accountOf(record.requester)} to ${record.detail}`,
      ` (${detailsOf(record)})`,
    ),
  };
}

function detailsOf({ pod, wouldBeHolder, reviewUid }: RejectionRecord): string {
  const details = [
    pod !== null && `pod ${pod}`,
    wouldBeHolder !== null && `for ${wouldBeHolder}`,
    `review ${reviewUid}`,
  ];
  return details.filter(Boolean).join('; ');
}
