/** Says what was probably meant by a field that a policy or a fence does not have, or that has no value. */
import type { JsonSchema } from '../text/input/json-schema.ts';
import { nearestName } from '../text/input/nearest.ts';
import type { FieldPath } from '../text/input/yaml.ts';
import { clusterPolicyDefinition, lockPolicyDefinition } from './api.ts';
import { jsonSchemaOfKind } from './json-schema.ts';
import { formatFieldPath } from './policy.ts';
import type { PolicyRef } from './policy-ref.ts';

export const policySchemas = {
  LockPolicy: jsonSchemaOfKind(lockPolicyDefinition),
  ClusterLockPolicy: jsonSchemaOfKind(clusterPolicyDefinition),
};

/** Like `adviceOnField`, but first looks whether the field belongs to the other kind of policy. */
export function adviceOnPolicyField(path: FieldPath, kind: PolicyRef['kind']): string {
  const other = kind === 'LockPolicy' ? 'ClusterLockPolicy' : 'LockPolicy';
  if (schemaAt(policySchemas[other], path) !== undefined) return `only a ${other} has it`;
  return adviceOnField(path, policySchemas[kind]);
}

/** Names the field with the nearest spelling, or else the place where this field belongs, or else the fields that are allowed there. */
export function adviceOnField(path: FieldPath, schema: JsonSchema): string {
  const name = String(path.at(-1));
  const parent = path.slice(0, -1);
  const known = Object.keys(schemaAt(schema, parent)?.properties ?? {});
  const place = properPlace(schema, parent, name);
  const meant = nearestName(name, known) ?? (place && formatFieldPath([...place, name]));
  if (meant !== undefined) return `did you mean \`${meant}\`?`;
  return `it has ${known.map((each) => `\`${each}\``).join(', ')}`;
}

export const fillOrDelete = 'fill it in, or delete its line';

/** Advises on a field without a value. For one that selects locks, it does not advise deleting it, which would silently widen the policy. */
export function adviceOnBlank([, section, field]: FieldPath, kind: PolicyRef['kind']): string {
  const isWholeSection = field === undefined;
  const selects = isWholeSection || ['names', 'namespaces', 'namespaceSelector'].includes(String(field));
  if (section !== 'match' || !selects) return fillOrDelete;
  const list = kind === 'LockPolicy' || field === 'names' ? 'names' : 'namespaces';
  return `fill it in; to mean all, write \`match.${list}: ['*']\``;
}

export function schemaAt(schema: JsonSchema, path: FieldPath): JsonSchema | undefined {
  return path.reduce<JsonSchema | undefined>(
    (current, step) => (typeof step === 'number' ? current?.items : current?.properties?.[String(step)]),
    schema,
  );
}

/**
 * Where a field belongs that is only indented wrongly: further out, or further in. A field of another branch means something else, as
 * `candidates.serviceAccounts` does for `exempt.serviceAccounts`. And a move into or out of `exempt` would reverse a field's effect.
 */
function properPlace(schema: JsonSchema, parent: FieldPath, name: string): FieldPath | undefined {
  if (parent.includes('exempt')) return undefined;
  const outer = parent.map((_, index) => parent.slice(0, -1 - index));
  return [...outer, ...placesIn(schemaAt(schema, parent) ?? {}, parent)]
    .filter((place) => !place.includes('exempt') && place[0] !== 'status')
    .find((place) => Object.hasOwn(schemaAt(schema, place)?.properties ?? {}, name));
}

function placesIn({ properties = {} }: JsonSchema, path: FieldPath): readonly FieldPath[] {
  return [path, ...Object.entries(properties).flatMap(([key, inner]) => placesIn(inner, [...path, key]))];
}
