/** The expectations follow the sources of apimachinery; test/integration compares the model with a real API server. */
import { expect, it } from 'vitest';
import type { JsonObject } from '../../../../src/general/json.ts';
import { managedFieldsAfterWrite } from '../../../../src/commands/test/model/managed-fields.ts';

const apiVersion = 'coordination.k8s.io/v1';
const writer = { manager: 'w', apiVersion, nowMs: Date.parse('2026-01-01T00:00:40.999Z') };

function lease(spec: JsonObject, managedFields?: readonly JsonObject[]): JsonObject {
  return { apiVersion, kind: 'Lease', metadata: { name: 'x', namespace: 'y', managedFields }, spec };
}

function entry(manager: string, second: number, ...fields: readonly string[]): JsonObject {
  const time = `2026-01-01T00:00:${second}Z`;
  const fieldsV1 = { 'f:spec': Object.fromEntries(fields.map((field) => [`f:${field}`, {}])) };
  return { manager, operation: 'Update', apiVersion, time, fieldsType: 'FieldsV1', fieldsV1 };
}

it('stamps a creation in whole seconds, rounded down', () => {
  const object = { ...lease({ a: 1 }), metadata: { name: 'x', labels: { app: 'x' } } };
  const fieldsV1 = { 'f:metadata': { 'f:labels': { '.': {}, 'f:app': {} } }, 'f:spec': { 'f:a': {} } };
  expect(managedFieldsAfterWrite(null, object, writer)).toEqual([{ ...entry('w', 40), fieldsV1 }]);
});

const spec = { a: 1, b: 1, c: 1 };
const stamps = [entry('m', 10, 'a', 'b'), entry('w', 11, 'c')];
const supplied = [{ ...entry('x', 20, 'a', 'b'), time: '2026-01-01T00:00:20.123456Z' }];

it.each([
  [
    'gives a changed field to the writer',
    lease({ ...spec, b: 2 }),
    [entry('m', 10, 'a'), entry('w', 40, 'b', 'c')],
  ],
  ['keeps the writer’s time if nothing changes', lease(spec), stamps],
  ['stamps nobody for removed fields', lease({ c: 1 }), [entry('w', 11, 'c')]],
  ['turns tracking off with []', lease(spec, []), []],
  ['turns tracking off with [{}]', lease(spec, [{}]), []],
  [
    'starts from a supplied list',
    lease({ ...spec, b: 2 }, supplied),
    [entry('x', 20, 'a'), entry('w', 40, 'b')],
  ],
  ['ignores an invalid list', lease(spec, [{ ...entry('x', 20, 'a'), operation: 'Steal' }]), stamps],
])('an update %s', (_, next, expected) => {
  expect(managedFieldsAfterWrite(lease(spec, stamps), next, writer)).toEqual(expected);
});

it('never starts tracking after the creation', () => {
  expect(managedFieldsAfterWrite(null, lease({}), writer)).toEqual([]);
  expect(managedFieldsAfterWrite(lease({ a: 0 }), lease(spec), writer)).toEqual([]);
});

it('merges the oldest updaters beyond ten', () => {
  const updates = Array.from({ length: 12 }, (_, index) => entry(`m${index}`, 10 + index, `f${index}`));
  const applied = { ...entry('z', 10, 'z'), operation: 'Apply' };
  const result = managedFieldsAfterWrite(lease(spec, [...updates, applied]), lease(spec), writer);
  expect(result).toEqual([applied, entry('ancient-changes', 12, 'f0', 'f1', 'f2'), ...updates.slice(3)]);
});
