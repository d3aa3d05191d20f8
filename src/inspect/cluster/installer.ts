/** Finds the record that `lockwarden install` leaves on the ClusterRoleBinding. */
import { listAt, parseJson, textAt } from '../../core/locks/json.ts';

export const installRecordKey = 'lockwarden.dev/install';

/** Null if the binding belongs to an installation in another namespace. */
export function storedRecordIn(binding: unknown, namespace: string): unknown {
  const isOwn = listAt(binding, 'subjects').some((each) => textAt(each, 'namespace') === namespace);
  return isOwn ? parseJson(textAt(binding, 'metadata', 'annotations', installRecordKey)) : null;
}
