/**
 * Lints a LockPolicy for a `match` that is written as `{}`. As elsewhere in Kubernetes, that selects everything, but it may be an accident: a
 * template renders an empty map in the same way.
 */
import type { Policy } from '../../policy/policy.ts';
import type { LintRemark } from './finding.ts';

export function* lintEmptyMatch({ ref, spec: { match } }: Policy): Generator<LintRemark> {
  if (ref.kind !== 'LockPolicy' || match === undefined || Object.keys(match).length > 0) return;
  yield {
    rule: 'EmptyMatch',
    path: ['spec', 'match'],
    message: '`match` is empty, so the policy covers all locks of its namespace',
    suggestion: "list the `names` that you mean, or write `names: ['*']` if you mean all",
  };
}
