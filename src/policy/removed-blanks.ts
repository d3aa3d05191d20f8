/**
 * Finds the *blanks*, or fields without a value, that `kubectl apply` and Argo CD remove from a policy or a fence before they send it. Only
 * their copy of the manifest, in an annotation, still has those.
 * SOURCE: https://github.com/kubernetes/kubectl/blob/v0.34.0/pkg/cmd/apply/apply.go (pruneNullsFromMap)
 */
import { isDeepStrictEqual } from 'node:util';
import { lastAppliedKey } from '../core/last-applied.ts';
import { isObject, jsonValueAt, listAt, parseJson, textAt } from '../core/locks/json.ts';
import { valueAtFieldPath } from '../text/input/manifests.ts';
import type { PolicyValidationError } from './policy.ts';
import { blankPathsIn, blankSlipAt, type CheckedKind } from './slips.ts';

/** LIMIT: no field of a policy or a fence is deeper. */
const depthMax = 8;

export function lastAppliedTextOf(object: unknown): string {
  return textAt(object, 'metadata', 'annotations', lastAppliedKey);
}

/** The manifest that was last applied to this object. Null if there is none, or the annotation was copied from another object. */
export function lastAppliedOf(object: unknown): unknown {
  const applied = parseJson(lastAppliedTextOf(object));
  const namespace = textAt(object, 'metadata', 'namespace');
  const isSame = (...path: readonly string[]): boolean =>
    textAt(applied, ...path) === textAt(object, ...path);
  const isOwn =
    isSame('kind') && isSame('metadata', 'name') && (namespace === '' || isSame('metadata', 'namespace'));
  return isOwn ? applied : null;
}

/** The blanks in the manifest that a write applies. Empty unless the write itself sets the annotation. */
export function blanksAppliedBy(
  { object, oldObject }: { readonly object: unknown; readonly oldObject: unknown },
  kind: CheckedKind,
): readonly PolicyValidationError[] {
  if (lastAppliedTextOf(object) === lastAppliedTextOf(oldObject)) return [];
  return oldObject === null && isRestored(object) ? [] : removedBlanksOf(object, kind);
}

/**
 * The blanks that have widened a stored object, for when no webhook was asked. The annotation may be old, so it counts only for a field that
 * is still as it was applied, and that differs from the last valid version.
 */
export function wideningBlanksOf(
  object: unknown,
  kind: CheckedKind,
  lastValidSpec: unknown,
): readonly PolicyValidationError[] {
  if (lastValidSpec === null && isRestored(object)) return [];
  const blanks = removedBlanksOf(object, kind);
  if (blanks.length === 0) return [];
  const applied = jsonValueAt(lastAppliedOf(object), 'spec');
  const widened = kind.scopeFields.filter((field) => {
    const stored = jsonValueAt(object, 'spec', field);
    const isNew = lastValidSpec === null || !isDeepStrictEqual(stored, jsonValueAt(lastValidSpec, field));
    return isNew && isDeepStrictEqual(stored, withoutNulls(jsonValueAt(applied, field) ?? undefined));
  });
  return blanks.filter(({ path }) => widened.includes(String(path[1])));
}

function removedBlanksOf(object: unknown, kind: CheckedKind): readonly PolicyValidationError[] {
  const paths = blankPathsIn(lastAppliedOf(object), kind);
  const removed = paths.filter((path) => valueAtFieldPath(object, path) === undefined);
  return removed.map((path) => blankSlipAt(path, kind));
}

/** Whether Velero or `kubectl create` has brought the annotation back from a backup. They remove nothing, so the object is as it was saved. */
function isRestored(object: unknown): boolean {
  const managers = listAt(object, 'metadata', 'managedFields').map((entry) => textAt(entry, 'manager'));
  return (
    managers.includes('kubectl-create') ||
    textAt(object, 'metadata', 'labels', 'velero.io/restore-name') !== ''
  );
}

/** Removes the fields without a value, as kubectl does. */
export function withoutNulls(value: unknown, depth = 0): unknown {
  if (depth > depthMax) return value;
  if (Array.isArray(value)) return value.map((item) => withoutNulls(item, depth + 1));
  if (!isObject(value)) return value;
  const fields = Object.entries(value).filter(([, child]) => child !== null);
  return Object.fromEntries(fields.map(([name, child]) => [name, withoutNulls(child, depth + 1)]));
}
