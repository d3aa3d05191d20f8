/** Describes a lock's holder, and decides whether the lock may be freed without --force. Pure. */
import type { PodRef } from '../../core/facts.ts';
import { formOf } from '../../core/lock.ts';
import { expiryOf } from '../../core/time/expiry.ts';
import { quoteUntrustedText, formatSeconds } from '../../core/message.ts';
import { deletePodStep } from '../../core/step.ts';
import { hasStopped } from '../../core/holder/leading.ts';
import { containsNodeName } from '../../core/holder/pod-names.ts';
import { mayBeSharedIdentity, holderTermOf, type HolderProcessState } from '../../core/holder/process.ts';
import { mayBeTaskMutex } from '../../core/holder/running-election.ts';
import { readDurationlessLock } from '../../core/locks/durationless.ts';
import { formatTimeSpan } from '../../core/time/span.ts';
import { lockRecordOf } from '../../core/time/stamps.ts';
import { leaseDisplayOf, type LockDisplayState } from '../../webhook/judge/lock-view.ts';
import { formatStep } from '../../text/print/advice.ts';
import { printable } from '../../text/print/text.ts';
import type { FetchedLock } from '../../inspect/cluster/reading/one-lock.ts';

/** What is known about a lock's holder. Unknown or absent values are null. */
export interface HolderStatus extends Pick<LockDisplayState, 'lease' | 'renewedAgoMs' | 'leaseDurationMs'> {
  readonly holder: string;
  /** The pod that lockwarden saw acquire the lock. */
  readonly pod: PodRef | null;
  readonly process: HolderProcessState;
  /** How to stop the holder. If it keeps running, it competes for the lock again. */
  readonly advice: string;
  /** Whether it has just followed another holder, so that the user may have a new leader already. */
  readonly isNew: boolean;
  /** Set if the record has an unknown form. Candidates may fail to parse it, and then waiting does not help. */
  readonly isMalformed?: true;
  /** Why the pod is not known, if the user may not read the shared facts. */
  readonly caveat: string | null;
  /** The renew time as it was written, for detecting a renewal between two reads. */
  readonly renewTime: string | null;
}

/** LIMIT: a holder counts as new for this long after it took the lock, because a person repeats a command within minutes. */
const newForMs = 180_000;

/** Describes the lock's holder. Null if nobody holds it. */
export function holderStatusOf(found: FetchedLock): HolderStatus | null {
  const { state, holderPod, holderProcess, now, caveat } = found;
  const record = lockRecordOf(state);
  if (record?.holder == null) return null;
  const isNew =
    found.object !== null &&
    record.transitions !== 0 &&
    Math.abs(now.min - (record.acquireTime?.at ?? 0)) < newForMs;
  const advice = howToStop(found);
  // Until its first renewal, a new leader with a long lease looks like a task that holds a mutex. But only elections count transitions.
  const mayLead = advice === waitForTask && isNew && record.transitions !== null;
  return {
    holder: record.holder,
    pod: holderPod,
    process: holderProcess,
    isNew,
    ...(formOf(state) === 'unknown' && { isMalformed: true }),
    advice: mayLead ? waitForRenewal : printable(advice),
    caveat,
    ...leaseDisplayOf(expiryOf(state, null, now, 0)),
    leaseDurationMs: record.leaseDurationMs,
    renewTime: record.renewTime?.raw ?? null,
  };
}

export const stopUnknownHolder = 'stop its process';
const waitForTask = 'wait until its holder has finished';
export const waitForRenewal = 'wait until its holder renews or frees it';

/** Whether the advice is to wait, because stopping the holder could interrupt a task. */
export function advisesWaiting(advice: string): boolean {
  return advice === waitForTask || advice === waitForRenewal;
}

/**
 * Advises how to stop the holder. Its pod is named only if that is the holder: the pod that took the lock may have done so for another one,
 * or another may have carried on under the same identity.
 */
function howToStop({ object, state, holderPod, holderProcess, holderReport }: FetchedLock): string {
  // A durationless lock, such as Pekko's, is not taken for a task's mutex, because its record never shows renewals.
  const isTask = state !== null && mayBeTaskMutex(state) && readDurationlessLock('Lease', object) === null;
  if (isTask && !hasStopped(holderProcess) && holderReport?.isLast !== true) return waitForTask;
  const holderTerm = state && holderTermOf(state);
  if (holderTerm === null || holderPod === null) return stopUnknownHolder;
  if (holderReport == null)
    return `${stopUnknownHolder}. If its pod is gone already, and its node is unreachable, turn that node off`;
  const { node = '', isLast: isPodEnding, isDeleted } = holderReport;
  const mayRun = holderProcess === 'running' || holderProcess === 'abandoned';
  const isHolder =
    !mayBeSharedIdentity(holderReport, holderTerm) || containsNodeName(holderTerm.holder, node);
  if (!mayRun || !isHolder) return stopUnknownHolder;
  if (!isPodEnding) return `delete its pod: \`${formatStep(deletePodStep(holderPod))}\``;
  const already = isDeleted ? 'gone' : 'terminating';
  return `see that its process ends on the node ${node}. Its pod is ${already} already, so if that node is unreachable, turn it off`;
}

/** Why the holder may still be working. Null if its process has ended or its lease has expired. */
export function whyForceIsNeeded({ lease, process }: HolderStatus): string | null {
  if (hasStopped(process) || lease === 'expired') return null;
  if (lease === 'live') return 'its lease has not expired, and its holder may still be running';
  return 'nothing proves that its holder is dead';
}

/**
 * Why the release must stop after somebody else has written the lock, or null. A new holder always stops it. A renewal does so only without
 * --force, because a user who forces a release expects renewals.
 */
export function whyRaceStopsRelease(
  shown: HolderStatus | 'nobody',
  present: HolderStatus,
  force: boolean,
): string | null {
  if (shown === 'nobody' || present.holder !== shown.holder)
    return `${quoteUntrustedText(present.holder)} has taken it meanwhile`;
  return force || present.renewTime === shown.renewTime ? null : 'its holder has renewed it meanwhile';
}

const processes: Readonly<Record<HolderProcessState, string>> = {
  running: 'is not known to have ended',
  ended: 'has ended',
  abandoned: 'may still run: its pod was deleted before the kubelet reported its end',
  outlived: 'has ended, but another one has renewed the lock since',
  unknown: 'is not known',
};

export function describeHolderStatus(holding: HolderStatus): string {
  const { holder, pod, process, caveat, renewedAgoMs, leaseDurationMs } = holding;
  const whyUnknown = printable(caveat ?? 'lockwarden has not seen which pod took the lock');
  const where = pod === null ? whyUnknown : `pod ${pod.namespace}/${pod.name}`;
  const lease =
    leaseDurationMs === null ? 'its lease has no duration' : `its lease is ${formatSeconds(leaseDurationMs)}`;
  return [
    `  holder   ${quoteUntrustedText(holder)}`,
    `  process  ${processes[process]} (${where})`,
    `  renewed  ${describeAge(renewedAgoMs)}; ${lease}`,
    '',
  ].join('\n');
}

function describeAge(age: HolderStatus['renewedAgoMs']): string {
  if (age === null) return 'at an unknown time';
  return age.max === null
    ? `at least ${formatTimeSpan(age.min)} ago`
    : `${formatTimeSpan((age.min + age.max) / 2)} ago`;
}
