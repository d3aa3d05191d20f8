/** Formats certificates and names for display. */
import { joinAsEnglishList } from '../../../text/print/words.ts';

/** LIMIT: 64 bits distinguish a cluster's leaves, and leave room for other columns. */
export function shortFingerprint(fingerprint: string): string {
  return fingerprint.slice(0, 16);
}

export function quotedList(names: readonly string[]): string {
  return joinAsEnglishList(names.map((name) => `\`${name}\``));
}
