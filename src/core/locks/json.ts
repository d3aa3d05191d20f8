/** Reading JSON of unknown shape: own properties only, so that `__proto__` and `constructor` are keys like any other. */

export type JsonObject = Readonly<Record<string, unknown>>;

/** Whether `value` is a JSON object. */
export function isObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/**
 * The own properties of `value`; none if it is no object. Code that runs for every renewal destructures this with fixed keys, which is
 * several times faster than `at`.
 */
export function fieldsOf(value: unknown): JsonObject {
  if (!isObject(value)) return {};
  return Object.getPrototypeOf(value) === Object.prototype ? value : { ...value };
}

export function metadataOf(object: unknown): JsonObject {
  return fieldsOf(fieldsOf(object)['metadata']);
}

/** `value` if it is a string, or else the empty one. */
export function asText(value: unknown): string {
  return typeof value === 'string' ? value : '';
}

/** `known` if it is equal. Parsing makes a new copy of each string, and a table of locks would keep several copies of each. */
export function shared(text: string, known: string | null | undefined): string {
  return text === known ? known : text;
}

/** The value at `path`, or undefined. */
export function at(value: unknown, ...path: readonly string[]): unknown {
  return follow(value, path);
}

/** Like `at`. Passing a path on as a list is much faster than spreading it. */
export function follow(value: unknown, path: readonly string[]): unknown {
  let current = value;
  for (const key of path) {
    if (!isObject(current) || !Object.hasOwn(current, key)) return undefined;
    current = current[key];
  }
  return current;
}

/** The string at `path`, or the empty string if there is none. */
export function textAt(value: unknown, ...path: readonly string[]): string {
  return asText(follow(value, path));
}

/** The time at `path` in Unix milliseconds, or null. */
export function timeAt(value: unknown, ...path: readonly string[]): number | null {
  const ms = Date.parse(textAt(value, ...path));
  return Number.isNaN(ms) ? null : ms;
}

/** The list at `path`, or an empty one. */
export function listAt(value: unknown, ...path: readonly string[]): readonly unknown[] {
  const found: unknown = follow(value, path);
  return Array.isArray(found) ? found : [];
}

/** The object at `path`, or an empty one. */
export function objectAt(value: unknown, ...path: readonly string[]): JsonObject {
  const found = follow(value, path);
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
