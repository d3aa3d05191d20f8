/** The JSON Schema of a rejection record, for tools that read the log. */
import { z } from 'zod';
import { rejectionRecordSchema } from './record-schema.ts';

/** Allows no additional properties. A log line also has `level`, `time` and `msg`, which are not part of the record. */
export const rejectionRecordJsonSchema: object = {
  ...z.toJSONSchema(rejectionRecordSchema, { target: 'draft-7', reused: 'inline' }),
  title: 'RejectionRecord',
  description: 'A violation, as reported in the log, by the read API and by `lockwarden replay`.',
};
