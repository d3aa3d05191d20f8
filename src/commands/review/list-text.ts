/** Formats the list of `lockwarden review` as text. */
import type { LoggedViolation } from '../../inspect/logs/entry.ts';
import type { PeriodReading } from './read-period.ts';
import type { ViolationCounts } from '../../inspect/logs/counts.ts';
import { countsHeadline, countsTable } from './count-text.ts';
import { culpritLines, type Culprit } from './culprits.ts';
import { describeGoneLogs } from '../../inspect/logs/gone-logs.ts';
import type { ReportFilters } from '../../inspect/logs/saved-report.ts';
import { describeCoverage, ignoringRepeats, isFullyCovered } from '../../features/summary/coverage.ts';
import { rejectionTable, type TableLayout } from '../output/rejection-table.ts';
import { joinParagraphs } from '../output/report-text.ts';
import { shellStep } from '../../text/print/advice.ts';
import { capitalised, countWithNoun } from '../../text/print/words.ts';
import { olderLocksLines } from './leases-only.ts';

export interface RejectionList {
  /** The violations that match the filters, oldest first. `shown` has up to `--limit` of them. */
  readonly matches: readonly LoggedViolation[];
  readonly shown: readonly LoggedViolation[];
  /** The counts of all matches, even of those that were not kept. */
  readonly counts: ViolationCounts;
  readonly culprits: readonly Culprit[];
  /** How many matches are not printed. */
  readonly leftOut: number;
  readonly reading: PeriodReading;
  readonly filters: ReportFilters;
  /** Where the logs come from, and the arguments with which another command reads the same. */
  readonly source: { readonly kind: 'cluster' | 'live' | 'files'; readonly args: string };
  /** The value of `-n`, if no rejection matches and that namespace does not exist. */
  readonly missingNamespace: string | null;
  /** True if no rejection matches, and the cluster may have fences. */
  readonly mayMissFences: boolean;
  /** Whether a record that merges repeats begins before the period, or ends after it. Its count cannot be split. */
  readonly hasRepeatsOutside: boolean;
}

/** LIMIT: a terminal shows this many rows of a table. */
const screenful = 20;

export function rejectionListText(list: RejectionList, layout: TableLayout): string {
  const { counts, culprits, shown, leftOut, reading } = list;
  const more = leftOut === 0 ? '' : `\n${describeLeftOut(leftOut)}`;
  return joinParagraphs([
    [...headlines(list), ...culpritLines(culprits)].join('\n'),
    shown.length + leftOut > screenful ? countsTable(counts, layout) : '',
    shown.length === 0 ? '' : `${rejectionTable(shown, layout)}${more}`,
    seenLines(list).join('\n'),
    nextStep(list, isFullyCovered(ignoringRepeats(reading.coverage)), layout),
  ]);
}

export function describeLeftOut(count: number): string {
  return `${countWithNoun(count, 'more is', 'more are')} left out: --limit, --since`;
}

/** The headline and the notes on what was seen, without the table. They accompany output that cannot hold them, such as CSV. */
export function listSummaryLines(list: RejectionList): readonly string[] {
  return [...headlines(list), ...seenLines(list)];
}

function seenLines({ reading, mayMissFences }: RejectionList): readonly string[] {
  return [
    ...describeCoverage(reading.coverage),
    ...goneLogsLines(reading),
    ...olderLocksLines(reading),
    ...(mayMissFences ? [hiddenFencesNote] : []),
  ];
}

/** Says that logs are gone, unless the summary shows that they had no violation. */
function goneLogsLines({ goneLogs, coverage, summarised }: PeriodReading): readonly string[] {
  if (goneLogs === null) return [];
  const isHarmless =
    goneLogs.isCertain && summarised.length === 0 && isFullyCovered(ignoringRepeats(coverage));
  return isHarmless ? [] : [`${capitalised(describeGoneLogs(goneLogs))}.`];
}

function headlines(list: RejectionList): readonly string[] {
  const missing =
    list.missingNamespace === null ? '' : ` The namespace ${list.missingNamespace} does not exist.`;
  const outside = list.hasRepeatsOutside ? ['That includes repeats from outside the period.'] : [];
  return [verdict(list) + missing, ...outside];
}

/** The note that a report leaves out fences. API servers enforce them without calling lockwarden, so its logs never show them. */
export const hiddenFencesNote =
  'Not included: the rejections and warnings of fences (docs/extras/fences.md#from-warn-to-deny).';

function verdict({ matches, counts, reading }: RejectionList): string {
  if (matches.length > 0) return countsHeadline(counts);
  const others = reading.rejections + reading.summarised.length;
  const { coverage } = reading;
  if (isFullyCovered(coverage))
    return others === 0 ? 'No rejections were found.' : `No rejection matches, of ${others} that were found.`;
  if (coverage.seen.length === 0) return 'Not known: the period was not seen.';
  return `Not known: only part of the period was seen, and ${others === 0 ? 'no write broke a rule in it' : 'no violation in it matches'}.`;
}

function nextStep(
  { shown, source, missingNamespace }: RejectionList,
  isSeen: boolean,
  { width }: TableLayout,
): string {
  if (missingNamespace !== null) return 'Check the name after -n.';
  const newest = shown.at(-1)?.record.reviewUid ?? '';
  if (/^[\w-]+$/.test(newest)) {
    const more = width === null ? '' : ' (-o wide has all UIDs)';
    return `To explain the last one${more}: ${shellStep`lockwarden review show ${newest.slice(0, 13)}`} ${source.args}`;
  }
  if (shown.length > 0)
    return `To explain one (-o wide has the UIDs): ${shellStep`lockwarden review show UID`}`;
  // Whoever asks the read API may not read the cluster's logs.
  if (source.kind === 'live') return '';
  if (source.kind === 'files')
    return `To see what the cluster has kept: ${shellStep`lockwarden review --cluster`}`;
  return isSeen
    ? `To see whether enforcing is safe: ${shellStep`lockwarden review --may-enforce`}`
    : `To see whether lockwarden watches now: ${shellStep`lockwarden status`}`;
}
