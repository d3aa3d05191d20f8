/** Finds unknown and blank fields (*slips*) in a stored policy or fence. The webhook rejects those, but may not have been asked. */
import { jsonValueAt, listAt, textAt } from '../core/locks/json.ts';
import { valueAtFieldPath } from '../text/input/manifests.ts';
import type { PolicyValidationError } from './policy.ts';
import { lastAppliedOf, wideningBlanksOf } from './removed-blanks.ts';
import { slipAt, slipsIn, unknownPathsIn, type CheckedKind } from './slips.ts';

/** @param lastValidSpec null if no version has been valid */
export function storedSlipsOf(
  object: unknown,
  kind: CheckedKind,
  lastValidSpec: unknown,
): readonly PolicyValidationError[] {
  const slips = slipsIn(object, kind);
  if (slips.length > 0) return slips;
  return [...fieldsDroppedFrom(object, kind), ...wideningBlanksOf(object, kind, lastValidSpec)];
}

/**
 * The unknown fields that the CRDs of 0.9.0 have dropped. That version found them in the annotation of `kubectl apply`, and called the object
 * invalid. It stays so until its `spec` changes, or the corrected file is applied.
 */
function fieldsDroppedFrom(object: unknown, kind: CheckedKind): readonly PolicyValidationError[] {
  if (!isMarkedInvalid(object)) return [];
  const paths = unknownPathsIn(lastAppliedOf(object), kind);
  const dropped = paths.filter((path) => valueAtFieldPath(object, path) === undefined);
  const remedy = 'apply the corrected file, and in Argo CD sync it by hand';
  return dropped.map((path) =>
    slipAt(path, `the API server has dropped this unknown field (${kind.adviceOnUnknown(path)}): ${remedy}`),
  );
}

/** Whether the status says that the present generation is invalid. A policy has a condition for that, and a fence a reason. */
export function isMarkedInvalid(object: unknown): boolean {
  const generation = jsonValueAt(object, 'metadata', 'generation');
  if (jsonValueAt(object, 'status', 'observedGeneration') !== generation) return false;
  const reasons = listAt(object, 'status', 'conditions').map((each) => textAt(each, 'reason'));
  return reasons.includes('FieldInvalid') || reasons.includes('Invalid');
}
