/** Collects the violations that `lockwarden review` lists: all of them as counts, and the most important ones whole. */
import { asStringList } from '../../general/json.ts';
import { isPassedTheft, ViolationCounts } from '../../inspect/logs/counts.ts';
import type { LockLogEntry, LoggedViolation } from '../../inspect/logs/entry.ts';
import { mayShowCulprit, withFreedBy } from '../../inspect/logs/freeings.ts';
import { keptEntriesMax, NewestLogEntries } from '../../inspect/logs/newest.ts';
import { mergeRepeats } from '../../inspect/logs/rejections.ts';
import { culpritsIn, type Culprit } from './culprits.ts';
import { logPredictor } from './enforcing.ts';
import type { Filter } from './filter.ts';

interface FoundViolations {
  /** The violations that were kept, oldest first. */
  readonly matches: readonly LoggedViolation[];
  /** How many more entries matched. */
  readonly dropped: number;
  readonly counts: ViolationCounts;
  readonly culprits: readonly Culprit[];
}

/**
 * Ranks thefts that passed highest, and then what enforcing rejects. Otherwise the harmless records of a day's jobs would hide yesterday's
 * theft.
 */
export function gravityOf(entry: LockLogEntry): number {
  if (entry.kind !== 'rejection') return 0;
  const relaxed = asStringList(entry.record['relaxedFor']);
  if (logPredictor.rejectionsOf(entry.record).every((rule) => relaxed.includes(rule))) return 0;
  return isPassedTheft(entry) ? 2 : 1;
}

/** LIMIT: enough entries to fill a table, although the repeats among them share a row. */
const roomMin = 500;

export class ViolationFinder {
  readonly #limit: number;
  readonly #isMatch: Filter;
  readonly #kept: NewestLogEntries;
  /** The entries that may show a culprit, even if they do not match. */
  readonly #freeings = new NewestLogEntries();
  readonly #counts = new ViolationCounts();
  #hasTotals = false;

  /**
   * @param rankOf entries of a lower rank are dropped first
   * @param limit how many violations will be shown
   */
  constructor(isMatch: Filter, rankOf: (entry: LockLogEntry) => number, limit: number) {
    this.#limit = limit;
    this.#isMatch = isMatch;
    this.#kept = new NewestLogEntries(rankOf);
  }

  /** Returns whether the violation matches. */
  add(violation: LoggedViolation): boolean {
    if (mayShowCulprit(violation)) this.#freeings.add(violation);
    if (!this.#isMatch(violation)) return false;
    this.#kept.add(violation);
    if (violation.total === undefined) this.#counts.addLine(violation);
    else {
      // Only the kept entries show which of a total's writes are in other entries too.
      this.#counts.add(violation, 0);
      this.#hasTotals = true;
    }
    // Once the entries cannot give the counts any more, keeping more than are shown only takes time.
    if (this.#counts.distinctLines > keptEntriesMax && !this.#hasTotals)
      this.#kept.room = Math.max(roomMin, this.#limit);
    return true;
  }

  /** @param summarised the violations that only the summary has */
  end(summarised: readonly LoggedViolation[]): FoundViolations {
    const unlogged = summarised.filter(this.#isMatch);
    const merged = mergeRepeats([...this.#kept.entries(), ...unlogged]);
    const freeings = [...this.#freeings.entries(), ...summarised].filter((each) => each.kind === 'rejection');
    const matches = withFreedBy(merged, freeings);
    const culprits = culpritsIn(withFreedBy(freeings.filter(this.#isMatch), freeings));
    const dropped = this.#kept.leftOut;
    const counts = new ViolationCounts();
    for (const each of matches) counts.add(each);
    if (dropped === 0) return { matches, dropped, counts, culprits };
    for (const each of unlogged) this.#counts.add(each);
    counts.raiseTo(this.#counts);
    counts.isCut ||= this.#hasTotals;
    return { matches, dropped, counts, culprits };
  }
}
