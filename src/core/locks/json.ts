/** Reading JSON of unknown shape: own properties only, so that `__proto__` and `constructor` are keys like any other. */

export type JsonObject = Readonly<Record<string, unknown>>;

/**
 * Input that should be a `T`, but that nobody has checked. The compiler checks the names of its fields, and their values are unknown.
 * A nested object may be any JSON value, so only read its fields with `?.`, which is safe for all of them.
 */
export type Unchecked<T> = { readonly [K in keyof T]?: UncheckedField<Exclude<T[K], null | undefined>> };

/** Lists, and maps with free keys, have no names to check. */
type UncheckedField<T> = T extends string | number | readonly unknown[]
  ? unknown
  : string extends keyof T
    ? unknown
    : T extends object
      ? Unchecked<T> | null | undefined
      : unknown;

/** Whether `value` is a JSON object. */
export function isObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** The own properties of `value`; none if it is no object. */
export function fieldsOf(value: unknown): JsonObject {
  if (!isObject(value)) return {};
  return Object.getPrototypeOf(value) === Object.prototype ? value : { ...value };
}

/** Like `fieldsOf`, for a value that should be a `T`. It copies nothing, so it is cheap enough for every renewal. */
export function asUnchecked<T>(value: unknown): Unchecked<T> {
  return fieldsOf(value) as Unchecked<T>;
}

/** `value` if it is a string, or else the empty one. */
export function asText(value: unknown): string {
  return typeof value === 'string' ? value : '';
}

/** `value` if it is a list, or else an empty one. */
export function asList(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

/** The strings in a list. */
export function asStringList(value: unknown): readonly string[] {
  const items = asList(value);
  return items.every(isText) ? items : items.filter(isText);
}

function isText(value: unknown): value is string {
  return typeof value === 'string';
}

/** Checks an object whose fields are strings. A field that is missing or has another type becomes the empty string. */
export function stringFieldsOf<Key extends string>(
  value: unknown,
  keys: readonly Key[],
): Readonly<Record<Key, string>> {
  const fields = fieldsOf(value);
  return Object.fromEntries(keys.map((key) => [key, asText(fields[key])])) as Record<Key, string>;
}

/**
 * Returns `known` in place of `text` if the two are equal, to save memory: parsing makes a new copy of each string, and a table of locks
 * would keep them all.
 */
export function reuseStringIfEqual(text: string, known: string | null | undefined): string {
  return text === known ? known : text;
}

/** The value at `path`, or undefined. */
export function jsonValueAt(value: unknown, ...path: readonly string[]): unknown {
  return valueAtPath(value, path);
}

/** Like `at`. Passing a path on as a list is much faster than spreading it. */
export function valueAtPath(value: unknown, path: readonly string[]): unknown {
  let current = value;
  for (const key of path) {
    if (!isObject(current) || !Object.hasOwn(current, key)) return undefined;
    current = current[key];
  }
  return current;
}

/** The string at `path`, or the empty string if there is none. */
export function textAt(value: unknown, ...path: readonly string[]): string {
  return asText(valueAtPath(value, path));
}

/** The time at `path` in Unix milliseconds, or null. */
export function timeAt(value: unknown, ...path: readonly string[]): number | null {
  const ms = Date.parse(textAt(value, ...path));
  return Number.isNaN(ms) ? null : ms;
}

/** The list at `path`, or an empty one. */
export function listAt(value: unknown, ...path: readonly string[]): readonly unknown[] {
  return asList(valueAtPath(value, path));
}

/** The object at `path`, or an empty one. */
export function objectAt(value: unknown, ...path: readonly string[]): JsonObject {
  const found = valueAtPath(value, path);
  return isObject(found) ? found : {};
}

/** Parses JSON. Undefined if `text` is not JSON. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
