/** `lockwarden review`: lists the rejections in logs. It writes nothing to a cluster. */
import { namespaceOf } from '../../config.ts';
import { reasons } from '../../core/reasons.ts';
import { usageError } from '../../errors.ts';
import { suggestion } from '../../input/nearest.ts';
import { takesColour } from '../../print/terminal.ts';
import { counted } from '../../print/words.ts';
import { setNewest } from '../../records/lru.ts';
import { lockOrName } from '../lock-name.ts';
import {
  processReviewIo,
  startTimeOf,
  type ReviewIo,
  type ReviewSourceOptions,
} from '../shared/review-io.ts';
import { clauses } from '../../inspect/review/clauses.ts';
import { entryKey, type Entry, type Rejection } from '../../inspect/review/entry.ts';
import { entriesMax, NewestEntries } from '../../inspect/review/newest.ts';
import { groupRejections } from '../../inspect/review/rejections.ts';
import { readEntries } from '../shared/sources/read-entries.ts';
import { renderRejections, streamPrinter, type ReviewFormat } from '../shared/rejection-table.ts';

export interface ReviewOptions extends ReviewSourceOptions {
  readonly lock?: string;
  readonly reason?: string;
  readonly holder?: string;
  readonly output: ReviewFormat;
  readonly follow: boolean;
  readonly limit: string;
}

type Filter = (rejection: Rejection) => boolean;

/** LIMIT: replicas log within milliseconds of each other. Lines that arrive within one batch are sorted. */
const batchMs = 500;
/** LIMIT: a reconnection repeats only the most recent lines. */
const seenMax = 20_000;

/** Resolves to the exit code, which is 0 whether there were rejections or not. */
export async function review(options: ReviewOptions, io: ReviewIo = processReviewIo()): Promise<number> {
  const limit = parseLimit(options.limit);
  const matches = createFilter(options, io);
  await (options.follow ? follow(options, matches, io) : list(options, matches, limit, io));
  return 0;
}

async function list(options: ReviewOptions, matches: Filter, limit: number, io: ReviewIo): Promise<void> {
  const { output } = options;
  const newest = new NewestEntries();
  const read = await readEntries(options, io, (entry) => {
    if (entry.kind === 'rejection' && matches(entry)) newest.add(entry);
  });
  const all = groupRejections(newest.entries());
  const rejections = all.slice(-limit);
  const leftOut = all.length - rejections.length + newest.leftOut;
  const none =
    read.rejections === 0
      ? `No rejections in ${counted(read.lines, 'line')}.`
      : `No rejection matches; there are ${read.rejections} in ${counted(read.lines, 'line')}.`;
  io.stdout.write(renderRejections({ rejections, leftOut, none }, output, takesColour(io.stdout, io.env)));
  if (all.length === 0 && output !== 'table' && output !== 'wide') io.stderr.write(`lockwarden: ${none}\n`);
  io.stderr.write(read.warning);
}

async function follow(options: ReviewOptions, matches: Filter, io: ReviewIo): Promise<void> {
  const { header, row } = streamPrinter(options.output, takesColour(io.stdout, io.env));
  const seen = new Map<string, true>();
  const batch: Rejection[] = [];
  const flush = (): void => {
    const sorted = batch.splice(0).sort((a, b) => a.lastMs - b.lastMs);
    if (sorted.length > 0) io.stdout.write(sorted.map(row).join(''));
  };
  const onEntry = (entry: Entry): void => {
    const key = entryKey(entry);
    if (entry.kind !== 'rejection' || !matches(entry) || seen.has(key)) return;
    setNewest(seen, key, true, seenMax);
    batch.push(entry);
    if (batch.length >= entriesMax) flush();
  };

  const stop = new AbortController();
  void io.interrupted().then(() => stop.abort());
  io.stdout.write(header);
  const timer = setInterval(flush, batchMs);
  const read = await readEntries(options, io, onEntry, stop.signal).finally(() => {
    stop.abort();
    clearInterval(timer);
    flush();
  });
  io.stderr.write(read.warning);
}

function createFilter(options: ReviewOptions, io: ReviewIo): Filter {
  const startMs = startTimeOf(options, io) ?? -Infinity;
  const reason = nonEmpty('--reason', options.reason);
  const isReason = (name: string): boolean => name.toLowerCase() === reason?.toLowerCase();
  const known = [...Object.keys(reasons), ...Object.keys(clauses)];
  // A newer lockwarden may have written the logs, so an unknown reason is not an error.
  if (reason !== null && !known.some(isReason))
    io.stderr.write(
      `lockwarden: --reason: this version knows no reason \`${reason}\`${suggestion(reason, known)}\n`,
    );
  const namespace = options.namespace === undefined ? null : namespaceOf(options.namespace);
  const lock = options.lock === undefined ? null : lockOrName(options.lock.trim());
  const holder = nonEmpty('--holder', options.holder);

  return ({ record, lastMs }) =>
    lastMs >= startMs &&
    (namespace === null || record.namespace === namespace) &&
    (lock === null || (record.name === lock.name && (lock.kind === null || record.lockKind === lock.kind))) &&
    (reason === null || [record.rule, record.reason, ...record.alsoViolated].some(isReason)) &&
    (holder === null || record.holder === holder || record.wouldBeHolder === holder);
}

/** An empty value comes from a variable that is not set, and would match nothing. */
function nonEmpty(flag: string, value: string | undefined): string | null {
  const text = value?.trim() ?? null;
  if (text !== '') return text;
  throw usageError(`${flag} is empty: give a value, or leave it out`);
}

/** LIMIT: no more entries are kept in memory, and nobody reads more. */
function parseLimit(text: string): number {
  const limit = /^\d{1,6}$/.test(text) ? Number(text) : 0;
  if (limit >= 1 && limit <= entriesMax) return limit;
  throw usageError(`--limit does not take \`${text}\`: give a number from 1 to ${entriesMax}`);
}
