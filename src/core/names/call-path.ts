/** The path at which API servers call the webhook, and the key at its end by which replicas tell their calls from those of others. */

export const admissionPath = '/validate';

/** LIMIT: 128 random bits cannot be guessed. In hexadecimal they are a valid segment of a Service's path. */
export const callKeyBytes = 16;

const keyedPath = new RegExp(`${admissionPath}/([0-9a-f]{${2 * callKeyBytes}})(?![0-9a-z])`, 'gu');

/** The key in a path or URL of the webhook. Null if it has none. */
export function callKeyIn(path: string): string | null {
  const [first] = path.matchAll(keyedPath);
  return first?.[1] ?? null;
}

/** Removes each key from a text, so that a URL can be compared, and an error that quotes one can be shown. */
export function withoutCallKey(text: string): string {
  return text.replace(keyedPath, admissionPath);
}
