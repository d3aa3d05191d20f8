/** Lints a policy's selector for labels that no namespace can have. With such a label, `NotIn` selects every namespace. */
import { isValidName } from '../../policy/names.ts';
import { matchesPattern } from '../../policy/pattern.ts';
import type { Policy } from '../../policy/policy.ts';
import {
  labelKeyRegex,
  labelValueRegex,
  namespaceNameLabel,
  selectorAsRequirements,
  selectorMatches,
} from '../../policy/selector.ts';
import { namespacesOf } from './example-locks.ts';
import type { LintRemark } from './finding.ts';

export function* lintSelectorLabels({ spec }: Policy): Generator<LintRemark> {
  for (const { key, operator, values = [] } of selectorAsRequirements(spec.match?.namespaceSelector ?? {})) {
    const impossible = isLabelKey(key)
      ? values.filter((value) => !isValueOf(key, value)).map((value) => `${key}=${value}`)
      : [key];
    for (const label of impossible)
      yield {
        rule: 'ImpossibleLabel',
        path: ['spec', 'match', 'namespaceSelector'],
        message: `no namespace can have the label \`${label}\``,
        suggestion: `it ${operator.includes('Not') ? 'excludes' : 'selects'} nothing, so give the exact label; patterns work only in \`namespaces\` and \`excludeNamespaces\``,
      };
  }
}

/** Warns of a selector that requires a name which the policy's lists of namespaces rule out. */
export function* lintSelectedNames(policy: Policy): Generator<LintRemark> {
  const { namespaces, excludeNamespaces, namespaceSelector = {} } = policy.spec.match ?? {};
  const matchExpressions = selectorAsRequirements(namespaceSelector).filter(
    ({ key }) => key === namespaceNameLabel,
  );
  if (matchExpressions.length === 0 || (namespaces ?? excludeNamespaces) === undefined) return;
  const isSelected = (name: string): boolean =>
    (namespaces ?? ['*']).some((pattern) => matchesPattern(pattern, name)) &&
    !(excludeNamespaces ?? []).some((pattern) => matchesPattern(pattern, name)) &&
    selectorMatches({ matchExpressions }, { [namespaceNameLabel]: name });
  // A pattern is left only if the selector lists no names, and it stands for more names than a selector can exclude.
  if (namespacesOf(policy).some((name) => name.includes('*') || isSelected(name))) return;
  yield {
    rule: 'ImpossibleLabel',
    path: ['spec', 'match', 'namespaceSelector'],
    message: `no namespace that the rest of \`match\` allows can have such a label \`${namespaceNameLabel}\``,
    suggestion: 'the policy selects nothing, so name the namespaces only in `namespaces`',
  };
}

/** Whether a label can have this key. Its prefix is a DNS subdomain, like the name of a lock. */
function isLabelKey(key: string): boolean {
  const prefix = key.split('/').at(-2);
  return labelKeyRegex.test(key) && (prefix === undefined || isValidName(prefix, 'lock'));
}

function isValueOf(key: string, value: string): boolean {
  return key === namespaceNameLabel ? isValidName(value, 'namespace') : labelValueRegex.test(value);
}
