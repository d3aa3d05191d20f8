/**
 * Lints a policy or fence that was exported from a cluster, as by `kubectl get -o yaml`, with a status that calls it invalid. The export
 * may lack the faulty field, so applying it would put the rest in force.
 */
import { isMarkedInvalid } from '../../policy/stored-slips.ts';
import type { LintRemark } from './finding.ts';

export function* lintInvalidExport(object: unknown): Generator<LintRemark> {
  if (!isMarkedInvalid(object)) return;
  yield {
    rule: 'InvalidExport',
    path: ['status'],
    message: 'this is the export of an invalid object, and may cover more than its author meant',
    suggestion:
      'apply the corrected file instead, or correct `spec` as the conditions say and delete `status`',
  };
}
