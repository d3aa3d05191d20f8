/** Reads facts about a holder from its Pod and from the Lease of its node. */
import type { ContainerState, ContainerStatus, Lease, Pod } from '../../../kube-client/objects.ts';
import { containersOf, statusesOf } from '../../../kube-client/pod-reports.ts';
import { resolveHolderPod } from '../../../core/holder/holder-pod.ts';
import { lastRenewalStamp, lockRecordOf } from '../../../core/time/stamps.ts';
import { readLock } from '../../../core/locks/registry.ts';
import { printable } from '../../../text/print/text.ts';
import type { DiagnosisFactOfKind } from './evidence.ts';
import { evidenceLengthMax, type DiagnosisFact } from '../../../symptoms/loss.ts';
import { namespacedPodName } from '../../../kube-client/pod-workloads.ts';

/**
 * A pod's default grace period.
 * SOURCE: https://kubernetes.io/docs/concepts/workloads/pods/pod-lifecycle/#pod-termination
 */
export const defaultGraceMs = 30_000;

/** The container ends, the deletion and the running time that the Pod showed at `seenMs`. */
export function lifecycleFactsOfPod(pod: Pod, seenMs: number): readonly DiagnosisFact[] {
  const statuses = statusesOf(pod);
  const ends = statuses.flatMap((status) =>
    [status.lastState, status.state].flatMap((state) => endOf(pod, status, state) ?? []),
  );
  const deletion = deletionOf(pod, ends);
  const starts = statuses.map(({ state }) => parseOptionalTimestampMs(state?.running?.startedAt) ?? Infinity);
  const fromMs = Math.max(...starts);
  const runs = Number.isFinite(fromMs) && deletion === null;
  return [
    ...ends,
    ...(deletion === null ? [] : [deletion]),
    ...(runs ? [{ kind: 'running', pod: namespacedPodName(pod), fromMs, toMs: seenMs } as const] : []),
  ];
}

export function factsFromNodeLease(
  pod: string,
  lease: Lease | null,
  seenMs: number,
): readonly DiagnosisFact[] {
  const state = readLock('Lease', lease);
  const { leaseDurationMs: leaseMs = null, renewTime = null } = lockRecordOf(state) ?? {};
  const stamp = lastRenewalStamp(state);
  const fromMs = renewTime?.at ?? stamp;
  if (leaseMs === null || fromMs === null) return [];
  const node = lease?.metadata?.name ?? '';
  // The later time counts, or a node whose clock is behind would seem lost.
  return [{ kind: 'node', pod, node, leaseMs, fromMs: Math.max(fromMs, stamp ?? 0), toMs: seenMs }];
}

function endOf(
  pod: Pod,
  status: ContainerStatus,
  state: ContainerState | undefined,
): DiagnosisFactOfKind<'ended'> | null {
  const { finishedAt, reason = '', exitCode = 0 } = state?.terminated ?? {};
  const atMs = parseOptionalTimestampMs(finishedAt);
  // With an unknown reason, `finishedAt` says only when the kubelet or the runtime noticed the end, as after a reboot.
  if (atMs === null || reason === 'Unknown' || reason === 'ContainerStatusUnknown') return null;
  const container = status.name ?? '';
  const containers = containersOf(pod);
  const spec = containers.find(({ name }) => name === container);
  return {
    kind: 'ended',
    atMs,
    pod: namespacedPodName(pod),
    container,
    isOnly: containers.length === 1,
    ...(pod.status?.phase === 'Succeeded' && { hasCompleted: true }),
    exitCode,
    reason: printable(reason, evidenceLengthMax),
    restarts: status.restartCount ?? 0,
    memoryLimit: spec?.resources?.limits?.['memory'] ?? null,
  };
}

/**
 * Reads when and why a pod was told to stop. Null unless the pod was deleted or evicted.
 * SOURCE: https://kubernetes.io/docs/concepts/workloads/pods/disruptions/#pod-disruption-conditions
 */
function deletionOf(
  pod: Pod,
  ends: readonly DiagnosisFactOfKind<'ended'>[],
): DiagnosisFactOfKind<'deleted'> | null {
  const disruption = pod.status?.conditions?.find(
    ({ type, status }) => type === 'DisruptionTarget' && status === 'True',
  );
  const isEvicted = pod.status?.reason === 'Evicted';
  const reason = printable(isEvicted ? 'Evicted' : (disruption?.reason ?? ''), evidenceLengthMax);
  const deleted = { kind: 'deleted', pod: namespacedPodName(pod), reason } as const;
  if (isEvicted || reason === 'TerminationByKubelet') {
    // The kubelet writes the status after stopping the containers, so the eviction is dated no later than their end.
    const lastEndMs = ends.length === 0 ? Infinity : Math.max(...ends.map(({ atMs }) => atMs));
    const fromMs = Math.min(parseOptionalTimestampMs(disruption?.lastTransitionTime) ?? Infinity, lastEndMs);
    if (Number.isFinite(fromMs)) return { ...deleted, fromMs, toMs: fromMs + defaultGraceMs };
  }
  const deadlineMs = parseOptionalTimestampMs(pod.metadata?.deletionTimestamp);
  if (deadlineMs === null) return null;
  const fromMs = deadlineMs - 1_000 * (pod.metadata?.deletionGracePeriodSeconds ?? 0);
  // deletionGracePeriodSeconds is always 0 in a deleted pod's final version, so the spec counts too.
  const graceMs = 1_000 * (pod.spec?.terminationGracePeriodSeconds ?? 0);
  return { ...deleted, fromMs, toMs: Math.max(deadlineMs, fromMs + graceMs) };
}

/** Parses a timestamp to Unix milliseconds. Null if it is unset, which may also be written as the start of 1970. */
export function parseOptionalTimestampMs(time: string | null | undefined): number | null {
  const ms = Date.parse(time ?? '');
  return ms > 0 ? ms : null;
}

/**
 * Guesses the holder's pod from its identity, as `NAMESPACE/NAME`. The pod need not exist, so known-pods.ts verifies the guess before it is
 * shown.
 */
export function guessHolderPod(lock: string, holder: string): string | null {
  const [, namespace = '', name = ''] = lock.split('/');
  const pod = resolveHolderPod({ namespace, name }, holder);
  return pod && `${pod.namespace}/${pod.name}`;
}

/** SOURCE: https://www.gnu.org/software/bash/manual/html_node/Exit-Status.html (128 plus the signal; runtimes report the same) */
export function wasKilledBySignal({ exitCode }: DiagnosisFactOfKind<'ended'>): boolean {
  return exitCode > 128 && exitCode < 160;
}
