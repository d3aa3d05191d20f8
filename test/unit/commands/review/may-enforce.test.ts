/** `review --may-enforce` on the records of real decisions: ask, enforce, and hold a new election. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { PolicyPredictor } from '../../../../src/commands/review/enforcing.ts';
import type { MayEnforceReport } from '../../../../src/commands/review/may-enforce.ts';
import { addOnPolicy } from '../../../../src/policy/add-ons.ts';
import { describePolicy } from '../../../../src/policy/policy-ref.ts';
import { lock } from '../../../support/locks.ts';
import { changeLine } from '../../../support/inspect/log-lines.ts';
import { storeOf } from '../../../support/inspect/reports.ts';
import { afterRollout, install, row, violationLine, type Installation } from './support/installation.ts';
import {
  afterElections,
  clientOf,
  condition,
  elect,
  maybe,
  merged,
  minute,
  named,
  onlyApp,
  refOf,
  spec,
  type Client,
  type Policies,
} from './support/elections.ts';
import { cases } from '../../../support/effort.ts';

async function ask(installation: Installation, options = {}) {
  return (await install(installation)).review({ mayEnforce: true, ...options });
}

const app: Client = { account: 'app', suffix: '', durationS: 600 };

it('says yes exactly if every client is elected again after enforcing', { timeout: 300_000 }, async () => {
  const situation = fc.record({
    clients: fc
      .tuple(clientOf('app'), clientOf('job'))
      .chain((all) => fc.shuffledSubarray(all, { minLength: 1 })),
    earlier: fc.record({ all: spec, 'team/p': spec }),
    present: fc.record({ all: merged(spec, maybe({ floor: { enforcement: 'Deny' } })), 'team/p': spec }),
    namespace: fc.constantFrom(undefined, 'team'),
  });
  const answers = new Set<string>();
  const property = fc.property(situation, async ({ clients, earlier, present, namespace }) => {
    const { out } = await ask(afterElections(clients, earlier, present), { output: 'json', namespace });
    const { answer, heldBackBy } = JSON.parse(out) as MayEnforceReport;
    const enforced: Record<string, object> =
      namespace === undefined ? {} : { 'team/enforce': { enforcement: 'Deny' } };
    for (const [path, each] of Object.entries(present)) {
      const isAdvised =
        heldBackBy!.policies.includes(describePolicy(refOf(path))) && path.startsWith(namespace ?? '');
      enforced[path] = isAdvised ? { ...each, enforcement: 'Deny' } : each;
    }
    const byDefault = namespace === undefined ? 'Deny' : 'Audit';
    const areElected = clients.every(
      (client) => elect(client, enforced, byDefault).decision.outcome === 'Allow',
    );
    // The answer for a namespace also allows for a floor that begins to hold when the cluster enforces.
    if (!areElected || namespace === undefined || !('floor' in present.all))
      expect(answer).toBe(areElected ? 'yes' : 'no');
    answers.add(answer);
  });
  await fc.assert(property, { numRuns: cases(60, 1_000) });
  expect(answers).toEqual(new Set(['yes', 'no']));
});

describe('a holder of which no log tells', () => {
  const under = (spec: object): Installation => ({
    ...afterRollout(),
    policies: { 'team/p': spec },
    lease: lock.name,
    written: { holder: 'app-0', durationS: 600 },
  });
  const exempt = { exempt: { users: ['jane'] } };
  const failing = {
    ...condition('after.holder.split("/")[1] == ""'),
    rules: [{ reason: 'CouldNotJudge', enforcement: 'Deny' }],
  };
  const forbidden = ['/apis/coordination.k8s.io/v1/leases'];

  it.each<[string, Installation, RegExp]>([
    [
      'breaks a bound',
      under(minute),
      /^No:[^]*Under lockpolicy\/team\/p, .*`app-0`.*600 s is more than 60 s/,
    ],
    ['breaks that of a trial', under({ ...minute, ...named, enforcement: 'Audit' }), /^No:/],
    ['makes an expression fail', under(failing), /^No:[^]*CouldNotJudge/],
    [
      'has been gone for long',
      { ...under(minute), written: { durationS: 600, renewedAgoMs: 1e9, createdAgoMs: 2e9 } },
      /^Yes/,
    ],
    ['has the right ServiceAccount', { ...under(onlyApp), account: 'app' }, /^Yes/],
    ['has another', { ...under(onlyApp), account: 'job' }, /^No:[^]*CandidateNotAllowed/],
    ['has no pod', under(onlyApp), /^Not known[^]*Not checked: the holder of lease\/team\/election/],
    ['may be exempt', under({ ...minute, ...exempt }), /^No:[^]*unless it is exempt/],
    [
      'is exempt through its pod',
      { ...under({ ...minute, exempt: { groups: ['system:serviceaccounts:team'] } }), account: 'app' },
      /^Yes/,
    ],
    [
      'is not to be restarted unchecked',
      under(onlyApp),
      /^Not known(?![^]*rollout)[^]*Compare these holders/,
    ],
    ['needs no exemption', under({ leaseDuration: { max: '1h' }, ...exempt }), /^Yes/],
    ['may not be read', { ...under(minute), forbidden }, /^Not known: the locks could not all be listed/],
    [
      'may not be read, and has only its clock to check',
      { ...under({}), forbidden },
      /^Not known: the locks/,
    ],
  ])('%s', async (_, installation, text) => expect((await ask(installation)).out).toMatch(text));
});

describe.each<Policies>([{}, { 'team/p': { leaseDuration: { max: '2m' } } }])(
  'a holder with a kubeconfig, under a floor and %j',
  (ofTeam) => {
    const taken = JSON.parse(
      changeLine('11:50:00', 'a', 'laptop', { name: lock.name, requester: 'jane' }),
    ) as object;

    const warned = violationLine(10, {
      name: lock.name,
      requester: 'jane',
      pod: null,
      reason: 'LeaseDurationOutOfBounds',
      neverRefusedFor: ['LeaseDurationOutOfBounds'],
      exemptFrom: ['LeaseDurationOutOfBounds'],
      exemptGroups: ['sre'],
    });

    it.each([
      ['has been exempt through its group', [taken, warned], {}, /^Yes/],
      ['is in the log', [taken], {}, /^No:[^]*90 s is more than 60 s.*unless it is exempt \(its groups/],
      ['is in no log', [], {}, /^No:[^]*90 s is more than 60 s.*unless it is exempt \(its user/],
      ['is exempt by name', [taken], { users: ['jane'] }, /^Yes/],
    ])('%s', async (_, lines, users, text) => {
      const all = { ...minute, exempt: { groups: ['sre'], ...users }, floor: { enforcement: 'Deny' } };
      const written = { holder: 'laptop', durationS: 90 };
      const cluster = { ...afterRollout({}, lines), policies: { all, ...ofTeam }, lease: lock.name, written };
      expect((await ask(cluster, { namespace: 'team' })).out).toMatch(text);
    });
  },
);

it('keeps a violation that its record says too little about, until the requirement is gone', async () => {
  const cluster = afterRollout({ violations: [row([400], { reason: 'ConditionNotMet' })] });
  const codeUnder = async (all: object) => (await ask({ ...cluster, policies: { all } })).code;
  for (const expression of [
    'after.transitions < 5',
    'lease.elapsedSeconds < 60.0',
    'cel.bind(l, lease, l.elapsedSeconds < 700.0)',
    '(lease).elapsedSeconds < 700.0',
    '[after].all(a, a["transi" + "tions"] < 5)',
    'after.leaseDurationSeconds < 60.0',
  ])
    expect(await codeUnder(condition(expression)), expression).toBe(3);
  expect([await codeUnder(condition('after.holder == "b-0"')), await codeUnder({})]).toEqual([0, 0]);
  expect(await codeUnder(condition('after.holder != "lease.transitions"'))).toBe(0);
});

it('ignores the former holders in a deleted namespace', async () => {
  const codeFor = async (namespace: string) => {
    const line = JSON.parse(
      changeLine('11:50:00', 'a', 'b', { namespace, transition: 'takeover' }),
    ) as object;
    return (await ask({ ...afterRollout({}, [line]), policies: { all: onlyApp } })).code;
  };
  expect([await codeFor('team'), await codeFor('gone')]).toEqual([3, 0]);
});

it('expects elections neither in a deleted namespace nor in that of a policy test', () => {
  const store = storeOf('');
  store.putNamespace('team', {});
  store.putNamespace('lockwarden-system', { 'test.lockwarden.dev/locktest-a': '1' });
  for (const name of ['locktest-a', 'locktest-b'])
    store.putNamespace(name, { 'lockwarden.dev/stands-for': 'team' });
  const predictor = new PolicyPredictor(store, {});
  const names = ['team', 'gone', 'locktest-a', 'locktest-b'];
  expect(names.filter((name) => predictor.mayElectIn(name))).toEqual(['team', 'locktest-b']);
});

it.each([
  [{ ...named, enforcement: 'Audit' }, 'the locks that it names stay at Audit'],
  [
    { ...minute, rules: [{ reason: 'LeaseDurationOutOfBounds', enforcement: 'Warn' }] },
    'LeaseDurationOutOfBounds stays at Warn',
  ],
  [{ leaseDuration: { max: 'soon' } }, ''],
])('names the policy %j as left out', async (spec, why) => {
  const { out } = await ask({ ...afterElections([app], {}, { 'team/p': spec }), isEnforcing: true });
  expect(out).toMatch(/^Yes.*leaves out 1 policy/);
  expect(out).toContain(`Left out: lockpolicy/team/p: ${why}`);
  expect(out).not.toContain('Enforcement is already on');
});

it.each([true, false])(
  'says to edit a trial, which no new policy overrides (enforcing: %s)',
  async (isEnforcing) => {
    const policies = { 'team/p': { ...named, ...onlyApp, enforcement: 'Audit' } };
    const { out } = await ask({ ...afterElections([app], {}, policies), isEnforcing }, { namespace: 'team' });
    expect(out).toMatch(/set `enforcement: Deny` in lockpolicy\/team\/p\.\n$/);
    expect(out.includes('kind: LockPolicy')).toBe(!isEnforcing);
  },
);

it.each([
  [true, 'Enforcement is already on'],
  [false, 'follow the default of the whole cluster'],
])('knows the component add-ons (enforcing: %s)', async (isEnforcing, step) => {
  const line = JSON.parse(changeLine('11:50:00', 'a', 'b', { namespace: 'kube-system' })) as object;
  const policies = { 'add-ons': addOnPolicy.spec, elsewhere: { enforcement: 'Audit' } };
  const { out } = await ask(
    { ...afterRollout({}, [line]), policies, isEnforcing },
    { namespace: 'kube-system', since: '30m' },
  );
  expect(out).toContain(step);
});

it('does not advise enforcing all of kube-system with the rest of the cluster', async () => {
  const policies = { observe: { match: { namespaces: ['kube-system'] }, enforcement: 'Audit' } };
  const { out } = await ask({ ...afterElections([app], {}, {}), policies });
  expect(out).toMatch(/^Yes.*Left out: clusterlockpolicy\/observe/s);
  expect(out).not.toContain('enforcement: Deny');
});

it('counts the violations in an observed kube-system only if asked about that namespace', async () => {
  const policies = { observe: { match: { namespaces: ['kube-system'] }, enforcement: 'Audit' } };
  const cluster = { ...afterRollout({ violations: [row([30], { namespace: 'kube-system' })] }), policies };
  expect([(await ask(cluster)).code, (await ask(cluster, { namespace: 'kube-system' })).code]).toEqual([
    0, 3,
  ]);
});

it.each([
  [{ groups: ['sre'] }, /^No:[^]*jane could not take it again.*unless it is exempt/],
  [{ groups: ['sre'], users: ['jane'] }, /^Yes/],
])('does not guess that a former holder with a kubeconfig is in a group: %j', async (exempt, text) => {
  const line = JSON.parse(
    changeLine('11:50:00', 'a', 'laptop', { requester: 'jane', transition: 'takeover' }),
  ) as object;
  const cluster = { ...afterRollout({}, [line]), policies: { all: { ...onlyApp, exempt } } };
  expect((await ask(cluster)).out).toMatch(text);
});

it('knows the group of a former holder from a write that it has exempted', async () => {
  const by = { name: 'orders', requester: 'jane', pod: null };
  const line = JSON.parse(changeLine('11:50:00', 'a', 'laptop', { ...by, transition: 'takeover' })) as object;
  const exempted = violationLine(10, { ...by, exemptFrom: ['CandidateNotAllowed'], exemptGroups: ['sre'] });
  const policies = { all: { ...onlyApp, exempt: { groups: ['sre'] } } };
  expect((await ask({ ...afterRollout({}, [line, exempted]), policies })).out).toMatch(/^Yes/);
});

describe('a no', () => {
  const stolen = afterRollout({ violations: [row([30], { requester: 'jane', pod: null })] });
  const holding = { lease: lock.name, written: { holder: 'app-0', durationS: 600 } };
  const lastLine = ({ out }: { out: string }) => out.trimEnd().split('\n').at(-1);

  it.each([{}, { namespace: 'team' }])('offers the exemption, and the step of a yes: %j', async (scope) => {
    const no = await ask(stolen, scope);
    const yes = await ask(afterRollout(), scope);
    expect([no.code, lastLine(no)]).toEqual([3, lastLine(yes)]);
    expect(no.out).toMatch(/^No:(?![^]*too little)[^]*-o policies/);
    expect(no.out.includes('kind: LockPolicy')).toBe('namespace' in scope);
  });

  it.each<[string, Installation, RegExp]>([
    [
      'too little was seen',
      afterRollout({ watched: [], violations: [row([30])] }),
      /too little was seen.*\nTo enforce/,
    ],
    [
      'a holder would be locked out',
      { ...stolen, ...holding, policies: { all: minute } },
      /^(?![^]*(?:To enforce|kind:))[^]*Do not enforce yet: a present/,
    ],
    [
      'a holder may be locked out',
      { ...stolen, ...holding, policies: { all: onlyApp } },
      /^(?![^]*(?:To enforce|kind:))[^]*Do not enforce yet: not all/,
    ],
    [
      'only a former holder is unwanted',
      afterElections([{ ...app, account: 'job' }, app], { all: onlyApp }, { all: onlyApp }),
      /^No:[^]*\nTo enforce/,
    ],
    [
      'a standby met a deleted lock',
      afterRollout({ violations: [row([30], { reason: 'PrematureRecreation' })] }),
      /^(?![^]*-o policies)[^]*No policy for .*it only has to wait/,
    ],
  ])('allows for this: %s', async (_, cluster, text) =>
    expect((await ask(cluster, { namespace: 'team' })).out).toMatch(text),
  );
});
