import { inlineStep } from './advice.ts';

/**
 * The advice to restore lockwarden's objects, as a clause. It does not say to repeat the first command, which may bring back audit-only or
 * an old image. `install` without flags keeps both as they are, and leaves the installations of other tools alone.
 */
export function reinstallAdvice(namespace?: string): string {
  const flag = namespace === undefined ? [] : ['-n', namespace];
  return `install lockwarden again (with ${inlineStep`lockwarden install ${flag}`}, or with your own tool as in docs/install.md#repair)`;
}
