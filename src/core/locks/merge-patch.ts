/**
 * Applies a JSON Merge Patch to an object.
 * SOURCE: https://www.rfc-editor.org/rfc/rfc7396
 */
import { isObject, type JsonObject } from '../../general/json.ts';

export function mergePatch(target: JsonObject, patch: JsonObject): JsonObject {
  const result = new Map(Object.entries(target));
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) result.delete(key);
    else if (isObject(value)) {
      const before = result.get(key);
      result.set(key, mergePatch(isObject(before) ? before : {}, value));
    } else result.set(key, value);
  }
  return Object.fromEntries(result);
}
