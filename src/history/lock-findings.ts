/** Finds problems and anomalies of a lock, each with an explanation. */
import { flappingChanges, flappingWindowMs } from '../core/flapping.ts';
import type { LockRecord } from '../core/lock.ts';
import { seconds } from '../core/message.ts';
import { isNeighbour, neighbourAdvice } from '../core/neighbours.ts';
import type { Settings } from '../core/settings.ts';
import { span } from '../core/span.ts';
import type { Interval, MonotonicMs } from '../core/time.ts';
import type { Incident } from '../diagnosis/incident.ts';
import { instant } from '../print/words.ts';
import { printable } from '../print/text.ts';
import type { HolderPod } from './pods.ts';
import type { LockHistory } from './lock-history.ts';
import type { LockView } from '../judge/lock-view.ts';
import { cadenceRemark, clockRemark, durationRemark, unreadableRemark, untimedRemark } from './remarks.ts';

/** In the order in which findings are reported: the most severe first. */
export const findingCodes = [
  'expired',
  'no-candidate',
  'pod-gone',
  'restarts',
  'flapping',
  'clock-off',
  'durations',
  'untimed',
  'unreadable',
  'own-namespace',
  'unguarded',
] as const;

export type FindingCode = (typeof findingCodes)[number];

export interface LockFinding {
  readonly code: FindingCode;
  readonly message: string;
}

interface FindingInputs {
  readonly view: LockView;
  readonly pod: HolderPod | null;
  readonly history: LockHistory;
  readonly at: MonotonicMs;
  readonly serverNow: Interval | null;
  /** Null if no policy or default covers the lock. */
  readonly settings: Settings | null;
  /** Why the lock is not judged; null if it is. */
  readonly unguardedWhy: string | null;
  readonly ownNamespace: string;
  readonly diagnosed?: Diagnosed | undefined;
}

/** The findings of a diagnosis about a lock. */
export interface Diagnosed {
  /** The incidents after which nobody has led. */
  readonly open: readonly Incident[];
  readonly restarts: string | null;
}

/** LIMIT: client-go's candidates retry every 2 s plus up to 120 % jitter: 4.4 s. Until then, an expired lock is not abandoned. */
const candidateRetryMs = 5_000;
/** LIMIT: upgrades are hours apart. A lock that changes hands every ten minutes on average does so for another reason. */
const changeEveryMs = 600_000;
/** LIMIT: an average over fewer changes is meaningless. */
const countedChangesMin = 10;
/** LIMIT: the longest Kubernetes name. */
const nameMax = 253;

export function findingsAbout(inputs: FindingInputs): readonly LockFinding[] {
  const { view, history, settings, unguardedWhy } = inputs;
  const held = history.record?.holder == null ? null : history.record;
  const messages: Record<FindingCode, string | null> = {
    expired: expired(inputs),
    'no-candidate': noCandidate(inputs),
    'pod-gone': podGone(inputs),
    restarts: inputs.diagnosed?.restarts ?? null,
    flapping: flapping(inputs),
    'clock-off': clockRemark(history, ' (--watch tells)'),
    durations: settings && held && durations(held, settings, history),
    untimed: settings && untimedRemark(held),
    unreadable: unreadableRemark(history),
    'own-namespace': isNeighbour(view, inputs.ownNamespace) ? neighbourAdvice : null,
    unguarded: unguardedWhy && `it is not judged: ${unguardedWhy}`,
  };
  return findingCodes.flatMap((code) => (messages[code] === null ? [] : { code, message: messages[code] }));
}

function expired({ view, diagnosed }: FindingInputs): string | null {
  const { lease, leaseDurationMs, renewedAgoMs } = view;
  if (lease !== 'expired' || leaseDurationMs === null || renewedAgoMs === null) return null;
  const overMs = renewedAgoMs.min - leaseDurationMs;
  if (overMs < candidateRetryMs) return null;
  const cause = diagnosed?.open.find(({ cause }) => cause !== 'Unknown' && cause !== 'NoCandidate')?.cause;
  const why = cause === undefined ? '' : ` (${cause}: see \`lockwarden diagnose\`)`;
  return `its lease of ${seconds(leaseDurationMs)} ran out ${span(overMs)} ago, and nobody has taken it${why}`;
}

function noCandidate({ view: { lease }, diagnosed }: FindingInputs): string | null {
  const incident = diagnosed?.open.find(({ cause }) => cause === 'NoCandidate');
  if (incident === undefined || (lease !== 'free' && lease !== 'expired')) return null;
  return `nobody has led since ${instant(Date.parse(incident.time))}, although the pod ${printable(incident.pod ?? '')} runs: see \`lockwarden diagnose\``;
}

/** An identity may name something other than a pod, so a pod guessed from it is reported only if the lease is not live. */
function podGone({ pod, view: { lease } }: FindingInputs): string | null {
  if (pod?.state !== 'gone' || lease === 'free') return null;
  const name = printable(`${pod.namespace}/${pod.name}`, 2 * nameMax);
  if (pod.told === 'judged') return `the pod ${name} took it, and does not run any more`;
  if (lease === 'live') return null;
  return `by its identity its holder is the pod ${name}, and no such pod runs`;
}

function flapping({ view, history, at, serverNow }: FindingInputs): string | null {
  const recent = history.changedAt.filter((changedAt) => at - changedAt <= flappingWindowMs).length;
  if (recent >= flappingChanges)
    return `it was seen to change hands ${recent} times in the last ${span(flappingWindowMs)}`;
  const count = view.transitions ?? 0;
  const createdAt = history.last?.state.createdAt ?? null;
  if (serverNow === null || createdAt === null || count < countedChangesMin) return null;
  const ageMs = serverNow.max - createdAt;
  if (ageMs / count > changeEveryMs) return null;
  return `it has changed hands ${count} times in ${span(ageMs)}, as its clients count: every ${span(ageMs / count)} on average`;
}

function durations(held: LockRecord, settings: Settings, { cadence }: LockHistory): string | null {
  const leaseMs = held.leaseDurationMs;
  if (leaseMs === null) return null;
  const { min, max } = settings.leaseDurationMs;
  if (min !== null && leaseMs < min)
    return `its lease of ${seconds(leaseMs)} is shorter than the ${seconds(min)} that ${settings.policy} asks for`;
  if (max !== null && leaseMs > max)
    return `its lease of ${seconds(leaseMs)} is longer than the ${seconds(max)} that ${settings.policy} allows`;
  return durationRemark(held, settings.toleranceMs) ?? cadenceRemark(cadence, leaseMs);
}
