/** Fields that a JSON Schema does not have. */
import type { JsonSchema } from './json-schema.ts';
import { didYouMean } from './nearest.ts';
import type { YamlFieldPath, ErrorAtFieldPath } from './yaml.ts';

export interface UnknownField {
  readonly path: YamlFieldPath;
  /** The schema's fields that the parent object does not set. */
  readonly free: readonly string[];
}

/** The fields of `value` that are not in `schema`. Values of a wrong type are skipped. */
export function* unknownFields(
  value: unknown,
  schema: JsonSchema,
  path: YamlFieldPath = [],
): Generator<UnknownField> {
  if (Array.isArray(value)) {
    const { items } = schema;
    if (items === undefined) return;
    for (const [index, item] of (value as readonly unknown[]).entries())
      yield* unknownFields(item, items, [...path, index]);
    return;
  }
  if (typeof value !== 'object' || value === null) return;
  const known = propertiesOf(schema);
  const { additionalProperties } = schema;
  for (const [key, child] of Object.entries(value) as [string, unknown][]) {
    // Every object inherits `constructor`, which is not a field.
    const property = known !== undefined && Object.hasOwn(known, key) ? known[key] : undefined;
    const inner = property ?? (typeof additionalProperties === 'object' ? additionalProperties : undefined);
    if (inner !== undefined) yield* unknownFields(child, inner, [...path, key]);
    else if (known !== undefined && additionalProperties !== true)
      yield {
        path: [...path, key],
        free: Object.keys(known).filter((name) => !Object.hasOwn(value, name)),
      };
  }
}

/** The properties of a schema, merged over its `anyOf` alternatives; undefined if it lists none. */
function propertiesOf(schema: JsonSchema): Readonly<Record<string, JsonSchema>> | undefined {
  if (schema.properties !== undefined) return schema.properties;
  const forms = ((schema['anyOf'] ?? []) as readonly JsonSchema[])
    .map(propertiesOf)
    .filter((each) => each !== undefined);
  return forms.length === 0 ? undefined : (Object.assign({}, ...forms) as Record<string, JsonSchema>);
}

/** The unknown fields as error messages, with a suggestion if an unset field has a similar name. */
export function unknownFieldErrors(value: unknown, schema: JsonSchema): readonly ErrorAtFieldPath[] {
  return Array.from(unknownFields(value, schema), ({ path, free }) => {
    const field = String(path.at(-1));
    return { path, message: `the field \`${field}\` is not known${didYouMean(field, free)}` };
  });
}
