/** Reads JSON of unknown shape. Only own properties count, so that `__proto__` and `constructor` are keys like any other. */

export type JsonObject = Readonly<Record<string, unknown>>;

/**
 * JSON that should have the type `T`, but has not been validated. The compiler checks field names, and all values are `unknown`. A nested
 * object may be any JSON value, so read its fields only with `?.`.
 */
export type Unchecked<T> = { readonly [K in keyof T]?: UncheckedField<Exclude<T[K], null | undefined>> };

/** Nested objects keep their field names; lists, maps with free keys and scalars become `unknown`. */
type UncheckedField<T> = T extends string | number | readonly unknown[]
  ? unknown
  : string extends keyof T
    ? unknown
    : T extends object
      ? Unchecked<T> | null | undefined
      : unknown;

export function isObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Returns a value's own properties, or an empty object if the value is not a JSON object. */
export function fieldsOf(value: unknown): JsonObject {
  if (!isObject(value)) return {};
  return Object.getPrototypeOf(value) === Object.prototype ? value : { ...value };
}

/** Gives a value the field names of `T` without validating it, or returns `{}` for a non-object. Plain objects are not copied. */
export function asUnchecked<T>(value: unknown): Unchecked<T> {
  return fieldsOf(value) as Unchecked<T>;
}

export function asText(value: unknown): string {
  return typeof value === 'string' ? value : '';
}

export function asList(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

/** Returns the strings in an array, and drops its other items. */
export function asStringList(value: unknown): readonly string[] {
  const items = asList(value);
  return items.every(isText) ? items : items.filter(isText);
}

function isText(value: unknown): value is string {
  return typeof value === 'string';
}

/** Reads the given string fields of a value. A field that is missing or has another type becomes the empty string. */
export function stringFieldsOf<Key extends string>(
  value: unknown,
  keys: readonly Key[],
): Readonly<Record<Key, string>> {
  const fields = fieldsOf(value);
  return Object.fromEntries(keys.map((key) => [key, asText(fields[key])])) as Record<Key, string>;
}

/**
 * Returns `known` in place of an equal `text`, to save memory: JSON parsing makes a new copy of each string, and the table of all locks
 * would keep every copy.
 */
export function reuseStringIfEqual(text: string, known: string | null | undefined): string {
  return text === known ? known : text;
}

export function jsonValueAt(value: unknown, ...path: readonly string[]): unknown {
  return valueAtPath(value, path);
}

/** The value at a path of keys, or undefined. Unlike `jsonValueAt` it takes one array, because spreading that is much slower. */
export function valueAtPath(value: unknown, path: readonly string[]): unknown {
  let current = value;
  for (const key of path) {
    if (!isObject(current) || !Object.hasOwn(current, key)) return undefined;
    current = current[key];
  }
  return current;
}

export function textAt(value: unknown, ...path: readonly string[]): string {
  return asText(valueAtPath(value, path));
}

export function listAt(value: unknown, ...path: readonly string[]): readonly unknown[] {
  return asList(valueAtPath(value, path));
}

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
