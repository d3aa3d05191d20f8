/** Tells an election from a timer or a task's lock, which is never renewed and is meant to expire. Pure. */
import { containsPodName, hostInIdentity, uuidsIn } from '../core/holder/pod-names.ts';
import { hasElectionLease, showsRenewal } from '../core/holder/running-election.ts';
import type { LeadershipTerm } from './term.ts';

/**
 * Whether the holder was seen to renew, as a leader does. Without content it takes two renewals, because the two writes that take and
 * release a mutex look like one.
 */
export function isElection({ record, renewals }: LeadershipTerm): boolean {
  return renewals > (record === null ? 1 : 0);
}

/**
 * Whether a term may belong to an election: it was renewed, its renewals may have been missed, or a leader seems to have died before its
 * first one.
 */
export function mayBeElection({ use, record, fromMs, pod }: LeadershipTerm): boolean {
  if (use !== null) return use === 'election';
  if (record === null || showsRenewal(record)) return true;
  if (record.acquireTime === null && (fromMs === -Infinity || hasElectionLease(record))) return true;
  // Some libraries, such as Python's, count no transitions.
  return hasElectionLease({ ...record, transitions: 0 }) && namesCandidate(record.holder ?? '', pod);
}

/**
 * Whether a holder's identity looks like a candidate's. A candidate uses its own name or a bare UUID. A timer names what it is about, such
 * as `pvc-UUID`. `pod` may include its namespace.
 */
export function namesCandidate(holder: string, pod: string | null): boolean {
  if (uuidsIn(holder)[0] === holder.toLowerCase()) return true;
  return hostInIdentity(holder) !== null || containsPodName(holder, pod?.split('/').at(-1) ?? '');
}
