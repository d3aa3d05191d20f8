/** Marks the parts of the live page that are true only while their data is new, such as "protected", so that they can expire. */
import { escapeHtml } from '../../commands/review/drawing/html-text.ts';
import type { UiPageContent } from './live-locks.ts';

/**
 * Renders `html` while the content is current, and `expiredHtml` afterwards. A current page carries both, so that browser/refresh.js can
 * swap them when no newer page arrives.
 */
export function untilExpired(content: UiPageContent, html: string, expiredHtml: string): string {
  if (hasExpired(content)) return expiredHtml;
  return `<live-claim data-expired="${escapeHtml(expiredHtml)}">${html}</live-claim>`;
}

export function hasExpired({ currentForMs }: UiPageContent): boolean {
  return currentForMs <= 0;
}
