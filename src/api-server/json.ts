/** Helpers for reading JSON of unknown shape. */
import { at, isObject, type JsonObject } from '../locks/json.ts';

export { isObject, listAt as arrayAt, textAt as stringAt, type JsonObject } from '../locks/json.ts';

/** The object at `path`, or an empty one. */
export function objectAt(value: unknown, ...path: readonly string[]): JsonObject {
  const found = at(value, ...path);
  return isObject(found) ? found : {};
}

/** Undefined if `text` is not JSON. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
