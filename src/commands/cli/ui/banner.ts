/** The state of protection, at the top of each page, in the words of `lockwarden status`. Pure. */
import { describeCounts } from '../../../enforcement/judge/protection.ts';
import type { Verdict } from '../../inspect/cluster/verdict.ts';
import type { ShownProtection } from '../../inspect/ui/live-locks.ts';
import { escape } from '../shared/drawing/html.ts';

const headlines: Readonly<Record<Verdict['answer'], readonly [style: string, text: string]>> = {
  yes: ['good', 'Protected'],
  partly: ['doubtful', 'Partly protected'],
  'not known': ['doubtful', 'Protection not known'],
  no: ['bad', 'Not protected'],
};

/** LIMIT: more would push the locks off the screen. */
const lockoutsMax = 5;

export function banner({ verdict, lockedOut }: ShownProtection): string {
  const [style, headline] = headlines[verdict.answer];
  const counts =
    verdict.locks === undefined || verdict.isCertain === false ? '' : describeCounts(verdict.locks);
  const lines = lockedOut
    .slice(0, lockoutsMax)
    .map(({ lock, message }) => `<p class="bad"><b>No leader</b> ${escape(`${lock}: ${message}`)}</p>`);
  const meets = counts === '' ? '' : `<small>Locks: ${counts}</small>`;
  lines.push(`<p class="${style}"><b>${headline}</b> ${withCode(verdict.sentence)}${meets}</p>`);
  return `<section id="protection" role="status">${lines.join('')}</section>`;
}

/** Escapes a sentence, and shows its quoted words as code. */
export function withCode(sentence: string): string {
  return escape(sentence).replace(/`([^`]+)`/g, '<code>$1</code>');
}
