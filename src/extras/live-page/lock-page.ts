/**
 * Renders the page of one lock in `lockwarden ui`.
 *
 * INVARIANT: every text goes through `escapeHtml`, because lock names and holder identities are untrusted.
 */
import { formatTimeSpan } from '../../core/time/span.ts';
import type { LockRow } from '../../inspect/cluster/rows/lock-rows.ts';
import type { LoggedViolation } from '../../inspect/logs/entry.ts';
import { describeOutcome, describeWriter } from '../../inspect/logs/rejections.ts';
import { theftLines, withoutLeaseNote } from '../../commands/locks/locks-summary.ts';
import { renderTimelineFigure } from '../../commands/review/drawing/figure.ts';
import { renderHolderTable } from '../../commands/review/drawing/html-tables.ts';
import {
  backticksToHtmlCode,
  escapeHtml,
  formatMoment,
  nameToHtml,
} from '../../commands/review/drawing/html-text.ts';
import { explainRejection } from '../../commands/review/story.ts';
import { untilExpired } from './claim.ts';
import { renderEarlierLink, renderFrame, renderNotes } from './frame.ts';
import { holderLabel, protectionLabel, type ShownLock, type UiPageContent } from './live-locks.ts';
import { leadsSinceMs, periodToDraw, timelineToDraw, timeWindowStartMs } from './period.ts';
import { parseQuery, pathOf, rootFrom, urlOf, type Query } from './query.ts';
import { lossExplainer } from '../diagnosis/command/timeline-losses.ts';

/** LIMIT: a lock's page lists this many rejections at a time, so that its updates stay small. */
const pageLength = 100;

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
  const ownPath = root + path.slice(1);
  const linkTo = (refusal: string): string => `${urlOf(ownPath, query, { refusal })}#story`;
  const sinceMs = timeWindowStartMs(query.window, content);
  const listed = history.rejections.filter(({ lastMs }) => lastMs >= sinceMs).toReversed();
  const asked = params.get('refusal');
  const selected =
    asked === null ? listed[0] : history.rejections.findLast(({ record }) => record.reviewUid === asked);
  const story = selected === undefined ? goneNote : rejectionStory(selected, lock);
  const rejections = `<section class="rejections">${rejectionList(listed, selected, linkTo)}
<article id="story">${story}</article></section>`;
  const protection = untilExpired(content, protectionLabel(lock), 'protection not known');
  const live = `<h1>${escapeHtml(lock.name)} <small>${escapeHtml(lock.lockKind.toLowerCase())} in ${escapeHtml(lock.namespace)}</small> <small>· ${protection}</small></h1>
<p class="state">${untilExpired(content, '', lock.isUnread === true ? '' : 'When last seen: ')}<span>${stateOf(lock, content)}</span></p>
<div>${lock.row === null ? '' : whyNotProtected(lock.row)}</div>
<div>${findings(lock)}</div>
${renderNotes(content, query)}
${renderTimelineFigure(history, linkTo)}
${renderEarlierLink(history.rejections.length - listed.length, ownPath, query)}
<div>${asked === null && listed.length === 0 ? '' : rejections}</div>
<h2>Holders</h2>
${renderHolderTable(history)}`;
  const title = `${lock.name} in ${lock.namespace}`;
  return renderFrame(inNamespace(content, lock.namespace), {
    title,
    root,
    controls: backLink(root, query),
    live,
  });
}

/** Leaves out the suspensions of other namespaces. */
function inNamespace(content: UiPageContent, namespace: string): UiPageContent {
  const suspensions = (content.protection.suspensions ?? []).filter((each) => each.namespace === namespace);
  return { ...content, protection: { ...content.protection, suspensions } };
}

/** Renders the page of a lock that does not exist. It updates like any other, because the lock may be created. */
export function notFoundPage(content: UiPageContent, path: string, params: URLSearchParams): string {
  const root = rootFrom(path);
  const isOfFiles = content.answeredMs === null;
  const live = `<h1>${isOfFiles ? 'The files have no such lock' : 'There is no such lock, or not any more'}</h1>`;
  return renderFrame(content, {
    title: 'Not found',
    root,
    controls: backLink(root, parseQuery(params)),
    live,
  });
}

function backLink(root: string, query: Query): string {
  return `<p class="back"><a rel="up" href="${escapeHtml(urlOf(root, query))}">All locks</a></p>`;
}

function stateOf(lock: ShownLock, content: UiPageContent): string {
  const { row } = lock;
  if (lock.isUnread === true) return 'Who holds this lock now is not known.';
  if (row === null) return 'This lock does not exist. It was deleted, or never created.';
  if (row.holder === null) return 'Nobody holds this lock.';
  const label = holderLabel(row);
  const identity = label === row.holder ? '' : `<small>Identity: ${nameToHtml(row.holder)}</small>`;
  const holder = `<b>${nameToHtml(label)}</b>`;
  if (row.lease === 'expired') return `Nobody leads. The last holder was ${holder}.${identity}`;
  const sinceMs = leadsSinceMs(lock, content);
  const since =
    sinceMs === null
      ? ''
      : ` since <span>${formatMoment(sinceMs)}</span>, for ${formatTimeSpan(Math.max(0, content.nowMs - sinceMs))}`;
  const lease =
    row.leaseDurationMs === null ? '' : ` Its lease lasts ${formatTimeSpan(row.leaseDurationMs)}.`;
  return `Held by ${holder}${since}.${lease}${identity}`;
}

/** Says why a theft would pass, in the words of `lockwarden locks`. */
function whyNotProtected(row: LockRow): string {
  // `locks` leaves out the reason for an abandoned lock, to stay short. Without its findings, the lock counts as in use.
  const sentences = theftLines([{ ...row, findings: [] }], () => 'It').map((line) => `${line}.`);
  return [...sentences, withoutLeaseNote([row])]
    .filter((sentence) => sentence !== '')
    .map((sentence) => `<p class="why">${backticksToHtmlCode(sentence)}</p>`)
    .join('');
}

function findings({ row, theft }: ShownLock): string {
  const items = (row?.findings ?? []).map(({ code, message, remedy, policy }) => {
    const advice = remedy === undefined ? '' : `<p>${backticksToHtmlCode(remedy)}</p>`;
    const yaml = policy === undefined ? '' : `<pre tabindex="0">${escapeHtml(policy)}</pre>`;
    return `<li><i class="${code}">${code}</i> ${backticksToHtmlCode(message)}${advice}${yaml}</li>`;
  });
  if (theft) {
    const text = `by ${nameToHtml(describeWriter(theft.record))} at ${formatMoment(theft.atMs)}`;
    items.unshift(
      `<li><i class="stolen">stolen</i> ${text}. Check that the program has only one leader.</li>`,
    );
  }
  return items.length === 0 ? '' : `<ul class="findings">${items.join('')}</ul>`;
}

const goneNote =
  '<h2>This rejection is gone</h2><p>It is not in the logs that this page has read. A pod’s log is gone with the pod, as after a rollout or a drain.</p>';

/** Lists the page of rejections that has the selected one. The links to other pages select a rejection there. */
function rejectionList(
  newestFirst: readonly LoggedViolation[],
  selected: LoggedViolation | undefined,
  linkTo: (reviewUid: string) => string,
): string {
  const index = selected === undefined ? 0 : Math.max(0, newestFirst.indexOf(selected));
  const start = index - (index % pageLength);
  const items = newestFirst.slice(start, start + pageLength).map((each) => {
    const { record, atMs, lastMs } = each;
    const current = each === selected ? ' aria-current="true"' : '';
    const times = record.count === 1 ? '' : `, ${record.count} times until ${formatMoment(lastMs)}`;
    return `<li><a href="${escapeHtml(linkTo(record.reviewUid))}"${current}><b class="${record.enforcement}">${escapeHtml(record.reason)}</b><small>${formatMoment(atMs)}<br>${describeOutcome(each)}${times}, by ${nameToHtml(describeWriter(record))}</small></a></li>`;
  });
  return `<div><ol>${items.join('')}</ol>${rejectionPager(newestFirst, start, linkTo)}</div>`;
}

function rejectionPager(
  newestFirst: readonly LoggedViolation[],
  start: number,
  linkTo: (reviewUid: string) => string,
): string {
  if (newestFirst.length <= pageLength) return '';
  const link = (to: LoggedViolation | undefined, text: string, rel: string): string =>
    to === undefined ? '' : `<a rel="${rel}" href="${escapeHtml(linkTo(to.record.reviewUid))}">${text}</a>`;
  const end = Math.min(start + pageLength, newestFirst.length);
  const newer = link(newestFirst[start - 1], 'Newer', 'prev');
  const older = link(newestFirst[end], 'Older', 'next');
  return `<nav class="pages" aria-label="Pages">${newer}<span>${start + 1} to ${end} of ${newestFirst.length}</span>${older}</nav>`;
}

function rejectionStory(rejection: LoggedViolation, { entries, observed = [] }: ShownLock): string {
  const losses = observed.map(({ loss }) => loss);
  const { chapters } = explainRejection(rejection, entries, losses, lossExplainer);
  // The client’s message repeats the other chapters.
  const shown = chapters.filter(({ title }) => title !== 'Message');
  const definitions = shown.map(({ title, sentences, lines = [] }) => {
    const text = sentences.map(backticksToHtmlCode).join(' ');
    return `<dt>${title}</dt><dd>${text}${lines.map((line) => `<pre tabindex="0">${escapeHtml(line)}</pre>`).join('')}</dd>`;
  });
  return `<h2>${escapeHtml(rejection.record.reason)} <small>${describeOutcome(rejection)}, ${formatMoment(rejection.atMs)}</small></h2><dl>${definitions.join('')}</dl>`;
}
