/** The tables of a lock's timeline in HTML: its holders, its lost leaders and its rejections. */
import { formatRfc3339Seconds } from '../../../text/print/words.ts';
import { describeOutcome, describeWriter } from '../../../inspect/logs/rejections.ts';
import type { LockTimeline } from '../../../inspect/logs/timeline.ts';
import { backticksToHtmlCode, escapeHtml, holderNamerOf, nameToHtml } from './html-text.ts';
import { formatSpanTimes, spanLabelOf } from './layout.ts';

/** LIMIT: only the latest rows are shown, so that the page opens instantly. */
const rowsMax = 2_000;

export function renderHolderTable(timeline: LockTimeline): string {
  const nameOf = holderNamerOf(timeline.spans.map(({ holder }) => holder));
  const holders = table(timeline.spans, {
    From: (span) => unbroken(formatSpanTimes(span, timeline).from),
    To: (span) => unbroken(formatSpanTimes(span, timeline).to),
    For: (span) => unbroken(formatSpanTimes(span, timeline).length),
    Holder: (span) => nameToHtml(nameOf(spanLabelOf(span))),
    'Written by': (span) => nameToHtml(describeWriter(span)),
  });
  if (timeline.incidents.length === 0) return holders;
  const incidents = table(timeline.incidents, {
    Time: ({ time }) => unbroken(formatRfc3339Seconds(Date.parse(time))),
    Cause: ({ cause }) => unbroken(cause),
    Evidence: ({ evidence }) => backticksToHtmlCode(evidence.join(' ')),
    'What to do': ({ advice }) => backticksToHtmlCode(advice),
  });
  return `${holders}\n<h2>Lost leaders</h2>\n${incidents}`;
}

export function renderRejectionTable({ rejections }: LockTimeline): string {
  const nameOf = holderNamerOf(rejections.flatMap(({ record }) => [record.holder, record.wouldBeHolder]));
  return table(rejections, {
    Time: ({ atMs }) => unbroken(formatRfc3339Seconds(atMs)),
    Holder: ({ record }) => nameToHtml(nameOf(record.holder ?? '')),
    'Would-be holder': ({ record }) => nameToHtml(nameOf(record.wouldBeHolder ?? '')),
    Who: ({ record }) => nameToHtml(describeWriter(record)),
    Reason: ({ record }) => `${unbroken(record.reason)} ${unbroken(`(${record.rule})`)}`,
    Outcome: ({ record }) => `<span class="${record.enforcement}">${describeOutcome({ record })}</span>`,
    Count: ({ record }) => unbroken(String(record.count)),
    UID: ({ record }) => nameToHtml(record.reviewUid),
  });
}

/** Renders a table. Each cell carries its column's title, because a phone shows the cells of a row below each other. */
function table<Row>(rows: readonly Row[], columns: Record<string, (row: Row) => string>): string {
  const head = Object.keys(columns).map((title) => `<th>${title}</th>`);
  const body = rows.slice(-rowsMax).map((row) => {
    const cells = Object.entries(columns).map(
      ([title, htmlOf]) => `<td data-title="${title}"><div>${htmlOf(row)}</div></td>`,
    );
    return `<tr>${cells.join('')}</tr>`;
  });
  return `<table><thead><tr>${head.join('')}</tr></thead><tbody>\n${body.join('\n')}\n</tbody></table>`;
}

function unbroken(text: string): string {
  return `<span class="unbroken">${escapeHtml(text)}</span>`;
}
