/** What extras add to the reading of lockwarden's records. */
import { Seam } from '../../runtime/seam.ts';
import type { LossWithFacts } from '../../symptoms/loss-record.ts';
import type { ExplainedLoss } from '../../symptoms/loss.ts';
import type { LogCollector } from './collector.ts';
import type { LockLogEntry } from './entry.ts';
import type { LogSession, ReplicaSource } from './source.ts';

/** Reads the records from the replicas themselves, for `--live`. */
export const liveSources = new Seam<{
  readonly liveSource: (session: LogSession, collector: LogCollector) => ReplicaSource;
}>();

/** Says why the leaders in a timeline have lost their lock. */
export interface LossExplainer {
  /** `lastHolder` is the holder at the end, if the lock was read. */
  explainLosses(
    entries: readonly LockLogEntry[],
    losses: readonly LossWithFacts[],
    lastHolder?: string | null,
  ): readonly ExplainedLoss[];
  /** Formats what `explainLosses` has returned, as paragraphs. */
  formatLosses(losses: readonly ExplainedLoss[], colour: boolean): readonly string[];
}

export const lossExplainers = new Seam<LossExplainer>();
