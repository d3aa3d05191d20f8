/** Selects the audit events that each command needs. Most lines are discarded without parsing their JSON. */
import { lockKindPatterns } from '../../core/names/kind-names.ts';
import { workloadKindOfResource } from '../../kube-client/workload-resources.ts';
import { isWriteVerb, targetKindOf } from './audit-event.ts';
import type { AuditRequestFields } from './audit-line.ts';
import type { AuditRequest } from './audit-check.ts';
import { mayBeLeaderWork } from './role.ts';

export interface AuditEventFilter {
  /**
   * A quick test of a line before it is parsed. False positives are allowed, but a matching event in any export format must return true.
   */
  readonly mayMatch: (line: string) => boolean;
  readonly matches: (request: AuditRequestFields) => boolean;
}

export function filterFieldsOf({ verb, user, objectRef, responseStatus }: AuditRequest): AuditRequestFields {
  const { apiGroup, resource, subresource } = objectRef;
  return { verb, username: user.username, apiGroup, resource, subresource, code: responseStatus.code ?? NaN };
}

// INVARIANT: these patterns work in any export format. They omit the closing quote, which is escaped if the event is a string inside another
// object. No JSON encoder escapes letters.
const lockResource = new RegExp(`"(?:${lockKindPatterns.resource})`);
const podRemoval = /"(?:delete|eviction)/;

/** Selects writes to locks, failed reads of locks, and deletions and evictions of pods. */
export const lockEventFilter: AuditEventFilter = {
  mayMatch: (line) => lockResource.test(line) || (line.includes('"pods') && podRemoval.test(line)),
  matches: (request) => {
    const { verb, resource, subresource, code } = request;
    if (resource === 'pods') return verb.startsWith('delete') || subresource === 'eviction';
    return targetKindOf(request) !== null && (isWriteVerb(verb) || code >= 400);
  },
};

const write = /"(?:create|update|patch|delete)/;
const serviceAccounts = 'system:serviceaccount:';

/**
 * Like `lockEventFilter`, plus the writes to workloads, and those of ServiceAccounts that may be a leader's work. They are slow to process,
 * so only `diagnose` uses this.
 */
export const diagnosisFilter: AuditEventFilter = {
  mayMatch: (line) =>
    lockEventFilter.mayMatch(line) ||
    (write.test(line) && (line.includes(serviceAccounts) || line.includes('"apps'))),
  matches: (request) => {
    const { verb, username, apiGroup, resource } = request;
    const isWork = username.startsWith(serviceAccounts) && mayBeLeaderWork(request);
    const isWorkload = apiGroup === 'apps' && workloadKindOfResource(resource) !== null;
    return lockEventFilter.matches(request) || (isWriteVerb(verb) && (isWork || isWorkload));
  },
};

export function auditFilterForUser(username: string): AuditEventFilter {
  return {
    mayMatch: (line) => line.includes(`"${username}`),
    matches: (request) => request.username === username,
  };
}
