/** Draws a lock's timeline as text for a terminal. */
import { accountOf } from '../../../core/holder/identity.ts';
import { enforcementActions } from '../../../core/reasons.ts';
import { shellStep } from '../../../text/print/advice.ts';
import { shortenHolder } from '../../../text/print/cells.ts';
import { Table } from '../../../text/print/table.ts';
import {
  createTextStyler,
  supportsColour,
  terminalWidthOrInfinity,
  type TextStyler,
} from '../../../text/print/terminal.ts';
import { printable } from '../../../text/print/text.ts';
import { padToWidth, textWidth, truncateMiddle } from '../../../text/print/width.ts';
import { formatRfc3339Seconds } from '../../../text/print/words.ts';
import { describeCoverage, type TimeCoverage } from '../../../features/summary/coverage.ts';
import { lockDisplayName } from '../../../inspect/logs/entry.ts';
import { outcomeLabels, outcomeColors } from '../../../inspect/logs/rejections.ts';
import type { TimelineSpan, LockTimeline } from '../../../inspect/logs/timeline.ts';
import { rejectionTable } from '../../output/rejection-table.ts';
import {
  spanLabelOf,
  lanesOf,
  positionOnTimeAxis,
  timelineSummaryOf,
  timeAxisTicks,
  formatSpanTimes,
  drawnRejections,
} from './layout.ts';
import type { CommandIo } from '../../cli/io.ts';
import { loggedLockName } from '../../../webhook/log/record.ts';
import type { LossExplainer } from '../../../inspect/logs/seams.ts';

const unicode = {
  held: '█',
  free: '─',
  unknown: '░',
  line: '─',
  tick: '┬',
  Deny: '✗',
  Warn: '!',
  Audit: '·',
};
const ascii = { held: '#', free: '-', unknown: '?', line: '-', tick: '+', Deny: 'x', Warn: '!', Audit: '.' };
const laneStyles = { held: 'green', free: 'gray', unknown: 'yellow' } as const;

/** LIMIT: a narrower timeline is unreadable. */
const widthMin = 50;
/** LIMIT: a wider timeline is no clearer. */
const widthMax = 200;
const labelMin = 10;
const labelMax = 28;
/** LIMIT: this many rows of a table fill a screen or two. `-o json` has all. */
const listMax = 40;

export function renderTimelineText(
  timeline: LockTimeline,
  coverage: TimeCoverage,
  { stdout, env }: CommandIo,
  explainer?: LossExplainer,
): string {
  const losses = explainer?.formatLosses(timeline.incidents, supportsColour(stdout, env)) ?? [];
  const width = Math.max(widthMin, Math.min(widthMax, stdout.columns ?? 100));
  const paint = createTextStyler(supportsColour(stdout, env));
  // SOURCE: POSIX says that the first of LC_ALL, LC_CTYPE and LANG that is set and not empty determines the character encoding.
  const isUtf8 = /utf-?8/i.test([env['LC_ALL'], env['LC_CTYPE'], env['LANG']].find(Boolean) ?? '');
  const text = [
    paint('bold', `${lockDisplayName(timeline.lock)}: ${timelineSummaryOf(timeline)}`),
    `\nDrawn: ${formatRfc3339Seconds(timeline.fromMs)} to ${formatRfc3339Seconds(timeline.toMs)} (UTC)`,
    ...chart(timeline, { width, isUtf8, isPiped: terminalWidthOrInfinity(stdout) === Infinity }, paint),
    `\n${[tables(timeline, terminalWidthOrInfinity(stdout)), ...losses].join('\n\n')}\n`,
    ...describeCoverage(coverage),
    `This is drawn from logs alone. For what the cluster has kept besides: ${shellStep`lockwarden diagnose ${loggedLockName(timeline.lock)}`}\n`,
  ].join('\n');
  return isUtf8 ? text : text.replaceAll('…', '...').replaceAll('’', "'");
}

interface Canvas {
  readonly width: number;
  readonly isUtf8: boolean;
  /** Whether the output goes to a pipe or a file. Long holder names are then not cut, even if they make the timeline wider. */
  readonly isPiped: boolean;
}

/** Yields the lines of the chart: one for each lane and for each outcome of violations, and two for the time axis. */
function* chart(
  timeline: LockTimeline,
  { width, isUtf8, isPiped }: Canvas,
  paint: TextStyler,
): Iterable<string> {
  const glyphs = isUtf8 ? unicode : ascii;
  const lanes = lanesOf(timeline).map((lane) => ({
    ...lane,
    label: truncateMiddle(printable(shortenHolder(lane.label)), isPiped ? Infinity : labelMax),
  }));
  const labelWidth = Math.max(labelMin, ...lanes.map(({ label }) => textWidth(label))) + 2;
  const cells = width - Math.min(labelWidth, labelMax + 2) - 1;
  const cellAt = (ms: number): number =>
    Math.min(cells - 1, Math.floor(positionOnTimeAxis(timeline, ms) * cells));
  const line = (label: string, content: string): string =>
    (padToWidth(label, labelWidth) + content).trimEnd();

  for (const { label, kind, spans } of lanes) {
    const row = Array<string>(cells).fill(' ');
    // Every span fills at least one character, so that even a very short term is visible.
    for (const { fromMs, toMs } of spans)
      row.fill(glyphs[kind], cellAt(fromMs), cellAt(Math.max(fromMs, toMs - 1)) + 1);
    yield line(isUtf8 ? label : label.replaceAll(/[^ -~]/g, '?'), paint(laneStyles[kind], row.join('')));
  }

  for (const enforcement of enforcementActions) {
    const row = Array<string>(cells).fill(' ');
    for (const { record, atMs, lastMs } of drawnRejections(timeline))
      if (record.enforcement === enforcement) row[cellAt(atMs)] = row[cellAt(lastMs)] = glyphs[enforcement];
    const marks = row.join('').trimEnd();
    if (marks !== '') yield line(outcomeLabels[enforcement], paint(outcomeColors[enforcement], marks));
  }

  const axis = Array<string>(cells).fill(glyphs.line);
  let labels = '';
  for (const [atMs, label] of timeAxisTicks(timeline, Math.max(2, Math.floor(cells / 12)))) {
    const cell = cellAt(atMs);
    axis[cell] = glyphs.tick;
    if (cell >= labels.length && cell + label.length <= cells) labels = `${labels.padEnd(cell)}${label} `;
  }
  yield line('', axis.join(''));
  yield line('', labels);
}

function tables(timeline: LockTimeline, width: number): string {
  const { spans, rejections } = timeline;
  const nameOf = (holder: string): string => (width === Infinity ? holder : shortenHolder(holder));
  const holders = new Table<TimelineSpan>(
    [
      ['FROM', (span) => formatSpanTimes(span, timeline).from],
      ['TO', (span) => formatSpanTimes(span, timeline).to],
      ['FOR', (span) => formatSpanTimes(span, timeline).length],
      ['HOLDER', (span) => (span.cause === undefined ? nameOf(spanLabelOf(span)) : `(lost: ${span.cause})`)],
      ['WRITTEN BY', (span) => accountOf(span.requester ?? '-')],
    ],
    { fit: { width, shorten: ['HOLDER', 'WRITTEN BY'] } },
  );
  const parts = [holders.print(spans.slice(-listMax)).trimEnd()];
  if (spans.length > listMax)
    parts.push(`${spans.length - listMax} earlier ones are left out: --since, -o json`);
  if (rejections.length > 0)
    parts.push('', rejectionTable(rejections.slice(-listMax), { colour: false, width }));
  return parts.join('\n');
}
