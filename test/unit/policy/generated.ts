/** Generates policies from the API's schema, so that each new field is generated too. A new text field needs examples here. */
import * as fc from 'fast-check';
import { z } from 'zod';

const patterns = ['*', 'orders', 'o*', '*s', 'legacy-*', 'istio-leader'];
const expressions = [
  'true',
  'after.holder == "b"',
  'requester.pod != ""',
  'lease.state != "doubt"',
  '1 / after.transitions == 1',
];

const examples: Readonly<Record<string, readonly string[]>> = {
  names: patterns,
  excludeNames: patterns.slice(1),
  tolerance: ['0s', '2s', '8s'],
  toleranceMax: ['1s', '4s'],
  min: ['2s', '10s'],
  max: ['10s', '60s', '24h'],
  serviceAccounts: ['team/candidate', 'team/ci'],
  holderExpression: expressions,
  expression: expressions,
  name: ['a', 'b'],
  message: ['ask us'],
  users: ['jane', 'joe'],
  groups: ['sre'],
  container: ['manager', 'sidecar'],
};

/** @param without the fields to leave out, at any depth */
export function generated<Schema extends z.ZodType>(
  schema: Schema,
  without: readonly string[] = [],
): fc.Arbitrary<z.infer<Schema>> {
  return valuesOf(schema, '', without) as fc.Arbitrary<z.infer<Schema>>;
}

function valuesOf(schema: unknown, field: string, without: readonly string[]): fc.Arbitrary<unknown> {
  if (schema instanceof z.ZodOptional)
    return fc.oneof(fc.constant(undefined), valuesOf(schema.unwrap(), field, without));
  if (schema instanceof z.ZodArray)
    return fc.array(valuesOf(schema.element, field, without), {
      minLength: 1,
      maxLength: field === 'rules' ? 6 : 2,
    });
  if (schema instanceof z.ZodEnum) return fc.constantFrom<unknown>(...schema.options);
  if (schema instanceof z.ZodBoolean) return fc.boolean();
  if (schema instanceof z.ZodObject) {
    const fields = Object.entries<unknown>(schema.shape).filter(([name]) => !without.includes(name));
    return fc.record(
      Object.fromEntries(fields.map(([name, child]) => [name, valuesOf(child, name, without)])),
    );
  }
  const values = examples[field];
  if (values === undefined) throw new Error(`the field ${field} has no examples`);
  return fc.constantFrom(...values);
}
