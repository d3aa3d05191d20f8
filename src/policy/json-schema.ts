/** JSON Schemas of the policy API: a plain one, and a strict one with which editors complete fields and mark unknown ones. */
import * as z from 'zod';
import type { JsonSchema } from '../text/input/json-schema.ts';
import { apiVersion, type CustomKindDefinition } from './api.ts';

/** Converts a zod schema to JSON Schema, with descriptions, defaults and `x-kubernetes-` keys. */
export function jsonSchemaOf(part: z.ZodType): JsonSchema {
  const schema = z.toJSONSchema(part, { io: 'input', target: 'draft-7', reused: 'inline' });
  // The cast is safe: zod's type covers all of JSON Schema, but the policy API uses only the subset in `JsonSchema`.
  return without(schema as JsonSchema, ['$schema']);
}

export function jsonSchemaOfKind({ kind, description, spec, status }: CustomKindDefinition): JsonSchema {
  return {
    description,
    type: 'object',
    required: ['apiVersion', 'kind', 'metadata', 'spec'],
    properties: {
      apiVersion: { description: 'The version of the policy API.', type: 'string', const: apiVersion },
      kind: { description: 'The kind of policy.', type: 'string', const: kind },
      metadata: metadataSchema,
      spec: jsonSchemaOf(spec),
      status: jsonSchemaOf(status),
    },
  };
}

/** SOURCE: https://kubernetes.io/docs/reference/kubernetes-api/common-definitions/object-meta/ */
const metadataSchema: JsonSchema = {
  description: 'Standard Kubernetes object metadata.',
  type: 'object',
  properties: {
    name: { description: 'The name, unique among policies of this kind and namespace.', type: 'string' },
    namespace: { description: 'The namespace, if the kind is namespaced.', type: 'string' },
    labels: { description: 'Labels.', type: 'object', additionalProperties: { type: 'string' } },
    annotations: { description: 'Annotations.', type: 'object', additionalProperties: { type: 'string' } },
    ...Object.fromEntries(
      ['generateName', 'uid', 'resourceVersion', 'creationTimestamp', 'deletionTimestamp', 'selfLink'].map(
        (name) => [name, { description: 'Set by the API server.', type: 'string' }],
      ),
    ),
    generation: { description: 'Set by the API server.', type: 'integer' },
    deletionGracePeriodSeconds: { description: 'Set by the API server.', type: 'integer' },
    finalizers: { description: 'Keys that block deletion.', type: 'array', items: { type: 'string' } },
    ownerReferences: { description: 'Owners.', type: 'array', items: { type: 'object' } },
    managedFields: { description: 'Set by the API server.', type: 'array', items: { type: 'object' } },
  },
};

/** The JSON Schema of a kind for editors. It forbids unknown fields, and omits the `x-kubernetes-` keywords. */
export function editorSchemaOf(policyKind: CustomKindDefinition): JsonSchema {
  const closed = rewrite(jsonSchemaOfKind(policyKind), (schema) => {
    const extensions = Object.keys(schema).filter((keyword) => keyword.startsWith('x-kubernetes-'));
    const rest = without(schema, extensions);
    return schema.properties === undefined ? rest : { ...rest, additionalProperties: false };
  });
  return { $schema: 'http://json-schema.org/draft-07/schema#', title: policyKind.kind, ...closed };
}

/** Applies `change` to a schema and to those of its properties and items, innermost first. */
export function rewrite(schema: JsonSchema, change: (schema: JsonSchema) => JsonSchema): JsonSchema {
  const { properties, items, additionalProperties } = schema;
  return change({
    ...schema,
    ...(properties !== undefined && {
      properties: Object.fromEntries(
        Object.entries(properties).map(([name, property]) => [name, rewrite(property, change)]),
      ),
    }),
    ...(items !== undefined && { items: rewrite(items, change) }),
    ...(typeof additionalProperties === 'object' && {
      additionalProperties: rewrite(additionalProperties, change),
    }),
  });
}

export function without(schema: JsonSchema, keywords: readonly string[]): JsonSchema {
  return Object.fromEntries(Object.entries(schema).filter(([keyword]) => !keywords.includes(keyword)));
}
