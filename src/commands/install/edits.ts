/**
 * Merges new manifests into a Deployment or NetworkPolicy that an administrator may have edited. Pure.
 *
 * A field is `editable`, or `repaired`, or treated as by `kubectl apply`: it is reset if the manifests name it, and stays otherwise.
 */
import { isDeepStrictEqual } from 'node:util';
import { asList, fieldsOf, isObject, jsonValueAt, listAt, textAt } from '../../general/json.ts';
import { editableOptOuts } from './injection.ts';

/** Three versions of a value. Undefined means that it is absent. */
export interface Versions {
  /** The value in the manifests of the last run. */
  readonly former: unknown;
  readonly live: unknown;
  /** The value in the manifests of this run. */
  readonly wanted: unknown;
}

/** An administrator's change that is kept: the field, its value, and the value in the manifests. */
export interface Edit {
  /** The field, such as `spec.replicas`. The pod's fields begin with `pod`, as in `pod.containers[lockwarden].env[NAME]`. */
  readonly path: string;
  readonly value: unknown;
  readonly wanted: unknown;
}

/** The fields in which an administrator's edits are kept. */
const editable = [
  /^spec\.(?:replicas|strategy|ingress|egress|policyTypes)$/,
  /^pod\.(?:affinity|tolerations|topologySpreadConstraints|priorityClassName|nodeSelector\..+)$/,
  /^pod\.containers\[lockwarden\]\.resources\.\w+\..+$/,
  /^pod\.containers\[lockwarden\]\.(?:args|envFrom|env\[.+\])$/,
];

/** The fields that are reset to the manifests, and lose even what was added to them. They take precedence over `editable`. */
const repaired = [
  /^spec\.podSelector$/,
  /^pod\.(?:securityContext|host(?:Network|PID|IPC)|shareProcessNamespace|imagePullSecrets)$/,
  /^pod\.(?:volumes\[code\]|nodeSelector\.kubernetes\.io\/os)$/,
  // The pods of 0.10.0 have these. `kubectl apply` can leave them behind, so the recorded defaults may not name them.
  /^pod\.(?:initContainers\[unpack\]|volumes\[(?:app|program)\])$/,
  /^pod\.containers\[lockwarden\]\.(?:command|securityContext|ports|\w+Probe|volumeMounts\[\/app(?:\/.*)?\])$/,
  /^pod\.containers\[lockwarden\]\.env\[(?:POD_NAME|POD_NAMESPACE|LOCKWARDEN_(?:HEALTH_)?PORT)\]$/,
];

/** Merges the new manifest into the live object, and lists the edits that it keeps. */
export function mergeEdits(object: Versions): { readonly merged: unknown; readonly edits: readonly Edit[] } {
  const edits: Edit[] = [];
  const optOuts = editableOptOuts(object.former, object.live, object.wanted);
  const merge = (versions: Versions, path: string): unknown => {
    const { former, live, wanted } = versions;
    if (isRepaired(versions, path)) return wanted;
    const labelOrAnnotation = path.replace(/^spec\.template\.metadata\.\w+\./, '');
    if (editable.some((each) => each.test(path)) || optOuts.includes(labelOrAnnotation)) {
      const value = path.endsWith('.args') ? withAddedFlags(versions) : keepEdit(versions);
      if (!isEqual(value, wanted)) edits.push({ path, value, wanted });
      return value;
    }
    if (isNamedList(wanted ?? live))
      return mergeNamed(versions, (item, name) => merge(item, `${path}[${name}]`));
    if (wanted === undefined && former !== undefined) return undefined;
    if (isObject(wanted)) return mergeFields(versions, (field, key) => merge(field, pathOf(path, key)));
    return wanted ?? live;
  };
  return { merged: merge(object, ''), edits };
}

export function describeEdit({ path, value, wanted }: Edit): string {
  // A variable may hold a password, and whole rules would fill the screen.
  if (typeof value === 'object' || typeof wanted === 'object') return path;
  const shown = (each: unknown): string => (each === undefined ? 'not set' : JSON.stringify(each));
  return `${path} is ${shown(value)} (default: ${shown(wanted)})`;
}

function isRepaired({ live }: Versions, path: string): boolean {
  // An edit to zero replicas is undone, because whoever installs wants lockwarden to run.
  if (path === 'spec.replicas') return live === 0;
  return repaired.some((each) => each.test(path));
}

function pathOf(parent: string, key: string): string {
  const path = parent === '' ? key : `${parent}.${key}`;
  return path === 'spec.template.spec' ? 'pod' : path;
}

/**
 * Takes the changes of both sides. Where they conflict, the administrator wins, except that a list item which the manifests have dropped
 * goes even if it was edited.
 */
function keepEdit(versions: Versions): unknown {
  const { former, live, wanted } = versions;
  if (isEqual(live, former)) return wanted;
  if (isEqual(wanted, former)) return live;
  if (isObject(live) && isObject(wanted)) return mergeFields(versions, keepEdit);
  if (!Array.isArray(live) || !Array.isArray(wanted)) return live;
  const items = keepEditedItems(asList(former), live, wanted);
  // An empty list of peers or ports would admit everything.
  return items.length === 0 ? live : items;
}

function keepEditedItems(
  former: readonly unknown[],
  live: readonly unknown[],
  wanted: readonly unknown[],
): readonly unknown[] {
  const find = (list: readonly unknown[], item: unknown): unknown =>
    list.find((each) => isSameItem(each, item));
  const kept = live.flatMap((item) => {
    const before = find(former, item);
    if (before === undefined) return [item];
    const after = find(wanted, before);
    return after === undefined ? [] : [keepEdit({ former: before, live: item, wanted: after })];
  });
  return [...kept, ...wanted.filter((item) => find([...former, ...live], item) === undefined)];
}

/** Whether two list items are versions of the same one. The rules of a NetworkPolicy have no names, so they are recognised by a port. */
function isSameItem(one: unknown, other: unknown): boolean {
  const isShared = (port: unknown): boolean => listAt(other, 'ports').some((each) => isEqual(each, port));
  return isEqual(one, other) || listAt(one, 'ports').some(isShared);
}

/** The new arguments, plus the flags that the administrator has added. If the command was changed from `serve`, no edit is kept. */
function withAddedFlags({ former, live, wanted }: Versions): unknown {
  const known = [...asList(former), ...asList(wanted)];
  const [command, ...flags] = asList(live);
  return command === 'serve' ? [...asList(wanted), ...flags.filter((each) => !known.includes(each))] : wanted;
}

type Merge = (versions: Versions, name: string) => unknown;

function mergeFields({ former, live, wanted }: Versions, merge: Merge): unknown {
  const fields = Object.keys({ ...fieldsOf(live), ...fieldsOf(wanted) }).map((key) => {
    const at = (object: unknown): unknown => jsonValueAt(object, key);
    return [key, merge({ former: at(former), live: at(live), wanted: at(wanted) }, key)] as const;
  });
  return Object.fromEntries(fields.filter(([, value]) => value !== undefined));
}

const nameOf = (item: unknown): string => textAt(item, 'mountPath') || textAt(item, 'name');

function isNamedList(value: unknown): boolean {
  return Array.isArray(value) && value.every((each) => nameOf(each) !== '');
}

/**
 * Merges lists whose items have a name or a mount path. Keeps the live order, because another one would restart the pods. An item that was
 * deleted comes back.
 */
function mergeNamed({ former, live, wanted }: Versions, merge: Merge): unknown {
  const items = [...new Set([...asList(live), ...asList(wanted)].map(nameOf))].map((name) => {
    const at = (list: unknown): unknown => asList(list).findLast((each) => nameOf(each) === name);
    return at(live) === undefined
      ? at(wanted)
      : merge({ former: at(former), live: at(live), wanted: at(wanted) }, name);
  });
  return items.filter((each) => each !== undefined);
}

/** Compares two values as an API server stores them, which is without empty lists. */
function isEqual(one: unknown, other: unknown): boolean {
  const dropEmpty = (_: string, each: unknown): unknown =>
    Array.isArray(each) && each.length === 0 ? undefined : each;
  const stored = (value: unknown): unknown => JSON.parse(JSON.stringify({ value }, dropEmpty));
  return isDeepStrictEqual(stored(one), stored(other));
}
