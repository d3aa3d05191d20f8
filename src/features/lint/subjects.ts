/** Lints a policy's `exempt` for names that probably match nobody. It only warns, because authenticators may issue any name. */
import { quoteUntrustedText } from '../../core/message.ts';
import type { Policy } from '../../policy/policy.ts';
import type { LintRemark } from './finding.ts';
import { isValidName } from '../../policy/names.ts';

type Mistake = readonly [why: string, suggestion: string];

export function* lintExemptUserAndGroupNames({ spec: { exempt } }: Policy): Generator<LintRemark> {
  for (const [list, mistakeIn] of [
    ['users', mistakeInUser],
    ['groups', mistakeInGroup],
  ] as const)
    for (const [index, name] of (exempt?.[list] ?? []).entries()) {
      const mistake = mistakeInAny(name) ?? mistakeIn(name);
      if (mistake === null) continue;
      const [why, suggestion] = mistake;
      yield {
        rule: 'MatchesNobody',
        path: ['spec', 'exempt', list, index],
        message: `${quoteUntrustedText(name)} exempts nobody: ${why}`,
        suggestion,
      };
    }
}

function mistakeInAny(name: string): Mistake | null {
  if (name.includes('*'))
    return [
      'names are compared exactly, and `*` is not a wildcard here',
      'list the full names, or a group that has them all',
    ];
  return name === name.trim() ? null : ['it begins or ends with a space', 'remove the space'];
}

/**
 * The prefix of a ServiceAccount's user name.
 * SOURCE: https://kubernetes.io/docs/reference/access-authn-authz/rbac/#referring-to-subjects
 */
const accountPrefix = 'system:serviceaccount:';
const accountsGroup = 'system:serviceaccounts';
const builtInGroups = [
  accountsGroup,
  'system:authenticated',
  'system:unauthenticated',
  'system:masters',
  'system:nodes',
];
const likeAccountPrefix = /^(?:system:)?serviceaccounts?[:/]/i;

function mistakeInUser(name: string): Mistake | null {
  if (isBuiltInGroup(name)) return ['it is a group, and not a user', 'move it to `exempt.groups`'];
  const meant = accountMeantBy(name);
  const isAccount = likeAccountPrefix.test(name) || (name.includes('/') && meant !== null);
  if (!isAccount || name === meant) return null;
  return [
    'the user name of a ServiceAccount has another form',
    `write \`${meant ?? `${accountPrefix}NAMESPACE:NAME`}\``,
  ];
}

/** Finds the mistake in an exempt group's name, if any. A slash is no mistake, because groups like `team/ci` are common with OIDC. */
function mistakeInGroup(name: string): Mistake | null {
  if (isBuiltInGroup(name) || !likeAccountPrefix.test(name)) return null;
  const meant = accountMeantBy(name);
  return meant === null
    ? ['the group of a namespace’s ServiceAccounts has another form', `write \`${accountsGroup}:NAMESPACE\``]
    : ['a ServiceAccount is a user, and not a group', `write \`${meant}\` in \`exempt.users\``];
}

function isBuiltInGroup(name: string): boolean {
  const prefix = `${accountsGroup}:`;
  return (
    builtInGroups.includes(name) ||
    (name.startsWith(prefix) && isValidName(name.slice(prefix.length), 'namespace'))
  );
}

function accountMeantBy(text: string): string | null {
  const [namespace = '', name = '', ...rest] = text.replace(likeAccountPrefix, '').split(/[:/]/);
  return rest.length === 0 && isValidName(namespace, 'namespace') && isValidName(name, 'lock')
    ? `${accountPrefix}${namespace}:${name}`
    : null;
}
