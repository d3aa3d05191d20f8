/**
 * Finds the slips that only the applied manifest shows, of which `kubectl apply` and Argo CD keep a copy in an annotation. They remove fields
 * without a value, known or not, before they send a policy or a fence. And the API server removes the status of an export.
 * SOURCE: https://github.com/kubernetes/kubectl/blob/v0.34.0/pkg/cmd/apply/apply.go (pruneNullsFromMap)
 */
import { isDeepStrictEqual } from 'node:util';
import { lastAppliedKey } from '../core/last-applied.ts';
import { isObject, jsonValueAt, listAt, parseJson, textAt } from '../general/json.ts';
import { valueAtFieldPath } from '../text/input/manifests.ts';
import type { FieldPath } from '../text/input/yaml.ts';
import type { PolicyValidationError } from './policy.ts';
import { slipAt, slipsIn, type CheckedKind, type Slip } from './slips.ts';

/** LIMIT: no field of a policy or a fence is deeper. */
const depthMax = 8;

export const invalidExport = {
  message: 'this is the export of an invalid object, and may cover more than its author meant',
  suggestion: 'apply the corrected file instead, or correct `spec` as the conditions say and delete `status`',
};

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

/** The slips in the manifest that a write applies. Empty unless the write itself sets the annotation. */
export function slipsAppliedBy(
  { object, oldObject }: { readonly object: unknown; readonly oldObject: unknown },
  kind: CheckedKind,
): readonly PolicyValidationError[] {
  if (lastAppliedTextOf(object) === lastAppliedTextOf(oldObject)) return [];
  return appliedSlipsOf(object, kind, () => true);
}

/**
 * The slips that have changed a stored object, for when no webhook was asked. The annotation may be old, so it counts only for a part that
 * is still as it was applied, and that differs from the last valid version.
 */
export function slipsAppliedTo(
  object: unknown,
  kind: CheckedKind,
  lastValidSpec: unknown,
): readonly PolicyValidationError[] {
  const applied = withoutNulls(lastAppliedOf(object));
  const isNewlyApplied = (part: FieldPath): boolean => {
    const stored = valueAtFieldPath(object, part);
    const lastValid = valueAtFieldPath({ spec: lastValidSpec }, part);
    const isNew = lastValidSpec === null || !isDeepStrictEqual(stored, lastValid);
    return isNew && isDeepStrictEqual(stored, valueAtFieldPath(applied, part));
  };
  // Thousands of slips can concern one large part.
  const answers = new Map<string, boolean>();
  return appliedSlipsOf(object, kind, (part) =>
    answers.getOrInsertComputed(part.join('.'), () => isNewlyApplied(part)),
  );
}

/** @param counts whether the slips that concern this part of the object count */
function appliedSlipsOf(
  object: unknown,
  kind: CheckedKind,
  counts: (part: FieldPath) => boolean,
): readonly PolicyValidationError[] {
  const applied = lastAppliedOf(object);
  if (restoresInvalidExport(object, applied) && counts(['spec']))
    return [slipAt(['status'], `${invalidExport.message} (${invalidExport.suggestion})`)];
  const isRemoved = ({ path }: Slip): boolean =>
    valueAtFieldPath(applied, path) === null && valueAtFieldPath(object, path) === undefined;
  return slipsIn(applied, kind, (slip) => isRemoved(slip) && counts(partConcernedBy(slip)));
}

/** The field of `spec` that has the slip. An unknown field outside those may have been meant for any of them. */
function partConcernedBy({ path, isUnknown }: Slip): FieldPath {
  return isUnknown && path.length <= 2 ? ['spec'] : path.slice(0, 2);
}

/** An export that has become the next generation of its object is no restore, but a correction. */
function restoresInvalidExport(object: unknown, applied: unknown): boolean {
  return isMarkedInvalid(applied) && generationOf(object) !== generationOf(applied) + 1;
}

/** Whether the status says that the present generation is invalid. A policy has a condition for that, and a fence a reason. */
export function isMarkedInvalid(object: unknown): boolean {
  const generation = jsonValueAt(object, 'metadata', 'generation');
  if (jsonValueAt(object, 'status', 'observedGeneration') !== generation) return false;
  const reasons = listAt(object, 'status', 'conditions').map((each) => textAt(each, 'reason'));
  return reasons.includes('FieldInvalid') || reasons.includes('Invalid');
}

function generationOf(object: unknown): number {
  const generation = jsonValueAt(object, 'metadata', 'generation');
  return typeof generation === 'number' ? generation : 0;
}

/** Removes the fields without a value, as kubectl does. */
export function withoutNulls(value: unknown, depth = 0): unknown {
  if (depth > depthMax) return value;
  if (Array.isArray(value)) return value.map((item) => withoutNulls(item, depth + 1));
  if (!isObject(value)) return value;
  const fields = Object.entries(value).filter(([, child]) => child !== null);
  return Object.fromEntries(fields.map(([name, child]) => [name, withoutNulls(child, depth + 1)]));
}
