import { afterEach, describe, expect, it } from 'vitest';
import { describeVerdict } from '../../../../src/commands/test/outcome.ts';
import {
  faultsIn,
  policy,
  premature,
  put,
  resultOf,
  timeline,
  removeSuiteFiles,
} from '../../../support/commands/suites.ts';

afterEach(removeSuiteFiles);

const passing = { passed: true, why: null };

it.each(['Lease', 'ConfigMap', 'Endpoints'])('checks a whole election on a %s', async (kind) => {
  const steps = [
    `5s b takeOver ${premature}`,
    '10s a renew allow',
    `12s b takeOver ${premature}`,
    '26s b takeOver allow',
    '28s a release { deny: ForeignRelease }',
    '30s b release allow',
    '31s a acquire allow',
    '33s b delete { audit: LiveLockDeleted }',
    '34s b recreate { deny: PrematureRecreation }',
    '35s a recreate allow',
  ];
  expect(await resultOf(timeline(steps, { lock: `kind: ${kind}` }))).toMatchObject(passing);
});

it.each([false, true])('calls the webhook for renewals only if they are inspected: %s', async (inspect) => {
  const spec = `{ inspectRenewals: ${inspect} }`;
  const result = await resultOf(timeline(['5s a renew allow', '25s b takeOver allow'], { spec }));
  expect(result.steps.map(({ outcome }) => outcome.skippedWebhook)).toEqual([!inspect, false]);
});

it.each([
  ['Warn', '{ warn: PrematureTakeover }', true],
  ['Audit', '{ audit: PrematureTakeover }', true],
  ['Audit', 'audit', true],
  ['Deny', premature, true],
  ['Warn', 'allow', false],
  ['Audit', 'allow', false],
  ['Warn', premature, false],
  ['Warn', '{ warn: UncertainExpiry }', false],
  ['Deny', '{ deny: StaleRenewTime }', false],
  ['Audit', '{ audit: StaleRenewTime }', false],
])('under %s, an early takeover meets %s: %s', async (enforcement, expected, passed) => {
  const spec = `{ enforcement: ${enforcement} }`;
  const result = await resultOf(timeline([`5s b takeOver ${expected}`], { spec }));
  expect(result).toMatchObject({ passed, why: null, coveredBy: ['clusterlockpolicy/p'] });
  expect(describeVerdict(result.steps[0]!.outcome)).toBe(`${enforcement.toLowerCase()} PrematureTakeover`);
});

it.each([
  ['b acquire', '{ holder: a }', '`a` holds the lock: `takeOver` takes it from its holder'],
  ['a takeOver', '{ holder: a }', '`a` holds the lock already'],
  ['b renew', '{ holder: a }', '`a` holds the lock, not `b`'],
  ['a recreate', '{ holder: a }', 'the lock exists'],
  ['a takeOver', 'null', 'there is no lock'],
  ['a renew', 'null', 'there is no lock'],
  ['a release', 'null', 'there is no lock'],
  ['a delete', 'null', 'there is no lock'],
  ['a recreate', 'null', 'the lock was not deleted before: `acquire` creates it'],
  ['b takeOver', '{}', 'nobody holds the lock: `acquire` takes it'],
  ['b renew', '{}', 'nobody holds the lock, not `b`'],
  ['b release', '{}', 'nobody holds the lock'],
])('`%s` is impossible after `start: %s`', async (step, start, message) => {
  const result = await resultOf(timeline([`1s ${step} allow`], { lock: `start: ${start}` }));
  expect(result).toMatchObject({ passed: false, steps: [{ outcome: { kind: 'failed', message } }] });
});

describe('actors', () => {
  it('can have wrong clocks', async () => {
    const actors = 'actors: { late: { clock: -20s }, early: { clock: +2m } }\n';
    const steps = [
      '0s late acquire { warn: StaleRenewTime }',
      '1s late release allow',
      '1s early acquire { warn: RenewTimeSkewed }',
    ];
    expect(await resultOf(actors + timeline(steps, { lock: 'start: null' }))).toMatchObject(passing);
  });

  it('cannot be told apart if the holder’s token has no pod', async () => {
    const actors = 'actors: { a: { pod: null }, b: {} }\n';
    expect(await resultOf(actors + timeline(['1s b release allow']))).toMatchObject(passing);
  });

  it('are subject to candidate rules and exemptions', async () => {
    const spec = `{ candidates: { serviceAccounts: [locktest/orders], holder: PodNamePrefix }, exempt: { groups: [ops] } }`;
    const actors = `actors:
  ours: { serviceAccount: orders, pod: orders-0, identity: orders-0_abc }
  named: { serviceAccount: orders, pod: orders-1, identity: someone }
  theirs: { serviceAccount: other }
  jane: { user: jane, groups: [ops] }\n`;
    const steps = [
      '0s theirs acquire { deny: CandidateNotAllowed }',
      '0s named acquire { deny: HolderMismatch }',
      '0s ours acquire allow',
      '2s jane takeOver { warn: PrematureTakeover }',
    ];
    expect(await resultOf(actors + timeline(steps, { spec, lock: 'start: null' }))).toMatchObject(passing);
  });
});

describe('a patch', () => {
  it('may have a time that is days away', async () => {
    const { steps } = await resultOf(
      timeline(['2s b patch warn, patch: { spec: { renewTime: $(now-2d) } }']),
    );
    expect(steps[0]?.outcome.reasons).toEqual(['RenewTimeSkewed', 'RenewTimeBackward']);
  });

  const noRecord = '{ metadata: { annotations: { control-plane.alpha.kubernetes.io/leader: null } } }';

  it.each([
    ['Lease', '{ spec: { holderIdentity: b } }', premature],
    ['Lease', '{ spec: { renewTime: null } }', '{ deny: StrippedTiming }'],
    ['Lease', '{ metadata: { labels: { a: b } } }', 'allow'],
    ['Lease', '{ metadata: { managedFields: [] } }', '{ deny: EvidenceTampered }'],
    ['Lease', '{ spec: { renewTime: $(now-30s) } }', '{ warn: RenewTimeBackward }'],
    ['Lease', '{ spec: { renewTime: $(now+20s) } }', 'allow'],
    ['ConfigMap', noRecord, '{ deny: StrippedRecord }'],
  ])('of a %s with %s gives %s', async (kind, patch, expected) => {
    const text = timeline([`2s b patch ${expected}, patch: ${patch}`], { lock: `kind: ${kind}` });
    const result = await resultOf(text);
    expect(result).toMatchObject({ ...passing, steps: [{ outcome: result.test.steps[0]?.expect }] });
  });

  it('fails if the API server itself rejects it', async () => {
    const { steps } = await resultOf(
      timeline(['1s a patch allow, patch: { spec: { leaseDurationSeconds: 0 } }']),
    );
    const message = 'the API server rejected it (422): spec.leaseDurationSeconds: must be at least 1';
    expect(steps[0]?.outcome).toMatchObject({ kind: 'failed', message });
  });
});

describe('a test', () => {
  const renewal = ['5s a renew allow'];

  it.each([
    [
      /^no policy of the suite covers lease\/locktest\/lock/,
      timeline(renewal, { spec: '{ match: { names: [other] } }' }),
    ],
    [
      /^it should be covered by clusterlockpolicy\/q, and is by clusterlockpolicy\/p$/,
      `${timeline(renewal, { spec: '{}' })}    coveredBy: [clusterlockpolicy/q]`,
    ],
    [
      /^step 2 hangs on fractions of a second: warn UncertainExpiry, or deny PrematureTakeover; move it/,
      timeline([...renewal, '18500ms b takeOver { warn: UncertainExpiry }']),
    ],
    [
      /^the starting state is rejected: .* LeaseDurationOutOfBounds, clusterlockpolicy\/p\]$/,
      timeline(renewal, { spec: '{ leaseDuration: { min: 30s } }' }),
    ],
  ])('fails with %s', async (why, text) => {
    expect(await resultOf(text)).toMatchObject({ passed: false, why: expect.stringMatching(why) as string });
  });

  it('may declare that its lock is excluded', async () => {
    const text = `${timeline(['5s b takeOver allow'], { lock: 'namespace: kube-system' })}    coveredBy: []`;
    expect(await resultOf(text)).toMatchObject({ passed: true, coveredBy: null });
  });

  it.each([
    [`13900ms b takeOver ${premature}`, false],
    ['14s b takeOver allow', false],
    ['15s b takeOver allow', true],
  ])('with `%s` near the end of a lease passes: %s', async (step, passed) => {
    expect(await resultOf(timeline([step]))).toMatchObject({ passed });
  });

  it.each([
    ['lockpolicy/locktest/local', '', 'audit'],
    ['clusterlockpolicy/p', 'namespace: shop', '{ warn: PrematureTakeover }'],
  ])('is covered by %s with the lock { %s }', async (name, lock, expected) => {
    const spec = '{ match: { namespaceSelector: { matchLabels: { tier: prod } } }, enforcement: Warn }';
    const local = policy('{ enforcement: Audit }', 'local', 'LockPolicy');
    const text = timeline([`5s b takeOver ${expected}`], { spec, lock }).replace('[', `[${local}, `);
    const result = await resultOf(`${text}namespaces: [{ name: shop, labels: { tier: prod } }]`);
    expect(result).toMatchObject({ passed: true, coveredBy: [name] });
  });
});

describe('the lock of a leader', () => {
  const unique = 'a_6f1c1c9e-8a51-4a4e-9a0c-0f6c0a6d2b11';
  const crash = { event: 'crash', action: 'Release', identity: unique, renewals: [4, 6, 8] };

  it.each([
    ['is released after a crash', crash, true],
    ['is kept until its next renewal is late', { ...crash, renewals: [8] }, false],
    ['is kept if it freezes', { ...crash, event: 'freeze' }, false],
    ['is kept if the policy only records crashes', { ...crash, action: 'Record' }, false],
    ['is kept if it may restart with the same identity', { ...crash, identity: 'a' }, false],
  ])('%s', async (_, { event, action, identity, renewals }, isReleased) => {
    const steps = [...renewals.map((at) => `${at}s a renew allow`), `9s a ${event} -`];
    const early = event === 'crash' && identity === unique ? '{ warn: DeadHolderTakeover }' : premature;
    steps.push(isReleased ? '14s b acquire allow' : `14s b takeOver ${early}`);
    const text = timeline(steps, { spec: `{ deadHolder: { action: ${action} } }` }).replace(
      ', expect: -',
      '',
    );
    expect(await resultOf(`${text}actors: { a: { identity: ${identity} }, b: {} }`)).toMatchObject(passing);
  });
});

describe('a fence', () => {
  function fenced(steps: readonly string[], fields: string): string {
    const spec = `{ candidates: { serviceAccount: candidate }, writes: [{ resources: [configmaps] }], ${fields} }`;
    put('fence.yaml', `\n${policy(spec, 'candidate, namespace: team', 'LockFence')}`);
    const text = timeline(steps, { lock: 'namespace: team' }).replace('[', '[fence.yaml');
    return `${text}actors: { a: { pod: candidate-0 }, b: { pod: candidate-1 }, eve: { user: eve } }`;
  }

  it.each([
    ['', '{ deny: NotTheHolder }'],
    ['enforcement: Warn', '{ warn: NotTheHolder }'],
    ['enforcement: Audit', '{ audit: NotTheHolder }'],
  ])('with `%s` gives %s to candidates that do not hold the lock', async (fields, rejection) => {
    const before = ['5s a write allow', `5s b write ${rejection}`, '20s b takeOver allow'];
    const after = ['21s b write allow', `21s a write ${rejection}`, '21s eve write allow'];
    expect(await resultOf(fenced([...before, ...after], `lock: lock, ${fields}`))).toMatchObject(passing);
  });

  it('of another lock does not count', async () => {
    const { steps } = await resultOf(fenced(['5s a write allow'], 'lock: another'));
    expect(steps[0]?.outcome.message).toContain('no fence of this lock');
  });

  it('has its errors reported with file and line', () => {
    const text = fenced(['5s a write allow'], 'lock: lock, verbs: [get]');
    expect(faultsIn(text)).toEqual([expect.stringMatching(/^fence\.yaml:2: /)]);
  });
});
