/** Finds out whether the logs of a period went with their pods, or were rotated away. Pure. */
import { clipPeriods, subtractPeriods, type TimePeriod } from '../../features/summary/coverage.ts';
import type { ReplicaRun } from '../../features/summary/summary.ts';
import { formatRfc3339Seconds } from '../../text/print/words.ts';
import type { ReplicaLog } from './coverage.ts';

export interface GoneLogs {
  /** From then on, the logs are there. */
  readonly beforeMs: number;
  /** False if only the age of the present logs is known, and not whether lockwarden ran before. */
  readonly isCertain: boolean;
}

/** Compares the logs with the runs in the summary, if that has any. Null if no log of the period is gone. */
export function goneLogsIn(
  period: TimePeriod,
  logs: readonly ReplicaLog[],
  runs: readonly ReplicaRun[],
): GoneLogs | null {
  if (runs.length === 0) {
    const beforeMs = Math.max(...logs.map(startOf));
    return beforeMs > period.fromMs ? { beforeMs, isCertain: false } : null;
  }
  const gone = runs.flatMap(({ replica, fromMs, savedMs }) => {
    const log = logs.find((each) => each.replica === replica);
    const kept = log === undefined ? [] : [{ fromMs: startOf(log), toMs: Infinity }];
    return subtractPeriods([{ fromMs, toMs: savedMs }], kept);
  });
  if (clipPeriods(period, gone).length === 0) return null;
  return { beforeMs: Math.max(...gone.map(({ toMs }) => toMs)), isCertain: true };
}

/** When a log begins. One that could not be read may still have everything. */
function startOf({ periods }: ReplicaLog): number {
  return periods.length === 0 ? 0 : Math.min(...periods.map(({ fromMs }) => fromMs));
}

export function describeGoneLogs({ beforeMs, isCertain }: GoneLogs): string {
  const logs = isCertain ? 'logs of lockwarden’s pods' : 'any logs of lockwarden’s pods';
  return `${logs} from before ${formatRfc3339Seconds(beforeMs)} are gone, as after a drain, a rollout or a rotation`;
}
