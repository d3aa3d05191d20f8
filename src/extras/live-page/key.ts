/**
 * The secret key of a live page, which is the first segment of all its paths. A cookie would not do, because browsers send it to every port
 * of 127.0.0.1, and so to the servers of other users.
 */
import { randomBytes, timingSafeEqual } from 'node:crypto';

/** LIMIT: 128 bits cannot be guessed, and the address still fits into a line. */
const keyBytes = 16;

export function createPageKey(): string {
  return randomBytes(keyBytes).toString('hex');
}

/** Returns what follows the key in `path`, or null if its first segment is not the key. The time taken does not depend on the key. */
export function pathBehindKey(path: string, key: string): string | null {
  const [, segment = ''] = path.split('/', 2);
  const given = Buffer.from(segment);
  const expected = Buffer.from(key);
  const isKey = given.length === expected.length && timingSafeEqual(given, expected);
  return isKey ? path.slice(`/${key}`.length) : null;
}
