/** The path at which API servers call the webhook, and the key at its end by which replicas tell their calls from those of others. */

export const admissionPath = '/validate';

/** LIMIT: 128 random bits cannot be guessed. In hexadecimal they are a valid segment of a Service's path. */
export const callKeyBytes = 16;

const keyedPath = new RegExp(`${admissionPath}/([0-9a-f]{${2 * callKeyBytes}})(?![0-9a-z])`, 'u');

/** The key in a path or URL of the webhook. Null if it has none. */
export function callKeyIn(path: string): string | null {
  return keyedPath.exec(path)?.[1] ?? null;
}

/** Also matches the beginning of a key in a text that was cut, and a slash that JSON or a URL has escaped. */
const quotedKey = /(?<=validate)(?:\\{0,8}\/|%2[fF])[0-9a-f]{8,}/gu;

/** Removes each key from a text, so that a URL can be compared, and a message that quotes one can be shown. */
export function withoutCallKey(text: string): string {
  return text.includes('validate') ? text.replace(quotedKey, '') : text;
}
