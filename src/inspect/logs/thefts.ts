/**
 * A theft that a policy lets pass is logged twice: as a violation at the level `info`, and as a theft at `warn`. This finds the thefts
 * whose violations a saved log lacks, so that reports can list them all the same.
 */
import { setInLargeLruMap } from '../../general/lru.ts';
import { loggedLockKey, type LoggedViolation } from './entry.ts';
import { concurrentMs } from './outcomes.ts';

/** LIMIT: bounds the memory. A theft whose violation is forgotten is listed twice. */
const keptMin = 50_000;

export class LoggedThefts {
  readonly #thefts = new Map<string, LoggedViolation>();
  readonly #reviews = new Map<string, true>();
  /** When each series of repeats last had a write. Its line has only the uid of the first. */
  readonly #repeatedMs = new Map<string, number>();

  addTheft(theft: LoggedViolation): void {
    const { reviewUid } = theft.record;
    if (!this.#reviews.has(reviewUid))
      setInLargeLruMap(this.#thefts, reviewUid || seriesOf(theft), theft, keptMin);
  }

  addViolation(violation: LoggedViolation): void {
    const { enforcement, dryRun, reviewUid } = violation.record;
    if (enforcement === 'Deny' || dryRun) return;
    const series = seriesOf(violation);
    const lastMs = Math.max(violation.lastMs, this.#repeatedMs.get(series) ?? 0);
    if (this.#reviews.has(reviewUid) || violation.record.count > 1)
      setInLargeLruMap(this.#repeatedMs, series, lastMs, keptMin);
    if (reviewUid !== '') setInLargeLruMap(this.#reviews, reviewUid, true, keptMin);
    this.#thefts.delete(reviewUid);
  }

  withoutViolation(): readonly LoggedViolation[] {
    return [...this.#thefts.values()].filter(
      (theft) => (this.#repeatedMs.get(seriesOf(theft)) ?? 0) < theft.atMs - concurrentMs,
    );
  }
}

function seriesOf({ record }: LoggedViolation): string {
  return `${loggedLockKey(record)} ${record.requester}`;
}
