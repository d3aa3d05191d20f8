/** What can happen to the holder's pod in `sequences.ts`, and what a replica then finds if it looks that pod up. */
import type { LookupResult, ProcessLookup } from '../../src/core/facts.ts';
import { holderProcessStateOf, isHolderPod, type PodProcessStatus } from '../../src/core/holder/process.ts';

export const fates = [
  'runs',
  'terminates',
  'loses its node',
  'is deleted by force',
  'is gone without a trace',
  'is replaced under its name',
  'has ended',
] as const;

export interface PodFate {
  readonly fate: (typeof fates)[number];
  readonly name: string;
  readonly startedAtMs: number;
  /** When it happened, by the API server's clock and by its resource version. */
  readonly atMs: number;
  readonly version: number;
}

/** The uid of the pod that replaces the holder's. Every other pod has its name as its uid. */
export const replacementUid = 'replacement';

/** The pod as its kubelet has last reported it. Only `has ended` shows the end of a container. */
function reportOf({ fate, name, startedAtMs, atMs }: PodFate): PodProcessStatus {
  const isOver = fate === 'has ended';
  const main = {
    name: 'main',
    isOver,
    endedAt: isOver ? atMs : null,
    runningSince: isOver ? null : startedAtMs,
  };
  return {
    name,
    uid: name,
    createdAt: startedAtMs,
    isDeleted: ['is deleted by force', 'is gone without a trace', 'is replaced under its name'].includes(
      fate,
    ),
    isLast: fate !== 'runs',
    isScheduled: true,
    containers: [main],
    uuids: [],
    restartsAll: false,
    hostNames: null,
  };
}

/** Looks a pod up as `HolderProcessChecker` does. A deletion is found only if it came after the lock's last write. */
export function lookUp(question: ProcessLookup, pod: PodFate): LookupResult {
  if (question.pod.uid !== pod.name) return 'running';
  const report = reportOf(pod);
  if (!report.isDeleted) return holderProcessStateOf(report, question.holderTerm);
  const next = { ...reportOf({ ...pod, fate: 'runs', startedAtMs: pod.atMs }), uid: replacementUid };
  if (pod.fate === 'is replaced under its name' && isHolderPod(next, question.pod, question.holderTerm))
    return holderProcessStateOf(next, question.holderTerm);
  const hasTrace = pod.fate !== 'is gone without a trace' && (question.version ?? 0) < pod.version;
  if (hasTrace) return holderProcessStateOf(report, question.holderTerm);
  return question.anyPodMayRenew === true ? 'outlived' : 'unknown';
}
