/**
 * Reads what `review` and its subcommands have printed with `-o json`. Such a file may be from another version, and may have been edited,
 * so parsing never throws. Pure.
 */
import { isObject, listAt, parseJson, textAt, type JsonObject } from '../../general/json.ts';
import { parseTimestampMs } from '../../core/locks/recorded-time.ts';
import {
  isGapCause,
  type CoverageGap,
  type TimeCoverage,
  type TimePeriod,
} from '../../features/summary/coverage.ts';
import { holderChangedLogMessage } from '../../webhook/log/record.ts';
import { savedReportStart } from '../../text/input/looks-like.ts';
import { inlineStep } from '../../text/print/advice.ts';
import { parseBareViolation, parseLogLine, type LockLogEntry, type ParsedLogRecord } from './entry.ts';
import { asTotals } from './totals.ts';
import { leaderLostLogMessage, type LossWithFacts } from '../../symptoms/loss-record.ts';

/** What has narrowed a report besides its period. `logLevel` is set if a log counted as complete although it has only rejected writes. */
export type ReportFilters = Readonly<
  Partial<Record<'namespace' | 'lockKind' | 'name' | 'reason' | 'holder' | 'logLevel', string>>
>;

/** What a saved report says that it has seen. */
export interface SavedScope {
  readonly coverage: TimeCoverage;
  /** `not known` for a report of 0.9.0 or earlier. */
  readonly filters: JsonObject | 'not known';
  /** Whether it has all the records that matched its filters. */
  readonly isWhole: boolean;
  /** Whether it has the changes of holder and the lost leaders too, as a timeline does. */
  readonly hasChanges: boolean;
  readonly leasesOnly: readonly TimePeriod[];
}

export interface SavedReport {
  readonly records: readonly ParsedLogRecord[];
  /** Null if it has only single records, as from `show` or `--follow`. */
  readonly scope: SavedScope | null;
}

/** Parses a list, a timeline, an explanation or a single record. Null if the text is something else, such as a line of a log. */
export function parseSavedReport(text: string): SavedReport | null {
  const value = mayBeSaved(text) ? parseJson(text) : null;
  if (!isObject(value)) return null;
  const raws = rawViolationsIn(value);
  if (raws === null) return null;
  const hasChanges = Array.isArray(value['log']);
  const violations = raws.filter(isObject).flatMap((raw) => parseBareViolation(raw) ?? []);
  const logged = listAt(value, 'log').flatMap((line) => parseLogLine(JSON.stringify(line)));
  const damaged = Array<'incomplete'>(raws.length - violations.length).fill('incomplete');
  const coverage = parseCoverage(value['coverage']);
  const records = [...asTotals(violations, hasChanges ? coverage?.seen : []), ...logged, ...damaged];
  const { filters, leftOut = 0 } = value;
  const scope: SavedScope | null = coverage && {
    coverage,
    filters: isObject(filters) ? filters : 'not known',
    isWhole: leftOut === 0 && !records.includes('incomplete'),
    hasChanges,
    leasesOnly: periodsIn(value, 'leasesOnly'),
  };
  return { records, scope };
}

/** The ends of a report's period, or else the times of its records. */
export function momentsOf({ scope, records }: SavedReport): readonly number[] {
  if (scope !== null) return [scope.coverage.fromMs, scope.coverage.toMs];
  return records.flatMap((record) => (typeof record === 'object' && 'atMs' in record ? record.atMs : []));
}

/** A quick test that spares the lines of a log from being parsed twice. */
function mayBeSaved(text: string): boolean {
  // The end of the key is ruled out faster: a search stops wherever its first character occurs, and JSON is full of quotation marks.
  const hasCoverage = text.includes('verage"') && text.includes('"coverage"');
  return hasCoverage || (!text.includes('"msg":') && text.includes('"firstSeen"'));
}

function rawViolationsIn(value: JsonObject): readonly unknown[] | null {
  if (Array.isArray(value['rejections']) && 'coverage' in value) return listAt(value, 'rejections');
  if ('chapters' in value && 'record' in value) return [value['record']];
  // With a level or a time, it is a line of a log whose message a collector has renamed or removed.
  const isBare = 'recordVersion' in value && !['level', 'time', 'lockName'].some((key) => key in value);
  return isBare ? [value] : null;
}

/** Why a text that looks like an output of `review` cannot be read. Null if it does not look like one. */
export function whyNoSavedReport(text: string): string | null {
  if (savedReportStart.test(text))
    return 'it is a report of `review` that is cut short or damaged; save it again';
  if (/^\{\s*"answer":/.test(text) && text.includes('"changesJudged"'))
    return `it is an answer of \`--may-enforce\`, which has no records; save those with ${inlineStep`lockwarden review --cluster -o json`}`;
  if (/^(?:firstSeen,lastSeen,|rejections:(?: \[\])?$)/.test(text))
    return 'it is a report of `review` as CSV or YAML; save it with `-o json`';
  return null;
}

function parseCoverage(value: unknown): TimeCoverage | null {
  const period = parsePeriod(value);
  if (period === null) return null;
  const gaps = listAt(value, 'gaps').flatMap((gap): CoverageGap[] => {
    const cause = textAt(gap, 'cause');
    const times = parsePeriod(gap);
    return times !== null && isGapCause(cause) ? [{ ...times, cause }] : [];
  });
  return { ...period, seen: periodsIn(value, 'seen'), gaps };
}

function periodsIn(value: unknown, key: string): readonly TimePeriod[] {
  return listAt(value, key).flatMap((each) => parsePeriod(each) ?? []);
}

function parsePeriod(value: unknown): TimePeriod | null {
  const fromMs = parseTimestampMs(textAt(value, 'from'));
  const toMs = parseTimestampMs(textAt(value, 'to'));
  return fromMs === null || toMs === null || toMs < fromMs ? null : { fromMs, toMs };
}

/** The key `log` of a timeline: its changes of holder and lost leaders, in the form in which a replica logs them. */
export function logOfTimeline(
  entries: readonly LockLogEntry[],
  losses: readonly LossWithFacts[],
): readonly JsonObject[] {
  const changes = entries.filter(({ kind }) => kind === 'change');
  return [
    ...changes.map(({ atMs, record }) => ({
      ...record,
      time: new Date(atMs).toISOString(),
      msg: holderChangedLogMessage,
    })),
    ...losses.map((observed) => ({ observed, msg: leaderLostLogMessage })),
  ];
}
