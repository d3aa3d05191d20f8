/**
 * Simulates how the API server updates `metadata.managedFields`. The writer's entry takes ownership of every changed or added field, and
 * gets the current time in whole seconds. Removed fields lose their owner. A writer can send its own list; an empty one turns field
 * tracking off, until a writer sends entries again.
 *
 * The simulation treats each list as one field, whereas a real API server tracks the items of keyed lists such as ownerReferences.
 * SOURCE: https://github.com/kubernetes/apimachinery/tree/v0.36.3/pkg/util/managedfields/internal
 */
import { isDeepStrictEqual } from 'node:util';
import { jsonValueAt, isObject, listAt, textAt, type JsonObject } from '../../../general/json.ts';
import { parseTimestampMs, formatMetaV1Time } from '../../../core/locks/recorded-time.ts';

interface Writer {
  readonly manager: string;
  readonly apiVersion: string;
  readonly nowMs: number;
}

/** Joins the keys of a field path. No key of a stored object contains it. */
const separator = '\0';

interface ManagedFieldsEntry {
  readonly manager: string;
  readonly operation: string;
  readonly apiVersion: string;
  readonly subresource: string;
  /** The time of the entry, to the second. Empty if it has none. */
  readonly time: string;
  readonly fields: readonly string[];
}

/** LIMIT: beyond this many Update entries, the API server merges the oldest. */
const updateManagersMax = 10;

/** Matches the paths that no manager owns. A Lease always has a `spec`, so only the fields inside it are owned. */
const unowned = new RegExp(
  `^(apiVersion|kind|spec|metadata|metadata${separator}(name|namespace|creationTimestamp|selfLink|uid|clusterName|generation|resourceVersion))$`,
);

/**
 * Computes the `managedFields` that a write stores. `old` is null for a create. A list that the client sent in `object` takes precedence
 * over the stored one.
 */
export function managedFieldsAfterWrite(
  old: JsonObject | null,
  object: JsonObject,
  writer: Writer,
): JsonObject[] {
  const entries = entriesFor(old, object);
  // An update does not resume field tracking.
  if (entries.length === 0 && old !== null) return [];
  const updated = afterWrite(entries, old ?? {}, object, writer);
  return capped(updated).toSorted(inStoredOrder).map(encoded);
}

function entriesFor(old: JsonObject | null, object: JsonObject): readonly ManagedFieldsEntry[] {
  const given = jsonValueAt(object, 'metadata', 'managedFields');
  // Both forms turn field tracking off.
  if (isDeepStrictEqual(given, []) || isDeepStrictEqual(given, [{}])) return [];
  const own = decoded(listAt(object, 'metadata', 'managedFields'));
  return own.length > 0 ? own : decoded(listAt(old, 'metadata', 'managedFields'));
}

function afterWrite(
  entries: readonly ManagedFieldsEntry[],
  old: JsonObject,
  object: JsonObject,
  writer: Writer,
): ManagedFieldsEntry[] {
  const before = valuesByPath(old);
  const after = valuesByPath(object);
  const isUnchanged = (path: string): boolean => isDeepStrictEqual(before.get(path), after.get(path));
  const kept = entries
    .map((entry) => ({ ...entry, fields: entry.fields.filter(isUnchanged) }))
    .filter(({ fields }) => fields.length > 0);
  const taken = [...after.keys()].filter((path) => !isUnchanged(path) && !unowned.test(path));
  if (taken.length === 0) return kept;

  const { manager, apiVersion, nowMs } = writer;
  const own = { manager, operation: 'Update', apiVersion, subresource: '', time: formatMetaV1Time(nowMs) };
  const previous = kept.find((entry) => identityOf(entry) === identityOf(own));
  const fields = [...taken, ...(previous?.fields ?? [])];
  return [...kept.filter((entry) => entry !== previous), { ...own, fields }];
}

/**
 * Flattens an object into its values by field path. A nested object maps to `{}`, because a change of its fields does not count as a change
 * of the object itself.
 */
function valuesByPath(object: JsonObject, prefix = '', values = new Map<string, unknown>()): typeof values {
  for (const [key, value] of Object.entries(object)) {
    const path = prefix + key;
    if (value === undefined || path === `metadata${separator}managedFields`) continue;
    values.set(path, isObject(value) ? {} : value);
    if (isObject(value)) valuesByPath(value, path + separator, values);
  }
  return values;
}

function capped(entries: readonly ManagedFieldsEntry[]): readonly ManagedFieldsEntry[] {
  const updaters = entries.filter(({ operation }) => operation !== 'Apply').sort(inStoredOrder);
  const surplus = updaters.length - updateManagersMax;
  // The merged entry also counts towards the limit, so merge one more than the surplus.
  const merged = updaters.slice(0, surplus + 1);
  const newest = merged.at(-1);
  if (surplus <= 0 || newest === undefined) return entries;
  const fields = merged.flatMap((entry) => entry.fields);
  const bucket = { ...newest, manager: 'ancient-changes', subresource: '', fields };
  return [...entries.filter((entry) => !merged.includes(entry)), bucket];
}

/** Parses a `managedFields` list. Of several entries with the same identity, the last wins. An invalid list counts as empty. */
function decoded(list: readonly unknown[]): readonly ManagedFieldsEntry[] {
  const entries = list.map((item): ManagedFieldsEntry => {
    const instant = parseTimestampMs(textAt(item, 'time'));
    return {
      manager: textAt(item, 'manager'),
      operation: textAt(item, 'operation'),
      apiVersion: textAt(item, 'apiVersion'),
      subresource: textAt(item, 'subresource'),
      time: instant === null ? '' : formatMetaV1Time(instant),
      fields: pathsIn(jsonValueAt(item, 'fieldsV1'), []),
    };
  });
  if (entries.some(({ operation }) => operation !== 'Apply' && operation !== 'Update')) return [];
  return [...new Map(entries.map((entry) => [identityOf(entry), entry])).values()];
}

function encoded({
  manager,
  operation,
  apiVersion,
  subresource,
  time,
  fields,
}: ManagedFieldsEntry): JsonObject {
  const encodedFields = { fieldsType: 'FieldsV1', fieldsV1: fieldsV1(fields) };
  const stamp = { manager, operation, apiVersion, ...(time !== '' && { time }), ...encodedFields };
  return subresource === '' ? stamp : { ...stamp, subresource };
}

function identityOf({
  manager,
  operation,
  apiVersion,
  subresource,
}: Omit<ManagedFieldsEntry, 'fields'>): string {
  return JSON.stringify([manager, operation, operation === 'Apply' ? '' : apiVersion, subresource]);
}

/**
 * SOURCE: https://github.com/kubernetes/apimachinery/blob/v0.36.3/pkg/util/managedfields/internal/managedfields.go
 * (sortEncodedManagedFields)
 */
function inStoredOrder(a: ManagedFieldsEntry, b: ManagedFieldsEntry): number {
  const key = ({ operation, time, manager, apiVersion, subresource }: ManagedFieldsEntry): string =>
    [operation, time, manager, apiVersion, subresource].join(separator);
  return key(a) < key(b) ? -1 : 1;
}

/** Lists the field paths in a `fieldsV1` tree such as `{"f:spec":{"f:renewTime":{}}}`. Keys of list items stay unchanged. */
function pathsIn(fields: unknown, path: readonly string[]): readonly string[] {
  if (!isObject(fields)) return [];
  return Object.entries(fields).flatMap(([key, inner]) => {
    if (key === '.') return [path.join(separator)];
    const below = [...path, key.startsWith('f:') ? key.slice(2) : key];
    const isLeaf = isObject(inner) && Object.keys(inner).length === 0;
    return isLeaf ? [below.join(separator)] : pathsIn(inner, below);
  });
}

function fieldsV1(fields: readonly string[]): JsonObject {
  interface Branch {
    [key: string]: Branch;
  }
  const root: Branch = {};
  const paths = fields.toSorted();
  for (const path of paths) {
    let branch = root;
    for (const key of path.split(separator)) branch = branch[/^[kvi]:/.test(key) ? key : `f:${key}`] ??= {};
    // The key `.` says that the manager also owns the object itself.
    if (paths.some((other) => other.startsWith(path + separator))) branch['.'] = {};
  }
  return root;
}
