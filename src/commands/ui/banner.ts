/** Renders the banner that says whether the cluster is protected, as `lockwarden status` does. */
import { protectionAnswerLabels, type IsProtectedAnswer } from '../../inspect/cluster/checks/answer.ts';
import type { ShownProtection } from './live-locks.ts';
import { backticksToHtmlCode, escapeHtml } from '../review/drawing/html-text.ts';
import { leasesOnlyReason, leasesOnlyRemedy } from '../../policy/leases-only.ts';
import { countWithNoun } from '../../text/print/words.ts';

const styles: Readonly<Record<IsProtectedAnswer, string>> = {
  yes: 'good',
  partly: 'doubtful',
  'not known': 'doubtful',
  no: 'bad',
};

/** LIMIT: more locks whose candidates are all rejected would push the page off the screen. */
const lockoutsMax = 5;

export function renderProtectionBanner({ verdict, counts = '', lockedOut, notice }: ShownProtection): string {
  const style = styles[verdict.answer];
  const headline = protectionAnswerLabels[verdict.answer];
  const lines = lockedOut
    .slice(0, lockoutsMax)
    .map(
      ({ lock, message }) =>
        `<p class="bad"><b>No leader</b> ${backticksToHtmlCode(`${lock}: ${message}`)}</p>`,
    );
  const detail = counts === '' ? '' : `<small>Locks: ${escapeHtml(counts)}</small>`;
  lines.push(`<p class="${style}"><b>${headline}</b> ${backticksToHtmlCode(verdict.sentence)}${detail}</p>`);
  for (const each of [notice, olderLocksNotice(verdict.olderLocks)])
    if (each != null) lines.push(`<p class="doubtful">${backticksToHtmlCode(each)}</p>`);
  return lines.join('');
}

/** Says why the ConfigMap and Endpoints locks that are in use are not protected. Null if there are none. */
function olderLocksNotice(locks: readonly string[] = []): string | null {
  if (locks.length === 0) return null;
  const subject = countWithNoun(
    locks.length,
    'ConfigMap or Endpoints lock is',
    'ConfigMap or Endpoints locks are',
  );
  return `${subject} in use and not protected, because ${leasesOnlyReason}. To protect such a lock, ${leasesOnlyRemedy}.`;
}
