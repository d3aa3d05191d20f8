/**
 * The part of the summary in which replicas note when each namespace's checks last gained something (`enforcing/gains.ts`). It also has a
 * hash of those checks. So a change that no replica has seen, or has saved, shows as a hash that does not fit. Pure.
 */
import { inspectedRenewals } from '../../policy/fields.ts';
import type { TimePeriod } from './coverage.ts';
import type { NotedChecks, NotedGain } from './summary.ts';

export interface ChecksEntry {
  readonly hash: string;
  readonly gain?: NotedGain | undefined;
}

/** The entries by namespace. That of `otherNamespaces` holds for each namespace without one. */
export type ChecksTable = ReadonlyMap<string, ChecksEntry>;

/** No namespace can have this name, so only the policies for all namespaces apply to it. */
export const otherNamespaces = '-';

/** What one run has seen of the checks, between its first look and its last. */
export interface SeenChecks extends TimePeriod {
  readonly first: ChecksTable;
  readonly last: ChecksTable;
  /** Whether it has the flag `--inspect-renewals`. */
  readonly inspectsAll: boolean;
}

/** LIMIT: the room that the summary's rows leave. It is enough for thousands of namespaces with policies of their own. */
const bytesMax = 96 * 1024;
/** LIMIT: a run looks at the checks each second, so its last look may be a little older than its last watched moment. */
const lookGapMs = 60_000;

/** What a change counts as having added if nobody has compared the checks before and after it. */
export const unknownAddition = 'checks';

export function entryIn(table: ChecksTable, namespace: string): ChecksEntry {
  return table.get(namespace) ?? table.get(otherNamespaces) ?? { hash: '' };
}

export function tableOf({ entries }: NotedChecks): ChecksTable {
  return new Map(entries.flatMap(({ namespaces, ...entry }) => namespaces.map((name) => [name, entry])));
}

/** Whether replicas that note no checks, like those of 0.10.0, have watched since the last note. */
export function isOutdated({ toMs }: NotedChecks, watched: readonly TimePeriod[]): boolean {
  return watched.some((period) => period.toMs > toMs + lookGapMs);
}

interface Stored {
  readonly checks?: NotedChecks | undefined;
  readonly watched: readonly TimePeriod[];
}

/** Adds what a run has seen to the stored notes, and forgets the gains before `horizonMs`. Undefined if they do not fit into the summary. */
export function mergeChecks(
  { checks, watched }: Stored,
  seen: SeenChecks,
  horizonMs: number,
  exists: (namespace: string) => boolean,
): NotedChecks | undefined {
  const isBroken = checks === undefined || (checks.toMs < seen.fromMs && isOutdated(checks, watched));
  const stored = isBroken ? packed(seen, seen.last) : checks;
  const before = tableOf(stored);
  const names = new Set([...before.keys(), ...seen.first.keys(), ...seen.last.keys()]);
  const kept = [...names].filter((name) => name === otherNamespaces || exists(name));
  const table = new Map<string, ChecksEntry>();
  for (const name of kept) {
    const { hash, gain } = mergedEntry(name, stored, entryIn(before, name), seen);
    table.set(name, gain !== undefined && gain.atMs >= horizonMs ? { hash, gain } : { hash });
  }
  const newest = seen.toMs >= stored.toMs ? seen : stored;
  const merged = packed(
    { ...newest, fromMs: Math.max(horizonMs, Math.min(stored.fromMs, seen.fromMs)) },
    table,
  );
  return JSON.stringify(merged).length <= bytesMax ? merged : undefined;
}

function mergedEntry(
  namespace: string,
  stored: NotedChecks,
  before: ChecksEntry,
  seen: SeenChecks,
): ChecksEntry {
  const last = entryIn(seen.last, namespace);
  const isNewest = seen.toMs >= stored.toMs;
  // Nobody can tell what a change has added if it came between the last note and the start of this run.
  const wasMissed = stored.toMs < seen.fromMs && before.hash !== entryIn(seen.first, namespace).hash;
  const gains = [
    before.gain,
    last.gain,
    wasMissed ? { policy: '', adds: unknownAddition, atMs: seen.fromMs } : undefined,
    isNewest && seen.inspectsAll && !stored.inspectsAll
      ? { policy: '', adds: inspectedRenewals, atMs: Math.max(seen.fromMs, stored.toMs) }
      : undefined,
  ];
  const [gain] = gains.filter((each) => each !== undefined).sort((a, b) => b.atMs - a.atMs);
  return { hash: isNewest ? last.hash : before.hash, gain };
}

/** Stores equal entries once, and leaves out those that equal the entry of all other namespaces. */
function packed(
  { fromMs, toMs, inspectsAll }: Omit<NotedChecks, 'entries'>,
  table: ChecksTable,
): NotedChecks {
  const keyOf = ({ hash, gain }: ChecksEntry): string =>
    JSON.stringify([hash, gain?.atMs, gain?.policy, gain?.adds]);
  const usual = keyOf(entryIn(table, otherNamespaces));
  const special = [...table].filter(([name, entry]) => name === otherNamespaces || keyOf(entry) !== usual);
  const entries = [...Map.groupBy(special, ([, entry]) => keyOf(entry)).values()].map((group) => {
    const { hash, gain } = entryIn(table, group[0]?.[0] ?? otherNamespaces);
    return { hash, gain, namespaces: group.map(([name]) => name) };
  });
  return { fromMs, toMs, inspectsAll, entries };
}
