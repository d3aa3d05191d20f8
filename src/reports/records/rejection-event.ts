/** The Event on a lock about a violation. */
import { truncateEventNote, type EventContent } from '../../api-server/event.ts';
import { apiVersionOf } from '../../core/locks/lock-object.ts';
import type { RejectionRecord } from './record-schema.ts';

const actions = { Deny: 'Reject', Warn: 'Warn', Audit: 'Audit' };

/**
 * The Event has the message to the client, the writer, and the review's uid, by which the record can be found in the log.
 * INVARIANT: all reports of a group give the same content, or each would become an Event of its own.
 */
export function kubernetesEventForViolation(record: RejectionRecord): EventContent {
  const { lockKind: kind, namespace, name, lockUid, enforcement, reason, reviewUid } = record;
  const lock = { apiVersion: apiVersionOf(kind), kind, namespace, name };
  return {
    regarding: lockUid === '' ? lock : { ...lock, uid: lockUid },
    type: enforcement === 'Audit' ? 'Normal' : 'Warning',
    reason,
    action: actions[enforcement],
    note: truncateEventNote(record.detail, ` (${writerOf(record)}; review ${reviewUid})`),
  };
}

function writerOf({ pod, requester, wouldBeHolder }: RejectionRecord): string {
  const by = pod === null ? `by ${requester}` : `by pod ${pod} as ${requester}`;
  return wouldBeHolder === null ? by : `${by} for ${wouldBeHolder}`;
}
