/** Formats certificate fingerprints and lists of names for display. */
import { joinAsEnglishList } from '../../../text/print/words.ts';

/**
 * LIMIT: a fingerprint is shown with 16 hex digits. These 64 bits tell a cluster's certificates apart, and leave room for the table's other
 * columns.
 */
export function shortFingerprint(fingerprint: string): string {
  return fingerprint.slice(0, 16);
}

export function quotedList(names: readonly string[]): string {
  return joinAsEnglishList(names.map((name) => `\`${name}\``));
}
