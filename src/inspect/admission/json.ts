/** Makes modified copies of JSON values. */
import { isObject, objectAt, type JsonObject } from '../../general/json.ts';

/** Copies a JSON value, with `change` applied to each scalar in it. */
export function mapJsonScalars(value: unknown, change: (scalar: unknown) => unknown): unknown {
  if (Array.isArray(value)) return value.map((item) => mapJsonScalars(item, change));
  if (!isObject(value)) return change(value);
  const copy = { ...value };
  for (const key of Object.keys(copy)) copy[key] = mapJsonScalars(copy[key], change);
  return copy;
}

export function filterFields(
  object: JsonObject,
  keeps: (key: string, value: unknown) => boolean,
): JsonObject {
  return Object.fromEntries(Object.entries(object).filter(([key, value]) => keeps(key, value)));
}

/** Copies an object with changes to its metadata. A value of `undefined` removes the field. */
export function withMetadataChanges(object: JsonObject, changes: JsonObject): JsonObject {
  const metadata = { ...objectAt(object, 'metadata'), ...changes };
  return { ...object, metadata: filterFields(metadata, (_, value) => value !== undefined) };
}
