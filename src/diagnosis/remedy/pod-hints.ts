/** Advice from the pod of a candidate: its replicas, its CPU limit and its probes. Pure. */
import { seconds } from '../../core/message.ts';
import { at, objectAt, textAt } from '../../locks/json.ts';
import { patchCommand, runsAlone, type Deployed } from './deployed.ts';
import type { RemedyStep } from './early-release.ts';
import type { Program } from './programs.ts';
import { flagsOf } from './settings.ts';

/** SOURCE: https://kubernetes.io/docs/concepts/workloads/controllers/deployment/#recreate-deployment */
export const stillGuards =
  'You would lose its guard against two processes when the pod is deleted or evicted, when its node is cut off, and when somebody scales it up.';

export function offSwitchOf(deployed: Deployed | null, program: Program | null): string | null {
  const flag = flagsOf(deployed?.container).find(
    ({ name, value }) => /^--?(?:enable-)?leader-elect(?:ion)?$/.test(name) && value !== 'false',
  );
  return flag === undefined ? (program?.off ?? null) : `${flag.name}=false`;
}

export function aloneHint(deployed: Deployed, program: Program | null): RemedyStep | null {
  if (!runsAlone(deployed)) return null;
  const off = offSwitchOf(deployed, program);
  const text = `With one replica and the strategy Recreate, you could turn the election off instead${off === null ? '' : ` (${off})`}. ${stillGuards}`;
  return { text, command: null };
}

/** LIMIT: kubebuilder's template gives half a core. Below that, a burst of work can hold up a renewal for seconds. */
const smallCores = 0.5;

export function cpuHint({ container }: Deployed): RemedyStep | null {
  const limit = textAt(container, 'resources', 'limits', 'cpu');
  const cores = limit.endsWith('m') ? Number(limit.slice(0, -1)) / 1_000 : Number(limit);
  if (!(cores > 0 && cores < smallCores)) return null;
  const text = `The CPU limit of ${limit} is a suspect: a throttled process renews and answers probes late. If container_cpu_cfs_throttled_periods_total rose at that time, raise or remove the limit.`;
  return { text, command: null };
}

/** LIMIT: a new process needs a while to start, and to try again once the lease has run out. */
const startMarginMs = 30_000;

/**
 * A new process waits for a whole lease before it takes the lock. Most probes pass meanwhile, so this is likely only if `hasKilled`.
 * SOURCE: https://kubernetes.io/docs/reference/kubernetes-api/workload-resources/pod-v1/#Probe (the defaults)
 */
export function probeHint(deployed: Deployed, leaseMs: number, hasKilled: boolean): RemedyStep | null {
  // The liveness probe begins only when the startup probe has passed.
  const kind = ['startup', 'liveness'].find((each) => at(deployed.container, `${each}Probe`) != null);
  if (kind === undefined) return null;
  const probe = objectAt(deployed.container, `${kind}Probe`);
  const delayMs = 1_000 * Number(probe['initialDelaySeconds'] ?? 0);
  const periodMs = 1_000 * Number(probe['periodSeconds'] ?? 10);
  const patienceMs = delayMs + periodMs * Number(probe['failureThreshold'] ?? 3);
  if (patienceMs > leaseMs) return null;
  const value = Math.ceil((leaseMs + startMarginMs - delayMs) / periodMs);
  return {
    text: `The ${kind} probe gives up after ${seconds(patienceMs)}, and a new process may wait ${seconds(leaseMs)} for the lock. If the probe passes only in the leader, it kills each candidate before it can win: then raise its failureThreshold to ${value}.`,
    command: hasKilled
      ? patchCommand(deployed, [{ op: 'add', path: `${kind}Probe/failureThreshold`, value }])
      : null,
  };
}
