/** Gathers the inputs for a remedy: which program it is, how it is deployed, and its durations at the loss and at present. Pure. */
import type { Container } from '../../../kube-client/objects.ts';
import { containersOf } from '../../../kube-client/pod-reports.ts';
import type { PodRef } from '../../../core/facts.ts';
import { releasedLeaseDurationMs, type LockKind, type LockState } from '../../../core/lock.ts';
import type { PodProcessStatus } from '../../../core/holder/process.ts';
import { openShiftNamespacePrefix } from '../../../policy/built-in.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import type { Circumstances } from '../causes/circumstances.ts';
import { parseOptionalTimestampMs } from '../evidence/pod-facts.ts';
import { deployedCandidateOf, type PodWithWorkload, type DeployedCandidate } from './deployed.ts';
import type { ElectionDurations } from './durations.ts';
import { identifyKnownProgram, type ProgramProfile } from './programs.ts';
import {
  findDurationSettings,
  electingContainerName,
  configuredDurations,
  type DurationSettings,
} from './settings.ts';
import type { LockLoss } from '../../../symptoms/loss.ts';
import { namespacedPodName } from '../../../kube-client/pod-workloads.ts';

/** What decides whether lockwarden can release a dead holder's lock early, in one namespace. */
export interface ReleaseSetup {
  readonly policies: PolicyStore;
  /** Why it releases none there at present; null if nothing prevents it. */
  readonly obstacle: string | null;
  /** Whether it has reported that it may not patch Leases there. */
  readonly lacksPermission: boolean;
  readonly hasRoleBinding: boolean;
}

/** A lock as it is now in the cluster, with its holder's pod and the setup for an early release. */
export interface CurrentLockInCluster {
  readonly state: LockState;
  /** The kind of a lock of the same name that the holder holds too; null if none is known. */
  readonly olderKind: LockKind | null;
  /** The holder's pod; null if it was not found. `isSeen` means that lockwarden itself knows this pod to be the holder. */
  readonly holder: {
    readonly pod: PodRef;
    readonly report: PodProcessStatus;
    readonly isSeen: boolean;
  } | null;
  /** What decides about an early release; null if the user may not read the policies. */
  readonly setup: ReleaseSetup | null;
}

/** How a remedy asks for what the evidence lacks, such as the candidate's workload and the lock's present state. */
export interface RemedyLookups {
  readonly ownNamespace: string;
  readonly candidateOf: (loss: LockLoss) => PodWithWorkload | null;
  /** The lock's present duration; null if it is not known. */
  readonly leaseMsOf: (lock: string) => number | null;
  readonly liveLockOf?: (loss: LockLoss) => CurrentLockInCluster | null;
  /** Whether an audit log shows that the pod went on with a leader's work after the loss. */
  readonly wroteAfterLoss?: (loss: LockLoss) => boolean;
  /** Whether the pods that should compete for the lock run without an election. */
  readonly isElectionOff?: (lock: string) => boolean;
}

export interface RemedyInputs {
  readonly around: Circumstances;
  readonly ownNamespace: string;
  readonly deployed: DeployedCandidate | null;
  readonly program: ProgramProfile | null;
  readonly settings: DurationSettings;
  /** Null if the lock was not read from a cluster. */
  readonly live: CurrentLockInCluster | null;
  /** The durations at the time of the loss. The workload may have been changed since, as after an earlier diagnosis. */
  readonly past: Partial<ElectionDurations>;
  readonly present: Partial<ElectionDurations>;
}

/**
 * The default that is assumed in OpenShift's namespaces, if the evidence has no duration.
 * SOURCE: https://github.com/openshift/library-go/blob/master/pkg/config/leaderelection/leaderelection.go
 */
const openShiftDurations = { leaseMs: 137_000 };

export function gatherRemedyInputs(around: Circumstances, lookups: RemedyLookups): RemedyInputs {
  const { loss } = around;
  const candidate = lookups.candidateOf(loss);
  const deployed =
    candidate &&
    deployedCandidateOf(
      candidate,
      loss.container ?? electingContainerName(candidate.pod) ?? around.end?.container,
    );
  const program = identifyKnownProgram(loss.lock, loss.client, deployed?.container?.image ?? '');
  const settings = findDurationSettings(deployed?.container, program);
  const usual = loss.lock.includes(`/${openShiftNamespacePrefix}`) ? openShiftDurations : {};
  const then = loss.leaseMs === null ? usual : { leaseMs: loss.leaseMs };
  const storedMs = lookups.leaseMsOf(loss.lock) ?? 0;
  const now = storedMs > releasedLeaseDurationMs ? { leaseMs: storedMs } : then;
  const completed = (
    stored: Partial<ElectionDurations>,
    set: DurationSettings,
  ): Partial<ElectionDurations> => {
    const known = { ...stored, ...configuredDurations(set) };
    return program?.derive?.(known) ?? known;
  };
  return {
    around,
    ownNamespace: lookups.ownNamespace,
    deployed,
    program,
    settings,
    live: lookups.liveLockOf?.(loss) ?? null,
    past: completed(then, findDurationSettings(losingContainer(loss, deployed), program)),
    present: completed(now, settings),
  };
}

/** The electing container as it was at the loss; undefined unless the pod that was read is the one that lost the lock. */
function losingContainer(loss: LockLoss, deployed: DeployedCandidate | null): Container | undefined {
  if (deployed === null) return undefined;
  const { pod, container } = deployed;
  const isLoser =
    namespacedPodName(pod) === loss.pod &&
    (parseOptionalTimestampMs(pod.metadata?.creationTimestamp) ?? 0) <= loss.atMs;
  return containersOf(pod).find(({ name }) => isLoser && name === container?.name);
}
