import type { z } from 'zod';
import { apiVersion, type CustomKindDefinition } from '../../src/policy/api.ts';
import { jsonSchemaOf, rewrite, without } from '../../src/policy/json-schema.ts';
import { optionalTextField } from '../../src/policy/slips.ts';
import type { JsonSchema } from '../../src/text/input/json-schema.ts';

/**
 * The OpenAPI schema for a CRD, which Kubernetes requires to be structural: no `$schema`, no `propertyNames`, nothing that forbids unknown
 * fields, and a `format` for integers.
 * SOURCE: https://kubernetes.io/docs/tasks/extend-kubernetes/custom-resources/custom-resource-definitions/#specifying-a-structural-schema
 */
export function structuralSchemaOf({ description, spec, status }: CustomKindDefinition): JsonSchema {
  const structural = (part: z.ZodType): JsonSchema =>
    rewrite(jsonSchemaOf(part), (schema) => {
      const stripped = without(schema, ['propertyNames']);
      return schema.type === 'integer' ? { ...without(stripped, ['maximum']), format: 'int64' } : stripped;
    });
  return {
    description,
    type: 'object',
    required: ['spec'],
    // A field of `spec` that is not indented lands here.
    'x-kubernetes-preserve-unknown-fields': true,
    properties: {
      apiVersion: { description: `\`${apiVersion}\`.`, type: 'string' },
      kind: { description: 'The kind of policy.', type: 'string' },
      metadata: { type: 'object' },
      spec: rewrite(structural(spec), keepingSlips),
      // Flux and Helm take an object without a status for healthy, before a replica has checked it.
      status: { ...structural(status), default: { observedGeneration: 0 } },
    },
  };
}

/**
 * Makes the API server keep the unknown fields of an object, and those without a value. It would otherwise remove them before any webhook
 * or replica sees them. A required field without a value it rejects by itself.
 * SOURCE: https://kubernetes.io/docs/tasks/extend-kubernetes/custom-resources/custom-resource-definitions/#field-pruning
 */
function keepingSlips(schema: JsonSchema): JsonSchema {
  const { properties, additionalProperties, required = [] } = schema;
  if (typeof additionalProperties === 'object')
    return { ...schema, additionalProperties: { ...additionalProperties, nullable: true } };
  if (properties === undefined) return schema;
  const fields = Object.entries(properties).map(([name, field]) => {
    const isKept = !required.includes(name) && name !== optionalTextField;
    return [name, isKept ? { ...field, nullable: true } : field] as const;
  });
  return { ...schema, properties: Object.fromEntries(fields), 'x-kubernetes-preserve-unknown-fields': true };
}
