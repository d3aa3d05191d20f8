import { expect, it } from 'vitest';
import { lintFenceManifests } from '../../../../src/extras/fences/lint.ts';
import { manifestsIn } from '../../../../src/text/input/manifests.ts';

const fence = (
  name: string,
  lock: string,
  rest = '',
  account = name,
): string => `apiVersion: lockwarden.dev/v1alpha1
kind: LockFence
metadata: { name: ${name}, namespace: team }
spec:
  lock: ${lock}
  candidates: { serviceAccount: ${account} }
  writes: [{ resources: [configmaps]${rest} }]
`;
const find = (...texts: readonly string[]) =>
  lintFenceManifests(manifestsIn([{ name: 'fences.yaml', text: texts.join('---\n') }])).findings;

it('finds mistakes, with their places', () =>
  expect(find(fence('a', 'a'), fence('b', 'b', ', verbs: [get]'))).toMatchObject([
    { file: 'fences.yaml', line: 15, severity: 'error', rule: 'InvalidFence' },
  ]));

it('finds fences of one workload that protect the same resources by two locks', () => {
  expect(find(fence('a', 'one', '', 'operator'), fence('b', 'two', '', 'operator'))).toMatchObject([
    { line: 5, severity: 'error', rule: 'RivalFences' },
    { line: 13, severity: 'error', rule: 'RivalFences' },
  ]);
  expect(find(fence('a', 'one', '', 'operator'), fence('b', 'one', '', 'operator'))).toEqual([]);
});

it('finds them also if both select the same labels', () => {
  const labelled = (name: string, app: string): string =>
    fence(name, name, `, objects: { app: ${app} }`, 'operator');
  expect(find(labelled('a', 'shop'), labelled('b', 'shop'))).toHaveLength(2);
  expect(find(labelled('a', 'shop'), labelled('b', 'mail'))).toEqual([]);
});

it('warns if many fences cover the same resources, unless they are narrowed', () => {
  const names = ['a', 'b', 'c', 'd', 'e', 'f'];
  const findings = find(...names.map((name) => fence(name, name)));
  expect(findings).toHaveLength(6);
  expect(findings[0]).toMatchObject({ severity: 'warning', rule: 'CostlyFences' });
  const widened = [
    ...names.slice(1).map((name) => fence(name, name)),
    fence('all', 'all').replace('configmaps', "'*'"),
  ];
  expect(find(...widened)).toHaveLength(6);
  expect(find(...names.map((name) => fence(name, name, `, namespaces: [${name}]`)))).toEqual([]);
  expect(find(...names.map((name) => fence(name, name, `, apiGroups: [${name}.io]`)))).toEqual([]);
});

it('finds a name that is given twice in one namespace', () => {
  expect(find(fence('a', 'a'), fence('a', 'a').replace('configmaps', 'secrets'))).toMatchObject([
    { line: 11, severity: 'error', rule: 'DuplicatePolicy' },
  ]);
  expect(find(fence('a', 'a'), fence('a', 'a').replace('team', 'other'))).toEqual([]);
});

it.each([
  ['core', 'error', 'written as `""`'],
  ['v1', 'error', 'written as `""`'],
  ['app', 'error', 'did you mean `apps`?'],
  ['networking', 'error', 'the full name'],
  ['"", core', 'warning', 'written as `""`'],
])('finds that an API group of [%s] does not exist', (groups, severity, advice) => {
  const findings = find(fence('a', 'a', `, apiGroups: [${groups}]`));
  expect(findings).toMatchObject([{ severity }]);
  expect(findings[0]?.suggestion).toContain(advice);
});

it.each(['""', 'autoscaling', 'policy', 'networking.k8s.io', 'apps.example.com', 'core.example.com'])(
  'accepts the API group %s',
  (group) => expect(find(fence('a', 'a', `, apiGroups: [${group}]`))).toEqual([]),
);

it.each(['autoscaling.k8s.io', 'apps.k8s.io', 'core.k8s.io', 'batch.volcano.sh', 'apps.openshift.io'])(
  'accepts %s, because any group with a dot may be that of a custom resource',
  (group) =>
    expect(find(fence('a', 'a', `, apiGroups: [${group}]`).replace('configmaps', 'scalers'))).toEqual([]),
);

it('finds what a fence would let pass', () => {
  const plain = fence('a', 'a');
  const onNodes =
    'kind: DaemonSet\nmetadata: { name: a }\nspec: { template: { spec: { hostNetwork: true } } }\n';
  const found = [
    [plain.replace('configmaps', 'configmap')],
    [fence('a', 'a', ', apiGroups: [example.com]').replace('configmaps', 'order')],
    [fence('a', 'a', ', apiGroups: [apps], objects: { app: a }').replace('configmaps', 'deployments')],
    [fence('a', 'a', '', 'w'.repeat(60))],
    [plain, onNodes],
  ].map((texts) =>
    find(...texts)
      .map(({ severity, line, message }) => `${severity} ${line} ${message}`)
      .join(),
  );
  expect(found).toEqual([
    expect.stringMatching(/^error 7 .*`configmap`, which does not exist$/),
    expect.stringMatching(/^warning 7 `order` does not look like a plural/),
    expect.stringMatching(/^warning 7 .*deployments\/scale/),
    expect.stringMatching(/^warning 6 it rejects nobody if/),
    expect.stringMatching(/^warning 6 .*hostNetwork/),
  ]);
});

it.each([
  ['Deployment', 'hostnameOverride: kdc.example.com', ['has `hostnameOverride`']],
  ['StatefulSet', 'hostnameOverride: a-0', ['has `hostnameOverride`']],
  ['Deployment', 'hostname: kdc', ['has `hostname`']],
  ['StatefulSet', 'hostname: kdc', []],
  ['Deployment', 'hostNetwork: false', []],
])('says whether the pods of a %s with `%s` share a host name', (kind, field, expected) => {
  const workload = `kind: ${kind}\nmetadata: { name: a }\nspec: { template: { spec: { ${field} } } }\n`;
  const found = find(fence('a', 'a'), workload);
  expect(found.map(({ message }) => /has `\w+`/.exec(message)?.[0])).toEqual(expected);
});

it('warns of a fence that is beyond the limits of its namespace', () => {
  const entries = Array(6).fill('{ resources: [pods], namespaces: [other] }').join();
  expect(find(fence('a', 'a').replace('{ resources: [configmaps] }', entries))).toMatchObject([
    { rule: 'OverLimit' },
  ]);
});
