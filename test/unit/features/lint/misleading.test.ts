/** Valid policies that do something else than they seem to say, and suggestions that would. */
import { describe, expect, it } from 'vitest';
import { clusterPolicyDefinition } from '../../../../src/policy/api.ts';
import { jsonSchemaOfKind } from '../../../../src/policy/json-schema.ts';
import { lockFenceKind } from '../../../../src/extras/fences/api.ts';
import type { JsonSchema } from '../../../../src/text/input/json-schema.ts';
import { nearestName } from '../../../../src/text/input/nearest.ts';
import { clusterPolicy, find, policy } from '../../../support/features/lint.ts';

const said = (...texts: string[]): string =>
  find(...texts)
    .map(({ rule, message, suggestion }) => `${rule}: ${message}; ${suggestion}`)
    .join('\n');

describe('a condition', () => {
  const about = (expression: string): string =>
    said(policy(`conditions: [{ name: c, expression: '${expression}' }]`));

  it.each([
    'after.holder.startsWith("orders-")',
    'like(after.holder, "orders-*") && requester.serviceAccount == "team/orders"',
    'after.holder == requester.pod',
    'after.holder in ["a", "b"]',
    'size(after.holder) > 3',
    'after.held',
    'after.leaseDurationSeconds >= 10.0',
    'after.leaseDurationSeconds >= before.leaseDurationSeconds',
    'after.transitions == before.transitions + 1',
    'lease.state != "live"',
    'lease.elapsedSeconds > 60.0',
    '!before.held',
    'transition == "delete" ? true : after.holder.endsWith("-0")',
  ])('%s rejects the holder’s release, until the suggestion is followed', (expression) => {
    expect(about(expression)).toMatch(/^RejectsHolder: the holder’s own release/);
    const form = /write `(.+?)`/.exec(about(expression))?.[1] ?? '';
    expect(about(form.replace('…', expression))).toBe('');
  });

  it.each(['!after.held || after.holder != before.holder', '!after.held || lease.state != "live"'])(
    '%s rejects a renewal',
    (expression) => expect(about(expression)).toMatch(/^RejectsHolder: the holder’s own renewal/),
  );

  it.each([
    '!after.held || after.holder.startsWith("orders-")',
    'after.holder == "" || after.holder == requester.pod',
    'transition != "release" || before.holder.startsWith(requester.pod)',
    '!after.held || after.leaseDurationSeconds >= 10.0',
    'requester.serviceAccount == "team/orders"',
    '"leaders" in requester.groups',
    'lock.name == "orders"',
    'after.transitions < 100',
    'operation != "DELETE"',
  ])('%s lets a holder renew and release', (expression) => expect(about(expression)).toBe(''));
});

it.each([
  ['billing', /^ImpossibleComparison: `requester.serviceAccount` is never `billing`; .*`NAMESPACE\/NAME`/m],
  ['system:serviceaccount:pay:billing', /^ImpossibleComparison/m],
  ['pay/billing', /^$/],
  ['', /^$/],
])('a comparison of the requester’s ServiceAccount with `%s`', (text, remark) =>
  expect(
    said(policy(`conditions: [{ name: c, expression: 'requester.serviceAccount != "${text}"' }]`)),
  ).toMatch(remark),
);

it.each([
  ['staging', 'enforcement: Warn', true],
  ['staging', 'match: { names: [orders] }', true],
  ['staging', 'match: { namespaces: [staging] }', false],
  ['staging', 'match: { namespaceSelector: { matchLabels: { a: b } } }', false],
])('a ClusterLockPolicy in %s with %s lacks a scope: %s', (namespace, spec, isWarned) =>
  expect(said(policy(spec, `name: c, namespace: ${namespace}`, 'ClusterLockPolicy'))).toMatch(
    isWarned ? /^MissingScope: .*does not limit a ClusterLockPolicy to `staging`/ : /^$/,
  ),
);

it.each([
  ['ordres', 'team', /^MatchesNobody: .*`team\/ordres`.*did you mean `orders`\?$/],
  ['orders', 'team', /^$/],
  ['billing', 'team', /^$/],
  ['orders, orders2', 'team', /^$/],
  ['ordres', 'other', /^$/],
])('the candidates %s, beside the ServiceAccount `orders` of %s', (names, namespace, expected) => {
  const account = `{ apiVersion: v1, kind: ServiceAccount, metadata: { name: orders, namespace: ${namespace} } }`;
  expect(said(policy(`candidates: { serviceAccounts: [${names}] }`), account)).toMatch(expected);
});

it.each([
  ['{}', 'enforcement: Audit', true],
  ['{ enforcement: Deny }', 'enforcement: Audit', false],
  ['{}', 'exempt: { users: [sam] }', false],
])('under the floor %s, what becomes of %s depends on who has stored it: %s', (floor, spec, depends) => {
  const remarks = said(clusterPolicy(`match: { namespaces: [team] }\nfloor: ${floor}`), policy(spec));
  expect(remarks).toMatch(/^BelowFloor: /);
  expect(remarks.includes('unless 0.9.0 has stored that floor')).toBe(depends);
});

describe('a `match`', () => {
  it.each([
    '{}',
    '{ excludeNamespaces: [a] }',
    '{ namespaceSelector: {}, names: [a] }',
    '{ namespaceSelector: { matchLabels: {}, matchExpressions: [] } }',
  ])('%s is no scope', (match) =>
    expect(said(clusterPolicy(`match: ${match}\ndeletion: Deny`))).toMatch(/^MissingScope: .*\['\*']/),
  );

  it.each([
    '{ namespaces: ["*"] }',
    '{ namespaces: [a], namespaceSelector: {} }',
    '{ namespaceSelector: { matchLabels: { a: "" } } }',
  ])('%s says what it selects', (match) =>
    expect(said(clusterPolicy(`match: ${match}\ndeletion: Deny`))).toBe(''),
  );
});

describe.each(['names', 'excludeNames'])('a pattern in `%s`', (field) => {
  const about = (...patterns: string[]): string =>
    said(policy(`match: { ${field}: ${JSON.stringify(patterns)} }\ndeletion: Deny`));

  it.each(['orders.*', 'orders.*lock', 'a.*b.*'])(
    '%s reads like a regular expression, until a suggestion is followed',
    (pattern) => {
      const [, ...suggested] = /^RegularExpression: .*write `(.+?)`, or `(.+?)`/.exec(about(pattern)) ?? [];
      expect(suggested.map((each) => about(each))).toEqual(['', '']);
    },
  );

  it.each(['orders-*', '*.example.com', 'orders.*.com', 'orders.example.*', '*.*'])(
    '%s does not',
    (pattern) => expect(about(pattern)).toBe(''),
  );

  it('is understood by an author who lists the bare name too', () =>
    expect(about('orders', 'orders.*')).toBe(''));
});

describe.each(['users', 'groups'])('a name in `exempt.%s`', (list) => {
  const about = (name: string): string => said(policy(`exempt: { ${list}: [${JSON.stringify(name)}] }`));

  it.each([
    'dana,kim',
    'dana, kim',
    'dana;kim',
    'dana,',
    'oidc:Sales, oidc:Support',
    'Dana@example.com,Kim@example.com',
    'system:nodes, system:masters',
    'dana@example.com kim@example.com',
    '$ONCALL',
    '${ONCALL}',
    '{{ .Values.oncall }}',
  ])('%s exempts nobody', (name) => expect(about(name)).toMatch(/^MatchesNobody: /));

  it.each([
    'CN=dana,O=sre',
    'cn=sre, ou=groups',
    'Doe, Dana',
    'oidc:Sales, EMEA',
    'oidc:sales, emea',
    'Sales, Marketing, Support',
    'research, development and design',
    'Sales;EMEA',
    '営業部, 東京',
    'platform team',
    'oidc:dana',
    'auth0|1',
    'HOST$',
  ])('%s is one name', (name) => expect(about(name)).toBe(''));
});

describe('a ServiceAccount under `exempt.users`', () => {
  const accounts = ['ops/ci', 'ops/failover', 'team/ci'].map((each) => {
    const [namespace, name] = each.split('/');
    return JSON.stringify({ apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name, namespace } });
  });
  const about = (users: string): string =>
    said(policy(`candidates: { serviceAccounts: [orders] }\nexempt: { users: [${users}] }`), ...accounts);

  it.each([
    ['ci', 'team:ci'],
    ['failover', 'ops:failover'],
    ['orders', 'team:orders'],
    ['"ops:ci"', 'ops:ci'],
    ['"team:elsewhere"', 'team:elsewhere'],
  ])('%s is told its user name', (user, meant) =>
    expect(about(user)).toContain(`whose user name is \`system:serviceaccount:${meant}\``),
  );

  it.each(['dana', '"oidc:ci"', '"system:serviceaccount:team:ci"', 'ci, "system:serviceaccount:team:ci"'])(
    'is not suspected in %s',
    (users) => expect(about(users)).toBe(''),
  );
});

describe('a suggestion', () => {
  /** The names among which a suggestion is chosen: the fields of each object, and the values of each field. */
  function choicesIn({ properties = {}, items, enum: values = [] }: JsonSchema): (readonly string[])[] {
    const inner = [...Object.values(properties), ...(items ? [items] : [])];
    return [Object.keys(properties), values, ...inner.flatMap(choicesIn)];
  }
  const schema = jsonSchemaOfKind(clusterPolicyDefinition);
  const choices = [schema, jsonSchemaOfKind(lockFenceKind)].flatMap(choicesIn);
  const pairs = ['include exclude', 'min max', 'allow deny', 'allowed forbidden', 'ignore fail', 'in notin'];
  const oppositesOf = (name: string): string[] =>
    [
      ...['not', 'no', 'non', 'un', 'in', 'dis', 'exclude', '!'].map((prefix) => prefix + name),
      ...pairs.flatMap((pair) => {
        const [one = '', other = ''] = pair.split(' ');
        return [name.replace(new RegExp(one, 'i'), other), name.replace(new RegExp(other, 'i'), one)].filter(
          () => one !== 'in' || /^(Not)?In$/.test(name),
        );
      }),
    ].filter((each) => each.toLowerCase() !== name.toLowerCase());

  it('is never the opposite of what was written, for any field or value', () => {
    const wrong = choices.flatMap((names) =>
      names.flatMap((name) => oppositesOf(name).filter((typed) => nearestName(typed, names) === name)),
    );
    expect(choices.flat().length).toBeGreaterThan(100);
    expect(wrong).toEqual([]);
  });

  it('is still made for any name that lacks its last letter', () => {
    for (const names of choices)
      for (const name of names.filter(({ length }) => length > 3))
        expect(nearestName(name.slice(0, -1), names), name).toBe(name);
  });

  it('never moves a field into or out of `exempt`', () => {
    const exempt = Object.keys(schema.properties?.['spec']?.properties?.['exempt']?.properties ?? {});
    for (const name of new Set(choices.flat()))
      expect(said(clusterPolicy(`exempt: { ${name}: [a] }`))).not.toContain('did you mean `spec');
    for (const name of exempt)
      for (const spec of [`${name}: [a]`, `candidates: { ${name}: [a] }`, `match: { ${name}: [a] }`])
        expect(said(clusterPolicy(spec))).toMatch(/^UnknownField: (?!.*did you mean)/);
  });

  it.each([
    ['match: { inculdeNames: [a] }', 'it has `kinds`, `names`'],
    ['leaseDuration: { mix: 5s }', 'it has `min`, `max`'],
    ['floor: { toleranceMin: 1s }', 'it has `enforcement`'],
    ['serviceAccounts: [a/b]', 'did you mean `spec.candidates.serviceAccounts`?'],
    ['match: { tolerance: 1s }', 'did you mean `spec.tolerance`?'],
  ])('for %s is: %s', (spec, suggestion) => expect(said(clusterPolicy(spec))).toContain(suggestion));
});

describe('a namespace selector', () => {
  const about = (selector: object): string =>
    said(clusterPolicy(`match: { namespaceSelector: ${JSON.stringify(selector)} }`));
  const selectorsWith = (key: string, value: string): readonly object[] => [
    { matchLabels: { [key]: value } },
    ...['In', 'NotIn'].map((operator) => ({ matchExpressions: [{ key, operator, values: ['ok', value] }] })),
  ];

  it.each([
    ['stage', 'prod-*'],
    ['stage', 'a,b'],
    ['stage', 'prod-'],
    ['stage', 'a b'],
    ['kubernetes.io/metadata.name', 'Prod'],
  ])('cannot meet the label %s=%s', (key, value) => {
    for (const selector of selectorsWith(key, value))
      expect(about(selector)).toContain(
        `ImpossibleLabel: no namespace can have the label \`${key}=${value}\`;`,
      );
  });

  it.each(['team-*', 'stage=prod', 'a/b/c', '/a', 'Example.com/a', 'a..b/c', 'k'.repeat(64)])(
    'cannot meet the key %s',
    (key) => {
      const bare = ['Exists', 'DoesNotExist'].map((operator) => ({ matchExpressions: [{ key, operator }] }));
      for (const selector of [...bare, ...selectorsWith(key, 'a')])
        expect(about(selector)).toContain(`ImpossibleLabel: no namespace can have the label \`${key}\`;`);
    },
  );

  it.each([
    ['stage', ''],
    ['example.com/My_key', 'Prod_1.a'],
    ['kubernetes.io/metadata.name', 'prod'],
  ])('may have %s=%s', (key, value) => expect(selectorsWith(key, value).map(about).join('')).toBe(''));
});

describe('a namespace that a selector names too', () => {
  const about = (lists: object, operator: string, values?: string[]): string => {
    const matchExpressions = [{ key: 'kubernetes.io/metadata.name', operator, values }];
    const match = { ...lists, namespaceSelector: { matchExpressions } };
    return said(clusterPolicy(`match: ${JSON.stringify(match)}`));
  };

  it.each<Parameters<typeof about>>([
    [{ namespaces: ['taem'] }, 'In', ['team']],
    [{ namespaces: ['shop-*'] }, 'In', ['team']],
    [{ namespaces: ['team'] }, 'NotIn', ['team']],
    [{ namespaces: ['team'] }, 'DoesNotExist'],
    [{ excludeNamespaces: ['te*'] }, 'In', ['team']],
  ])('selects nothing with %j and %s', (...given) =>
    expect(about(...given)).toContain('ImpossibleLabel: no namespace that the rest of `match` allows'),
  );

  it.each<Parameters<typeof about>>([
    [{ namespaces: ['team'] }, 'Exists'],
    [{ namespaces: ['team', 'shop'] }, 'In', ['team']],
    [{ namespaces: ['te*'] }, 'In', ['shop', 'team']],
    [{ namespaces: ['team*'] }, 'NotIn', ['team']],
  ])('is selected with %j and %s', (...given) => expect(about(...given)).toBe(''));
});
