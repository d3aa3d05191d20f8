/** Lints a ClusterLockPolicy for a missing scope, without which the API server does not create it. */
import { lacksScope } from '../../policy/namespace-scope.ts';
import { scopeAdvice } from '../../policy/scope-rule.ts';
import { textAt } from '../../general/json.ts';
import { quoteValue } from '../../text/input/manifests.ts';
import type { PolicyFromFile } from '../../features/lint/conflicts.ts';
import type { LintRemark } from '../../features/lint/finding.ts';

const problem = 'the policy does not say where it applies, so a cluster does not create it';

export function* lintMissingScope(policy: PolicyFromFile): Generator<LintRemark> {
  if (!lacksScope(policy)) return;
  const namespace = textAt(policy.manifest.value, 'metadata', 'namespace');
  const aside = `; \`metadata.namespace\` does not limit a ClusterLockPolicy to ${quoteValue(namespace)}`;
  const message = namespace === '' ? problem : problem + aside;
  yield { rule: 'MissingScope', path: ['spec', 'match'], message, suggestion: scopeAdvice };
}
