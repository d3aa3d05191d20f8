/**
 * Renders the list of all locks in `lockwarden ui`.
 *
 * INVARIANT: every text goes through `escapeHtml`, because lock names and holder identities are untrusted.
 */
import type { TimePeriod } from '../../features/summary/coverage.ts';
import { protectionOrder, protectionStates } from '../../features/protection/protection.ts';
import { findingCodes, needsAttention } from '../../inspect/locks/finding-codes.ts';
import { shownFindingsOf } from '../../inspect/cluster/rows/lock-rows.ts';
import { countWithNoun, formatRfc3339Seconds } from '../../text/print/words.ts';
import { mergeRepeats, outcomeLabels } from '../../inspect/logs/rejections.ts';
import { renderTimelineLegend, renderTimelineStrip } from '../../commands/review/drawing/figure.ts';
import {
  escapeHtml,
  formatMoment,
  formatTimeOfDay,
  nameToHtml,
} from '../../commands/review/drawing/html-text.ts';
import { untilExpired } from './claim.ts';
import { renderEarlierLink, renderFrame, renderNotes } from './frame.ts';
import { holderLabel, protectionLabel, rowLabels, type ShownLock, type UiPageContent } from './live-locks.ts';
import { periodToDraw, selectableTimeWindows, timelineToDraw, timeWindowStartMs } from './period.ts';
import { parseQuery, pathOf, urlOf, type Query } from './query.ts';
import { searchLocks } from './search.ts';

/** LIMIT: this many locks fill a few screens. */
const pageLength = 50;

interface LabelledLock {
  readonly lock: ShownLock;
  readonly protection: string;
  /** A theft in the time window, and the problems that `lockwarden status` counts. The heading, the filter and the column all use these. */
  readonly problems: readonly string[];
  /** The outcomes of violations in the time window, and findings that need no attention. A rejection shows that the protection works. */
  readonly remarks: readonly string[];
  /** The time of the latest violation in the time window. */
  readonly violatedMs: number | null;
}

function labelled(lock: ShownLock, sinceMs: number): LabelledLock {
  const recent = mergeRepeats(lock.entries).filter(({ lastMs }) => lastMs >= sinceMs);
  const found = recent.map(({ record }) => outcomeLabels[record.enforcement]);
  const violatedMs = recent.length === 0 ? null : recent.reduce((ms, { lastMs }) => Math.max(ms, lastMs), 0);
  const violations = Object.values(outcomeLabels).filter((each) => found.includes(each));
  const codes = (lock.row === null ? [] : shownFindingsOf(lock.row)).map(({ code }) => code);
  const remarks = [...violations, ...codes.filter((code) => !needsAttention(code))];
  const stolen = lock.theft && lock.theft.atMs >= sinceMs ? ['stolen'] : [];
  const problems = [...stolen, ...codes.filter(needsAttention)];
  return { lock, protection: protectionLabel(lock), problems, remarks, violatedMs };
}

export function renderLockListPage(content: UiPageContent, params: URLSearchParams): string {
  const query = parseQuery(params);
  const sinceMs = timeWindowStartMs(query.window, content);
  const searched = searchLocks(content.locks, query).map((lock) => labelled(lock, sinceMs));
  const earlier = searched
    .flatMap(({ lock }) => mergeRepeats(lock.entries))
    .filter(({ lastMs }) => lastMs < sinceMs);
  const matching = searched
    .filter((found) => isListed(found, query))
    .sort(
      (a, b) =>
        b.problems.length - a.problems.length ||
        b.remarks.filter(needsAttention).length - a.remarks.filter(needsAttention).length ||
        weaknessOf(b) - weaknessOf(a),
    );
  const pages = Math.max(1, Math.ceil(matching.length / pageLength));
  const page = Math.min(query.page, pages);
  const shown = matching.slice((page - 1) * pageLength, page * pageLength);
  const period = periodToDraw(
    shown.map(({ lock }) => lock),
    query.window,
    content,
  );
  const title = countLocks(matching);
  const heading = `<h1>${title}${isAllWell(matching, content) ? ', no problems' : ''}</h1>`;
  const live = `${untilExpired(content, heading, `<h1>${title}</h1>`)}
${filterLinks(searched, query, content)}
${renderNotes(content, query)}
${renderEarlierLink(earlier.length, './', query)}
<div class="scale">${renderTimelineLegend(['held', 'free', 'unknown', 'Deny', 'Warn', 'Audit'])}${timeAxisLabels(period)}</div>
<div class="columns"><span>Lock</span><span>Holder</span><span>Protection</span><span>Problems</span><span>Notes</span><span>Timeline</span></div>
<ol class="locks">
${shown.map((each) => lockRow(each, period, content, query)).join('\n')}
</ol>
${matching.length === 0 ? '<p class="empty">No lock matches these filters.</p>' : ''}
${pager(matching.length, page, pages, query)}`;
  return renderFrame(content, { title, root: './', controls: filters(query), live, footer });
}

const protectionsBestFirst: readonly string[] = protectionOrder.map((state) => protectionStates[state][0]);

/** Ranks a lock higher the less it is protected. One that no setting concerns, such as an excluded lock, ranks as protected. */
function weaknessOf({ protection }: LabelledLock): number {
  return Math.max(0, protectionsBestFirst.indexOf(protection));
}

const footer =
  '<footer><kbd>/</kbd> search <kbd>j</kbd> <kbd>k</kbd> next and previous <kbd>Enter</kbd> open <kbd>Esc</kbd> back</footer>';

function countLocks(listed: readonly LabelledLock[]): string {
  if (listed.length === 0) return 'No locks';
  const absent = listed.filter(({ protection }) => protection === rowLabels.absent).length;
  const locks = `${countWithNoun(listed.length, 'lock')}${absent === 0 ? '' : `, ${absent} ${rowLabels.absent}`}`;
  const troubled = listed.filter((each) => each.problems.length > 0).length;
  return troubled > 0 ? `${locks}, ${troubled} with a problem` : locks;
}

/**
 * Whether everything could be read, the banner reports full protection, no lock has a problem, and no violation has passed. Files cannot show
 * that, because they lack the thefts since they were saved.
 */
function isAllWell(
  listed: readonly LabelledLock[],
  { protection, isOutdated, caveats, logSource }: UiPageContent,
): boolean {
  const { verdict, lockedOut, notice } = protection;
  const isProtected = verdict.answer === 'yes' && lockedOut.length === 0 && notice == null;
  const isKnown = listed.length > 0 && isOutdated !== true && caveats.length === 0 && logSource !== 'files';
  const hasViolationPassed = listed.some(
    ({ remarks }) => remarks.includes(outcomeLabels.Warn) || remarks.includes(outcomeLabels.Audit),
  );
  return (
    isProtected && isKnown && !hasViolationPassed && listed.every(({ problems }) => problems.length === 0)
  );
}

/** Labels both ends of the timelines. The start has its date if that is another day. */
function timeAxisLabels({ fromMs, toMs }: TimePeriod): string {
  const dayOf = (ms: number): string => formatRfc3339Seconds(ms).slice(0, 10);
  const day = dayOf(fromMs) === dayOf(toMs) ? '' : `${dayOf(fromMs)} `;
  return `<p><span>${day}${formatTimeOfDay(fromMs)}</span><span>${formatTimeOfDay(toMs)}</span></p>`;
}

/** The labels of the locks that are listed only if they have a finding or a rejection, or the user asks for them. */
const hiddenLabels = [rowLabels.excluded, rowLabels.absent];

function isListed(found: LabelledLock, { problem, lock, holder }: Query): boolean {
  const label = found.protection;
  const chips = [...found.problems, ...found.remarks];
  const isSearching = lock !== '' || holder !== '';
  if (problem === '') return isSearching || chips.length > 0 || !hiddenLabels.includes(label);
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

/** Renders a link for each problem and each kind of protection that some lock has. Those for protection are claims, so they expire. */
function filterLinks(found: readonly LabelledLock[], query: Query, content: UiPageContent): string {
  const linksTo = (filters: readonly string[]): string =>
    filters.map((problem) => filterLink(problem, found, query)).join('');
  const problems = ['', 'any', 'stolen', ...Object.values(outcomeLabels), ...findingCodes, ...hiddenLabels];
  const present = new Set([
    ...protectionsBestFirst.toReversed(),
    ...found.map(({ protection }) => protection),
  ]);
  const protections = [...present.difference(new Set(problems))];
  const links = linksTo(problems) + untilExpired(content, linksTo(protections), '');
  return `<nav class="problems" aria-label="Filters">${links}</nav>`;
}

function filterLink(problem: string, found: readonly LabelledLock[], query: Query): string {
  const name = problem === 'any' ? 'any problem' : problem || 'overview';
  const filter = { ...query, problem, page: 1 };
  const count = found.filter((each) => isListed(each, filter)).length;
  const current = problem === query.problem;
  if (count === 0 && !current && problem !== '') return '';
  const address = escapeHtml(urlOf('./', filter));
  return `<a class="${problem}" href="${address}"${current ? ' aria-current="true"' : ''}>${name} <b>${count}</b></a>`;
}

function lockRow(
  { lock, protection, problems, remarks, violatedMs }: LabelledLock,
  period: TimePeriod,
  content: UiPageContent,
  query: Query,
): string {
  const { lockKind, namespace, name, row } = lock;
  const chips = (labels: readonly string[]): string =>
    labels.map((each) => `<i class="${each}">${each}</i>`).join(' ');
  const latest = violatedMs === null ? '' : `<small>last violation ${formatMoment(violatedMs)}</small>`;
  return `<li><a href="${escapeHtml(urlOf(`.${pathOf(lock)}`, query))}">
<span class="name"><b>${escapeHtml(name)}</b><small>${escapeHtml(lockKind.toLowerCase())} in ${escapeHtml(namespace)}</small></span>
<span class="holder" title="${escapeHtml(row?.holder ?? '')}">${leaderOf(lock)}</span>
<span class="protection">${untilExpired(content, protection, 'not known')}</span>
<span class="chips">${chips(problems)}</span>
<span class="chips remarks">${chips(remarks)}</span>
<span class="history">${renderTimelineStrip(timelineToDraw(lock, period, content))}${latest}</span></a></li>`;
}

function leaderOf({ row, isUnread }: ShownLock): string {
  if (isUnread === true) return '<span class="none">not known</span>';
  const nobody = '<span class="none">nobody</span>';
  if (row?.holder == null) return nobody;
  const holder = nameToHtml(holderLabel(row));
  return row.lease === 'expired' ? `${nobody} <small>last ${holder}</small>` : holder;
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
