/**
 * Copes with a frozen view: an API server's cache of Leases for admission policies has stopped updating. The stand-in, the admission policy
 * for outages, then sees an old heartbeat Lease and takes lockwarden for down (docs/development/decisions/0012-stand-in.md#a-frozen-view).
 * Pure.
 *
 * The stand-in answers the question, a special dry run on the canary, with the renew time that it sees. The leader notes the frozen times
 * in an annotation, and the stand-in rejects nothing where it sees exactly those. So it goes on working at other API servers, and at one
 * that has restarted.
 */
import * as z from 'zod';
import { withAnnotations } from '../../kube-client/annotations.ts';
import type { AdmissionPolicy, Lease } from '../../kube-client/objects.ts';
import { canaryLeaseName } from '../../core/names/canary.ts';
import { parseJson } from '../../general/json.ts';
import { all, celList, celString, not } from '../registration/cel.ts';
import { paramLeaseCel } from '../registration/lease-cel.ts';

/** The heartbeat's renew time in one API server's cache. Empty if it was never renewed; null if the cache lacks it. */
export type SeenHeartbeat = string | null;

/** LIMIT: each API server has one view, and the largest control planes have five or seven. */
export const frozenViewsMax = 8;

const noteKey = 'lockwarden.dev/frozen-views';
const noteSchema = z.array(z.string().max(40).nullable()).max(frozenViewsMax);

/** Reads the frozen views that the leader has noted on the heartbeat. The annotation stays while lockwarden is down. */
export function readFrozenViews(heartbeat: Lease | null): readonly SeenHeartbeat[] {
  return noteSchema.safeParse(parseJson(heartbeat?.metadata?.annotations?.[noteKey] ?? '')).data ?? [];
}

export function withFrozenViews(heartbeat: Lease, views: readonly SeenHeartbeat[]): Lease {
  return withAnnotations(heartbeat, { [noteKey]: views.length === 0 ? null : JSON.stringify(views) });
}

/**
 * Advises how to repair frozen views. An API server that applies no admission policies also seems to lack the heartbeat, and no restart
 * changes that.
 */
export function frozenViewRepair(views: readonly SeenHeartbeat[]): string {
  const plugin = 'turn on the admission plugin ValidatingAdmissionPolicy if it is off; otherwise, ';
  return `${views.includes(null) ? plugin : ''}restart the API servers`;
}

const questionKey = 'lockwarden.dev/which-heartbeat';
const answerStart = 'this dry run only asks which heartbeat the API server sees: renewed at (';

/** Marks the canary, so that the stand-in answers a dry run on it with the heartbeat that it sees. */
export function withHeartbeatQuestion(canary: Lease): Lease {
  return withAnnotations(canary, { [questionKey]: '' });
}

/** The renew time that the stand-in quotes in its answer to the question. Null if the message is no such answer. */
export function quotedHeartbeatOf(message: string): string | null {
  const [, rest] = message.split(answerStart);
  return rest?.split(')')[0] ?? null;
}

/**
 * The CEL condition that recognises the question.
 * INVARIANT: only a dry run matches, so no real write is rejected.
 */
export const isHeartbeatQuestionCel = all(
  'request.?dryRun.orValue(false)',
  `request.name == ${celString(canaryLeaseName)}`,
  `${celString(questionKey)} in object.metadata.?annotations.orValue({})`,
);

const seenRenewTime = `(type(${paramLeaseCel.renewTime}) == string ? ${paramLeaseCel.renewTime} : '')`;

/**
 * The variables and the validation with which the stand-in answers the question. The answer is a rejection, because a policy with the
 * action `Deny` has no other way to reply.
 */
export function heartbeatAnswerCel(ownNamespace: string): {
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

/** Whether this stand-in can say which heartbeat an API server sees. One that a user has printed and kept may not be able to. */
export function answersHeartbeatQuestion(policy: AdmissionPolicy | null): boolean {
  return (policy?.spec?.validations ?? []).some((each) => each.messageExpression?.includes(answerStart));
}

/**
 * Terms for the stand-in's match condition that turn it off where it sees a frozen view. An API server whose cache lacks the heartbeat
 * skips the stand-in anyway.
 */
export function unlessFrozenCel(views: readonly SeenHeartbeat[]): readonly string[] {
  const renewTimes = views.filter((each) => each !== null);
  return renewTimes.length === 0 ? [] : [not(`${seenRenewTime} in ${celList(renewTimes)}`)];
}

/** Whether the stored stand-in is already turned off for all these views. */
export function skipsFrozenViews(policy: AdmissionPolicy | null, views: readonly SeenHeartbeat[]): boolean {
  const conditions = (policy?.spec?.matchConditions ?? []).map((each) => each.expression ?? '');
  return unlessFrozenCel(views).every((term) => conditions.some((each) => each.includes(term)));
}
