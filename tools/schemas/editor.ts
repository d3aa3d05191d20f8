/** The JSON Schema of a file with one of lockwarden's kinds, for editors. */
import { clusterPolicyDefinition, type CustomKindDefinition } from '../../src/policy/api.ts';
import { editorSchemaOf } from '../../src/policy/json-schema.ts';
import type { JsonSchema } from '../../src/text/input/json-schema.ts';

function having(field: string, schema: JsonSchema = {}): JsonSchema {
  return { type: 'object', required: [field], properties: { [field]: schema } };
}

const filledSelector = {
  anyOf: [
    having('matchLabels', { type: 'object', minProperties: 1 }),
    having('matchExpressions', { type: 'array', minItems: 1 }),
  ],
};

/** What the CRD asks of a new ClusterLockPolicy. */
const scoped = having(
  'spec',
  having('match', { anyOf: [having('namespaces'), having('namespaceSelector', filledSelector)] }),
);

export function fileSchemaOf(kind: CustomKindDefinition): JsonSchema {
  const schema = editorSchemaOf(kind);
  return kind === clusterPolicyDefinition ? { ...schema, allOf: [scoped] } : schema;
}
