/** Lints `exempt` and `candidates` for names that probably match nobody. It only warns, because lint cannot know all names. */
import { quoteUntrustedText } from '../../core/message.ts';
import type { Policy } from '../../policy/policy.ts';
import { spellingAdvice, type LintRemark } from './finding.ts';
import { isValidName } from '../../policy/names.ts';
import { candidateAccountsOf } from '../../enforcing/reelection.ts';

type Mistake = readonly [why: string, suggestion: string];

export function* lintExemptNames({ spec: { exempt } }: Policy): Generator<LintRemark> {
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

/**
 * Warns of candidates that are not among the ServiceAccounts in the files, but resemble one. Any other may be defined elsewhere.
 *
 * @param accounts as `namespace/name`
 */
export function* lintMisspeltCandidates(
  policy: Policy,
  accounts: ReadonlySet<string>,
): Generator<LintRemark> {
  const listed = candidateAccountsOf(policy);
  for (const [index, account] of listed.entries()) {
    if (accounts.has(account)) continue;
    const prefix = account.slice(0, account.indexOf('/') + 1);
    const others = [...accounts].filter((each) => each.startsWith(prefix) && !listed.includes(each));
    const suggestion = spellingAdvice(
      account.slice(prefix.length),
      others.map((each) => each.slice(prefix.length)),
    );
    if (suggestion === null) continue;
    const message = `these files have no ServiceAccount \`${account}\`, and one that is not listed cannot take the lock`;
    yield {
      rule: 'MatchesNobody',
      path: ['spec', 'candidates', 'serviceAccounts', index],
      message,
      suggestion,
    };
  }
}

/**
 * Warns of exempt users that are written like a known ServiceAccount, as `NAME` or `NAMESPACE:NAME`. Without such an account, they look
 * like any other user.
 *
 * @param accountsNamed lists the ServiceAccounts with a name, as `namespace/name`
 */
export function* lintAccountsAsUsers(
  { ref, spec }: Policy,
  accountsNamed: (name: string) => readonly string[],
): Generator<LintRemark> {
  const users = spec.exempt?.users ?? [];
  for (const [index, user] of users.entries()) {
    const account = accountWrittenAs(user, ref.namespace, accountsNamed);
    if (account === undefined) continue;
    const username = accountPrefix + account.replace('/', ':');
    if (users.includes(username)) continue;
    yield {
      rule: 'MatchesNobody',
      path: ['spec', 'exempt', 'users', index],
      message: `${quoteUntrustedText(user)} does not exempt the ServiceAccount \`${account}\`, whose user name is \`${username}\``,
      suggestion: 'write that if you mean it, but never exempt the candidates themselves',
    };
  }
}

/** The ServiceAccount that a user's name seems to mean. One in the policy's own namespace is the most likely. */
function accountWrittenAs(
  user: string,
  namespace: string,
  accountsNamed: (name: string) => readonly string[],
): string | undefined {
  const name = user.slice(user.indexOf(':') + 1);
  if (!isValidName(name, 'lock')) return undefined;
  const known = accountsNamed(name);
  const local = `${namespace}/${name}`;
  if (user === name) return known.includes(local) ? local : known[0];
  return [local, ...known].find((account) => account === user.replace(':', '/'));
}

const plainName = /^[a-z\d._-]*$/;
const fullName = /^(?:system:\S+|[^\s=@]+@[^\s=@]+)$/;

/**
 * Whether a name seems to be several. An identity provider may put commas into one name, as in `oidc:Sales, EMEA` or `CN=dana,O=sre`, so
 * each part must look like a name of its own.
 */
function isList(name: string): boolean {
  const words = name.trim().split(/\s+/);
  if (words.length > 1 && words.every((word) => fullName.test(word))) return true;
  const parts = name.split(/[,;]/).map((part) => part.trim());
  if (parts.length === 1) return false;
  const [prefix] = /^[\w-]+:/.exec(name) ?? [];
  const repeatsPrefix = prefix !== undefined && parts.every((part) => part.startsWith(prefix));
  return repeatsPrefix || parts.every((part) => plainName.test(part) || fullName.test(part));
}

function mistakeInAny(name: string): Mistake | null {
  if (name.includes('*'))
    return [
      'names are compared exactly, and `*` is not a wildcard here',
      'list the full names, or a group that has them all',
    ];
  if (/^\$[A-Z_]|\$[{(]|\{\{/.test(name))
    return ['it looks like a variable that was not replaced', 'write the name itself'];
  if (isList(name)) return ['it is compared as one name', 'give each name as an item of its own'];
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

/**
 * What is wrong with the name of an exempt group, if anything. A slash is no mistake, because groups like `team/ci` are common with OIDC.
 */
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
