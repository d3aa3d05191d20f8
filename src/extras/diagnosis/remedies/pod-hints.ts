/** Advice from the spec of a candidate's pod: its CPU limit and its probes. Pure. */
import { formatSeconds } from '../../../core/message.ts';
import { patchContainerCommand, whereToEdit, type DeployedCandidate } from './deployed.ts';
import type { ElectionDurations } from './durations.ts';
import type { ProgramProfile } from './programs.ts';
import { buildRemedyStep, type RemedyStep } from './step.ts';

/** LIMIT: below this CPU limit, a burst of work can delay a renewal for seconds. kubebuilder's template gives half a core. */
const smallCores = 0.5;

export function lowCpuLimitHint({ container }: DeployedCandidate): RemedyStep | null {
  const limit = container?.resources?.limits?.['cpu'] ?? '';
  const cores = limit.endsWith('m') ? Number(limit.slice(0, -1)) / 1_000 : Number(limit);
  if (!(cores > 0 && cores < smallCores)) return null;
  const text = `The CPU limit of ${limit} is a suspect: a throttled process renews and answers probes late. If container_cpu_cfs_throttled_periods_total rose at that time, raise or remove the limit.`;
  return { text, command: null };
}

/**
 * LIMIT: a probe should be able to fail for a lease plus this margin, because a new process needs time to start, and to retry after the
 * expiry.
 */
const startMarginMs = 30_000;

interface Probe {
  readonly delayMs: number;
  /** How long it may fail before the kubelet kills the container. */
  readonly failingMs: number;
  /** The failureThreshold with which it could fail for a whole lease. */
  readonly threshold: number;
}

/**
 * Works out how long one of the container's probes may fail, and what would let it outlast a lease.
 * SOURCE: https://kubernetes.io/docs/reference/kubernetes-api/workload-resources/pod-v1/#Probe (the defaults)
 */
function probeOf({ container }: DeployedCandidate, kind: 'startup' | 'liveness', leaseMs: number): Probe {
  const probe = container?.[`${kind}Probe`];
  const delayMs = 1_000 * (probe?.initialDelaySeconds ?? 0);
  const periodMs = 1_000 * (probe?.periodSeconds ?? 10);
  const threshold = Math.ceil((leaseMs + Math.max(0, startMarginMs - delayMs)) / periodMs);
  return { delayMs, failingMs: periodMs * (probe?.failureThreshold ?? 3), threshold };
}

/**
 * Warns of a probe that may kill a new process while it waits a whole lease. Most probes pass during that wait, so a patch is offered only
 * if this one `hasKilled` a container.
 */
export function waitingProbeHint(
  deployed: DeployedCandidate,
  leaseMs: number,
  { hasKilled }: { readonly hasKilled: boolean },
): RemedyStep | null {
  // The liveness probe begins only after the startup probe has passed.
  const kind = (['startup', 'liveness'] as const).find(
    (each) => deployed.container?.[`${each}Probe`] != null,
  );
  if (kind === undefined) return null;
  const { delayMs, failingMs, threshold: value } = probeOf(deployed, kind, leaseMs);
  if (delayMs + failingMs > leaseMs) return null;
  const text = `The ${kind} probe gives up after ${formatSeconds(delayMs + failingMs)}, and a new process may wait ${formatSeconds(leaseMs)} for the lock. If the probe passes only in the leader, it kills each candidate before it can win: then raise its failureThreshold to ${value}.`;
  if (!hasKilled) return buildRemedyStep([text]);
  const command = patchContainerCommand(deployed, [
    { op: 'add', path: `${kind}Probe/failureThreshold`, value },
  ]);
  return buildRemedyStep([text, whereToEdit(deployed)], command);
}

/** Warns of a liveness probe that may kill the leader during an outage, which would make longer durations useless. */
export function outageProbeHint(
  deployed: DeployedCandidate,
  program: ProgramProfile | null,
  durations: ElectionDurations,
): RemedyStep | null {
  const probe = deployed.container?.livenessProbe;
  // A TCP probe passes during an outage, because the port stays open.
  if (probe == null || probe.tcpSocket !== undefined) return null;
  const { failingMs, threshold } = probeOf(deployed, 'liveness', durations.leaseMs);
  if (failingMs >= durations.renewDeadlineMs) return null;
  const kills = `the kubelet kills the leader after about ${formatSeconds(failingMs)} of an outage, whatever its durations`;
  return buildRemedyStep([
    program?.probeAsksApiServer === true
      ? `The liveness probe asks the API server, so ${kills}. Raise its failureThreshold to ${threshold} too, or else leave the durations as they are.`
      : `If the liveness probe depends on the API server, ${kills}: then raise its failureThreshold to ${threshold}.`,
  ]);
}
