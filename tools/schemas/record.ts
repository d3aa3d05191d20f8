/** The JSON Schema of the record that lockwarden logs for a violating write, for tools that read the log. */
import { z } from 'zod';
import { rejectionRecordSchema } from '../../src/webhook/log/record-schema.ts';

/** The JSON Schema of a violation's record. It allows no other keys, so remove `level`, `time` and `msg` from a log line first. */
export const rejectionRecordJsonSchema: object = {
  ...z.toJSONSchema(rejectionRecordSchema, { target: 'draft-7', reused: 'inline' }),
  title: 'RejectionRecord',
  description: 'A violation, as reported in the log, by the read API and by `lockwarden replay`.',
};
