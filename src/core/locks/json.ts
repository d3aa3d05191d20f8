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

export function fieldsOf(value: unknown): JsonObject {
  if (!isObject(value)) return {};
  return Object.getPrototypeOf(value) === Object.prototype ? value : { ...value };
}

/** `{}` for a non-object. Plain objects are not copied, so the call is cheap. */
export function asUnchecked<T>(value: unknown): Unchecked<T> {
  return fieldsOf(value) as Unchecked<T>;
}

export function asText(value: unknown): string {
  return typeof value === 'string' ? value : '';
}

export function asList(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

export function asStringList(value: unknown): readonly string[] {
  const items = asList(value);
  return items.every(isText) ? items : items.filter(isText);
}

function isText(value: unknown): value is string {
  return typeof value === 'string';
}

/** A field that is missing or has another type becomes the empty string. */
export function stringFieldsOf<Key extends string>(
  value: unknown,
  keys: readonly Key[],
): Readonly<Record<Key, string>> {
  const fields = fieldsOf(value);
  return Object.fromEntries(keys.map((key) => [key, asText(fields[key])])) as Record<Key, string>;
}

/** Saves memory: JSON parsing makes a new copy of each string, and the table of all locks would keep every copy. */
export function reuseStringIfEqual(text: string, known: string | null | undefined): string {
  return text === known ? known : text;
}

export function jsonValueAt(value: unknown, ...path: readonly string[]): unknown {
  return valueAtPath(value, path);
}

/** The path is one array, because spreading it is much slower. */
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

export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
