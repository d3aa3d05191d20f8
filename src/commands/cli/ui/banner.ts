/** The state of protection, at the top of each page, in the words of `lockwarden status`. Pure. */
import { describeCounts } from '../../../enforcement/claims/protection.ts';
import { answerWords, type Answer } from '../../inspect/cluster/causes.ts';
import type { ShownProtection } from '../../inspect/ui/live-locks.ts';
import { escape } from '../shared/drawing/html.ts';

const styles: Readonly<Record<Answer, string>> = {
  yes: 'good',
  partly: 'doubtful',
  'not known': 'doubtful',
  no: 'bad',
};

/** LIMIT: more would push the locks off the screen. */
const lockoutsMax = 5;

export function banner({ verdict, lockedOut, notice }: ShownProtection): string {
  const [style, headline] = [styles[verdict.answer], answerWords[verdict.answer]];
  const counts =
    verdict.locks === undefined || verdict.isCertain === false ? '' : describeCounts(verdict.locks);
  const lines = lockedOut
    .slice(0, lockoutsMax)
    .map(({ lock, message }) => `<p class="bad"><b>No leader</b> ${escape(`${lock}: ${message}`)}</p>`);
  const meets = counts === '' ? '' : `<small>Locks: ${counts}</small>`;
  lines.push(`<p class="${style}"><b>${headline}</b> ${withCode(verdict.sentence)}${meets}</p>`);
  if (notice != null) lines.push(`<p class="doubtful">${escape(notice)}</p>`);
  return `<section id="protection" role="status">${lines.join('')}</section>`;
}

/** Escapes a sentence, and shows its quoted words as code. */
export function withCode(sentence: string): string {
  return escape(sentence).replace(/`([^`]+)`/g, '<code>$1</code>');
}
