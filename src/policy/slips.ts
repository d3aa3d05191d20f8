/**
 * Finds the *slips* in a policy or a fence: fields that it does not have, and fields without a value. Either would silently make it say
 * something else than its author wrote. The CRDs keep both, so they show in the object, whichever tool has written it.
 */
import { isObject, jsonValueAt } from '../general/json.ts';
import type { JsonSchema } from '../text/input/json-schema.ts';
import { unknownFields } from '../text/input/unknown-fields.ts';
import type { FieldPath } from '../text/input/yaml.ts';
import { adviceOnBlank, adviceOnPolicyField, policySchemas } from './field-advice.ts';
import { faultsMax, formatFieldPath, type PolicyValidationError } from './policy.ts';
import type { PolicyRef } from './policy-ref.ts';

/** What the search for slips needs to know of a kind. */
export interface CheckedKind {
  readonly schema: JsonSchema;
  readonly adviceOnUnknown: (path: FieldPath) => string;
  readonly adviceOnBlank: (path: FieldPath) => string;
}

function checkedPolicyKind(kind: PolicyRef['kind']): CheckedKind {
  return {
    schema: policySchemas[kind],
    adviceOnUnknown: (path) => adviceOnPolicyField(path, kind),
    adviceOnBlank: (path) => adviceOnBlank(path, kind),
  };
}

export const checkedPolicyKinds = {
  LockPolicy: checkedPolicyKind('LockPolicy'),
  ClusterLockPolicy: checkedPolicyKind('ClusterLockPolicy'),
};

/** The one field that may be blank. A message changes no verdict, so the API server removes it then. */
export const optionalTextField = 'message';

/** LIMIT: no real field has a longer name, and the search for a similar name takes time for each character. */
const nameLengthMax = 64;

/** An unknown field, or a known one without a value. */
export interface Slip {
  readonly path: FieldPath;
  readonly isUnknown: boolean;
}

/** Returns an error for each of the first few slips in an object, among those that count. Never throws. */
export function slipsIn(
  object: unknown,
  kind: CheckedKind,
  counts: (slip: Slip) => boolean = () => true,
): readonly PolicyValidationError[] {
  return firstSlipsIn(object, kind, counts).map(({ path, isUnknown }) =>
    isUnknown
      ? slipAt(path, `unknown field (${kind.adviceOnUnknown(path)})`)
      : slipAt(path, `it has no value (${kind.adviceOnBlank(path)})`),
  );
}

export function slipAt(path: FieldPath, why: string): PolicyValidationError {
  return { path, field: escaped(formatFieldPath(path)), why };
}

export function hasUnknownField(object: unknown, kind: CheckedKind): boolean {
  return allSlipsIn(object, kind).some(({ isUnknown }) => isUnknown);
}

/** Takes the first few slips that count and stops the search, because an object can have thousands. */
export function firstSlipsIn(
  object: unknown,
  kind: CheckedKind,
  counts: (slip: Slip) => boolean,
): readonly Slip[] {
  const first = allSlipsIn(object, kind).filter(counts).take(faultsMax);
  return Array.from(first, (slip) => ({ ...slip, path: slip.path.map(shortened) }));
}

/** Yields the unknown fields, and then the blank ones of `spec`. The API server itself decides what `metadata` and `status` may have. */
function* allSlipsIn(object: unknown, { schema }: CheckedKind): Generator<Slip> {
  const written = isObject(object) ? { ...object, metadata: null, status: null } : null;
  for (const { path } of unknownFields(written, schema)) yield { path, isUnknown: true };
  for (const path of blanksIn(jsonValueAt(object, 'spec'), schema.properties?.['spec'] ?? {}, ['spec']))
    yield { path, isUnknown: false };
}

/** Yields the path of each known field without a value. It follows the schema, and so ends even in a value that is nested without limit. */
function* blanksIn(value: unknown, schema: JsonSchema, path: FieldPath): Generator<FieldPath> {
  if (Array.isArray(value) && schema.items !== undefined)
    for (const [index, item] of value.entries()) yield* blanksIn(item, schema.items, [...path, index]);
  if (!isObject(value)) return;
  for (const [name, child] of Object.entries(value)) {
    const inner = schemaOfField(schema, name);
    const mayBeBlank = name === optionalTextField && schema.properties !== undefined;
    if (inner === undefined || mayBeBlank) continue;
    if (child === null) yield [...path, name];
    else yield* blanksIn(child, inner, [...path, name]);
  }
}

/** The schema of a field of an object, or of a key of a map. Undefined for an unknown field. */
function schemaOfField(
  { properties = {}, additionalProperties }: JsonSchema,
  name: string,
): JsonSchema | undefined {
  if (Object.hasOwn(properties, name)) return properties[name];
  return typeof additionalProperties === 'object' ? additionalProperties : undefined;
}

function shortened(step: FieldPath[number]): FieldPath[number] {
  return typeof step === 'string' ? step.slice(0, nameLengthMax) : step;
}

/** Escapes all but printable ASCII, so that an invisible or look-alike character shows. */
function escaped(field: string): string {
  return field.replaceAll(/[^ -~]/gu, (character) => `\\u{${(character.codePointAt(0) ?? 0).toString(16)}}`);
}
