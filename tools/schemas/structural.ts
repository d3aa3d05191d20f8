import type { z } from 'zod';
import { apiVersion, type CustomKindDefinition } from '../../src/policy/api.ts';
import { jsonSchemaOf, rewrite, without } from '../../src/policy/json-schema.ts';
import type { JsonSchema } from '../../src/text/input/json-schema.ts';

/**
 * The OpenAPI schema for a CRD, which Kubernetes requires to be structural: no `$schema`, no `propertyNames`, nothing that forbids unknown
 * fields (the API server prunes them), and a `format` for integers.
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
    properties: {
      apiVersion: { description: `\`${apiVersion}\`.`, type: 'string' },
      kind: { description: 'The kind of policy.', type: 'string' },
      metadata: { type: 'object' },
      spec: structural(spec),
      // Flux and Helm take an object without a status for healthy, before a replica has checked it.
      status: { ...structural(status), default: { observedGeneration: 0 } },
    },
  };
}
