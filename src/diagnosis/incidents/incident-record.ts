/**
 * Builds and parses the log line and the Event with which a replica reports a loss. Both carry the raw evidence as JSON, so that the CLI
 * can combine it with its own.
 */
import * as z from 'zod';
import { truncateEventNote, type EventContent } from '../../kube-client/event.ts';
import type { LockRef } from '../../core/lock.ts';
import { apiVersionOf } from '../../core/locks/lock-object.ts';
import {
  diagnosisFactSchema,
  lockLossSchema,
  type DiagnosisEvidence,
  type DiagnosisFact,
  type LockLoss,
} from '../evidence/evidence.ts';
import { isOnlyAbandoned, describeLeaderlessTime, type LockLossIncident } from './incident.ts';
import { slowFailoverWarning } from '../remedies/durations.ts';

export const leaderLostLogMessage = 'lock lost its leader';
/** The message for a lock that has been taken again. It is logged only if the replica has reported the lock as having no leader. */
export const leaderRegainedLogMessage = 'lock has a leader again';
export const incidentAnnotation = 'lockwarden.dev/incident';

export interface LossWithFacts {
  readonly loss: LockLoss;
  readonly facts: readonly DiagnosisFact[];
}

/** Builds the fields of the log line about a loss, except `time`. They are not nested, so that log stores can index them. */
export function leaderLostLogFields(incident: LockLossIncident, observed: LossWithFacts): object {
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
  return remedy?.durations == null ? advice : `${advice} ${slowFailoverWarning()}`;
}

export function leaderRegainedLogFields(loss: LockLoss): object {
  const observed = JSON.stringify({ loss, facts: [] });
  return { lock: loss.lock, nextHolder: loss.next?.holder ?? null, observed };
}

/**
 * Builds the Event that reports a loss on its lock. All replicas pass the same `id` for the same loss, so that only one creates the Event.
 */
export function incidentEvent(
  incident: LockLossIncident,
  observed: LossWithFacts,
  lock: LockRef & { readonly uid: string },
  id: string,
): EventContent {
  const isOrderly = incident.cause === 'Released' || isOnlyAbandoned(incident);
  const advice = isOrderly ? [] : [adviceOf(incident)];
  const leaderless = describeLeaderlessTime(incident);
  const note = [
    `${incident.cause}${leaderless === null ? '' : `: ${leaderless}`}.`,
    ...incident.evidence,
    ...advice,
  ].join(' ');
  const orderlyReason = incident.abandoned === undefined ? 'LeaderHandedOver' : 'LockAbandoned';
  return {
    regarding: { apiVersion: apiVersionOf(lock.kind), ...lock },
    type: isOrderly ? 'Normal' : 'Warning',
    reason: isOrderly ? orderlyReason : 'LeaderLost',
    action: 'Diagnose',
    note: truncateEventNote(note),
    id,
    annotations: { [incidentAnnotation]: JSON.stringify(observed) },
  };
}

// Facts that cannot be parsed are skipped, because a later version may log new kinds.
const observedSchema = z.object({
  loss: lockLossSchema,
  facts: z.array(diagnosisFactSchema.nullable().catch(null)),
});

/** Parses the `observed` field of a log line, or an Event's annotation. Null if it is not valid. */
export function parseLossWithFacts(value: unknown): LossWithFacts | null {
  const { data } = observedSchema.safeParse(value);
  return data === undefined ? null : { loss: data.loss, facts: data.facts.filter((each) => each !== null) };
}

/** Adds a replica's report to the evidence. Its `holds` facts get the time of the report, because they may be outdated. */
export function addLossEvidence({ losses, facts }: DiagnosisEvidence, observed: LossWithFacts): void {
  const seenMs = observed.loss.vacantMs ?? observed.loss.atMs;
  losses.push(observed.loss);
  for (const fact of observed.facts) facts.push(fact.kind === 'holds' ? { ...fact, seenMs } : fact);
}
