/** The events of an audit log that each command needs. Most events are of no interest, and are recognised without being parsed. */
import { lockKindPatterns } from '../../core/kind-names.ts';
import { workloadKindOfResource } from '../../reports/diagnosis/abandoned.ts';
import { mayBeLeaderOnlyWrite } from '../../reports/diagnosis/work/overlaps.ts';
import { isWriteVerb, lockKindOfObjectRef } from './audit-event.ts';
import type { AuditRequestFields } from './audit-line.ts';
import type { ValidatedAuditRequest } from './audit-check.ts';

export interface EventFilter {
  /** A test of a line in any layout. It must pass every line that has a matching event. */
  readonly mayMatch: (line: string) => boolean;
  readonly matches: (request: AuditRequestFields) => boolean;
}

export function filterFieldsOfAuditRequest({
  verb,
  user,
  objectRef,
  responseStatus,
}: ValidatedAuditRequest): AuditRequestFields {
  const { apiGroup, resource, subresource } = objectRef;
  return { verb, username: user.username, apiGroup, resource, subresource, code: responseStatus.code ?? NaN };
}

// INVARIANT: these find a JSON string that starts with one of the words, in any layout. The closing quote is omitted, because it is
// escaped if the event is a string inside another object. No encoder escapes letters.
const lockResource = new RegExp(`"(?:${lockKindPatterns.resource})`);
const podRemoval = /"(?:delete|eviction)/;

/** Writes to kinds of locks, reads of them that failed, and deletions and evictions of pods. */
export const lockWriteAndPodDeletionFilter: EventFilter = {
  mayMatch: (line) => lockResource.test(line) || (line.includes('"pods') && podRemoval.test(line)),
  matches: (request) => {
    const { verb, resource, subresource, code } = request;
    if (resource === 'pods') return verb.startsWith('delete') || subresource === 'eviction';
    return lockKindOfObjectRef(request) !== null && (isWriteVerb(verb) || code >= 400);
  },
};

const write = /"(?:create|update|patch|delete)/;
const serviceAccounts = 'system:serviceaccount:';

/**
 * `lockAndPodEvents`, plus the other writes of ServiceAccounts and the writes to workloads. Only `diagnose` needs them, and they cost much
 * time.
 */
export const lockAndControllerWriteFilter: EventFilter = {
  mayMatch: (line) =>
    lockWriteAndPodDeletionFilter.mayMatch(line) ||
    (write.test(line) && (line.includes(serviceAccounts) || line.includes('"apps'))),
  matches: (request) => {
    const { verb, username, apiGroup, resource } = request;
    const isWork = username.startsWith(serviceAccounts) && mayBeLeaderOnlyWrite(request);
    const isWorkload = apiGroup === 'apps' && workloadKindOfResource(resource) !== null;
    return lockWriteAndPodDeletionFilter.matches(request) || (isWriteVerb(verb) && (isWork || isWorkload));
  },
};

/** The requests of one user. */
export function auditFilterForUser(username: string): EventFilter {
  return {
    mayMatch: (line) => line.includes(`"${username}`),
    matches: (request) => request.username === username,
  };
}
