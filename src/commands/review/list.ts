/** `lockwarden review` without `--follow`: lists the violations of a period, and applies `--fail-on`. */
import { LockwardenError } from '../../runtime/errors.ts';
import { kubeconfigOf, withKubeClient } from '../../inspect/cluster/reading/connect.ts';
import type { LockLogEntry, LoggedViolation } from '../../inspect/logs/entry.ts';
import { gravityOf, ViolationFinder } from './found.ts';
import { clusterMayHaveFences, findMissingNamespace, readPeriod } from './read-period.ts';
import { isWithinPeriod } from '../../inspect/logs/asked-period.ts';
import { readsCluster, type LogSourceOptions } from '../../inspect/logs/source.ts';
import { formatData } from '../../text/print/data.ts';
import { quoteForShell } from '../../text/print/shell.ts';
import { printable } from '../../text/print/text.ts';
import {
  causesOfSavedReports,
  coverageAsJson,
  hasGap,
  ignoringRepeats,
  isFullyCovered,
  periodAsJson,
  type TimeCoverage,
} from '../../features/summary/coverage.ts';
import { severalIdentities } from '../../webhook/log/identities.ts';
import { uselessFailOnError, requireLock, requireNamespace, parseFailOn } from '../cli/fail-on.ts';
import { exitCodeForFindings, type CommandIo } from '../cli/io.ts';
import { parseLockArgument, type ParsedLockArgument } from '../cli/lock-name.ts';
import { rejectionsCsv, type RejectionOutputFormat } from '../output/rejection-table.ts';
import { withCaveatsPrinted, resolveInCluster } from '../cli/review-io.ts';
import { describeLeftOut, listSummaryLines, rejectionListText, type RejectionList } from './list-text.ts';
import { leasesOnlyComponent } from '../../policy/leases-only.ts';
import { readingForKind } from './leases-only.ts';
import { nonEmpty, type ListOptions } from './options.ts';
import { filtersOf, inPeriod, namesHolder, type Filter } from './filter.ts';
import { layoutOf } from './table-layout.ts';

/** Prints the violations that match, and returns the exit code. */
export async function listViolations(
  options: ListOptions,
  given: LogSourceOptions,
  matchesFlags: Filter,
  limit: number,
  io: CommandIo,
): Promise<number> {
  const failOn = parseFailOn(options.failOn);
  // `--fail-on` needs the enforcement of every violation, and only some are kept.
  const found = new Set<string>();
  // The enforcements of records that merge several identities, and so need not be about `--holder`.
  const foundAmongSeveral = new Set<string>();
  const holder = nonEmpty('--holder', options.holder);
  const noteEnforcement = ({ record, mayBeWarned }: LoggedViolation): void => {
    if (mayBeWarned) found.add('Warn');
    if (record.dryRun) return;
    if (namesHolder(record, holder)) found.add(record.enforcement);
    else foundAmongSeveral.add(record.enforcement);
  };
  const sources = await resolveInCluster(given, options, io);
  const rankOf = options.limit === undefined ? gravityOf : () => 0;
  const finder = new ViolationFinder(inPeriod(sources.period, matchesFlags), rankOf, limit);
  if (failOn.length > 0 && sources.namespace === sources.lockwardenNamespace)
    throw uselessFailOnError(
      '-n names the namespace of the locks, and those in lockwarden’s own are excluded; leave out -n',
    );
  const lock = options.lock === undefined ? null : parseLockArgument(options.lock, options.namespace);
  let isLockRecorded = false;
  const level = failOn.length > 0 && failOn.every((each) => each === 'Deny') ? 'warn' : 'info';
  const filters = { ...filtersOf(options, sources), ...(level === 'warn' && { logLevel: level }) };
  const ofAllKinds = await readPeriod(sources, withCaveatsPrinted(io), {
    level,
    filters,
    // A change of holder matters here only as proof to `--fail-on` that the lock exists.
    skipsChanges: lock === null || failOn.length === 0,
    onEntry(entry) {
      isLockRecorded ||= namesLock(entry, lock);
      if (entry.kind === 'rejection' && finder.add(entry)) noteEnforcement(entry);
    },
  });
  const reading = readingForKind(ofAllKinds, lock?.kind ?? null);
  const { matches, dropped, ...sums } = finder.end(reading.summarised);
  matches.forEach(noteEnforcement);
  const shown = pickHighest(matches, rankOf, limit);
  const leftOut = matches.length - shown.length + dropped;
  const source = sourceOf(options);
  const missingNamespace = matches.length === 0 ? await findMissingNamespace(sources) : null;
  if (failOn.length > 0 && missingNamespace !== null)
    await withKubeClient(kubeconfigOf(sources), (client) => requireNamespace(client, missingNamespace));
  isLockRecorded ||= reading.summarised.some((entry) => namesLock(entry, lock));
  if (failOn.length > 0 && lock !== null && !isLockRecorded && readsCluster(sources))
    await withKubeClient(kubeconfigOf(sources), (client) => requireLock(client, lock));
  const mayMissFences = matches.length === 0 && (await clusterMayHaveFences(sources));
  const hasRepeatsOutside = matches.some((each) => !isWithinPeriod(each, sources.period));
  const doubts = { hasRepeatsOutside, missingNamespace, mayMissFences };
  printList({ matches, ...sums, shown, leftOut, reading, filters, source, ...doubts }, options.output, io);

  if (failOn.some((enforcement) => found.has(enforcement))) return exitCodeForFindings;
  if (leftOut > 0) requireWholeExport(options, shown.length);
  if (failOn.some((enforcement) => foundAmongSeveral.has(enforcement)))
    io.stderr.write(
      `lockwarden: --fail-on leaves out the records of ${severalIdentities}, which may include this holder\n`,
    );
  if (failOn.length === 0) return 0;
  const wasKindExcluded = reading !== ofAllKinds;
  const advice = wasKindExcluded ? excludedKindAdvice : whyUnseen(ignoringRepeats(reading.coverage), options);
  if (advice === null) return 0;
  throw new LockwardenError('StorageFailed', `--fail-on cannot pass for a time that was not seen: ${advice}`);
}

/** Fails for an export that lacks violations, unless the user has asked for that. @throws LockwardenError */
function requireWholeExport({ output, limit }: ListOptions, exported: number): void {
  if (!isExport(output) || limit !== undefined) return;
  const advice = 'export shorter periods, with --since and --until';
  throw new LockwardenError(
    'StorageFailed',
    `the export is not whole, because it has room for only ${exported} of these violations; ${advice}`,
  );
}

function isExport(output: RejectionOutputFormat): output is Exclude<RejectionOutputFormat, 'table' | 'wide'> {
  return output !== 'table' && output !== 'wide';
}

/** Says how another command reads the same logs. Standard input cannot be read twice, so `FILE` stands for a saved copy. */
function sourceOf(options: ListOptions): RejectionList['source'] {
  const { cluster, live, files } = options;
  if (cluster) return { kind: 'cluster', args: '--cluster' };
  if (live === true)
    return { kind: 'live', args: printable(['--live', ...liveArguments(options)].join(' ')) };
  const names = files.length === 0 || files.includes('-') ? ['FILE'] : files.map(quoteForShell);
  return { kind: 'files', args: printable(names.join(' ')) };
}

function liveArguments(options: ListOptions): readonly string[] {
  const flags = {
    '-n': options.namespace,
    '--service-account': options.serviceAccount,
    '--token-file': options.tokenFile,
    '--server': options.server,
    '--server-name': options.serverName,
    '--ca-file': options.caFile,
    '--read-port': options.readPort,
  };
  return Object.entries(flags).flatMap(([flag, value]) =>
    value === undefined ? [] : [flag, quoteForShell(value)],
  );
}

/** Picks up to `limit` violations in their order, and prefers those of a high rank, then the newest. */
function pickHighest(
  all: readonly LoggedViolation[],
  rankOf: (violation: LoggedViolation) => number,
  limit: number,
): readonly LoggedViolation[] {
  const ranked = all.map((violation) => ({ violation, rank: rankOf(violation) }));
  const highest = ranked.sort((a, b) => a.rank - b.rank).slice(-limit);
  const kept = new Set(highest.map(({ violation }) => violation));
  return all.filter((each) => kept.has(each));
}

const excludedKindAdvice = `the component ${leasesOnlyComponent} excluded the lock; once that is removed, give a --since that begins later`;

/** Why too little was seen for `--fail-on` to pass, or what to do about that. Null if enough was seen. */
function whyUnseen(coverage: TimeCoverage, { since, until, cluster, live }: ListOptions): string | null {
  if (hasGap(coverage, 'Unreadable'))
    return 'a line that may be a rejection cannot be read; save the log again, or give a --since that begins after the gap';
  if (hasGap(coverage, 'LogLevel'))
    return 'a log has no line of the level of these violations; run lockwarden with --log-level info, and keep all its lines';
  if (causesOfSavedReports.some((cause) => hasGap(coverage, cause)))
    return 'a saved report may lack violations that this question is about; save it again with the same filters and a higher --limit';
  const isSeen = (since ?? until) === undefined ? coverage.seen.length > 0 : isFullyCovered(coverage);
  if (isSeen) return null;
  if (cluster || live === true) return 'ask again later, or give a shorter --since';
  return 'a file covers no time before its first line or after its last; use --cluster';
}

function namesLock({ record }: LockLogEntry, lock: ParsedLockArgument | null): boolean {
  if (lock === null || record.name !== lock.name) return false;
  const hasKind = lock.kind === null || lock.kind === record.lockKind;
  return hasKind && (lock.namespace === null || lock.namespace === record.namespace);
}

function printList(list: RejectionList, output: RejectionOutputFormat, io: CommandIo): void {
  const { shown, leftOut, reading, filters } = list;
  if (!isExport(output)) {
    io.stdout.write(rejectionListText(list, layoutOf(output, io)));
    return;
  }
  const data = {
    rejections: shown.map(({ record }) => record),
    leftOut,
    coverage: coverageAsJson(reading.coverage),
    filters,
    leasesOnly: reading.leasesOnly.map(periodAsJson),
  };
  io.stdout.write(output === 'csv' ? rejectionsCsv(shown) : formatData(data, output));
  // CSV cannot say which part of the period the logs cover, and an empty list may mislead, so that goes to standard error.
  if (shown.length === 0 || (output === 'csv' && !isFullyCovered(reading.coverage)))
    io.stderr.write(`lockwarden: ${listSummaryLines(list).join('\n')}\n`);
  if (leftOut > 0) io.stderr.write(`lockwarden: ${describeLeftOut(leftOut)}\n`);
}
