/** Gives the schema and the advice with which a LockFence is checked for *slips*: unknown fields, and fields without a value. */
import { adviceOnField, fillOrDelete } from '../../policy/field-advice.ts';
import { jsonSchemaOfKind } from '../../policy/json-schema.ts';
import type { CheckedKind } from '../../policy/slips.ts';
import { lockFenceKind } from './api.ts';

const schema = jsonSchemaOfKind(lockFenceKind);

export const checkedFenceKind: CheckedKind = {
  schema,
  adviceOnUnknown: (path) => adviceOnField(path, schema),
  adviceOnBlank: () => fillOrDelete,
};
