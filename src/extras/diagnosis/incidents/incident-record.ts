/**
 * Builds the log line and the Event with which a replica reports a loss. Both carry the raw evidence as JSON, so that the CLI
 * can combine it with its own.
 */
import { truncateEventNote, type EventContent } from '../../../kube-client/event.ts';
import type { LockRef } from '../../../core/lock.ts';
import { apiVersionOf } from '../../../core/locks/lock-object.ts';
import type { DiagnosisEvidence } from '../evidence/evidence.ts';
import { isOnlyAbandoned, describeLeaderlessTime, type LockLossIncident } from './incident.ts';
import { slowFailoverWarning } from '../remedies/durations.ts';
import type { LockLoss } from '../../../symptoms/loss.ts';
import type { LossWithFacts } from '../../../symptoms/loss-record.ts';

export const incidentAnnotation = 'lockwarden.dev/incident';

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

/** Adds a replica's report to the evidence. Its `holds` facts get the time of the report, because they may be outdated. */
export function addLossEvidence({ losses, facts }: DiagnosisEvidence, observed: LossWithFacts): void {
  const seenMs = observed.loss.vacantMs ?? observed.loss.atMs;
  losses.push(observed.loss);
  for (const fact of observed.facts) facts.push(fact.kind === 'holds' ? { ...fact, seenMs } : fact);
}
