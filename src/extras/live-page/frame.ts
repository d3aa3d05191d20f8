/** What all pages of `lockwarden ui` share: the head, the state of the connection, the banner, and the notes on what is not known. */
import { countWithNoun } from '../../text/print/words.ts';
import {
  backticksToHtmlCode,
  escapeHtml,
  formatMoment,
  formatTimeOfDay,
} from '../../commands/review/drawing/html-text.ts';
import { renderProtectionBanner } from './banner.ts';
import { hasExpired, untilExpired } from './claim.ts';
import type { UiPageContent } from './live-locks.ts';
import { describeCoverage, widestTimeWindow } from './period.ts';
import { urlOf, type Query } from './query.ts';

interface PageParts {
  /** The tab's title. It must claim no protection, because a browser may freeze a background tab, and still show its title. */
  readonly title: string;
  /** The relative link to the list of locks. */
  readonly root: string;
  /** What the user works with, and no update replaces. */
  readonly controls: string;
  readonly live: string;
  readonly footer?: string;
}

const logo =
  '<svg xmlns="http://www.w3.org/2000/svg" class="logo" viewBox="0 0 24 24" aria-hidden="true"><path d="M7 11V8a5 5 0 0 1 10 0v3" fill="none" stroke="#2f7d5b" stroke-width="2.6"/><rect x="4" y="10.5" width="16" height="11" rx="2.5" fill="#2f7d5b"/></svg>';

export function renderFrame(content: UiPageContent, parts: PageParts): string {
  const { root, controls, live, footer = '' } = parts;
  const title = escapeHtml(`${parts.title} - lockwarden`);
  const expiredTitle = `Out of date: ${title}`;
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title data-expired="${escapeHtml(expiredTitle)}">${hasExpired(content) ? expiredTitle : title}</title>
<link rel="icon" href="data:image/svg+xml,${encodeURIComponent(logo)}">
<link rel="stylesheet" href="${root}style.css">
<script src="${root}live.js" defer></script>
</head>
<body data-current-ms="${Math.floor(content.currentForMs)}">
<header><a href="${root}">${logo}lockwarden</a><span class="context">${escapeHtml(content.context)}</span><span id="status" role="status">${status(content)}</span></header>
<main>
<noscript><p>Without JavaScript, this page does not update. It is from ${formatMoment(content.answeredMs ?? content.nowMs)}.</p></noscript>
<section id="protection" role="status">${banner(content)}</section>
${controls}
<div id="live">
${live}
</div>
${footer}
</main>
</body>
</html>
`;
}

function status(content: UiPageContent): string {
  const { answeredMs, isOutdated } = content;
  if (answeredMs === null || isOutdated === true)
    return '<span class="lost">no connection to the cluster</span>';
  const lost = `<span class="lost">out of date, from ${formatTimeOfDay(answeredMs)}</span>`;
  return untilExpired(content, '<span class="current">live</span>', lost);
}

function banner(content: UiPageContent): string {
  const { protection, answeredMs } = content;
  if (answeredMs === null) return renderProtectionBanner(protection);
  const { verdict } = protection;
  const asOf = `This page is out of date, and shows the locks as they were at ${formatTimeOfDay(answeredMs)}.`;
  const why = verdict.answer === 'not known' && hasExpired(content) ? verdict.sentence : noAnswer;
  const unknown = { verdict: { answer: 'not known', sentence: `${why}. ${asOf}` }, lockedOut: [] } as const;
  return untilExpired(content, renderProtectionBanner(protection), renderProtectionBanner(unknown));
}

const noAnswer = 'the cluster or the command behind this page does not answer in time';

/** Says which times the logs cover, and what could not be read. */
export function renderNotes(content: UiPageContent, { window }: Query): string {
  const watch = `<p class="seen">${describeCoverage(content, window)}</p>`;
  if (content.caveats.length === 0) return `<div>${watch}</div>`;
  const items = content.caveats.map((caveat) => `<li>${backticksToHtmlCode(caveat)}</li>`).join('');
  return `<div>${watch}<details class="notes"><summary>Not everything is known</summary><ul>${items}</ul></details></div>`;
}

/** Points to the violations before the chosen time, so that last night's are not missed. */
export function renderEarlierLink(count: number, path: string, query: Query): string {
  if (count === 0) return '<div></div>';
  const address = urlOf(path, { ...query, window: widestTimeWindow, page: 1 });
  const earlier = countWithNoun(count, 'violation is', 'violations are');
  return `<div><p class="earlier">${earlier} older than the chosen time. <a href="${escapeHtml(address)}">Show all records</a></p></div>`;
}
