/** The log line and the Event of an incident. Both carry the loss and its facts, so that a command can add its own evidence to them. */
import { z } from 'zod';
import { truncateEventNote, type EventContent } from '../../api-server/event.ts';
import type { LockRef } from '../../core/lock.ts';
import { apiVersionOf } from '../../core/locks/lock-object.ts';
import {
  diagnosisFactSchema,
  lockLossSchema,
  type DiagnosisEvidence,
  type DiagnosisFact,
  type LockLoss,
} from './evidence.ts';
import { isLockAbandonedWithoutFault, describeLeaderlessTime, type LockLossIncident } from './incident.ts';
import { slowFailoverWarning } from './remedy/durations.ts';

export const leaderLostLogMessage = 'lock lost its leader';
/** The log message that follows an incident that was logged while nobody led. */
export const leaderRegainedLogMessage = 'lock has a leader again';
export const lockLossEventAnnotation = 'lockwarden.dev/incident';

export interface LockLossWithFacts {
  readonly loss: LockLoss;
  readonly facts: readonly DiagnosisFact[];
}

/** The fields of an incident's log line. The logger sets `time`. The fields are flat, because log stores index them. */
export function leaderLostLogFields(incident: LockLossIncident, observed: LockLossWithFacts): object {
  const { lock, cause, time: since, holder, pod, nextHolder, leaderlessMs, ongoing, abandoned } = incident;
  const advice = adviceOf(incident);
  const fields = { lock, cause, since, holder, pod, nextHolder, leaderlessMs, ongoing };
  return {
    ...fields,
    ...(abandoned !== undefined && { abandoned }),
    detail: incident.evidence.join(' '),
    advice,
    observed: JSON.stringify(observed),
  };
}

function adviceOf({ advice, remedy }: LockLossIncident): string {
  return remedy?.durations == null ? advice : `${advice} ${slowFailoverWarning}`;
}

export function leaderRegainedLogFields(loss: LockLoss): object {
  const observed = JSON.stringify({ loss, facts: [] });
  return { lock: loss.lock, nextHolder: loss.next?.holder ?? null, observed };
}

/** The Event about an incident. `id` is the same on all replicas, so that only one of them creates the Event. */
export function kubernetesEventForLockLoss(
  incident: LockLossIncident,
  observed: LockLossWithFacts,
  lock: LockRef & { readonly uid: string },
  id: string,
): EventContent {
  const isOrderly = incident.cause === 'Released' || isLockAbandonedWithoutFault(incident);
  const advice = isOrderly ? [] : [adviceOf(incident)];
  const leaderless = describeLeaderlessTime(incident);
  const note = [
    `${incident.cause}${leaderless === null ? '' : `: ${leaderless}`}.`,
    ...incident.evidence,
    ...advice,
  ].join(' ');
  return {
    regarding: { apiVersion: apiVersionOf(lock.kind), ...lock },
    type: isOrderly ? 'Normal' : 'Warning',
    reason: isOrderly ? 'LeaderHandedOver' : 'LeaderLost',
    action: 'Diagnose',
    note: truncateEventNote(note),
    id,
    annotations: { [lockLossEventAnnotation]: JSON.stringify(observed) },
  };
}

// A later version may log kinds of facts that this one does not know.
const observedSchema = z.object({
  loss: lockLossSchema,
  facts: z.array(diagnosisFactSchema.nullable().catch(null)),
});

/** Reads the value of `observed` in a log line, or of the annotation of an Event. Null if it is not valid. */
export function parseLockLossWithFacts(value: unknown): LockLossWithFacts | null {
  const { data } = observedSchema.safeParse(value);
  return data === undefined ? null : { loss: data.loss, facts: data.facts.filter((each) => each !== null) };
}

export function addLockLossToEvidence(
  { losses, facts }: DiagnosisEvidence,
  observed: LockLossWithFacts,
): void {
  const seenMs = observed.loss.vacantMs ?? observed.loss.atMs;
  losses.push(observed.loss);
  for (const fact of observed.facts) facts.push(fact.kind === 'holds' ? { ...fact, seenMs } : fact);
}
