/** Formats logged rejections as a table, JSON, YAML or CSV. */
import { stringify } from 'csv-stringify/sync';
import { accountOf } from '../../core/holder/identity.ts';
import { formatStreamItem } from '../../text/print/data.ts';
import { formatRfc3339Seconds } from '../../text/print/words.ts';
import { durationCell, emptyCell } from '../../text/print/cells.ts';
import { Table, type Column, type TableOptions } from '../../text/print/table.ts';
import type { LoggedViolation } from '../../inspect/logs/entry.ts';
import { describeOutcome, outcomeColors } from '../../inspect/logs/rejections.ts';
import { padToWidth } from '../../text/print/width.ts';
import { printable } from '../../text/print/text.ts';
import { createTextStyler, type TextStyle } from '../../text/print/terminal.ts';
import { loggedLockName } from '../../webhook/log/record.ts';

export type RejectionOutputFormat = 'table' | 'wide' | 'json' | 'yaml' | 'csv';

export interface TableLayout {
  readonly colour: boolean;
  /** The width that the table must fit. Null for `-o wide`, which prints all columns in full. */
  readonly width: number | null;
}

type SizedColumn = readonly [title: string, cell: (rejection: LoggedViolation) => string, width: number];

// Each number is the column's fixed width with `--follow`.
const time: SizedColumn = ['TIME', ({ atMs }) => formatRfc3339Seconds(atMs), 20];
const count: SizedColumn = ['COUNT', ({ record }) => String(record.count), 5];

const table: readonly SizedColumn[] = [
  time,
  ['LOCK', ({ record }) => loggedLockName(record), 32],
  ['WHO', ({ record }) => accountOf(record.requester) || emptyCell, 24],
  ['REASON', ({ record }) => record.reason, 19],
  ['OUTCOME', describeOutcome, 8],
  count,
];

const wide: readonly SizedColumn[] = [
  ...table,
  ['LAST', ({ lastMs }) => formatRfc3339Seconds(lastMs), 20],
  ['POD', ({ record }) => record.pod ?? emptyCell, 24],
  ['HOLDER', ({ record }) => record.holder ?? emptyCell, 24],
  ['WOULD-BE HOLDER', ({ record }) => record.wouldBeHolder ?? emptyCell, 24],
  ['FREED BY', ({ record }) => accountOf(record.freedBy ?? emptyCell), 16],
  ['RULE', ({ record }) => record.rule, 4],
  ['POLICY', ({ record }) => record.policy, 24],
  ['EVIDENCE', ({ record }) => record.evidence, 8],
  ['ELAPSED', ({ record }) => durationRangeCell(record.elapsedMinMs, record.elapsedMaxMs), 16],
  ['REMAINING', ({ record }) => durationRangeCell(record.remainingMinMs, record.remainingMaxMs), 16],
  ['REPLICA', ({ record }) => record.instance || emptyCell, 24],
  ['UID', ({ record }) => record.reviewUid || emptyCell, 36],
];

/** LIMIT: the other columns need this width, with about 25 for the lock. While they have it, the writer’s name stays whole. */
const besideWhoMin = 80;

export function rejectionsCsv(rejections: readonly LoggedViolation[]): string {
  return csvHeader + rejections.map(csvRow).join('');
}

/** Formats rejections as a table that fits the width. Has no final newline. */
export function rejectionTable(rows: readonly LoggedViolation[], { colour, width }: TableLayout): string {
  const print = (columns: readonly SizedColumn[], options: TableOptions): string => {
    const styled = columns.map(([title, cell]): Column<LoggedViolation> =>
      cell === describeOutcome ? [title, cell, colourOfOutcome] : [title, cell],
    );
    return new Table(styled, options).print(rows).trimEnd();
  };
  if (width === null) return print(wide, { colour, textMax: Infinity });
  const lines = print(table, { textMax: Infinity }).split('\n');
  const columns = lines.every((line) => line.length <= width) ? table : tight(rows);
  const hasRoomForWho = rows.every(
    ({ record }) => accountOf(record.requester).length <= width - besideWhoMin,
  );
  return print(columns, { colour, fit: { width, shorten: hasRoomForWho ? ['LOCK'] : ['LOCK', 'WHO'] } });
}

/**
 * The columns for the narrowest table. The time is shortened to leave room for the lock and the writer; the report has the full date
 * elsewhere.
 */
function tight(rows: readonly LoggedViolation[]): readonly SizedColumn[] {
  const days = new Set(rows.map(({ atMs }) => formatRfc3339Seconds(atMs).slice(0, 'YYYY-MM-DD'.length)));
  const from = (days.size === 1 ? 'YYYY-MM-DDT' : 'YYYY-').length;
  const shortTime: SizedColumn = ['TIME', ({ atMs }) => formatRfc3339Seconds(atMs).slice(from), 0];
  const hasRepeats = rows.some(({ record }) => record.count > 1);
  return [shortTime, ...table.filter((each) => each !== time && (hasRepeats || each !== count))];
}

/** Formats the header and the rows for `--follow`. The columns have fixed widths, because the header is printed before any row is known. */
export function followPrinter(
  format: RejectionOutputFormat,
  colour: boolean,
): { header: string; row: (rejection: LoggedViolation) => string } {
  if (format === 'csv') return { header: csvHeader, row: csvRow };
  if (format === 'json' || format === 'yaml')
    return { header: '', row: ({ record }) => formatStreamItem(record, format) };
  const paint = createTextStyler(colour);
  const columns = format === 'wide' ? wide : table;
  const titles = columns.map(([title, , width]) => title.padEnd(width));
  const row = (rejection: LoggedViolation): string => {
    const cells = columns.map(([, cell, width]) => {
      const text = padToWidth(printable(cell(rejection)), width);
      return cell === describeOutcome ? paint(colourOfOutcome(rejection), text) : text;
    });
    return `${cells.join('  ').trimEnd()}\n`;
  };
  return { header: `${paint('bold', titles.join('  ').trimEnd())}\n`, row };
}

export function colourOfOutcome({ record }: Pick<LoggedViolation, 'record'>): TextStyle {
  return outcomeColors[record.enforcement];
}

/** Formats a range of milliseconds, such as `1s..2s`, or `>=1s` if there is no upper bound. */
export function durationRangeCell(min: number | null, max: number | null): string {
  if (min === null) return emptyCell;
  const from = durationCell(min);
  const to = durationCell(max);
  if (max === null) return `>=${from}`;
  return from === to ? from : `${from}..${to}`;
}

const csvHeader =
  'firstSeen,lastSeen,count,enforcement,lockKind,namespace,name,lockUid,operation,transition,holder,' +
  'wouldBeHolder,requester,pod,podUid,rule,reason,alsoViolated,policy,detail,evidence,elapsedMinMs,' +
  'elapsedMaxMs,leaseDurationMs,remainingMinMs,remainingMaxMs,dryRun,instance,reviewUid\r\n';
const csvKeys = csvHeader.trimEnd().split(',');

function csvRow({ record }: Pick<LoggedViolation, 'record'>): string {
  const cast = { string: withoutFormula, boolean: String };
  const cells = csvKeys
    .map((key) => record[key])
    .map((cell) => (Array.isArray(cell) ? cell.join(' ') : cell));
  return stringify([cells], { cast, quoted_string: true, record_delimiter: 'windows' });
}

/**
 * Puts an apostrophe before text that a spreadsheet would run as a formula. csv-stringify's own option misses one after a space or a quote.
 * SOURCE: https://owasp.org/www-community/attacks/CSV_Injection
 */
function withoutFormula(text: string): string {
  return /^[\s'"]*[=+\-@|%＝＋－＠]/.test(text) ? `'${text}` : text;
}
