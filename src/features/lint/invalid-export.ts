/**
 * Lints a policy or fence that was exported from a cluster, as by `kubectl get -o yaml`, with a status that calls it invalid. The export
 * may lack the faulty field, so applying it would put the rest in force.
 */
import { invalidExport, isMarkedInvalid } from '../../policy/applied-slips.ts';
import type { LintRemark } from './finding.ts';

export function* lintInvalidExport(object: unknown): Generator<LintRemark> {
  if (isMarkedInvalid(object)) yield { rule: 'InvalidExport', path: ['status'], ...invalidExport };
}
