/**
 * Copes with API servers whose cache of Leases for admission policies is frozen, so that the stand-in sees an old heartbeat Lease and takes
 * lockwarden for down (docs/decisions/0012-stand-in.md#a-frozen-view). Pure.
 *
 * The stand-in answers a special dry run with the renew time of the heartbeat Lease that it sees. lockwarden's leader notes the frozen
 * renew times in an annotation, and the stand-in rejects nothing where it sees exactly those. So it goes on working at other API servers,
 * and at one that has restarted.
 */
import { z } from 'zod';
import { withAnnotations } from '../../kube-client/annotations.ts';
import type { AdmissionPolicy, Lease } from '../../kube-client/objects.ts';
import { canaryLeaseName } from '../../core/canary.ts';
import { parseJson } from '../../core/locks/json.ts';
import { all, celList, celString, not } from '../registration/cel.ts';
import { paramLeaseCel } from '../registration/lease-cel.ts';

/**
 * The renew time of lockwarden's heartbeat Lease in one API server's cache for admission policies. Empty if that Lease was never renewed;
 * null if the cache has no such Lease.
 */
export type CachedHeartbeatRenewTime = string | null;

/** LIMIT: the most frozen Lease caches that are recorded. Each API server has one, and control planes have at most five. */
export const frozenLeaseViewsMax = 8;

const noteKey = 'lockwarden.dev/frozen-views';
const noteSchema = z.array(z.string().max(40).nullable()).max(frozenLeaseViewsMax);

/**
 * Reads from the heartbeat Lease's annotation the renew times at which the Lease caches of API servers are frozen. The annotation stays
 * while lockwarden is down, and earlier lockwarden versions keep it.
 */
export function readFrozenLeaseViewsAnnotation(heartbeat: Lease | null): readonly CachedHeartbeatRenewTime[] {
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

/**
 * Annotates lockwarden's test Lease (the canary), so that the stand-in answers a dry-run update of it with the renew time of the heartbeat
 * Lease in that API server's cache.
 */
export function withCachedHeartbeatQuery(canary: Lease): Lease {
  return withAnnotations(canary, { [questionKey]: '' });
}

/**
 * Extracts the renew time of the cached heartbeat Lease from the stand-in's answer to the dry run that asks for it; null if the message is
 * no such answer.
 */
export function heartbeatRenewTimeInRejection(message: string): string | null {
  const [, rest] = message.split(answerStart);
  return rest?.split(')')[0] ?? null;
}

/**
 * A CEL test for the special dry run that asks the stand-in which renew time the heartbeat Lease has in this API server's cache. INVARIANT:
 * only a dry run matches, so no real write is rejected.
 */
export const isCachedHeartbeatQueryCel = all(
  'request.?dryRun.orValue(false)',
  `request.name == ${celString(canaryLeaseName)}`,
  `${celString(questionKey)} in object.metadata.?annotations.orValue({})`,
);

const seenRenewTime = `(type(${paramLeaseCel.renewTime}) == string ? ${paramLeaseCel.renewTime} : '')`;

/**
 * The CEL variables and the validation with which the stand-in tells a special dry run the renew time of the heartbeat Lease in this API
 * server's cache. The answer is a rejection message, because a policy with the action `Deny` has no other way to reply.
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

/**
 * Whether the stand-in's stored admission policy answers the dry run that asks for the API server's cached copy of the heartbeat Lease.
 * Policies of earlier lockwarden versions do not.
 */
export function answersCachedHeartbeatQuery(policy: AdmissionPolicy | null): boolean {
  return (policy?.spec?.validations ?? []).some((each) => each.messageExpression?.includes(answerStart));
}

/**
 * The CEL tests for the stand-in's match condition that turn it off at API servers whose cache of Leases is frozen at one of these renew
 * times. An API server whose cache lacks the parameter Lease skips the stand-in anyway.
 */
export function unlessLeaseViewFrozenCel(views: readonly CachedHeartbeatRenewTime[]): readonly string[] {
  const renewTimes = views.filter((each) => each !== null);
  return renewTimes.length === 0 ? [] : [not(`${seenRenewTime} in ${celList(renewTimes)}`)];
}

/**
 * Whether the stand-in's stored admission policy rejects nothing at the API servers whose cache of Leases is frozen at these renew times.
 */
export function policySkipsFrozenLeaseViews(
  policy: AdmissionPolicy | null,
  views: readonly CachedHeartbeatRenewTime[],
): boolean {
  const conditions = (policy?.spec?.matchConditions ?? []).map((each) => each.expression ?? '');
  return unlessLeaseViewFrozenCel(views).every((term) => conditions.some((each) => each.includes(term)));
}
