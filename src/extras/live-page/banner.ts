/** Renders the banner that says whether the cluster is protected, as `lockwarden status` does. */
import { protectionAnswerLabels, type IsProtectedAnswer } from '../../inspect/cluster/checks/answer.ts';
import type { ShownProtection } from './live-locks.ts';
import { backticksToHtmlCode, escapeHtml } from '../../commands/review/drawing/html-text.ts';
import { leasesOnlyReason, leasesOnlyRemedy } from '../../policy/leases-only.ts';
import { countWithNoun } from '../../text/print/words.ts';

const styles: Readonly<Record<IsProtectedAnswer, string>> = {
  yes: 'good',
  partly: 'doubtful',
  'not known': 'doubtful',
  no: 'bad',
};

/** LIMIT: more lockouts or suspensions would push the page off the screen. */
const linesMax = 5;

export function renderProtectionBanner(protection: ShownProtection): string {
  const { verdict, counts = '', lockedOut, notice } = protection;
  const style = styles[verdict.answer];
  const headline = protectionAnswerLabels[verdict.answer];
  const lines = lockedOut
    .slice(0, linesMax)
    .map(
      ({ lock, message }) =>
        `<p class="bad"><b>No leader</b> ${backticksToHtmlCode(`${lock}: ${message}`)}</p>`,
    );
  const detail = counts === '' ? '' : `<small>Locks: ${escapeHtml(counts)}</small>`;
  lines.push(`<p class="${style}"><b>${headline}</b> ${backticksToHtmlCode(verdict.sentence)}${detail}</p>`);
  lines.push(renderSuspensions(protection));
  for (const each of [notice, olderLocksNotice(verdict.olderLocks)])
    if (each != null) lines.push(`<p class="doubtful">${backticksToHtmlCode(each)}</p>`);
  return lines.join('');
}

/** Says who has suspended each namespace, why and until when. The reason is a user's text, so its backticks mean nothing. */
function renderSuspensions({ suspensions = [] }: ShownProtection): string {
  const lines = suspensions.map(
    ({ namespace, details }) =>
      `<p class="bad"><b>Namespace ${escapeHtml(namespace)}</b> ${escapeHtml(details)}</p>`,
  );
  const more = lines.splice(linesMax);
  if (more.length === 0) return lines.join('');
  const summary = countWithNoun(more.length, 'more suspended namespace');
  return `${lines.join('')}<details><summary>${summary}</summary>${more.join('')}</details>`;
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
