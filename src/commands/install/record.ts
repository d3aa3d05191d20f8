/**
 * The installer's record of its choices, in an annotation of the ClusterRoleBinding. lockwarden's token cannot write that object, and
 * every way to uninstall deletes it. Pure.
 *
 * INVARIANT: the record is applied with the manifests. So a `kubectl apply` by an earlier release removes it, and leaves no outdated one.
 */
import { asStringList, listAt, parseJson, textAt } from '../../general/json.ts';
import { installRecordKey, isBindingOf } from '../../inspect/cluster/snapshot/declared-components.ts';
import type { KubeObject } from '../../kube-client/objects.ts';
import type { Source } from './source.ts';
import { withAnnotations } from '../../kube-client/annotations.ts';

export interface InstallRecord {
  readonly version: string;
  /** The components that the installer must not choose by itself. */
  readonly declined: readonly string[];
  readonly apiServerPorts: readonly number[];
  readonly source: Source;
  readonly pullSecrets: readonly string[];
}

/** Copies an object, with `value` as JSON in the annotation `key`. */
export function annotated<T extends KubeObject>(object: T, key: string, value: unknown): T {
  return withAnnotations(object, { [key]: JSON.stringify(value) });
}

export function parsedAnnotationOf(object: unknown, key: string): unknown {
  return parseJson(textAt(object, 'metadata', 'annotations', key));
}

/** Adds the record to lockwarden's ClusterRoleBinding among the objects. */
export function withRecord(objects: readonly KubeObject[], record: InstallRecord): readonly KubeObject[] {
  return objects.map((each) =>
    each.kind === 'ClusterRoleBinding' && each.metadata?.name === 'lockwarden'
      ? annotated(each, installRecordKey, record)
      : each,
  );
}

/** Reads the record from the ClusterRoleBinding. Null if it has no readable one, or belongs to an installation in another namespace. */
export function recordIn(binding: unknown, namespace: string): InstallRecord | null {
  if (!isBindingOf(binding, namespace)) return null;
  const stored = parsedAnnotationOf(binding, installRecordKey);
  const kind = textAt(stored, 'source', 'kind');
  if (kind !== 'image' && kind !== 'program') return null;
  return {
    version: textAt(stored, 'version'),
    declined: asStringList(listAt(stored, 'declined')),
    apiServerPorts: listAt(stored, 'apiServerPorts').filter((each) => typeof each === 'number'),
    source: { kind, image: textAt(stored, 'source', 'image') || null },
    pullSecrets: asStringList(listAt(stored, 'pullSecrets')),
  };
}
