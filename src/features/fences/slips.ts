/** Describes a LockFence for the search for unknown and blank fields. */
import { adviceOnField, fillOrDelete } from '../../policy/field-advice.ts';
import { jsonSchemaOfKind } from '../../policy/json-schema.ts';
import type { CheckedKind } from '../../policy/slips.ts';
import { lockFenceKind } from './api.ts';

const schema = jsonSchemaOfKind(lockFenceKind);

export const checkedFenceKind: CheckedKind = {
  schema,
  scopeFields: ['writes', 'enforcement'],
  adviceOnUnknown: (path) => adviceOnField(path, schema),
  adviceOnBlank: () => fillOrDelete,
};
