/** Filters that select the audit events which each command needs. They discard most lines without parsing their JSON. */
import { lockKindPatterns } from '../../core/kind-names.ts';
import { workloadKindOfResource } from '../../features/diagnosis/abandoned.ts';
import { mayBeLeaderOnlyWrite } from '../../features/diagnosis/work/overlaps.ts';
import { isWriteVerb, lockKindOfObjectRef } from './audit-event.ts';
import type { AuditRequestFields } from './audit-line.ts';
import type { ValidatedAuditRequest } from './audit-check.ts';

export interface AuditEventFilter {
  /** A quick test of an unparsed log line. False positives are allowed, but a matching event in any export format must return true. */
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

// INVARIANT: these regular expressions find a JSON string that starts with a given resource or verb, in any export format of an audit log.
// They omit the closing quote, because it is escaped if the event is a string inside another object. No JSON encoder escapes letters.
const lockResource = new RegExp(`"(?:${lockKindPatterns.resource})`);
const podRemoval = /"(?:delete|eviction)/;

/** Selects the audit events for writes to locks, for failed reads of locks, and for deletions and evictions of pods. */
export const lockWriteAndPodDeletionFilter: AuditEventFilter = {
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
 * Selects the audit events about locks and deleted pods, the writes of ServiceAccounts that may be a leader's work, and the writes to
 * workloads. Only `lockwarden diagnose` uses this filter, because the extra events are slow to process.
 */
export const lockAndControllerWriteFilter: AuditEventFilter = {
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

export function auditFilterForUser(username: string): AuditEventFilter {
  return {
    mayMatch: (line) => line.includes(`"${username}`),
    matches: (request) => request.username === username,
  };
}
