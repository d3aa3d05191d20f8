/**
 * Reads the components that an installation declares in the annotations of its ClusterRoleBinding. Pure.
 *
 * INVARIANT: the base sets each annotation to `false`, and a component sets its own to `true`. So every apply writes all of them, and none
 * stays behind if a tool does not prune what another one has written.
 */
import { asStringList, jsonValueAt, listAt, objectAt, parseJson, textAt } from '../../../general/json.ts';

export const componentKeyPrefix = 'components.lockwarden.dev/';
export const installRecordKey = 'lockwarden.dev/install';

/** Whether the ClusterRoleBinding belongs to the installation in a namespace. */
export function isBindingOf(binding: unknown, namespace: string): boolean {
  return listAt(binding, 'subjects').some((each) => textAt(each, 'namespace') === namespace);
}

/**
 * The names of the components of the installation in a namespace. Null if they are not known. audit-only is never among them, because the
 * namespace's label decides the mode.
 */
export function declaredComponentsIn(binding: unknown, namespace: string): readonly string[] | null {
  if (!isBindingOf(binding, namespace)) return null;
  const annotations = objectAt(binding, 'metadata', 'annotations');
  const keys = Object.keys(annotations).filter((key) => key.startsWith(componentKeyPrefix));
  if (keys.length === 0) return recordedIn(textAt(annotations, installRecordKey));
  return keys.filter((key) => annotations[key] === 'true').map((key) => key.slice(componentKeyPrefix.length));
}

/** Until 0.9.0, only the installer's record named the components. */
function recordedIn(record: string): readonly string[] | null {
  const names = jsonValueAt(parseJson(record), 'components');
  return Array.isArray(names) ? asStringList(names).filter((name) => name !== 'audit-only') : null;
}
