/** Counts violations by namespace, writer and reason, in bounded memory, for logs that are too long to keep. */
import { lockOf, provenReasons } from '../../enforcing/rejections.ts';
import { isEarlyByName, theftReasons } from '../../features/thefts/theft.ts';
import { asStringList } from '../../general/json.ts';
import { entryKey, type LoggedViolation } from './entry.ts';
import { describeOutcome, isReplayed } from './rejections.ts';

/** The writes of one user in one namespace that broke the same rule. */
export interface WriterCount {
  readonly namespace: string;
  readonly requester: string;
  readonly reason: string;
  readonly dryRun: boolean;
  /** The number of writes for each outcome, such as `rejected`. */
  readonly outcomes: Map<string, number>;
  count: number;
  lastMs: number;
  hasPassedTheft: boolean;
  /** Whether a policy has relaxed the rule for all of these writes. */
  isRelaxed: boolean;
  /** Whether a replica has counted repeats, which may include second checks of one write. */
  hasRepeats: boolean;
}

/** LIMIT: a count takes about 1 KiB. A large cluster has a few hundred. */
const countsMax = 50_000;
/** LIMIT: their hashes take about 100 MiB. A log with this many violations has 2 GiB. */
const linesMax = 2_000_000;

/** Whether a write took or opened a live lock, and was not stopped. A replayed write was stored, whatever its outcome would have been. */
export function isPassedTheft({ record }: LoggedViolation): boolean {
  if (record.dryRun || (record.enforcement === 'Deny' && !isReplayed(record))) return false;
  const isTheft = provenReasons(record).some((reason) => theftReasons.includes(reason));
  if (!isTheft) return false;
  const lock = lockOf(record);
  return lock === null || !isEarlyByName(lock);
}

export class ViolationCounts {
  /** Whether some writes were not counted, so that the counts are lower bounds. */
  isCut = false;
  readonly #counts = new Map<string, WriterCount>();
  readonly #lines = new Set<number>();

  get all(): readonly WriterCount[] {
    return [...this.#counts.values()];
  }

  get distinctLines(): number {
    return this.#lines.size;
  }

  /** Counts a line of a log once, however often it is read. */
  addLine(line: LoggedViolation): void {
    if (this.#lines.size === linesMax) {
      this.add(line, 0);
      this.isCut = true;
      return;
    }
    const { size } = this.#lines;
    if (this.#lines.add(hashOf(entryKey(line))).size > size) this.add(line);
  }

  /** Counts a violation that has no write in common with those before it. */
  add(violation: LoggedViolation, count = violation.record.count): void {
    const { record, lastMs } = violation;
    const { namespace, requester, reason, dryRun } = record;
    const key = keyOf(record);
    if (this.#counts.size === countsMax && !this.#counts.has(key)) {
      this.isCut = true;
      return;
    }
    const own = this.#counts.getOrInsertComputed(key, () => {
      const none = { count: 0, lastMs, hasPassedTheft: false, isRelaxed: true, hasRepeats: false };
      return { namespace, requester, reason, dryRun, outcomes: new Map<string, number>(), ...none };
    });
    const outcome = describeOutcome(violation);
    own.outcomes.set(outcome, (own.outcomes.get(outcome) ?? 0) + count);
    own.count += count;
    own.lastMs = Math.max(own.lastMs, lastMs);
    own.hasPassedTheft ||= isPassedTheft(violation);
    own.isRelaxed &&= asStringList(record['relaxedFor']).includes(reason);
    own.hasRepeats ||= count > 1 && !dryRun && !isReplayed(record);
  }

  /** Raises each count to that of `other`, whose writes may or may not be the same. */
  raiseTo(other: ViolationCounts): void {
    for (const [key, theirs] of other.#counts) {
      const own = this.#counts.get(key) ?? theirs;
      this.#counts.set(key, {
        ...(own.count >= theirs.count ? own : theirs),
        lastMs: Math.max(own.lastMs, theirs.lastMs),
        hasPassedTheft: own.hasPassedTheft || theirs.hasPassedTheft,
        isRelaxed: own.isRelaxed && theirs.isRelaxed,
      });
    }
    this.isCut ||= other.isCut;
  }
}

/** A hash of 53 bits, which tells millions of lines apart. Those of node:crypto take half as long as parsing a line. */
function hashOf(text: string): number {
  let low = 0;
  let high = 1;
  for (let index = 0; index < text.length; index += 1) {
    const code = text.charCodeAt(index);
    low = Math.imul(low ^ code, 0x9e3779b1);
    low ^= low >>> 15;
    high = Math.imul(high ^ code, 0x85ebca6b);
    high ^= high >>> 13;
  }
  return (high >>> 11) * 2 ** 32 + (low >>> 0);
}

/** The fields are printable, so none has a line feed. */
function keyOf({ namespace, requester, reason, dryRun }: LoggedViolation['record']): string {
  return `${namespace}\n${requester}\n${reason}\n${dryRun}`;
}
