/** The Events about a lockout. They tell a team, which may not read lockwarden's own namespace, why its lock has no leader. Pure. */
import { describeLock, lockKinds, parseLockRef } from '../../core/lock.ts';
import { parseJson } from '../../general/json.ts';
import type { EventContent } from '../../kube-client/event.ts';
import type { CoreEvent } from '../../kube-client/objects.ts';
import { printable } from '../../text/print/text.ts';
import { lockWarning } from '../../webhook/log/lock-warning.ts';
import { describeLockout, lockoutSchema, lockoutTextMax, type Lockout } from './lockout.ts';

export const lockedOutReason = 'LockedOut';
export const lockoutEndedReason = 'LockoutEnded';
const lockoutAnnotation = 'lockwarden.dev/lockout';

/** The Event of a lockout that goes on. Its repeats form a series, whose last time dates the latest rejection. */
export function lockedOutEvent(lockout: Lockout, uid: string): EventContent {
  const note = `It has no leader: ${describeLockout(lockout)}`;
  return { ...commonFields(lockout, uid, note), reason: lockedOutReason };
}

export function lockoutEndedEvent(lockout: Lockout, uid: string): EventContent {
  const note = 'lockwarden no longer rejects its candidates';
  return { ...commonFields(lockout, uid, note), reason: lockoutEndedReason, type: 'Normal' };
}

function commonFields(lockout: Lockout, uid: string, note: string): Omit<EventContent, 'reason'> {
  return {
    ...lockWarning(parseLockRef(lockout.lock), uid, `${lockoutKey(lockout)} ${uid} ${note}`),
    action: 'Reject',
    note,
    annotations: { [lockoutAnnotation]: JSON.stringify(lockout) },
  };
}

/** Tells one lockout, as one replica has seen it, from all others. */
export function lockoutKey({ lock, sinceMs = 0 }: Lockout): string {
  return `${lock} ${sinceMs}`;
}

/** Reads the lockout in an Event. Null unless it is about a lock of the Event's namespace, because anybody there can write an Event. */
export function lockoutInEvent({ metadata, involvedObject, series }: CoreEvent): Lockout | null {
  const { data } = lockoutSchema.safeParse(parseJson(metadata?.annotations?.[lockoutAnnotation] ?? ''));
  const kind = lockKinds.find((each) => each === involvedObject?.kind);
  if (data === undefined || kind === undefined) return null;
  const lock = describeLock({ kind, namespace: metadata?.namespace ?? '', name: involvedObject?.name ?? '' });
  if (data.lock !== printable(lock, lockoutTextMax)) return null;
  return {
    ...data,
    requester: printable(data.requester, lockoutTextMax),
    reason: printable(data.reason, lockoutTextMax),
    policy: printable(data.policy, lockoutTextMax),
    refusedAtMs: Date.parse(series?.lastObservedTime ?? '') || data.refusedAtMs,
  };
}
