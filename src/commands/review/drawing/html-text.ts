/** Puts untrusted text, times and the names of holders into HTML. */
import { escapeUTF8 } from 'entities/escape';
import { shortenHolder } from '../../../text/print/cells.ts';
import { formatRfc3339Seconds } from '../../../text/print/words.ts';

export const escapeHtml = escapeUTF8;

/** Escapes a name, and isolates it, so that right-to-left letters do not reorder the text around it. */
export function nameToHtml(name: string): string {
  return `<bdi>${escapeHtml(name)}</bdi>`;
}

/** Escapes a sentence, and shows the parts in backticks as code. */
export function backticksToHtmlCode(sentence: string): string {
  return escapeHtml(sentence).replace(/`([^`]+)`/g, '<code>$1</code>');
}

export type HolderNamer = (holder: string) => string;

/** Names each holder by its pod, unless another of `holders` has the same pod, as after a restart. Both then keep their identities. */
export function holderNamerOf(holders: readonly (string | null)[]): HolderNamer {
  const distinct = new Set(holders.filter((holder) => holder !== null));
  const byPod = Map.groupBy(distinct, shortenHolder);
  return (holder) => (byPod.get(shortenHolder(holder))?.length === 1 ? shortenHolder(holder) : holder);
}

/** Formats a time of day in UTC, the zone of lockwarden's logs. */
export function formatTimeOfDay(ms: number): string {
  return `${formatRfc3339Seconds(ms).slice(11, 19)} UTC`;
}

/** Formats a date and a time in UTC. If this machine is in another zone, its time of day follows, because users remember that one. */
export function formatMoment(ms: number): string {
  const date = new Date(ms);
  const utc = `${formatRfc3339Seconds(ms).slice(0, 10)} ${formatTimeOfDay(ms)}`;
  if (date.getTimezoneOffset() === 0) return utc;
  return `${utc} (${date.toLocaleTimeString('en-GB', { timeZoneName: 'shortOffset' })})`;
}
