/**
 * Counts each write once if several sources have it. A *total* is a violation from a saved report or the summary: unlike a line of a log,
 * it may add up writes that other entries have too, even under other uids. In doubt, a write is taken to be in both. Pure.
 */
import { TimeSortedList } from '../../general/time-sorted-list.ts';
import { isObject, listAt, objectAt } from '../../general/json.ts';
import type { TimePeriod } from '../../features/summary/coverage.ts';
import { identityKeys, severalIdentities } from '../../webhook/log/identities.ts';
import { writerKeyOf } from '../../webhook/log/writer-key.ts';
import { parseBareViolation, type LockLogEntry, type LoggedViolation } from './entry.ts';
import { countWrites, repeatKey } from './rejections.ts';

/**
 * Marks the violations of one source as totals. They must have no write in common.
 * @param withChanges the periods for which the source has the changes of holder too
 */
export function asTotals(
  violations: readonly LoggedViolation[],
  withChanges: readonly TimePeriod[] = [],
): readonly LoggedViolation[] {
  const byWriter = new Map([...Map.groupBy(violations, writerOf)].map(([key, own]) => [key, new Spans(own)]));
  return violations.map((violation) => {
    const alike = byWriter.get(writerOf(violation))?.alike(violation);
    const hasChanges = withChanges.some(
      ({ fromMs, toMs }) => fromMs <= violation.atMs && violation.lastMs <= toMs,
    );
    return { ...violation, total: { hasChanges, alikeCount: countWrites(alike ?? []) } };
  });
}

/** Reduces each total to the writes that no other entry has, and drops it if none is left. The order stays. */
export function withoutDoubleCounts<Entry extends LockLogEntry>(
  entries: readonly Entry[],
): readonly (Entry | LoggedViolation)[] {
  if (entries.every(({ total }) => total === undefined)) return entries;
  const all: readonly LockLogEntry[] = entries;
  const violations = all.filter((entry) => entry.kind === 'rejection');
  const rests = new Map([...Map.groupBy(violations, writerOf).values()].flatMap(restsOfWriter));
  return entries.flatMap((entry): readonly (Entry | LoggedViolation)[] => rests.get(entry) ?? [entry]);
}

type Rest = readonly [total: LockLogEntry, rest: readonly LoggedViolation[]];

/** What is left of each total. Short ones are counted first, because they date their writes best. */
function restsOfWriter(violations: readonly LoggedViolation[]): readonly Rest[] {
  const counted = new Spans(violations.filter(({ total }) => total === undefined));
  const totals = violations.filter(({ total }) => total !== undefined);
  const rests: Rest[] = [];
  for (const total of totals.sort((a, b) => a.lastMs - a.atMs - (b.lastMs - b.atMs))) {
    const count = uncountedIn(total, counted.alike(total));
    const rest = count > 0 ? [{ ...total, record: { ...total.record, count } }] : [];
    for (const each of rest) counted.add(each);
    rests.push([total, rest]);
  }
  return rests;
}

/** The number of a total's writes that are certainly not among those of `alike`. */
function uncountedIn(violation: LoggedViolation, alike: readonly LoggedViolation[]): number {
  const { atMs, lastMs, record, total } = violation;
  const repeats = alike.filter((other) => repeatKey(other) === repeatKey(violation));
  const beyondRepeats = record.count - countWrites(repeats);
  const beyondAlike = (total?.alikeCount ?? record.count) - countWrites(alike);
  // The total's first and last write have known times, so each of them is new if no other entry spans its time.
  const isCounted = (ms: number): boolean => alike.some((other) => other.atMs <= ms && ms <= other.lastMs);
  const newEnds = [...new Set([atMs, lastMs])].filter((ms) => !isCounted(ms));
  return Math.min(record.count, Math.max(newEnds.length, Math.min(beyondRepeats, beyondAlike)));
}

function writerOf({ record }: LoggedViolation): string {
  return `${writerKeyOf(record)} ${record.dryRun}`;
}

/** Whether two violations of one writer may count the same write. A row of several identities may be that of several replicas too. */
function mayShareWrites(a: LoggedViolation, b: LoggedViolation): boolean {
  if (a.lastMs < b.atMs || b.lastMs < a.atMs) return false;
  const isMixed = identityKeys.some((key) => [a.record[key], b.record[key]].includes(severalIdentities));
  return isMixed || [...identityKeys, 'instance'].every((key) => a.record[key] === b.record[key]);
}

/** The violations of one writer, indexed by time, because a saved report may have 10,000 of them. */
class Spans {
  /** By a power of two that exceeds their length. Otherwise one long violation would widen every search. */
  readonly #byLength = new Map<number, TimeSortedList<LoggedViolation>>();

  constructor(violations: readonly LoggedViolation[]) {
    for (const each of violations) this.add(each);
  }

  add(violation: LoggedViolation): void {
    const boundMs = 2 ** Math.ceil(Math.log2(violation.lastMs - violation.atMs + 2));
    const create = () => new TimeSortedList<LoggedViolation>([], ({ atMs }) => atMs);
    this.#byLength.getOrInsertComputed(boundMs, create).add(violation);
  }

  /** Those that may count a write of this violation. */
  alike(violation: LoggedViolation): readonly LoggedViolation[] {
    const { atMs, lastMs } = violation;
    return [...this.#byLength].flatMap(([boundMs, list]) =>
      list.between(atMs - boundMs, lastMs).filter((other) => mayShareWrites(violation, other)),
    );
  }
}

/** Parses the summary's violations as `savedViolationsIn` gives them, into one total for each span of time. */
export function totalsOfSummary(saved: readonly unknown[]): readonly LoggedViolation[] {
  const violations = saved.flatMap((row) =>
    listAt(row, 'writes')
      .filter(isObject)
      .flatMap((writes) => parseBareViolation({ ...objectAt(row, 'record'), ...writes }) ?? []),
  );
  return asTotals(violations);
}
