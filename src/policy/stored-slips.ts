/** Finds unknown and blank fields (*slips*) in a stored policy or fence. The webhook rejects those, but may not have been asked. */
import { valueAtFieldPath } from '../text/input/manifests.ts';
import type { PolicyValidationError } from './policy.ts';
import { isMarkedInvalid, lastAppliedOf, slipsAppliedTo } from './applied-slips.ts';
import { firstSlipsIn, slipAt, slipsIn, type CheckedKind, type Slip } from './slips.ts';

/** @param lastValidSpec null if no version has been valid */
export function storedSlipsOf(
  object: unknown,
  kind: CheckedKind,
  lastValidSpec: unknown,
): readonly PolicyValidationError[] {
  const slips = slipsIn(object, kind);
  if (slips.length > 0) return slips;
  return [...fieldsDroppedFrom(object, kind), ...slipsAppliedTo(object, kind, lastValidSpec)];
}

/**
 * The unknown fields that the CRDs of 0.9.0 have dropped. That version found them in the annotation of `kubectl apply`, and called the object
 * invalid. It stays so until its `spec` changes, or the corrected file is applied.
 */
function fieldsDroppedFrom(object: unknown, kind: CheckedKind): readonly PolicyValidationError[] {
  if (!isMarkedInvalid(object)) return [];
  const applied = lastAppliedOf(object);
  const isDropped = ({ path, isUnknown }: Slip): boolean =>
    isUnknown && valueAtFieldPath(applied, path) !== null && valueAtFieldPath(object, path) === undefined;
  const remedy = 'apply the corrected file, and in Argo CD sync it by hand';
  return firstSlipsIn(applied, kind, isDropped).map(({ path }) =>
    slipAt(path, `the API server has dropped this unknown field (${kind.adviceOnUnknown(path)}): ${remedy}`),
  );
}
