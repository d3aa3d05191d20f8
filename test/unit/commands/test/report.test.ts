import { afterEach, describe, expect, it } from 'vitest';
import { jsonReportOf } from '../../../../src/commands/test/report/json.ts';
import { junitReportOf } from '../../../../src/commands/test/report/junit.ts';
import { formatStepTime, treeReportOf } from '../../../../src/commands/test/report/tree.ts';
import { runSuiteOffline } from '../../../../src/commands/test/offline/run.ts';
import { createTextStyler } from '../../../../src/text/print/terminal.ts';
import { clock, suiteOf, removeSuiteFiles } from '../../../support/commands/suites.ts';

afterEach(removeSuiteFiles);

const suite = suiteOf(
  `policies:
  - { apiVersion: lockwarden.dev/v1alpha1, kind: ClusterLockPolicy, metadata: { name: p }, spec: { deletion: Deny } }
lock: { start: { holder: a } }
tests:
  - name: an early takeover is rejected
    steps:
      - { at: 5s, actor: b, action: takeOver, expect: { deny: PrematureTakeover } }
      - { at: 6s, actor: a, action: renew, expect: allow }
  - name: a <wrong> "expectation"
    steps:
      - { at: 1m5s, actor: b, action: takeOver, expect: { deny: PrematureTakeover } }
      - { at: 66s, actor: b, action: renew, expect: allow }
  - name: a rejection
    steps: [{ at: 250ms, actor: b, action: delete, expect: allow }]
  - name: nothing
    lock: { namespace: kube-system }
    steps: [{ actor: b, action: takeOver, expect: allow }]
`,
);

const results = [await runSuiteOffline({ ...suite, path: '/suites/orders.locktest.yaml' }, clock)];

const sentence = results[0]!.tests[2]!.steps[0]!.outcome.message!;

describe('a report', () => {
  it('is a tree for people, with expected and actual results', () =>
    expect(treeReportOf(results, 12, createTextStyler(false))).toBe(`3 failed, 1 passed in 12 ms

orders /suites/orders.locktest.yaml
├─ ok an early takeover is rejected (clusterlockpolicy/p)
│         5s  b takeOver  deny PrematureTakeover
│         6s  a renew     allow (lockwarden is not asked)
├─ FAILED a <wrong> "expectation" (clusterlockpolicy/p)
│       1m5s  b takeOver  not as expected
│             - expected: deny PrematureTakeover
│             + got:      allow
│             at /suites/orders.locktest.yaml:13
│     1 more not played
├─ FAILED a rejection (clusterlockpolicy/p)
│      250ms  b delete  not as expected
│             - expected: allow
│             + got:      deny LiveLockDeleted
│             ${sentence}
│             at /suites/orders.locktest.yaml:16
└─ FAILED nothing (excluded)
          0s  b takeOver  allow (lockwarden is not asked)
      lockwarden excludes lease/kube-system/lock: nothing is tested (say \`coveredBy: []\` if that is meant)
      at /suites/orders.locktest.yaml:17

Some FAILED. Next: correct the policy or the expectation; --run NAME repeats one test.
`));

  it('says what to write for a write that passes and is recorded, and that passes', async () => {
    const run = (expected: string) => {
      const text = `policies: []
lock: { start: { holder: a } }
tests: [{ name: deletion, steps: [{ actor: b, action: delete, expect: ${expected} }] }]`;
      return runSuiteOffline(suiteOf(text), clock);
    };
    const tree = treeReportOf([await run('allow')], 1, createTextStyler(false));
    const [, advised = ''] = /write: expect: (.*)/.exec(tree) ?? [];
    expect(advised).toBe('{ audit: LiveLockDeleted }');
    expect((await run(advised)).tests).toMatchObject([{ passed: true }]);
  });

  it('is coloured on request', () => {
    const tree = treeReportOf(results, 1_250, createTextStyler(true));
    expect(tree).toContain('\u001b[31mFAILED\u001b[39m');
    expect(tree).toContain('\u001b[31m3 failed\u001b[39m, 1 passed in 1.3 s');
  });

  it('is JSON for programs', () => {
    const report = JSON.parse(jsonReportOf(results, 12.3)) as unknown;
    expect(report).toMatchObject({
      apiVersion: 'lockwarden.dev/v1alpha1',
      kind: 'LockTestReport',
      passed: 1,
      failed: 3,
      tookMs: 12,
      suites: [{ name: 'orders', path: '/suites/orders.locktest.yaml' }],
    });
    expect(report).toHaveProperty('suites.0.tests.1', {
      name: 'a <wrong> "expectation"',
      line: 11,
      passed: false,
      why: null,
      lock: { kind: 'Lease', namespace: 'locktest', name: 'lock' },
      coveredBy: ['clusterlockpolicy/p'],
      scale: 1,
      tookMs: 0,
      steps: [
        {
          line: 13,
          atMs: 65_000,
          actor: 'b',
          action: 'takeOver',
          expected: 'deny PrematureTakeover',
          got: 'allow',
          passed: false,
          message: null,
        },
        {
          line: 14,
          atMs: 66_000,
          actor: 'b',
          action: 'renew',
          expected: 'allow',
          got: null,
          passed: null,
          message: null,
        },
      ],
    });
  });

  it('is JUnit for CI systems, with everything escaped', () => {
    const file = '/suites/orders.locktest.yaml';
    expect(junitReportOf(results, 12)).toBe(`<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="lockwarden" tests="4" failures="3" time="0.012">
  <testsuite name="orders" file="${file}" tests="4" failures="3" time="0.000">
    <testcase name="an early takeover is rejected" classname="orders" file="${file}" line="7" time="0.000"/>
    <testcase name="a &lt;wrong&gt; &quot;expectation&quot;" classname="orders" file="${file}" line="11" time="0.000">
      <failure message="1m5s b takeOver: expected deny PrematureTakeover, got allow">at ${file}:13</failure>
    </testcase>
    <testcase name="a rejection" classname="orders" file="${file}" line="15" time="0.000">
      <failure message="250ms b delete: expected allow, got deny LiveLockDeleted">${sentence}
at ${file}:16</failure>
    </testcase>
    <testcase name="nothing" classname="orders" file="${file}" line="17" time="0.000">
      <failure message="lockwarden excludes lease/kube-system/lock: nothing is tested (say \`coveredBy: []\` if that is meant)">at ${file}:17</failure>
    </testcase>
  </testsuite>
</testsuites>
`);
  });
});

describe('text of users', () => {
  const text = '::notice::a\n::error::b\r::warning::c ##[error]d ##vso[task.complete]';
  const hostile = results.map((result) => ({
    ...result,
    name: text,
    path: text,
    tests: result.tests.map((each) => ({ ...each, why: text, test: { ...each.test, name: text } })),
  }));

  it.each([
    ['JUnit', junitReportOf(hostile, 1)],
    ['the tree', treeReportOf(hostile, 1, createTextStyler(false))],
  ])('starts no command of a CI system in %s', (_, report) =>
    expect(report).not.toMatch(/^\s*::|##(?:vso)?\[/m),
  );

  it('keeps its line breaks in JUnit attributes', () =>
    expect(junitReportOf(hostile, 1)).toContain(
      'name="::notice::a&#10;::error::b&#13;::warning::c #&#35;[error]d',
    ));
});

it.each([
  [0, '0s'],
  [60_500, '1m0.5s'],
  [5_400_000, '1h30m'],
  [172_800_000, '2d'],
])('a step at %i ms is at %s', (ms, text) => expect(formatStepTime(ms)).toBe(text));
