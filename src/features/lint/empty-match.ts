/**
 * Lints a policy for a `match` or a selector that is written as `{}`. As elsewhere in Kubernetes, that selects everything, but it may be an
 * accident: a template renders an empty map in the same way.
 */
import type { Policy } from '../../policy/policy.ts';
import { selectorAsRequirements } from '../../policy/selector.ts';
import type { LintRemark } from './finding.ts';

export function* lintEmptyMatch({ ref, spec: { match } }: Policy): Generator<LintRemark> {
  if (match === undefined) return;
  const isLocal = ref.kind === 'LockPolicy';
  const list = isLocal ? 'names' : 'namespaces';
  const suggestion = `list the \`${list}\` that you mean, or write \`${list}: ['*']\` if you mean all`;
  const { namespaceSelector, namespaces } = match;
  if (Object.keys(match).length === 0) {
    const message = `\`match\` is empty, so the policy covers all locks of ${isLocal ? 'its namespace' : 'the whole cluster'}`;
    yield { rule: 'EmptyMatch', path: ['spec', 'match'], message, suggestion };
  }
  if (namespaceSelector === undefined || namespaces !== undefined) return;
  if (selectorAsRequirements(namespaceSelector).length > 0) return;
  const message = '`match.namespaceSelector` is empty, so the policy covers every namespace';
  yield { rule: 'EmptyMatch', path: ['spec', 'match', 'namespaceSelector'], message, suggestion };
}
