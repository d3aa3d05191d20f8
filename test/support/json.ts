import { textAt } from '../../src/core/locks/json.ts';

/** In Unix milliseconds. Null if it is missing or invalid. */
export function timeAt(value: unknown, ...path: readonly string[]): number | null {
  const ms = Date.parse(textAt(value, ...path));
  return Number.isNaN(ms) ? null : ms;
}
