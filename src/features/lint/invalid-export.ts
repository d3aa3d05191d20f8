/** Lints an export whose status calls it invalid. The field that made it so may be missing, and a restore would put the rest in force. */
import { isCalledInvalid } from '../../policy/stored-slips.ts';
import type { LintRemark } from './finding.ts';

export function* lintInvalidExport(object: unknown): Generator<LintRemark> {
  if (!isCalledInvalid(object)) return;
  yield {
    rule: 'InvalidExport',
    path: ['status'],
    message: 'this is the export of an invalid object, and may cover more than its author meant',
    suggestion:
      'apply the corrected file instead, or correct `spec` as the conditions say and delete `status`',
  };
}
