/** `lockwarden review --follow`: prints violations as they are logged. */
import { entryKey, type LockLogEntry, type LoggedViolation } from '../../inspect/logs/entry.ts';
import { keptEntriesMax } from '../../inspect/logs/newest.ts';
import { LogCollector } from '../../inspect/logs/collector.ts';
import { followLogs } from '../../inspect/logs/read.ts';
import type { LogSourceOptions } from '../../inspect/logs/source.ts';
import { withoutDoubleCounts } from '../../inspect/logs/totals.ts';
import { supportsColour } from '../../text/print/terminal.ts';
import { setInLruMap } from '../../general/lru.ts';
import { followPrinter, type RejectionOutputFormat } from '../output/rejection-table.ts';
import { withCaveatsPrinted } from '../cli/review-io.ts';
import { isLeftOutDryRun } from './read-period.ts';
import { inPeriod, type Filter } from './filter.ts';
import type { CommandIo } from '../cli/io.ts';

/** LIMIT: `--follow` collects log lines for this long and sorts them by time. Replicas log within milliseconds of each other. */
const batchMs = 500;
/** LIMIT: `--follow` remembers this many lines to drop duplicates. A stream that reconnects repeats only its latest lines. */
const seenMax = 20_000;

/** Prints each violation that matches once, until the user interrupts. */
export async function followViolations(
  output: RejectionOutputFormat,
  sources: LogSourceOptions,
  matchesFlags: Filter,
  io: CommandIo,
): Promise<void> {
  const matches = inPeriod(sources.period, matchesFlags);
  const { header, row } = followPrinter(output, supportsColour(io.stdout, io.env));
  const seen = new Map<string, true>();
  const batch: LoggedViolation[] = [];
  const flush = (): void => {
    const sorted = withoutDoubleCounts(batch.splice(0)).toSorted((a, b) => a.lastMs - b.lastMs);
    if (sorted.length > 0) io.stdout.write(sorted.map(row).join(''));
  };
  const onEntry = (entry: LockLogEntry): void => {
    const key = entryKey(entry);
    if (entry.kind !== 'rejection' || !matches(entry) || isLeftOutDryRun(entry, sources) || seen.has(key))
      return;
    setInLruMap(seen, key, true, seenMax);
    batch.push(entry);
    if (batch.length >= keptEntriesMax) flush();
  };

  const stop = new AbortController();
  void io.interrupted().then(() => stop.abort());
  io.stdout.write(header);
  const timer = setInterval(flush, batchMs);
  await followLogs(sources, withCaveatsPrinted(io), new LogCollector({ onEntry }), stop.signal, {
    withSummary: false,
  }).finally(() => {
    stop.abort();
    clearInterval(timer);
    flush();
  });
}
