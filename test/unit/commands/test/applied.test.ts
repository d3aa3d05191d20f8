/** A test that passes has tested the policy that will be applied. */
import { afterEach, describe, expect, it } from 'vitest';
import { liveTestPlanOf } from '../../../../src/commands/test/live/plan.ts';
import { runSuiteOffline } from '../../../../src/commands/test/offline/run.ts';
import { junitReportOf } from '../../../../src/commands/test/report/junit.ts';
import { treeReportOf } from '../../../../src/commands/test/report/tree.ts';
import { describeUntestedPolicies } from '../../../../src/commands/test/untested.ts';
import {
  clock,
  faultsIn,
  folder,
  header,
  policy,
  put,
  removeSuiteFiles,
  resultOf,
  suiteOf,
  suitePath,
  timeline,
  readSuite,
} from '../../../support/commands/suites.ts';

afterEach(removeSuiteFiles);

const using = (entries: string, lock = ''): string =>
  timeline(['1s b takeOver deny'], { lock }).replace('[]', `[${entries}]`);
const warningsIn = (text: string) =>
  readSuite(suitePath, header + text).warnings?.map(({ message }) => message);
const ofProd = policy('{ match: { namespaceSelector: { matchLabels: { stage: prod } } } }', 'wide');
const namespace = (labels: string): string =>
  `{ apiVersion: v1, kind: Namespace, metadata: { name: locktest, labels: { ${labels} } } }`;

describe('a Namespace in the files', () => {
  it.each(['p', 'p/n.yaml, p/p.yaml', 'p, p/p.yaml', 'all.yaml'])(
    'counts with the entries %s',
    async (entries) => {
      put('p/p.yaml', ofProd);
      for (const stage of ['prod', 'dev']) {
        put('p/n.yaml', namespace(`stage: ${stage}`));
        put('all.yaml', `---\n${ofProd}\n---\n${namespace(`stage: ${stage}`)}`);
        expect((await resultOf(using(entries))).passed).toBe(stage === 'prod');
      }
    },
  );

  it('gives only selected labels, which the suite overrides with a warning', () => {
    put('n.yaml', namespace('stage: dev, istio-injection: enabled'));
    const text = `${using(`n.yaml, ${ofProd}`)}namespaces: [{ name: locktest, labels: { stage: prod } }]`;
    expect(suiteOf(text).namespaces.get('locktest')).toEqual({ stage: 'prod' });
    expect(warningsIn(text)).toEqual([expect.stringContaining('overrides the label `stage: dev`')]);
  });

  it('is not enough without a policy', () => {
    put('n.yaml', namespace(''));
    expect(faultsIn(using('n.yaml'))).toEqual(['3: there is no policy in these files']);
  });
});

describe('a kustomization', () => {
  const patch = (target: string, path = '/spec/enforcement'): string =>
    `patches: [{ target: { ${target} }, patch: "[{ op: add, path: ${path}, value: Audit }]" }]`;
  const refusal = expect.stringContaining(`kubectl kustomize ${folder}/k`) as string;

  function putKustomization(fields: string): void {
    put(
      'k/sub/p.yaml',
      `---\n${policy('{}', 'p, namespace: locktest', 'LockPolicy')}\n---\n${ofProd}\n---\n${namespace('')}`,
    );
    put('k/kustomization.yaml', `resources: [sub/p.yaml]\n${fields}`);
    put('merge.yaml', policy('{ enforcement: Audit }', 'p', 'LockPolicy'));
    put('component/Kustomization', `kind: Component\n${patch('kind: LockPolicy')}`);
  }

  it.each([
    patch('kind: LockPolicy'),
    patch('kind: ".*Policy", name: "wi.*"'),
    patch('labelSelector: a=b'),
    patch('kind: Namespace', '/metadata/labels/stage'),
    patch('group: lockwarden.dev').replace('patches', 'patchesJson6902'),
    'patches: [{ path: ../merge.yaml }]',
    'patchesStrategicMerge: [../merge.yaml]',
    'components: [../component]',
    'namespace: other',
    'labels: [{ pairs: { stage: dev } }]',
    'replacements: [{ targets: [{ select: { kind: LockPolicy } }] }]',
    'transformers: ["kind: Custom"]',
  ])('is refused with %s', (fields) => {
    putKustomization(fields);
    for (const entry of ['k', 'k/sub', 'k/sub/p.yaml', 'k/kustomization.yaml'])
      expect(faultsIn(using(entry))).toEqual([refusal]);
    put('k/rendered.yaml', policy('{}'));
    expect(faultsIn(using('k/rendered.yaml'))).toEqual([]);
  });

  it.each([
    '',
    patch('kind: Deployment'),
    patch('kind: LockPolicy, name: other'),
    patch('kind: LockPolicy', '/metadata/annotations/wave'),
    'namespace: locktest',
    'namePrefix: prod-',
    'commonLabels: { team: a }',
    'transformers: ["kind: ImageTagTransformer"]',
    'bases: [.]',
  ])('is harmless with %j', (fields) => {
    putKustomization(fields);
    expect([faultsIn(using('k')), warningsIn(using('k'))]).toEqual([[], []]);
  });

  it('of an overlay does not concern the tests of its base', () => {
    put('base/p.yaml', policy('{}'));
    put('base/kustomization.yaml', 'resources: [p.yaml]');
    put('k/kustomization.yaml', `resources: [../base]\n${patch('name: p')}`);
    expect(faultsIn(using('base'))).toEqual([]);
    expect(faultsIn(using('k'))).toContainEqual(refusal);
  });

  it('causes warnings if it lists other policies than its folder has', () => {
    put('outside.yaml', policy('{}', 'outside'));
    put('k/p.yaml', policy('{ match: { namespaces: ["*"] } }', 'forgotten'));
    put('k/kustomization.yaml', 'resources: [../outside.yaml]');
    expect(warningsIn(using('k'))).toEqual([
      expect.stringContaining('`outside`'),
      expect.stringContaining('`forgotten`'),
    ]);
  });
});

it('names a policy unless some suite tests the same one', () => {
  const suiteFor = (name: string, lock: string) =>
    suiteOf(
      using(
        `${policy('{ floor: { enforcement: Deny } }')}, ${policy(`{ match: { names: [${name}] } }`, 'ours')}`,
        `name: ${lock}`,
      ),
    );
  const misspelt = suiteFor('order', 'orders');
  const untested = describeUntestedPolicies([misspelt, suiteFor('orders', 'orders')]);
  expect(untested).toEqual([expect.stringContaining('clusterlockpolicy/ours')]);
  expect(treeReportOf([], 0, (_, text) => text, untested)).toMatch(/\/ours.*All passed, but/s);
  expect(describeUntestedPolicies([misspelt, suiteFor('order', 'order')])).toEqual([]);
});

it.each([
  ['Lease', '{ holderIdentity: b }', 'put it under `spec`'],
  ['Lease', '{ spec: { holderIdentiy: b } }', 'did you mean `holderIdentity`?'],
  ['Lease', '{ metadata: { lables: {} } }', 'did you mean `labels`?'],
  ['ConfigMap', '{ spec: { holderIdentity: b } }', 'no field `spec`'],
])('reports what a %s drops of the patch %s', (kind, patch, hint) => {
  const text = (result: string) =>
    timeline([`1s b patch ${result}, patch: ${patch}`], { lock: `kind: ${kind}` });
  expect(faultsIn(text('allow'))).toEqual([expect.stringContaining(hint)]);
  expect([faultsIn(text('deny')), warningsIn(text('deny'))]).toEqual([[], [expect.stringContaining(hint)]]);
});

it.each([
  ['1s b takeOver audit', 0],
  ['1s b takeOver deny', 0],
  ['1s b takeOver allow', 1],
  ['1s b takeOver { audit: StaleRenewTime }', 1],
  ['20s b takeOver audit', 1],
])('checks the record of `%s` before a run in a cluster', async (step, failures) => {
  const suite = suiteOf(timeline([step], { spec: '{ enforcement: Audit }' }));
  const { jobs, unfit } = await liveTestPlanOf(
    suite,
    [{ test: suite.tests[0]!, scale: 1 }],
    new AbortController().signal,
  );
  expect([jobs.length, unfit.filter(({ passed }) => !passed).length]).toEqual([1 - failures, failures]);
});

it('tells suites of the same name apart in JUnit', async () => {
  const result = await runSuiteOffline(suiteOf(using('')), clock);
  const report = junitReportOf(
    ['a', 'b'].map((path) => ({ ...result, path })),
    0,
  );
  expect(report.match(/(?<=classname=")[^"]*/g)).toEqual(['orders (a)', 'orders (b)']);
});

it.each([
  ['Deny', 'allow'],
  ['Deny', 'warn'],
  ['Audit', 'allow'],
  ['Audit', 'audit'],
])('says once why an expression failed under %s, if %s is expected', async (enforcement, expected) => {
  const spec = `{ enforcement: ${enforcement}, conditions: [{ name: c, expression: "1 / 0 == 1" }] }`;
  const result = await runSuiteOffline(suiteOf(timeline([`20s b takeOver ${expected}`], { spec })), clock);
  expect(treeReportOf([result], 0, (_, text) => text).match(/division by zero/g)).toHaveLength(1);
});
