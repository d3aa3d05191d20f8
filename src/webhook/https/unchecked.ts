/**
 * Answers a write whose check has failed or timed out. The lock's policy decides; by default the write passes with a warning. Deletions by
 * Kubernetes' own controllers always pass.
 */
import { decide } from '../../core/decide.ts';
import { emptyDecisionFacts } from '../../core/facts.ts';
import { isEarlyTakeover } from '../../core/rules/premature-takeover.ts';
import { answerOf } from '../judge/handler.ts';
import { controlPlaneDeleters, isExempt } from '../../core/holder/identity.ts';
import { describeLock, type LockRef } from '../../core/lock.ts';
import { responsiblePolicyFor, type Settings } from '../../core/settings.ts';
import { lockKindOf } from '../../core/locks/registry.ts';
import { requestedNameOf, requesterOf, toLockWrite } from '../../core/locks/write.ts';
import {
  allowedResponse,
  uncheckedResponse,
  rejectedResponse,
  type AdmissionReviewResponse,
} from '../judge/response.ts';
import type { AdmissionRequest } from '../judge/review.ts';

/** Answers a write that could not be checked, as the lock's policy says. `why` is a lower-case clause for the message. Never throws. */
export function answerUnchecked(
  request: AdmissionRequest,
  why: string,
  settingsFor: (lock: LockRef) => Settings | null,
): AdmissionReviewResponse {
  const kind = lockKindOf(request.kind);
  if (kind === null) return uncheckedResponse(request.uid, why);
  const lock: LockRef = { kind, namespace: request.namespace, name: requestedNameOf(request) };
  const isHousekeeping =
    request.operation === 'DELETE' && controlPlaneDeleters.includes(request.userInfo.username);
  const settings = isHousekeeping ? null : settingsOf(lock, settingsFor);
  switch (settings?.enforcement.CouldNotJudge) {
    case 'Deny': {
      const note = settings.note === '' ? '' : `; ${settings.note}`;
      const message = `${describeLock(lock)}: lockwarden could not check the write (${why})${note}; [lockwarden CouldNotJudge, ${responsiblePolicyFor(settings, 'CouldNotJudge')}]`;
      return rejectedResponse(request.uid, { message, auditAnnotations: { reason: 'CouldNotJudge' } });
    }
    case 'Audit':
      return allowedResponse(request.uid, { auditAnnotations: { reason: 'CouldNotJudge' } });
    case 'Warn':
    case undefined:
      return uncheckedResponse(request.uid, why);
  }
}

/**
 * Answers a write whose check failed or timed out. It is still rejected if the request alone proves an early takeover, which needs no
 * memory and no lookup.
 */
export function answerFromRequestAlone(
  request: AdmissionRequest,
  why: string,
  settingsFor: (lock: LockRef) => Settings | null,
): AdmissionReviewResponse {
  try {
    const write = toLockWrite(request);
    if (!('notALock' in write)) {
      const settings = settingsFor(write.lock);
      const decision = settings && decide(write, emptyDecisionFacts, settings);
      if (decision?.outcome === 'Deny' && isEarlyTakeover(decision)) return answerOf(request.uid, decision);
    }
  } catch {
    // What made the check fail has thrown again, and is in the log already.
  }
  return answerUnchecked(request, why, settingsFor);
}

/**
 * Answers a write that is too large to check. Any writer can pad a lock, so the write passes only if no rule could have rejected it. Null
 * if it must be rejected.
 */
export function answerTooLarge(
  request: AdmissionRequest,
  settingsFor: (lock: LockRef) => Settings | null,
): AdmissionReviewResponse | null {
  const answer = answerUnchecked(request, 'it is too large', (lock) => {
    const settings = settingsFor(lock);
    if (settings === null || isExempt(requesterOf(request.userInfo), settings.exempt)) return null;
    if (!Object.values(settings.enforcement).includes('Deny')) return settings;
    // Some rule could have rejected it, so that it is unchecked counts as a reason to reject.
    return { ...settings, enforcement: { ...settings.enforcement, CouldNotJudge: 'Deny' } };
  });
  return answer.response.allowed ? answer : null;
}

/** A lock's settings, or null if `settingsFor` throws. It may have made the check fail, and may throw again. */
function settingsOf(lock: LockRef, settingsFor: (lock: LockRef) => Settings | null): Settings | null {
  try {
    return settingsFor(lock);
  } catch {
    return null;
  }
}
