/**
 * Detects three problems from the pods of a holder's workload: a rollout that is stuck waiting for the lock, a lock that no pod tries to
 * acquire, and leader election that is turned off. Pure.
 */
import type { ContainerStatus, Pod } from '../../../kube-client/objects.ts';
import { workloadOf, differInReplicaSet } from '../../../core/holder/pod-names.ts';
import { formatTimeSpan } from '../../../core/time/span.ts';
import { findElectionFlag } from '../candidates/election-flags.ts';
import { inlineStep } from '../../../text/print/advice.ts';
import { printable } from '../../../text/print/text.ts';
import { countWithNoun, formatRfc3339Seconds } from '../../../text/print/words.ts';
import type { LockFinding } from '../../../inspect/locks/finding-codes.ts';
import { findingsOf } from '../../../inspect/locks/lock-findings.ts';
import {
  isNewerRevision,
  workloadNameOf,
  type WorkloadPod,
} from '../../../inspect/cluster/snapshot/pods/workloads.ts';

export interface FetchedPod extends WorkloadPod {
  readonly object: Pod;
  /** A liveness or startup probe has lately caused a restart. */
  readonly isKilledByProbe: boolean;
}

/**
 * LIMIT: a new pod that is unready for longer is suspected of waiting for the lock. Controllers are ready within seconds; slower ones have
 * a startup probe or an initial delay, which extends this.
 */
const readyWithinMs = 60_000;
/** LIMIT: one restart may be an accident. */
const restartsMin = 2;

/** Finds pods that run beside the leader with the election off, or else a rollout that waits for the lock. */
export function rolloutRisksOf(
  leader: FetchedPod,
  others: readonly FetchedPod[],
  nowMs: number,
): readonly LockFinding[] {
  // If the leader has the flag too, it must be about a different election.
  const off = others.filter(
    (each) => hasElectionOff(each) && !hasElectionOff(leader) && runningMs(each, nowMs) > readyWithinMs,
  );
  if (off.length > 0)
    return findingsOf({ 'no-election': `${describeTurnedOff(off)}, beside the leader ${leader.name}` });
  return findingsOf({ 'stuck-rollout': stuckRollout(leader, others, nowMs) });
}

/**
 * Describes a rollout whose new pod seems to wait for the lock before it becomes ready. If a pod other than the leader is ready, readiness
 * does not depend on leading.
 */
function stuckRollout(leader: FetchedPod, others: readonly FetchedPod[], nowMs: number): string | undefined {
  if (!isReady(leader) || others.some(isReady)) return undefined;
  const [sign] = others.flatMap((each) =>
    isNewerRevision(each, leader) ? (signOfWaiting(each, nowMs) ?? []) : [],
  );
  return (
    sign &&
    `the rollout of ${workloadNameOf(leader.name, leader.object)} seems to wait for this lock: ${sign}, and only the leader ${leader.name} is ready`
  );
}

/** Describes the sign that a new pod waits for the lock. Null for a pod that crashes by itself, or is still within its startup probe. */
function signOfWaiting(replica: FetchedPod, nowMs: number): string | null {
  const { name, object, isKilledByProbe } = replica;
  if (isKilledByProbe)
    return `the new pod ${name} fails its liveness or startup probe, and has been restarted ${restartsOf(object)} times`;
  const forMs = runningMs(replica, nowMs);
  const hasStarted = statusesOf(object).every(({ started }) => started !== false);
  return hasStarted && forMs > readyWithinMs + initialDelayMs(object)
    ? `the new pod ${name} has run for ${formatTimeSpan(forMs)} without becoming ready`
    : null;
}

export function restartsOften(pod: Pod): boolean {
  return restartsOf(pod) >= restartsMin;
}

/** A lock that has been free or expired for longer than a candidate needs to take it. */
interface Vacancy {
  /** The name of the pod that last held the lock. */
  readonly holder: string;
  readonly sinceMs: number;
  readonly isReleased: boolean;
  /** How long a new pod may need to acquire the lock. */
  readonly graceMs: number;
  readonly holdsOtherLock: boolean;
}

/**
 * Finds out why nobody takes a lock: the election is off, or no pod tries. `replicas` are the pods of the last holder's workload, of all
 * revisions.
 */
export function vacancyRisksOf(
  replicas: readonly FetchedPod[],
  vacancy: Vacancy,
  nowMs: number,
): readonly LockFinding[] {
  const started = replicas.filter((each) => runningMs(each, nowMs) > vacancy.graceMs);
  const { changed = [], same = [] } = Object.groupBy(started, (each) =>
    mayHaveChanged(each, replicas, vacancy) ? 'changed' : 'same',
  );
  const since = formatRfc3339Seconds(vacancy.sinceMs);
  const off = changed.filter(hasElectionOff);
  // A single pod needs no election.
  if (off.length > 1)
    return findingsOf({ 'no-election': `${describeTurnedOff(off)}, and nobody has led since ${since}` });
  // A workload that holds another lock may have renamed this one, so its newer pods need not want it.
  const newerCandidates = vacancy.holdsOtherLock ? [] : changed.filter((each) => !hasElectionOff(each));
  const withoutFlag = newerCandidates.filter(({ object }) => findElectionFlag(object) === null);
  if (withoutFlag.length > 1) return findingsOf({ 'no-election': describeSeemsOff(withoutFlag, since) });
  if (!vacancy.isReleased || same.length + newerCandidates.length === 0) return [];
  return findingsOf({ 'no-candidate': describeNotTaken(same, newerCandidates, since) });
}

function describeSeemsOff(newer: readonly FetchedPod[], since: string): string {
  const { name = '', object = {} } = newer[0] ?? {};
  return `the election of ${workloadNameOf(name, object)} seems to be off: nobody has led since ${since}, although the newer ${podsRun(newer)}. If they fail to get the lock instead, ${inlineStep`lockwarden diagnose`} finds that in their logs`;
}

function describeNotTaken(same: readonly FetchedPod[], newer: readonly FetchedPod[], since: string): string {
  const fact = `it was released at ${since}, and nobody has taken it since, although the ${podsRun([...same, ...newer])}`;
  if (same.length > 0) return fact;
  return `${fact}. A newer pod may fail to get the lock, which ${inlineStep`lockwarden diagnose`} finds in its log`;
}

/**
 * Whether a pod may be of another revision than the last holder, and so have other flags. If the holder's pod is gone, only a Deployment's
 * pod name shows its revision.
 */
function mayHaveChanged(
  replica: WorkloadPod,
  replicas: readonly WorkloadPod[],
  { holder, sinceMs }: Vacancy,
): boolean {
  // A StatefulSet creates the holder's successor under the same name.
  const isSuccessor = ({ createdMs }: WorkloadPod): boolean => createdMs > sinceMs;
  const own = replicas.find((each) => each.name === holder && !isSuccessor(each));
  if (own !== undefined) return replica.revision !== own.revision;
  return workloadOf(holder)?.kind !== 'Deployment' || differInReplicaSet(holder, replica.name);
}

function hasElectionOff({ object }: FetchedPod): boolean {
  return findElectionFlag(object)?.isOn === false;
}

function describeTurnedOff(replicas: readonly FetchedPod[]): string {
  const { name = '', object = {} } = replicas[0] ?? {};
  const flag = printable(findElectionFlag(object)?.text ?? '');
  return `the election of ${workloadNameOf(name, object)} is off: the ${podsRun(replicas)} with ${flag}`;
}

/** Words a subject with its verb, as in "pod a runs" and "pod a and 2 others run". */
function podsRun([first, ...others]: readonly WorkloadPod[]): string {
  return `pod ${first?.name ?? ''} ${others.length === 0 ? 'runs' : `and ${countWithNoun(others.length, 'other')} run`}`;
}

function statusesOf(pod: Pod): readonly ContainerStatus[] {
  return pod.status?.containerStatuses ?? [];
}

function restartsOf(pod: Pod): number {
  return Math.max(0, ...statusesOf(pod).map(({ restartCount = 0 }) => restartCount));
}

/** Whether all containers are ready. That is not the Ready condition, which also depends on the node and on readiness gates. */
function isReady({ object }: FetchedPod): boolean {
  const statuses = statusesOf(object);
  return statuses.length > 0 && statuses.every((status) => status.ready === true);
}

/** How long all of a pod's containers have been running. Zero if any is not running. */
function runningMs({ object }: FetchedPod, nowMs: number): number {
  const starts = statusesOf(object).map(({ state }) => Date.parse(state?.running?.startedAt ?? ''));
  const lastMs = Math.max(...starts);
  return Number.isFinite(lastMs) ? nowMs - lastMs : 0;
}

function initialDelayMs(pod: Pod): number {
  const delays = pod.spec?.containers?.map((each) => each.readinessProbe?.initialDelaySeconds ?? 0) ?? [];
  return 1_000 * Math.max(0, ...delays);
}
