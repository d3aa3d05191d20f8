/** A JSON Schema as lines: fields with their types, whether they may be left out, the values that they take. */

/** Only the keywords that are used here. */
export interface Schema {
  readonly type?: string | readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: Schema | boolean;
  readonly required?: readonly string[];
  readonly items?: Schema;
  readonly enum?: readonly unknown[];
  readonly const?: unknown;
  readonly default?: unknown;
  readonly anyOf?: readonly Schema[];
}

/** Each line begins with `path`. */
export function schemaLines(path: string, schema: Schema): readonly string[] {
  const { properties = {}, required = [], items, additionalProperties, anyOf = [] } = schema;
  const values = [...(schema.enum ?? []), ...(schema.const === undefined ? [] : [schema.const])];
  return [
    ...[schema.type ?? []].flat().map((type) => `${path} is ${type}`),
    ...values.map((value) => `${path} may be ${JSON.stringify(value)}`),
    ...(schema.default === undefined ? [] : [`${path} is ${JSON.stringify(schema.default)} by default`]),
    ...Object.entries(properties).flatMap(([key, field]) => [
      `${path}.${key} is ${required.includes(key) ? 'required' : 'optional'}`,
      ...schemaLines(`${path}.${key}`, field),
    ]),
    ...(items === undefined ? [] : schemaLines(`${path}[]`, items)),
    ...(typeof additionalProperties === 'object' ? schemaLines(`${path}.*`, additionalProperties) : []),
    ...anyOf.flatMap((each) => schemaLines(path, each)),
  ];
}
