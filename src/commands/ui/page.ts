/**
 * Renders the pages of `lockwarden ui`: the list of all locks, and the page of one.
 *
 * INVARIANT: every text goes through `escapeHtml`, because lock names and holder identities are untrusted.
 */
import { formatTimeSpan } from '../../core/time/span.ts';
import { findingCodes, needsAttention } from '../../inspect/locks/finding-codes.ts';
import { shownFindingsOf } from '../../inspect/cluster/rows/lock-rows.ts';
import { countWithNoun, formatRfc3339Seconds } from '../../text/print/words.ts';
import {
  renderTimelineFigure,
  renderTimelineLegend,
  renderTimelineStrip,
  escapeHtml,
  renderHolderTable,
} from '../review/drawing/html.ts';
import { lanesOf, drawnRejections } from '../review/drawing/layout.ts';
import type { LoggedLockName, LoggedViolation } from '../../inspect/logs/entry.ts';
import { describeOutcome, outcomeLabels, describeWriter } from '../../inspect/logs/rejections.ts';
import { explainRejection } from '../review/story.ts';
import type { LockTimeline } from '../../inspect/logs/timeline.ts';
import { renderProtectionBanner, backticksToHtmlCode, sentenceToHtml } from './banner.ts';
import { protectionLabel, type ShownLock, type UiPageContent } from './live-locks.ts';
import {
  periodToDraw,
  describeWatch,
  timelineToDraw,
  defaultTimeWindow,
  timeWindowLengthMs,
  selectableTimeWindows,
} from './period.ts';

/** LIMIT: this many locks fill a few screens. */
const pageLength = 50;
/** LIMIT: a lock's page lists only its newest rejections. `lockwarden review` shows the older ones. */
const rejectionsMax = 100;

/** LIMIT: a shortened holder name keeps this many final characters, because the pods of one application differ only in the last 5. */
const tailLength = 8;

/** The filters, time window and page number in the page's URL. An invalid window or page number is ignored. */
interface Query {
  readonly lock: string;
  readonly holder: string;
  readonly problem: string;
  readonly window: string;
  readonly page: number;
}

function parseQuery(params: URLSearchParams): Query {
  const text = (key: string): string => (params.get(key) ?? '').trim();
  return {
    lock: text('lock').toLowerCase(),
    holder: text('holder').toLowerCase(),
    problem: text('problem'),
    window: Object.hasOwn(selectableTimeWindows, text('for')) ? text('for') : defaultTimeWindow,
    page: Math.max(1, Math.floor(Number(text('page'))) || 1),
  };
}

function urlOf(path: string, query: Query, more: Readonly<Record<string, string>> = {}): string {
  const { window, page, ...filters } = query;
  const when = window === defaultTimeWindow ? '' : window;
  const all = { ...filters, for: when, page: page === 1 ? '' : String(page), ...more };
  const params = new URLSearchParams(Object.entries(all).filter(([, value]) => value !== '')).toString();
  return params === '' ? path : `${path}?${params}`;
}

/**
 * The relative link from the page at `path` to the list of locks. All links are relative, because every address begins with the page's key.
 */
function rootFrom(path: string): string {
  const depth = path.split('/').length - 2;
  return depth > 0 ? '../'.repeat(depth) : './';
}

function pathOf({ lockKind, namespace, name }: LoggedLockName): string {
  return `/${[lockKind.toLowerCase(), namespace, name].map(encodeURIComponent).join('/')}`;
}

interface LabelledLock {
  readonly lock: ShownLock;
  /** A theft in the time window, and the problems that `lockwarden status` counts. The heading, the filter and the column all use these. */
  readonly problems: readonly string[];
  /** The outcomes of violations in the time window, and findings that need no attention. A rejection shows that the protection works. */
  readonly remarks: readonly string[];
}

function labelled(lock: ShownLock, { nowMs }: UiPageContent, query: Query): LabelledLock {
  const sinceMs = nowMs - timeWindowLengthMs(query.window);
  const found = lock.entries.map(
    (each) => each.kind === 'rejection' && each.lastMs >= sinceMs && outcomeLabels[each.record.enforcement],
  );
  const violations = Object.values(outcomeLabels).filter((each) => found.includes(each));
  const codes = (lock.row === null ? [] : shownFindingsOf(lock.row)).map(({ code }) => code);
  const remarks = [...violations, ...codes.filter((code) => !needsAttention(code))];
  const stolen = lock.theft && lock.theft.atMs >= sinceMs ? ['stolen'] : [];
  return { lock, problems: [...stolen, ...codes.filter(needsAttention)], remarks };
}

export function renderLockListPage(content: UiPageContent, params: URLSearchParams): string {
  const query = parseQuery(params);
  const searched = content.locks
    .filter((lock) => matchesSearch(lock, query))
    .map((lock) => labelled(lock, content, query));
  const matching = searched
    .filter((found) => isListed(found, query))
    .sort(
      (a, b) =>
        b.problems.length - a.problems.length ||
        b.remarks.filter(needsAttention).length - a.remarks.filter(needsAttention).length,
    );
  const pages = Math.max(1, Math.ceil(matching.length / pageLength));
  const page = Math.min(query.page, pages);
  const shown = matching.slice((page - 1) * pageLength, page * pageLength);
  const period = periodToDraw(
    shown.map(({ lock }) => lock),
    query.window,
    content,
  );
  const rows = shown
    .map((each) => lockRow(each, timelineToDraw(each.lock, period, content), query))
    .join('\n');
  const title = titleOf(matching, content);
  return document(
    title,
    content,
    './',
    `${filters(query)}
<div id="live">
<h1>${title}</h1>
${problemLinks(searched, query)}
${notes(content)}
<div class="scale">${renderTimelineLegend(['held', 'free', 'unknown', 'Deny', 'Warn', 'Audit'])}<p><span>${formatTimeSpan(period.toMs - period.fromMs)} ago</span><span>now</span></p></div>
<div class="columns"><span>Lock</span><span>Holder</span><span>Protection</span><span>Problems</span><span>Notes</span><span>Timeline</span></div>
<ol class="locks">
${rows}
</ol>
${matching.length === 0 ? '<p class="empty">No lock matches these filters.</p>' : ''}
${pager(matching.length, page, pages, query)}
</div>
<footer><kbd>/</kbd> search <kbd>j</kbd> <kbd>k</kbd> next and previous <kbd>Enter</kbd> open <kbd>Esc</kbd> back</footer>`,
  );
}

/**
 * Builds the heading, which counts the locks and those with a problem. Says "no problems" only if everything could be read, the banner
 * reports full protection, and no violation has passed.
 */
function titleOf(
  listed: readonly LabelledLock[],
  { protection, isOutdated, caveats }: UiPageContent,
): string {
  if (listed.length === 0) return 'No locks';
  const deleted = listed.filter(({ lock }) => lock.row === null).length;
  const locks = `${countWithNoun(listed.length, 'lock')}${deleted === 0 ? '' : `, ${deleted} deleted`}`;
  const troubled = listed.filter((each) => each.problems.length > 0).length;
  if (troubled > 0) return `${locks}, ${troubled} with a problem`;
  const { verdict, lockedOut, notice } = protection;
  const isWell = verdict.answer === 'yes' && lockedOut.length === 0 && notice == null && isOutdated !== true;
  const hasPassed = listed.some(
    ({ remarks }) => remarks.includes(outcomeLabels.Warn) || remarks.includes(outcomeLabels.Audit),
  );
  return `${locks}${isWell && !hasPassed && caveats.length === 0 ? ', no problems' : ''}`;
}

function matchesSearch({ namespace, name, now, entries }: ShownLock, query: Query): boolean {
  if (!`${namespace}/${name}`.toLowerCase().includes(query.lock)) return false;
  if (query.holder === '') return true;
  const holders = entries.flatMap(({ kind, record }) => [
    record.holder,
    kind === 'rejection' ? record.wouldBeHolder : null,
  ]);
  return [now.holder, ...holders].some((each) => each?.toLowerCase().includes(query.holder));
}

/** The labels of the locks that are listed only if they have a finding or a rejection, or the user asks for them. */
const hiddenLabels = ['excluded', 'deleted'];

function isListed(found: LabelledLock, { problem, lock, holder }: Query): boolean {
  const label = protectionLabel(found.lock.row);
  const chips = [...found.problems, ...found.remarks];
  if (problem === '') return lock + holder !== '' || chips.length > 0 || !hiddenLabels.includes(label);
  return problem === 'any' ? found.problems.length > 0 : [label, ...chips].includes(problem);
}

function filters({ lock, holder, problem, window }: Query): string {
  const input = (label: string, name: string, value: string, example: string): string =>
    `<label>${label} <input name="${name}" type="search" value="${escapeHtml(value)}" placeholder="${example}" autocomplete="off" spellcheck="false"></label>`;
  const times = Object.entries(selectableTimeWindows).map(
    ([key, [, name]]) => `<option value="${key}"${key === window ? ' selected' : ''}>${name}</option>`,
  );
  return `<form role="search">
${input('Namespace or lock', 'lock', lock, 'team/orders')}
${input('Holder', 'holder', holder, 'orders-0')}
<label>Time <select name="for">${times.join('')}</select></label>
<input name="problem" type="hidden" value="${escapeHtml(problem)}">
<button>Show</button>
</form>`;
}

function problemLinks(found: readonly LabelledLock[], query: Query): string {
  const links = ['', 'any', 'stolen', ...Object.values(outcomeLabels), ...findingCodes, ...hiddenLabels].map(
    (problem) => {
      const name = problem === 'any' ? 'any problem' : problem || 'overview';
      const count = found.filter((each) => isListed(each, { ...query, problem })).length;
      const current = problem === query.problem;
      if (count === 0 && !current && problem !== '') return '';
      const address = urlOf('./', { ...query, problem, page: 1 });
      return `<a class="${problem}" href="${escapeHtml(address)}"${current ? ' aria-current="true"' : ''}>${name} <b>${count}</b></a>`;
    },
  );
  return `<nav class="problems" aria-label="Filters">${links.join('')}</nav>`;
}

function notes(content: UiPageContent): string {
  const watch = `<p class="seen">${describeWatch(content)}</p>`;
  if (content.caveats.length === 0) return watch;
  const items = content.caveats.map((caveat) => `<li>${sentenceToHtml(caveat)}</li>`).join('');
  return `${watch}<details class="notes"><summary>Not everything is known</summary><ul>${items}</ul></details>`;
}

function lockRow({ lock, problems, remarks }: LabelledLock, timeline: LockTimeline, query: Query): string {
  const { lockKind, namespace, name, now } = lock;
  const holder = now.holder ?? 'nobody';
  const chips = (labels: readonly string[]): string =>
    labels.map((each) => `<i class="${each}">${each}</i>`).join(' ');
  return `<li><a href="${escapeHtml(urlOf(`.${pathOf(lock)}`, query))}">
<span class="name"><b>${escapeHtml(name)}</b><small>${escapeHtml(lockKind.toLowerCase())} in ${escapeHtml(namespace)}</small></span>
<span class="holder${now.holder === null ? ' none' : ''}" title="${escapeHtml(holder)}"><span>${escapeHtml(holder.slice(0, -tailLength))}</span><span>${escapeHtml(holder.slice(-tailLength))}</span></span>
<span class="protection">${protectionLabel(lock.row)}</span>
<span class="chips">${chips(problems)}</span>
<span class="chips remarks">${chips(remarks)}</span>
${renderTimelineStrip(timeline)}</a></li>`;
}

function pager(count: number, page: number, pages: number, query: Query): string {
  if (pages === 1) return '';
  const link = (to: number, text: string, rel: string): string =>
    to < 1 || to > pages
      ? ''
      : `<a rel="${rel}" href="${escapeHtml(urlOf('./', { ...query, page: to }))}">${text}</a>`;
  const first = (page - 1) * pageLength + 1;
  const last = Math.min(count, page * pageLength);
  return `<nav class="pages" aria-label="Pages">${link(page - 1, 'Previous', 'prev')}<span>${first} to ${last} of ${count}</span>${link(page + 1, 'Next', 'next')}</nav>`;
}

/** Renders the page of the lock at `path`, which explains the selected rejection, by default the newest. Null if there is no such lock. */
export function renderLockDetailPage(
  content: UiPageContent,
  path: string,
  params: URLSearchParams,
): string | null {
  const lock = content.locks.find((each) => pathOf(each) === path);
  if (lock === undefined) return null;
  const query = parseQuery(params);
  const history = timelineToDraw(lock, periodToDraw([lock], query.window, content), content);
  const root = rootFrom(path);
  const linkTo = (refusal: string): string => `${urlOf(root + path.slice(1), query, { refusal })}#story`;
  const newestFirst = history.rejections.toReversed();
  const selected =
    newestFirst.find(({ record }) => record.reviewUid === params.get('refusal')) ?? newestFirst[0];
  return document(
    `${lock.name} in ${lock.namespace}`,
    content,
    root,
    `<p class="back"><a rel="up" href="${escapeHtml(urlOf(root, query))}">All locks</a></p>
<div id="live">
<h1>${escapeHtml(lock.name)} <small>${escapeHtml(lock.lockKind.toLowerCase())} in ${escapeHtml(lock.namespace)}</small> <small>· ${protectionLabel(lock.row)}</small></h1>
<p class="state">${stateOf(lock, content)}</p>
${findings(lock)}
${notes(content)}
<div class="wide">${renderTimelineFigure(history, linkTo)}</div>
${narrowFigure(history)}
${selected === undefined ? '' : rejectionSection(newestFirst, selected, lock, linkTo)}
<h2>Holders</h2>
${renderHolderTable(history)}
</div>`,
  );
}

/** Renders the timeline for a phone: each holder's name stands above its row, so that nothing scrolls out of view. */
function narrowFigure(history: LockTimeline): string {
  const lanes = lanesOf(history).map(
    ({ label, spans }) => [label, { ...history, spans, rejections: [] }] as const,
  );
  const rejectionLanes =
    drawnRejections(history).length === 0 ? [] : [['rejections', { ...history, spans: [] }] as const];
  const items = [...lanes, ...rejectionLanes].map(
    ([label, lane]) => `<li><small>${escapeHtml(label)}</small>${renderTimelineStrip(lane)}</li>`,
  );
  const scale = `<p><span>${formatTimeSpan(history.toMs - history.fromMs)} ago</span><span>now</span></p>`;
  return `<div class="narrow"><ol>${items.join('')}</ol>${scale}</div>`;
}

function stateOf({ now: { holder, sinceMs }, row }: ShownLock, { nowMs }: UiPageContent): string {
  if (row === null) return 'This lock does not exist any more.';
  if (holder === null) return 'Nobody holds this lock.';
  if (row.findings.some(({ code }) => code === 'expired'))
    return `Nobody leads. The last holder was <b>${escapeHtml(holder)}</b>.`;
  const since =
    sinceMs === null
      ? ''
      : ` since ${formatRfc3339Seconds(sinceMs)}, for ${formatTimeSpan(Math.max(0, nowMs - sinceMs))}`;
  const lease =
    row.leaseDurationMs === null ? '' : ` Its lease lasts ${formatTimeSpan(row.leaseDurationMs)}.`;
  return `Held by <b>${escapeHtml(holder)}</b>${since}.${lease}`;
}

function findings({ row, theft }: ShownLock): string {
  const items = (row?.findings ?? []).map(({ code, message, remedy, policy }) => {
    const advice = remedy === undefined ? '' : `<p>${backticksToHtmlCode(remedy)}</p>`;
    const yaml = policy === undefined ? '' : `<pre tabindex="0">${escapeHtml(policy)}</pre>`;
    return `<li><i class="${code}">${code}</i> ${sentenceToHtml(message)}${advice}${yaml}</li>`;
  });
  if (theft) {
    const text = `by ${describeWriter(theft.record)} at ${formatRfc3339Seconds(theft.atMs)}. Check that the program has only one leader.`;
    items.unshift(`<li><i class="stolen">stolen</i> ${escapeHtml(text)}</li>`);
  }
  return items.length === 0 ? '' : `<ul class="findings">${items.join('')}</ul>`;
}

function rejectionSection(
  newestFirst: readonly LoggedViolation[],
  selected: LoggedViolation,
  { entries, observed = [] }: ShownLock,
  linkTo: (reviewUid: string) => string,
): string {
  const items = newestFirst.slice(0, rejectionsMax).map((each) => {
    const { record, atMs } = each;
    const current = each === selected ? ' aria-current="true"' : '';
    const times = record.count === 1 ? '' : `, ${record.count} times`;
    return `<li><a href="${escapeHtml(linkTo(record.reviewUid))}"${current}><b class="${record.enforcement}">${escapeHtml(record.reason)}</b><small>${formatRfc3339Seconds(atMs)}<br>${escapeHtml(`${describeOutcome(each)}${times}, by ${describeWriter(record)}`)}</small></a></li>`;
  });
  const { chapters } = explainRejection(
    selected,
    entries,
    observed.map(({ loss }) => loss),
  );
  const definitions = chapters.map(({ title, sentences, lines = [] }) => {
    // Only the first sentence about the rule is shown. The rest quotes docs/semantics.md and repeats earlier sections.
    const text =
      title === 'Rule'
        ? `${backticksToHtmlCode(sentences[0] ?? '')} (${escapeHtml(selected.record.rule)})`
        : sentences.map(backticksToHtmlCode).join(' ');
    return `<dt>${title}</dt><dd>${text}${lines.map((line) => `<pre tabindex="0">${sentenceToHtml(line)}</pre>`).join('')}</dd>`;
  });
  return `<section class="rejections"><ol>${items.join('')}</ol>
<article id="story"><h2>${escapeHtml(selected.record.reason)} <small>${describeOutcome(selected)}, ${formatRfc3339Seconds(selected.atMs)}</small></h2><dl>${definitions.join('')}</dl></article></section>`;
}

const logo =
  '<svg xmlns="http://www.w3.org/2000/svg" class="logo" viewBox="0 0 24 24" aria-hidden="true"><path d="M7 11V8a5 5 0 0 1 10 0v3" fill="none" stroke="#2f7d5b" stroke-width="2.6"/><rect x="4" y="10.5" width="16" height="11" rx="2.5" fill="#2f7d5b"/></svg>';

function document(
  title: string,
  { context, protection, isOutdated }: UiPageContent,
  root: string,
  body: string,
): string {
  const status = isOutdated === true ? ' class="lost">no connection to the cluster' : '>';
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${escapeHtml(title)} - lockwarden</title>
<link rel="icon" href="data:image/svg+xml,${encodeURIComponent(logo)}">
<link rel="stylesheet" href="${root}style.css">
<script src="${root}live.js" defer></script>
</head>
<body>
<header><a href="${root}">${logo}lockwarden</a><span class="context">${escapeHtml(context)}</span><span id="status" role="status"${status}</span></header>
<main>
${renderProtectionBanner(protection)}
${body}
</main>
</body>
</html>
`;
}

export function notFoundPage(content: UiPageContent, path: string): string {
  const root = rootFrom(path);
  const body = `<h1>There is no such lock, or not any more</h1><p><a href="${root}">All locks</a></p>`;
  return document('Not found', content, root, body);
}
