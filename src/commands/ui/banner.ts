/** Renders the banner of `lockwarden ui`, which says whether the cluster is protected, as `lockwarden status` does. It does no I/O. */
import {
  describeProtectionCounts,
  emptyProtectionCounts,
  protectionStatesInOrder,
} from '../../features/protection/protection.ts';
import { protectionAnswerLabels, type IsProtectedAnswer } from '../../inspect/cluster/causes.ts';
import type { ProtectionStatusShownInUi } from './live-locks.ts';
import { escapeHtml } from '../review/drawing/html.ts';

const styles: Readonly<Record<IsProtectedAnswer, string>> = {
  yes: 'good',
  partly: 'doubtful',
  'not known': 'doubtful',
  no: 'bad',
};

/** LIMIT: the banner lists at most this many locks whose candidates are all rejected, because more would push the page off the screen. */
const lockoutsMax = 5;

export function renderProtectionBanner({
  verdict,
  countsCaveat = '',
  lockedOut,
  notice,
}: ProtectionStatusShownInUi): string {
  const [style, headline] = [styles[verdict.answer], protectionAnswerLabels[verdict.answer]];
  const counts = countsOf(verdict);
  const lines = lockedOut
    .slice(0, lockoutsMax)
    .map(({ lock, message }) => `<p class="bad"><b>No leader</b> ${escapeHtml(`${lock}: ${message}`)}</p>`);
  const meets = counts === '' ? '' : `<small>Locks: ${counts}${countsCaveat}</small>`;
  lines.push(`<p class="${style}"><b>${headline}</b> ${backticksToHtmlCode(verdict.sentence)}${meets}</p>`);
  if (notice != null) lines.push(`<p class="doubtful">${escapeHtml(notice)}</p>`);
  return `<section id="protection" role="status">${lines.join('')}</section>`;
}

/**
 * Returns the banner's counts of locks by how well they are protected. Locks that are excluded by design, such as node Leases, are counted
 * separately: every cluster has some, and calling them "not protected" would contradict the headline.
 */
function countsOf({
  locks,
  leftOut = emptyProtectionCounts(),
  isCertain,
}: ProtectionStatusShownInUi['verdict']): string {
  if (locks === undefined || isCertain === false) return '';
  const checked = emptyProtectionCounts();
  for (const state of protectionStatesInOrder) checked[state] = locks[state] - leftOut[state];
  const excluded = Object.values(leftOut).reduce((sum, each) => sum + each);
  return [describeProtectionCounts(checked), excluded === 0 ? '' : `${excluded} excluded`]
    .filter(Boolean)
    .join(', ');
}

export function backticksToHtmlCode(sentence: string): string {
  return escapeHtml(sentence).replace(/`([^`]+)`/g, '<code>$1</code>');
}
