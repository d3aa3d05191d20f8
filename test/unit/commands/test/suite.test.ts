import { afterEach, describe, expect, it } from 'vitest';
import {
  faultsIn,
  header,
  policy,
  put,
  suiteOf,
  suitePath,
  removeSuiteFiles,
  readSuite,
} from '../../../support/commands/suites.ts';

afterEach(removeSuiteFiles);

const step = '{ actor: b, action: acquire, expect: allow }';

/** A test with one step, which is on line 6. */
const oneStep = (text: string): string => `tests:\n  - name: t\n    steps:\n      - ${text}\n`;

describe('a suite', () => {
  it('needs no more than a name, an actor, an action and an expectation', () => {
    const suite = suiteOf(oneStep(step));
    const as = { kind: 'account', namespace: 'locktest', name: 'candidate', pod: 'b' };
    const actor = { as, identity: 'b', clockMs: 0, leaseDurationMs: 15_000, fieldManager: 'candidate' };
    const steps = [{ line: 6, at: 0, actor, action: 'acquire', expect: { kind: 'allow' } }];
    const lock = { kind: 'Lease', namespace: 'locktest', name: 'lock' };
    expect(suite).toMatchObject({ name: 'orders', policies: [], path: suitePath });
    expect(suite.tests).toMatchObject([{ name: 't', line: 4, lock, start: null, steps }]);
  });

  it('has defaults for all tests, which each test can override', () => {
    const { tests } = suiteOf(`
lock: { name: orders, namespace: shop, leaseDuration: 6s, start: { holder: a, renewed: 2s } }
actors:
  a: { serviceAccount: orders }
  b: { pod: null, clock: -20s }
tests:
  - name: first
    steps: [{ at: 1s, actor: a, action: renew, expect: allow }, { actor: b, action: takeOver, expect: allow }]
  - name: second
    lock: { kind: ConfigMap, start: null }
    actors: { b: { user: jane, groups: [ops], identity: jane-1, leaseDuration: 1m } }
    steps: [{ actor: b, action: acquire, expect: allow }]
`);
    const [first, second] = tests;
    expect(first).toMatchObject({
      lock: { kind: 'Lease', namespace: 'shop', name: 'orders' },
      start: { isHeld: true, leaseDurationMs: 6_000, renewedMs: 2_000, transitions: 0, actor: { name: 'a' } },
    });
    expect(first?.steps.map(({ at }) => at)).toEqual([1_000, 1_000]);
    expect(first?.steps[1]?.actor).toMatchObject({
      as: { kind: 'account', namespace: 'shop', name: 'candidate', pod: null },
      identity: 'b',
      clockMs: -20_000,
      leaseDurationMs: 6_000,
    });
    expect(second).toMatchObject({ lock: { kind: 'ConfigMap', name: 'orders' }, start: null });
    expect(second?.steps[0]?.actor).toMatchObject({
      as: { kind: 'user', name: 'jane', groups: ['ops'] },
      identity: 'jane-1',
      leaseDurationMs: 60_000,
      fieldManager: 'jane',
    });
  });

  it('counts days in every duration', () => {
    const { tests } = suiteOf(`actors: { a: { clock: -1d, leaseDuration: 0.5d } }
lock: { leaseDuration: 3d, start: { holder: a, renewed: 1d12h } }
tests: [{ name: t, steps: [{ at: 3650d, actor: a, action: renew, leaseDuration: 2d, expect: allow }] }]`);
    const dayMs = 86_400_000;
    expect(tests[0]?.start).toMatchObject({ leaseDurationMs: 3 * dayMs, renewedMs: 1.5 * dayMs });
    expect(tests[0]?.steps[0]).toMatchObject({
      at: 3_650 * dayMs,
      leaseDuration: 2 * dayMs,
      actor: { clockMs: -dayMs, leaseDurationMs: dayMs / 2 },
    });
  });

  it('takes no days in a policy, because a cluster would not', () =>
    expect(faultsIn(`policies: [${policy('{ leaseDuration: { max: 2d } }')}]\n${oneStep(step)}`)).toEqual([
      expect.stringMatching(/`2d`.*`48h`/),
    ]));

  it.each(['"90"', '90', '5x', '""', '500ms', '[15s]'])(
    'has one error for the lease duration %s',
    (given) => {
      expect(faultsIn(oneStep(`{ actor: b, action: renew, leaseDuration: ${given} }`))).toHaveLength(1);
      expect(faultsIn(`${oneStep(step)}\nlock: { leaseDuration: ${given} }`)).toHaveLength(1);
    },
  );

  it('takes policies from files and inline', () => {
    const file = put('p.yaml', policy('{}', 'local', 'LockPolicy'));
    const text = `${header}policies: [p.yaml, ${policy('{ enforcement: Warn }')}]\n${oneStep(step)}`;
    const { suite, files } = readSuite(suitePath, text);
    expect(suite?.policies).toEqual([
      { ref: { kind: 'LockPolicy', namespace: 'locktest', name: 'local' }, spec: {} },
      {
        ref: { kind: 'ClusterLockPolicy', namespace: '', name: 'p' },
        spec: { enforcement: 'Warn' },
      },
    ]);
    expect(files).toEqual([suitePath, file]);
  });
});

describe('an error in a suite is reported with its line', () => {
  it.each([
    ['acquire, expct: allow', 'the field `expct` is not known; did you mean `expect`?'],
    ['acquire', '`expect` is missing'],
    ['crash, expect: allow', '`expect` has no meaning for `crash`'],
    [
      'takeOver, expect: { deny: PrematureTakover }',
      '`deny` does not take `PrematureTakover`; did you mean `PrematureTakeover`?',
    ],
    [
      'takeOver, expect: denied',
      '`expect` does not take `denied`: give `allow`, `deny`, `warn`, `audit`, `{ deny: REASON }`, `{ warn: REASON }` or `{ audit: REASON }`',
    ],
    ['takeOver, expect: { dney: PrematureTakeover }', 'the field `dney` is not known; did you mean `deny`?'],
    ['takeover', '`action` does not take `takeover`; did you mean `takeOver`?'],
    ['renew, at: 5', '`at` does not take `5`: add a unit, as in `15s`'],
    ['renew, at: "1.5"', '`at` does not take `1.5`: add a unit, as in `15s`'],
    ['renew, leaseDuration: 15', '`leaseDuration` does not take `15`: add a unit, as in `15s`'],
    [
      'patch, patch: { metadata: { labels: { a: $(now-5) } } }',
      '`$(now-5)` is not a time: give an offset with a sign and a unit, as in `$(now-20s)`',
    ],
    [
      'renew, at: 5x',
      '`at` does not take `5x`: give numbers with the units ms, s, m, h or d, such as `500ms`, `15s` or `1m30s`',
    ],
    [
      'renew, leaseDuration: 500ms',
      '`leaseDuration` does not take `500ms`: give whole seconds, such as `15s`',
    ],
    ['patch', '`patch` is missing: the JSON merge patch to send'],
    ['renew, patch: {}', '`patch` has no meaning for `renew`'],
  ])('action: %s', (fields, message) => {
    expect(faultsIn(oneStep(`{ actor: b, action: ${fields} }`))).toContain(`6: ${message}`);
  });

  it.each([
    ['      - { at: 4s, actor: b, action: crash }', '7: `at` is before the step above'],
    ['actors: { bb: {} }', '6: there is no actor `b`; did you mean `bb`?'],
    [
      'actors: { b: { user: u, pod: p } }',
      '6: `b` is a user, and so has no serviceAccount, namespace or pod',
    ],
    [
      'actors: { b: { groups: [x] } }',
      '6: `b` has groups, which only a user can have: those of a ServiceAccount are fixed',
    ],
    [`  - { name: t, steps: [${step}] }`, '7: the name `t` appears twice'],
    ['  - { name: u, steps: [] }', '7: `steps` is empty'],
    ['lock: { start: { transitions: -1 } }', '7: `transitions` does not take `-1`: give at least 0'],
    [
      'lock: { start: { transitions: "3" } }',
      '7: `transitions` does not take `3`: give a number, without quotes',
    ],
    ['lock: { start: { renewed: 5 } }', '7: `renewed` does not take `5`: add a unit, as in `15s`'],
    ['actors: { b: { clock: -20 } }', '7: `clock` does not take `-20`: add a unit, as in `+20s`'],
    ['polices: []', '7: the field `polices` is not known; did you mean `policies`?'],
    ['policies: [p.yml]', '7: `p.yml` cannot be read: there is no such file or folder'],
    [`policies: [${policy('{}')}, ${policy('{}')}]`, '7: the policy `clusterlockpolicy/p` appears twice'],
    ['namespaces: [{ name: n }, { name: n }]', '7: the namespace `n` appears twice'],
    ['tests: []', '7: the key `tests` stands twice'],
    ['---\nkind: LockTest', '8: a file holds one suite; move this to its own file'],
  ])('%s', (text, fault) => {
    expect(faultsIn(oneStep('{ at: 5s, actor: b, action: freeze }') + text)).toEqual([fault]);
  });

  it('a file that is something else', () => {
    const read = readSuite('x.locktest.yaml', 'kind: Pod\napiVersion: v1\n');
    expect(read.faults.map(({ line, message }) => `${line}: ${message}`)).toEqual([
      '1: `kind` does not take `Pod`; give `LockTest`',
      '1: `tests` is missing',
      '2: `apiVersion` does not take `v1`; give `lockwarden.dev/v1alpha1`',
    ]);
  });

  it.each(['', '---\n', '# nothing\n'])('an empty file %j', (text) =>
    expect(readSuite('x', text)).toMatchObject({
      suite: null,
      faults: [{ line: 1, message: 'the file is empty' }],
    }),
  );

  it('aliases that expand exponentially', () => {
    const lines = Array.from(
      { length: 9 },
      (_, index) => `a${index + 1}: &a${index + 1} [${`*a${index},`.repeat(9)}]`,
    );
    expect(faultsIn(`a0: &a0 [x]\n${lines.join('\n')}\n`)).toEqual([
      '1: the file has more than 1,200,000 values that come from aliases; use fewer of them',
    ]);
  });
});

describe('an error in a policy is reported with its file and line', () => {
  it.each([
    ['enforcment: Warn', 'the field `enforcment` is not known; did you mean `enforcement`?'],
    ['enforcement: Warning', '`spec.enforcement` does not take `Warning`; it takes `Deny`, `Warn`, `Audit`'],
    [
      'conditions: [{ name: x, expression: lease.stat }]',
      '`spec.conditions[0].expression`: no such key: stat; ',
    ],
  ])('inline: %s', (spec, message) => {
    const text = `policies: [${policy(`{\n  ${spec} }`)}]\n${oneStep(step)}`;
    expect(faultsIn(text)).toEqual([expect.stringContaining(`4: ${message}`)]);
  });

  it.each([
    [policy('{\n tolerance: 1x }'), '2: `spec.tolerance` does not take `1x`'],
    [policy('{}', 'p', 'LockPolcy'), '1: `LockPolcy` is no kind of policy; did you mean `LockPolicy`?'],
    ['', '1: there is no policy in it'],
  ])('in a file: %j', (text, fault) => {
    put('p.yaml', text);
    const faults = faultsIn(`policies: [p.yaml]\n${oneStep(step)}`);
    expect(faults).toEqual([expect.stringContaining(`p.yaml:${fault}`)]);
  });
});
