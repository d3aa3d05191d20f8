/**
 * Draws a lock's timeline in HTML and SVG. Positions are percentages and names are HTML, so that text keeps its size and wraps at any width.
 */
import type { TimePeriod } from '../../../features/summary/coverage.ts';
import { lockDisplayName, type LoggedViolation } from '../../../inspect/logs/entry.ts';
import { describeOutcome, describeWriter, outcomeLabels } from '../../../inspect/logs/rejections.ts';
import type { LockTimeline, TimelineSpan } from '../../../inspect/logs/timeline.ts';
import { escapeHtml, formatMoment, holderNamerOf, nameToHtml } from './html-text.ts';
import {
  drawnRejections,
  formatSpanTimes,
  lanesOf,
  positionOnTimeAxis,
  spanLabelOf,
  timeAxisTicks,
  timelineSummaryOf,
} from './layout.ts';

/** LIMIT: a bar is at least this many percent wide, so that it stays visible. */
const barMin = 0.4;
/** LIMIT: only the latest markers are drawn, so that the page opens instantly. */
const marksMax = 2_000;
/** LIMIT: the labels of this many ticks fit a desktop, and every second one a phone. */
const ticksMax = 7;
/** LIMIT: the label of a tick within this many percent of an edge would stick out of a phone's screen if it were centred. */
const edge = 2;

const legend = {
  held: 'held',
  'held open': 'held, begin or end not known',
  free: 'nobody',
  unknown: 'not known',
  ...outcomeLabels,
};

const hatching =
  '<svg class="patterns" aria-hidden="true"><pattern id="hatch" width="7" height="7" patternUnits="userSpaceOnUse" patternTransform="rotate(45)"><line class="hatch" x1="0" y1="0" x2="0" y2="7"/></pattern></svg>';

export function renderTimelineLegend(kinds = Object.keys(legend) as (keyof typeof legend)[]): string {
  const items = kinds.map((kind) => `<span><i class="${kind}"></i>${legend[kind]}</span>`);
  return `<p class="key">${items.join(' ')}</p>`;
}

/** Draws a lane for each holder, one for the rejections, a time axis and a legend. With `linkTo`, each rejection is a link. */
export function renderTimelineFigure(timeline: LockTimeline, linkTo?: (reviewUid: string) => string): string {
  const nameOf = holderNamerOf(timeline.spans.map(({ holder }) => holder));
  const ticks = [...timeAxisTicks(timeline, ticksMax)];
  const grid = ticks.map(([atMs]) => verticalLine('grid', percentAt(timeline, atMs))).join('');
  const lanes = lanesOf(timeline).map(({ label, spans }) => {
    const bars = spans.map((span) => bar(span, timeline));
    return lane(nameOf(label), grid + bars.join(''));
  });
  const marks = drawnRejections(timeline)
    .slice(-marksMax)
    .map((rejection) => {
      const shape = mark(rejection, timeline);
      return linkTo ? `<a href="${escapeHtml(linkTo(rejection.record.reviewUid))}">${shape}</a>` : shape;
    });
  if (marks.length > 0) lanes.push(lane('rejections', grid + marks.join('')));
  const labels = ticks.map(([atMs, label]) => tickLabel(label, percentAt(timeline, atMs)));
  return `<figure aria-label="Timeline of ${escapeHtml(lockDisplayName(timeline.lock))}">${hatching}
${lanes.join('\n')}
<div class="lane axis"><span>UTC</span><svg>${labels.join('')}</svg></div>
</figure>
${renderTimelineLegend()}`;
}

/** Draws the timeline as a single bar without labels, for a row of a list. */
export function renderTimelineStrip(timeline: LockTimeline): string {
  const bars = timeline.spans.map((span) => bar(span, timeline));
  const lines = drawnRejections(timeline)
    .slice(-marksMax)
    .map((each) => verticalLine(each.record.enforcement, percentAt(timeline, each.atMs), tooltip(each)));
  const label = escapeHtml(timelineSummaryOf(timeline));
  return `<svg class="strip" role="img" aria-label="${label}">${bars.join('')}${lines.join('')}</svg>`;
}

function lane(label: string, shapes: string): string {
  return `<div class="lane"><span>${nameToHtml(label)}</span><svg>${shapes}</svg></div>`;
}

function verticalLine(className: string, x: number, content = ''): string {
  return `<line class="${className}" x1="${x}%" x2="${x}%" y2="100%">${content}</line>`;
}

function tickLabel(label: string, x: number): string {
  let anchor = 'middle';
  if (x < edge) anchor = 'start';
  else if (x > 100 - edge) anchor = 'end';
  return `<text x="${x}%" y="21" text-anchor="${anchor}">${label}</text>`;
}

function bar(span: TimelineSpan, timeline: LockTimeline): string {
  const { from, to, length } = formatSpanTimes(span, timeline);
  const title = `${spanLabelOf(span)}\n${from} to ${to} (${length})`;
  const open = span.isFromKnown && span.isToKnown ? '' : ' open';
  const x = Math.min(percentAt(timeline, span.fromMs), 100 - barMin);
  const width = Math.max(barMin, round(percentAt(timeline, span.toMs) - x));
  return `<rect class="${span.kind}${open}" x="${x}%" y="20%" width="${width}%" height="60%" rx="2"><title>${escapeHtml(title)}</title></rect>`;
}

/** Draws the marker of a violation: a diamond, with a tail up to the last repetition. */
function mark(rejection: LoggedViolation, period: TimePeriod): string {
  const { enforcement } = rejection.record;
  const x = percentAt(period, rejection.atMs);
  const width = round(percentAt(period, rejection.lastMs) - x);
  const tail =
    width > 0 ? `<rect class="${enforcement}" x="${x}%" y="45%" width="${width}%" height="10%"/>` : '';
  const diamond = `<svg x="${x}%" y="50%"><polygon class="${enforcement}" points="0,-8 7,0 0,8 -7,0"/></svg>`;
  return `<g>${tail}${diamond}${tooltip(rejection)}</g>`;
}

function tooltip({ record, atMs }: LoggedViolation): string {
  const what = `${formatMoment(atMs)} ${record.reason} (${describeOutcome({ record })}, ${record.count}x)`;
  const who = `by ${describeWriter(record)}, for ${record.wouldBeHolder ?? 'nobody'}`;
  return `<title>${escapeHtml(`${what}\n${who}\n${record.reviewUid}`)}</title>`;
}

function percentAt(period: TimePeriod, atMs: number): number {
  return round(100 * positionOnTimeAxis(period, atMs));
}

function round(percent: number): number {
  return Math.round(percent * 100) / 100;
}
