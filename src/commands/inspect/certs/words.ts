/** Formats certificates and names for display. */
import type { Certificate } from '../../../certificates/certificate.ts';
import { listed } from '../../../text/print/words.ts';

/** LIMIT: 64 bits distinguish a cluster's leaves, and leave room for other columns. */
export function short(fingerprint: string): string {
  return fingerprint.slice(0, 16);
}

/** The common name, or the whole subject if there is none. */
export function nameOf({ x509 }: Certificate): string {
  // Despite its type, an empty subject is undefined in Node 22.
  const parts = (x509.subject as string | undefined)?.split('\n') ?? [];
  return parts.find((part) => part.startsWith('CN='))?.slice('CN='.length) ?? parts.join(', ');
}

export function quotedList(names: readonly string[]): string {
  return listed(names.map((name) => `\`${name}\``));
}
