/** Prints rejections as a table, JSON, YAML or CSV. Pure. */
import { printData, printItem } from '../../print/data.ts';
import { instant } from '../../print/words.ts';
import { cellMax, durationCell, nothing } from '../../print/cells.ts';
import { Table, type Column } from '../../print/table.ts';
import { lockKey, type Rejection } from '../../inspect/review/entry.ts';
import { outcomeOf, outcomeStyles, writerOf } from '../../inspect/review/rejections.ts';
import { printable } from '../../print/text.ts';
import { painter, type Style } from '../../print/terminal.ts';

export type ReviewFormat = 'table' | 'wide' | 'json' | 'yaml' | 'csv';

export interface RejectionList {
  readonly rejections: readonly Rejection[];
  /** The number of older matches that are not shown. */
  readonly leftOut: number;
  /** The message to print instead of an empty table. */
  readonly none: string;
}

type SizedColumn = readonly [title: string, cell: (rejection: Rejection) => string, width: number];

/** The number is the column's fixed width with `--follow`. */
const table: readonly SizedColumn[] = [
  ['TIME', ({ atMs }) => instant(atMs), 20],
  ['LOCK', ({ record }) => lockCell(record), 32],
  ['HOLDER', ({ record }) => record.holder ?? nothing, 24],
  ['WOULD-BE HOLDER', ({ record }) => record.wouldBeHolder ?? nothing, 24],
  ['WHO', ({ record }) => writerOf(record), 28],
  ['REASON', ({ record }) => record.reason, 20],
  ['OUTCOME', outcomeOf, 8],
  ['COUNT', ({ record }) => String(record.count), 5],
];

const wide: readonly SizedColumn[] = [
  ...table,
  ['LAST', ({ lastMs }) => instant(lastMs), 20],
  ['RULE', ({ record }) => record.rule, 4],
  ['POLICY', ({ record }) => record.policy, 24],
  ['EVIDENCE', ({ record }) => record.evidence, 8],
  ['ELAPSED', ({ record }) => bounds(record.elapsedMinMs, record.elapsedMaxMs), 16],
  ['REMAINING', ({ record }) => bounds(record.remainingMinMs, record.remainingMaxMs), 16],
  ['REPLICA', ({ record }) => record.instance || nothing, 24],
  ['UID', ({ record }) => record.reviewUid || nothing, 36],
];

const columns = { table, wide };

/** Prints a list, with a final newline. */
export function renderRejections(list: RejectionList, format: ReviewFormat, colour: boolean): string {
  const { rejections, leftOut, none } = list;
  if (format === 'csv') return csvHeader + rejections.map(csvRow).join('');
  if (format === 'json' || format === 'yaml')
    return printData({ rejections: rejections.map(({ record }) => record), leftOut }, format);
  if (rejections.length === 0) return `${none}\n`;
  let notes = leftOut === 0 ? '' : `${leftOut} older ones are left out: --limit, --since\n`;
  if (format === 'table')
    notes += 'The whole story of one: lockwarden review show UID (-o wide shows the UIDs)\n';
  return `${rejectionTable(rejections, format, colour)}\n${notes === '' ? '' : `\n${notes}`}`;
}

/** The table alone, without a final newline. */
export function rejectionTable(
  rows: readonly Rejection[],
  format: 'table' | 'wide',
  colour: boolean,
): string {
  const styled = columns[format].map(([title, cell]): Column<Rejection> =>
    cell === outcomeOf ? [title, cell, outcomeStyle] : [title, cell],
  );
  return new Table(styled, { colour }).print(rows).trimEnd();
}

/** The printer for `--follow`. Its columns have fixed widths, because the header is printed before any row is known. */
export function streamPrinter(
  format: ReviewFormat,
  colour: boolean,
): { header: string; row: (rejection: Rejection) => string } {
  if (format === 'csv') return { header: csvHeader, row: csvRow };
  if (format === 'json' || format === 'yaml')
    return { header: '', row: ({ record }) => printItem(record, format) };
  const paint = painter(colour);
  const titles = columns[format].map(([title, , width]) => title.padEnd(width));
  const row = (rejection: Rejection): string => {
    const cells = columns[format].map(([, cell, width]) => {
      const text = printable(cell(rejection), cellMax).padEnd(width);
      return cell === outcomeOf ? paint(outcomeStyle(rejection), text) : text;
    });
    return `${cells.join('  ').trimEnd()}\n`;
  };
  return { header: `${paint('bold', titles.join('  ').trimEnd())}\n`, row };
}

export function outcomeStyle({ record }: Pick<Rejection, 'record'>): Style {
  return outcomeStyles[record.enforcement];
}

/** The same format as `describeLock`. */
export function lockCell({ lockKind, namespace, name }: Rejection['record']): string {
  return lockKey({ lockKind: lockKind.toLowerCase(), namespace, name });
}

/** Formats a range of durations, such as `1s..2s` or `>=1s`. */
export function bounds(min: number | null, max: number | null): string {
  if (min === null) return nothing;
  const [from, to] = [durationCell(min), durationCell(max)];
  if (max === null) return `>=${from}`;
  return from === to ? from : `${from}..${to}`;
}

const csvHeader =
  'firstSeen,lastSeen,count,enforcement,lockKind,namespace,name,lockUid,operation,transition,holder,' +
  'wouldBeHolder,requester,pod,podUid,rule,reason,alsoViolated,policy,detail,evidence,elapsedMinMs,' +
  'elapsedMaxMs,leaseDurationMs,remainingMinMs,remainingMaxMs,dryRun,instance,reviewUid\r\n';
const csvKeys = csvHeader.trimEnd().split(',');

function csvRow({ record }: Pick<Rejection, 'record'>): string {
  return `${csvKeys.map((key) => csvCell(record[key])).join(',')}\r\n`;
}

/**
 * Spreadsheets treat cells that start with certain characters as formulas, so these get an apostrophe. Only text is quoted.
 * SOURCE: https://owasp.org/www-community/attacks/CSV_Injection
 */
function csvCell(value: unknown): string {
  const text = Array.isArray(value) ? value.join(' ') : value;
  if (typeof text !== 'string') return text === null ? '' : JSON.stringify(text);
  const safe = /^[\s'"]*[=+\-@|%＝＋－＠]/.test(text) ? `'${text}` : text;
  return `"${safe.replaceAll('"', '""')}"`;
}
