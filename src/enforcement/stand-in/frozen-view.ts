/**
 * How the stand-in copes with API servers whose view of Leases is frozen (docs/decisions/0012-stand-in.md#a-frozen-view). Pure.
 *
 * The stand-in quotes the heartbeat that it sees to a dry run on the canary. The leader notes frozen views in the heartbeat, and the
 * stand-in ignores exactly those heartbeats. So it goes on working at other API servers, and at one that has restarted.
 */
import { z } from 'zod';
import { withAnnotations } from '../../api-server/annotations.ts';
import type { AdmissionPolicy, Lease } from '../../api-server/objects.ts';
import { canaryLeaseName } from '../../core/canary.ts';
import { parseJson } from '../../core/locks/json.ts';
import { all, celList, celString, not } from '../cel/cel.ts';
import { paramLeaseCel } from '../cel/lease-cel.ts';

/** The renew time of the heartbeat that an API server sees. Empty: it was never renewed. Null: the API server sees no heartbeat. */
export type CachedHeartbeatRenewTime = string | null;

/** LIMIT: each API server has one view, and control planes have at most five. */
export const frozenLeaseViewsMax = 8;

const noteKey = 'lockwarden.dev/frozen-views';
const noteSchema = z.array(z.string().max(40).nullable()).max(frozenLeaseViewsMax);

/** The frozen views that a heartbeat Lease notes. The note stays while lockwarden is down, and earlier releases keep it. */
export function frozenLeaseViewsNotedIn(heartbeat: Lease | null): readonly CachedHeartbeatRenewTime[] {
  return noteSchema.safeParse(parseJson(heartbeat?.metadata?.annotations?.[noteKey] ?? '')).data ?? [];
}

export function withFrozenLeaseViewsAnnotation(
  heartbeat: Lease,
  views: readonly CachedHeartbeatRenewTime[],
): Lease {
  return withAnnotations(heartbeat, { [noteKey]: views.length === 0 ? null : JSON.stringify(views) });
}

const questionKey = 'lockwarden.dev/which-heartbeat';
const answerStart = 'this dry run only asks which heartbeat the API server sees: renewed at (';

/** The canary with an annotation that makes the stand-in answer a dry run with the heartbeat that its API server sees. */
export function withCachedHeartbeatQuery(canary: Lease): Lease {
  return withAnnotations(canary, { [questionKey]: '' });
}

/** The heartbeat's renew time that the stand-in quotes in its answer to that dry run; null if the message is no such answer. */
export function heartbeatRenewTimeInRejection(message: string): string | null {
  const [, rest] = message.split(answerStart);
  return rest?.split(')')[0] ?? null;
}

/**
 * A CEL test for the dry run on the canary that asks which heartbeat the API server sees. INVARIANT: only a dry run matches, so no real
 * write is rejected.
 */
export const isCachedHeartbeatQueryCel = all(
  'request.?dryRun.orValue(false)',
  `request.name == ${celString(canaryLeaseName)}`,
  `${celString(questionKey)} in object.metadata.?annotations.orValue({})`,
);

const seenRenewTime = `(type(${paramLeaseCel.renewTime}) == string ? ${paramLeaseCel.renewTime} : '')`;

/**
 * The variables and the validation that tell a dry run which heartbeat the API server sees. A policy that denies can answer only through a
 * rejection.
 */
export function cachedHeartbeatQueryValidation(ownNamespace: string): {
  variables: Record<string, string>;
  validation: Record<'expression' | 'reason' | 'message' | 'messageExpression', string>;
} {
  return {
    variables: { isQuestion: `request.namespace == ${celString(ownNamespace)}`, seenRenewTime },
    validation: {
      expression: not('variables.isQuestion'),
      reason: 'Forbidden',
      message: 'this dry run only asks which heartbeat the API server sees',
      messageExpression: `${celString(answerStart)} + variables.seenRenewTime + ')'`,
    },
  };
}

/** Whether a stored stand-in policy can tell which heartbeat its API server sees. That of an earlier release cannot. */
export function answersCachedHeartbeatQuery(policy: AdmissionPolicy | null): boolean {
  return (policy?.spec?.validations ?? []).some((each) => each.messageExpression?.includes(answerStart));
}

/**
 * The terms of the match condition that skip the stand-in at API servers whose view of Leases is frozen. Without a heartbeat, the API
 * server skips it anyway.
 */
export function unlessLeaseViewFrozenCel(views: readonly CachedHeartbeatRenewTime[]): readonly string[] {
  const renewTimes = views.filter((each) => each !== null);
  return renewTimes.length === 0 ? [] : [not(`${seenRenewTime} in ${celList(renewTimes)}`)];
}

/** Whether a stored stand-in policy rejects nothing at the API servers that have these frozen views of Leases. */
export function policySkipsFrozenLeaseViews(
  policy: AdmissionPolicy | null,
  views: readonly CachedHeartbeatRenewTime[],
): boolean {
  const conditions = (policy?.spec?.matchConditions ?? []).map((each) => each.expression ?? '');
  return unlessLeaseViewFrozenCel(views).every((term) => conditions.some((each) => each.includes(term)));
}
