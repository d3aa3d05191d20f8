/**
 * Decides whether the process that holds a lock has ended. Only the container runtime knows, and the kubelet reports it in the pod's
 * status. Anything else is a guess. A pod may keep running after a forced deletion, after the garbage collector marks it failed, or while
 * its node is unreachable. A restarted container may be the holder again, and another pod may renew under a shared name.
 * SOURCE: https://github.com/kubernetes/kubernetes/blob/v1.36.3/pkg/kubelet/kubelet_pods.go (convertToAPIContainerStatuses)
 */
import type { LockState, ClientWrittenTime } from './lock.ts';
import { identityContainsPodName, hostInIdentity, uuidsIn } from './pod-names.ts';
import { serverTimeOfLastRenewal, lockRecordOf } from './stamps.ts';

/** The status of one container. Times are Unix milliseconds on the node's clock. */
export interface ContainerRunStatus {
  readonly name: string;
  /** When the container's last finished run ended, according to the container runtime. Null if the runtime reported no end. */
  readonly endedAt: number | null;
  /** The container is still terminated: it has not been restarted and is not waiting to be. */
  readonly isOver: boolean;
  /** When the current run started. Null if the container is not known to be running. */
  readonly runningSince: number | null;
}

/** The state of a pod's processes, read from the Pod object. */
export interface PodProcessStatus {
  readonly name: string;
  readonly uid: string;
  /** When the pod was created, by the API server's clock. */
  readonly createdAt: number | null;
  /** When the API server last stored a change of the containers' statuses, by its clock. Null if the pod has no such stamp. */
  readonly reportedAt?: number | null;
  /** The object is gone, and this is its last state. */
  readonly isDeleted: boolean;
  /** No container will be restarted: the pod is being deleted, or is in a final phase. */
  readonly isLast: boolean;
  readonly isScheduled: boolean;
  /** The pod has succeeded by itself, and not because it was told to stop. */
  readonly hasCompleted?: boolean;
  /** The containers that may run an elector. Excludes those that end by design, such as finished init and debug containers. */
  readonly containers: readonly ContainerRunStatus[];
  /** UUIDs in the pod's metadata and spec. An identity built from them stays the same after a container restart. */
  readonly uuids: readonly string[];
  /** The pod has a `RestartAllContainers` rule. The kubelet then removes the containers, and with them the runtime's report. */
  readonly restartsAll: boolean;
  /** Names by which the pod's processes may know their host, besides the pod's name. Null: the node's host name, whatever that is. */
  readonly hostNames: readonly string[] | null;
}

/** The holder, and when it acquired and renewed the lock at the latest, in Unix milliseconds. Null means unknown. */
export interface HolderAcquireAndRenewTimes {
  readonly holder: string;
  readonly acquiredAt: number | null;
  readonly renewedAt: number | null;
  /** How far the holder's clock was ahead of the API server's at the last renewal. */
  readonly aheadMs?: number;
  /** One program stored the holder, and another one renews. */
  readonly isAppointed?: boolean;
  /** The container that runs the elector. Null if it could be any of them. */
  readonly container?: string | null;
  /** Other pods are rejected under this identity (P5), so the end of the holder's pod is the end of the holder. */
  readonly isExclusive?: true;
}

/**
 * `PodEnded`: every process of the pod has ended, and none will be started. `ContainerEnded`: the process that generated the identity has
 * ended, though its container may run again. `NeverStarted`: the pod was deleted before it was scheduled.
 */
export type ProcessEndProof = 'PodEnded' | 'ContainerEnded' | 'NeverStarted';

/** Proof that the process has ended, or a human-readable reason why there is none. */
export type ProcessEndVerdict =
  { readonly proof: ProcessEndProof } | { readonly proof: null; readonly why: string };

/**
 * LIMIT: container times have whole seconds, and clocks can jump. A run that ended within seconds of the acquire time may not be the run
 * that took the lock.
 */
const marginMs = 5_000;
const resolutionMs = 1_000;

/**
 * The holder of a lock and its times. Null if the lock is free.
 *
 * A time that is too early makes an earlier run of a container look like the holder, and some clients write local time with a `Z`. So both
 * times are moved forward by as much as the renew time is behind the API server's stamp. Without a stamp they are unknown.
 * Python's client writes times without a zone, so only the stamp tells when it renewed.
 */
export function holderAcquireAndRenewTimesOf(state: LockState): HolderAcquireAndRenewTimes | null {
  const record = lockRecordOf(state);
  if (record?.holder == null) return null;
  const behindMs = holderClockBehindMs(state);
  const atLatest = (time: ClientWrittenTime | null): number | null =>
    time?.at == null || behindMs === null ? null : time.at + Math.max(0, behindMs);
  const { entries } = state.stamps;
  return {
    holder: record.holder,
    acquiredAt: atLatest(record.acquireTime),
    renewedAt: record.renewTime && (atLatest(record.renewTime) ?? serverTimeOfLastRenewal(state)),
    aheadMs: Math.max(0, -(behindMs ?? 0)),
    isAppointed:
      entries.some((each) => each.ownsRenewTime) &&
      !entries.some((each) => each.ownsRenewTime && each.ownsHolder),
  };
}

/** How far the renew time is behind the API server's stamp of it; negative if it is ahead. Null if either is missing. */
export function holderClockBehindMs(state: LockState): number | null {
  const [stampedAt, writtenAt] = [serverTimeOfLastRenewal(state), lockRecordOf(state)?.renewTime?.at ?? null];
  return stampedAt === null || writtenAt === null ? null : stampedAt - writtenAt;
}

/**
 * Whether a report is about the holder's pod: the one that took the lock, or the next pod of a StatefulSet, which has the same name and
 * goes on with plain renewals.
 */
export function isHolderPod(
  report: PodProcessStatus,
  taker: KnownPod,
  { holder, renewedAt }: HolderAcquireAndRenewTimes,
): boolean {
  if (report.uid === taker.uid) return true;
  const hasRenewed = report.createdAt !== null && renewedAt !== null && report.createdAt <= renewedAt;
  return hasRenewed && report.name === taker.name && identitySurvivesPodRecreation(holder, taker.name);
}

/** Whether the next pod of the same name has this identity too. */
export function identitySurvivesPodRecreation(holder: string, podName: string): boolean {
  return identityContainsPodName(holder, podName) && uuidsIn(holder).length === 0;
}

/** Whether the process of `pod` that holds the lock is proven to have ended. */
export function proveHolderProcessEnded(
  pod: PodProcessStatus,
  tenancy: HolderAcquireAndRenewTimes,
): ProcessEndVerdict {
  const isShared = tenancy.isExclusive !== true && mayBeSharedIdentity(pod, tenancy);
  return isShared ? unproven(sharedName) : endInPod(pod, tenancy);
}

/**
 * Whether the pod took the lock, never renewed it, and completed as planned. It may be the step of a pipeline that takes a lock for the
 * later steps. Those may release the lock, but its holder does not count as dead.
 */
export function podCompletedLeavingLockHeld(
  { hasCompleted = false }: PodProcessStatus,
  { acquiredAt, renewedAt }: HolderAcquireAndRenewTimes,
): boolean {
  return (
    hasCompleted && (acquiredAt === null || renewedAt === null || renewedAt <= acquiredAt + resolutionMs)
  );
}

/** Whether the holder has ended, given that it ran in this pod. */
function endInPod(pod: PodProcessStatus, tenancy: HolderAcquireAndRenewTimes): ProcessEndVerdict {
  if (pod.isDeleted && !pod.isScheduled) return { proof: 'NeverStarted' };
  const electors = electorsOf(pod, tenancy);
  if (electors.length === 0) return unproven('the pod tells of no container');
  const isRenewedSince = (each: ContainerRunStatus): boolean => hasEndedBefore(each, tenancy);
  const isOver = pod.isLast && electors.every((each) => each.isOver);
  // A container that ended before the last renewal cannot have made that renewal. If the whole pod is over, one of the other containers was
  // the elector. If the pod still runs, the container may have restarted and renewed.
  if (isOver ? electors.every(isRenewedSince) : electors.some(isRenewedSince))
    return unproven('the lock was renewed after a container had ended');
  return isOver ? { proof: 'PodEnded' } : containerEnd(pod, electors, tenancy);
}

function hasEndedBefore({ endedAt }: ContainerRunStatus, { renewedAt }: HolderAcquireAndRenewTimes): boolean {
  return endedAt !== null && renewedAt !== null && endedAt + resolutionMs < renewedAt;
}

const sharedName = 'its identity does not belong to one pod, so another pod may renew under it';

/** What is known about a pod without reading it from the API server. */
type KnownPod = Pick<PodProcessStatus, 'name' | 'uid'> &
  Partial<Pick<PodProcessStatus, 'uuids' | 'hostNames'>>;

/**
 * Whether other pods may hold the lock under this identity, such as the name of a component or a node. lockwarden does not see who renews.
 * A UUID in the pod's spec was given to the pod, and may have been given to others. `HOST_UUID` with another host was
 * made up elsewhere, and this pod only appointed its owner.
 */
export function mayBeSharedIdentity(
  { name, uid, uuids = [], hostNames = null }: KnownPod,
  { holder, isAppointed = false }: Pick<HolderAcquireAndRenewTimes, 'holder' | 'isAppointed'>,
): boolean {
  if (identityContainsPodName(holder, name)) return false;
  const host = hostInIdentity(holder);
  const isElsewhere =
    host !== null && hostNames?.some((each) => identityContainsPodName(host, each)) === false;
  return isAppointed || isElsewhere || !uuidsIn(holder).some((each) => each === uid || !uuids.includes(each));
}

/** Whether the identity has a UUID that the process generated, so that the next run of its container has another one. */
export function isIdentityOfOneProcess({ uid, uuids = [] }: KnownPod, holder: string): boolean {
  return uuidsIn(holder).some((each) => each !== uid && !uuids.includes(each));
}

function electorsOf(
  { containers }: PodProcessStatus,
  { container = null }: HolderAcquireAndRenewTimes,
): readonly ContainerRunStatus[] {
  return containers.filter(({ name }) => container === null || name === container);
}

function containerEnd(
  pod: PodProcessStatus,
  electors: readonly ContainerRunStatus[],
  tenancy: HolderAcquireAndRenewTimes,
): ProcessEndVerdict {
  const { holder, acquiredAt, renewedAt } = tenancy;
  const running = electors.find(({ endedAt }) => endedAt === null);
  if (running !== undefined) return unproven(`container ${running.name} has not ended`);
  if (!isIdentityOfOneProcess(pod, holder))
    return unproven('a container may come back under the same identity');
  if (electors.some((each) => isPostdated(each, pod, tenancy)))
    return unproven('the clock of its node was set back after a container had ended');
  const isOfThisTerm = (at: number | null): boolean =>
    at === null || (acquiredAt !== null && at >= acquiredAt + marginMs);
  const other = electors.find((each) => !isOfThisTerm(each.endedAt) || !isOfThisTerm(each.runningSince));
  if (other !== undefined)
    return unproven(`container ${other.name} may have taken the lock after it was started again`);
  // Some clients do not update the acquire time.
  const mayHaveRenewed = ({ runningSince }: ContainerRunStatus): boolean =>
    runningSince !== null && runningSince <= (renewedAt ?? Infinity);
  return electors.some(mayHaveRenewed)
    ? unproven('a container that runs may have renewed the lock')
    : { proof: 'ContainerEnded' };
}

/**
 * Whether a container's end time is later than the moment at which the kubelet reported it. The node's clock was ahead then, as it can be
 * after a boot. Such a time would make an earlier run of the container look as if it had ended after the present one took the lock.
 */
function isPostdated(
  { endedAt }: ContainerRunStatus,
  { reportedAt = null }: PodProcessStatus,
  { aheadMs = 0 }: HolderAcquireAndRenewTimes,
): boolean {
  return endedAt !== null && reportedAt !== null && endedAt > reportedAt + aheadMs + resolutionMs;
}

function unproven(why: string): ProcessEndVerdict {
  return { proof: null, why };
}

/** Why `processEnd` would find no proof if the holder crashed now. Null if nothing that is known speaks against one. */
export function whyHolderCrashIsUnprovable(
  pod: KnownPod | PodProcessStatus,
  tenancy: HolderAcquireAndRenewTimes,
): string | null {
  const { holder, acquiredAt, container = null } = tenancy;
  if (mayBeSharedIdentity(pod, tenancy)) return sharedName;
  if ('containers' in pod) {
    // A pod has no container statuses until its kubelet has reported.
    const isMissing = pod.containers.length > 0 && electorsOf(pod, tenancy).length === 0;
    if (container !== null && isMissing) return `its pod has no container ${container}`;
    if (pod.restartsAll) return 'its pod has a RestartAllContainers rule, which hides the end of a container';
  }
  if (isIdentityOfOneProcess(pod, holder) && acquiredAt === null)
    return 'the lock has no usable acquire time, so a crash cannot be told from an earlier one';
  return null;
}

/**
 * The state of the holder's process. `ended`: proven. `running`: the pod exists, and nothing proves an end. `abandoned`: the pod was
 * deleted before its processes were reported as ended, as in a forced deletion. Its token is rejected, but it may keep working for a while.
 * `outlived`: the process that took the lock has ended, but somebody has renewed the lock since.
 */
export type HolderProcessState = 'running' | 'ended' | 'abandoned' | 'outlived' | 'unknown';

export function holderProcessStateOf(
  report: PodProcessStatus | null,
  tenancy: HolderAcquireAndRenewTimes,
): HolderProcessState {
  if (report === null) return 'unknown';
  if (proveHolderProcessEnded(report, tenancy).proof !== null) return 'ended';
  // The process in this pod has ended, but one in another pod may hold the lock under the same name.
  if (endInPod(report, tenancy).proof !== null) return 'unknown';
  const hasTakerEnded = endInPod(report, { ...tenancy, renewedAt: tenancy.acquiredAt }).proof !== null;
  if (hasTakerEnded && electorsOf(report, tenancy).every((each) => hasEndedBefore(each, tenancy)))
    return 'outlived';
  return report.isDeleted ? 'abandoned' : 'running';
}
