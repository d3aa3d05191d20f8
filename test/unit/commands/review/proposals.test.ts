/** What the commands propose for the writes of a story, checked with the real `decide`. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { accountOf } from '../../../../src/core/holder/identity.ts';
import { logPredictor, PolicyPredictor } from '../../../../src/commands/review/enforcing.ts';
import type { MayEnforceReport } from '../../../../src/commands/review/may-enforce.ts';
import { isAppointment } from '../../../../src/inspect/locks/candidacy.ts';
import {
  camelPolicyYaml,
  exceptionPolicyFor,
  formatPolicyAsYaml,
} from '../../../../src/inspect/locks/exception.ts';
import { LockWriters } from '../../../../src/inspect/locks/lock-writers.ts';
import { generatedPatternOf, priceOfExemption, propose } from '../../../../src/inspect/locks/proposal.ts';
import { lock, pod, user } from '../../../support/locks.ts';
import { storeOf } from '../../../support/inspect/reports.ts';
import {
  afterRollout,
  install,
  row,
  time,
  violationLine,
  type Installation,
} from './support/installation.ts';
import { acts, casts, Story, type Act, type Cast } from './support/stories.ts';
import { cases, isQuick } from '../../../support/effort.ts';

const thefts: readonly Act[] = ['a standby takes over', 'a standby releases', 'a standby recreates'];
const allActs = Object.keys(acts) as Act[];
const allCasts = Object.keys(casts) as Cast[];

const policyOf = (kind: string, spec: object): string =>
  `${JSON.stringify({ apiVersion: 'lockwarden.dev/v1alpha1', kind, metadata: { name: 'ours', ...(kind === 'LockPolicy' && { namespace: 'team' }) }, spec })}\n`;
const policiesInForce = [
  policyOf('ClusterLockPolicy', {}),
  policyOf('ClusterLockPolicy', { floor: { enforcement: 'Deny' } }),
  policyOf('ClusterLockPolicy', { profile: 'Strict' }),
  policyOf('LockPolicy', { exempt: { users: ['sam'] }, leaseDuration: { max: '60s' } }),
];

/** The policy of one source of writes, and the acts that it is meant for. */
function proposalOf(source: string, story: Story, played: readonly Act[], isElectionSeen: boolean) {
  const all = played.map((act) => story.play(act)).filter(({ decision }) => decision.outcome === 'Deny');
  if (source === 'audit log' || source === 'watch') {
    const writers = new LockWriters();
    const { write, decision } = story.play('the leader is elected');
    if (isElectionSeen && source !== 'watch') writers.addAllowed(write, decision);
    const hidden = source === 'watch' && { requester: '', pod: null };
    for (const each of all) writers.addViolation({ ...each.record!, ...hidden }, each.decision);
    const proposal = propose(writers.rejected, { holders: writers.holders, hasEveryWrite: true });
    const helped = writers.rejected.filter((each) => !proposal.leftOut.has(each));
    const policy = proposal.settings && exceptionPolicyFor('ClusterLockPolicy', lock, proposal);
    return { policy, meant: played.filter((act) => JSON.stringify(helped).includes(`"${act}"`)) };
  }
  const predictor = source === 'log' ? logPredictor : new PolicyPredictor(storeOf(story.policies), {});
  const holders = isElectionSeen ? [story.leader.username] : [];
  const records = all.map(({ record }) => record!);
  const { policy, leftOut } = predictor.exceptionFor(records, { holders });
  return {
    policy,
    meant: played.filter((act) => [...leftOut.keys()].every((each) => each.reviewUid !== act)),
  };
}

it('a proposed policy lets its writes pass, and no theft of a standby', async () => {
  const situation = fc.record({
    cast: fc.constantFrom(...allCasts),
    played: fc.shuffledSubarray(allActs, { minLength: 1, maxLength: 4 }),
    source: fc.constantFrom('cluster', 'log', 'audit log', 'watch'),
    inForce: fc.constantFrom(...policiesInForce),
    isElectionSeen: fc.boolean(),
  });
  const helped = new Set<Act>();
  const property = fc.property(situation, ({ cast, played, source, inForce, isElectionSeen }) => {
    // Only a cluster shows the policies in force.
    const before = new Story(cast, source === 'cluster' ? inForce : policiesInForce[0]);
    const { policy, meant } = proposalOf(source, before, played, isElectionSeen);
    if (policy === null) return;
    const after = before.with(formatPolicyAsYaml(policy));
    expect(after.rejected(meant)).toEqual([]);
    expect(after.rejected(thefts)).toEqual(before.rejected(thefts));
    if (source === 'watch') expect(Object.keys(policy.spec)).toEqual(['match', 'rules']);
    for (const act of before.rejected(meant)) helped.add(act);
  });
  await fc.assert(property, { numRuns: cases(500, 10_000) });
  // Some stories come only after the first tenth.
  if (isQuick) return;
  expect([...helped]).toEqual(
    expect.arrayContaining([
      'a person moves the lock',
      'a person empties the lock',
      'an operator switches over',
      'a standby has a slow clock',
      'a standby is two seconds early',
    ]),
  );
});

it.each([
  ['a team’s exemption', [3]],
  ['a floor', [1]],
  ['both', [1, 3]],
])('Camel’s policy works under %s, and has its price', (_, chosen) => {
  const story = new Story('pod names', chosen.map((index) => policiesInForce[index]).join('---\n'));
  const object = { metadata: { labels: { provider: 'camel' } } };
  const store = storeOf(story.policies);
  const policy = camelPolicyYaml(lock, object, store.effectiveFor(lock), story.leader, store)!;
  expect(policy).toContain(priceOfExemption);
  expect(story.with(policy).rejected(['a standby takes over', 'a person steals'])).toEqual([
    'a person steals',
  ]);
});

async function gateOf(installation: Installation): Promise<MayEnforceReport> {
  const { out } = await (await install(installation)).review({ mayEnforce: true, output: 'json' });
  return JSON.parse(out) as MayEnforceReport;
}

describe.each(allCasts)('candidates with %s', (cast) => {
  const story = new Story(cast);
  const after = (...played: Act[]) => afterRollout({}, story.log('the leader is elected', ...played));

  it('are left out, while a person is exempted', async () => {
    const { review } = await install(after(...thefts, 'a person empties the lock'));
    const { out, err } = await review({ mayEnforce: true, output: 'policies' });
    // Nothing tells two processes with one kubeconfig apart.
    const guarded = thefts.filter((act) => story.leader.pod !== null || act !== 'a standby releases');
    expect(story.with(out).rejected([...thefts, 'a person empties the lock'])).toEqual(guarded);
    expect(err).toContain(
      `No policy for ${accountOf(story.leader.username)} on lease/team/election: it is a candidate`,
    );
  });

  it('are exempted only for one takeover that is asked about, which has its price', async () => {
    const { show } = await install(after(...thefts));
    const { out, err } = await show('a standby takes over', { output: 'policies' });
    expect(story.with(out).rejected(['a standby takes over'])).toEqual([]);
    for (const text of [out, err, (await show('a standby takes over')).out])
      expect(text).toContain(priceOfExemption);
    for (const act of story.rejected(thefts.slice(1)))
      expect(await show(act, { output: 'policies' })).toMatchObject({ code: 1, out: '' });
  });
});

describe('a takeover that is a little early', () => {
  it.each<[Cast, Act, string]>([
    ['pod names', 'a standby is two seconds early', '2.5s'],
    ['a kubeconfig', 'a standby is two seconds early', '2.5s'],
    ['bare UUIDs', 'a standby is five seconds early', '5.5s'],
  ])('gets a tolerance, and no exemption, with %s if %s', async (cast, act, tolerance) => {
    const story = new Story(cast);
    const { show } = await install(afterRollout({}, story.log('the leader is elected', act)));
    const { out } = await show(act, { output: 'policies' });
    expect(out).toContain(`tolerance: ${tolerance}`);
    expect(story.with(out).rejected([act, ...thefts])).toEqual(story.rejected(thefts));
    expect((await show(act)).out).toContain('prints a policy with a longer `tolerance`');
  });

  const early = new Story('pod names').play('a standby is two seconds early').record!;
  const policyUnder = (story: Story, record = early) => {
    const predictor = new PolicyPredictor(storeOf(story.policies), {});
    const facts = { holders: [story.leader.username], isAskedAbout: true };
    return formatPolicyAsYaml(predictor.exceptionFor([record], facts).policy!);
  };

  it('passes under a floor, which a LockPolicy could not loosen', () => {
    const story = new Story('pod names', policiesInForce[1]);
    const after = story.with(policyUnder(story));
    expect(after.rejected(['a standby is two seconds early', ...thefts])).toEqual(thefts);
  });

  it('still passes after a later proposal has replaced its policy', () => {
    const story = new Story('pod names');
    const later = policyUnder(story.with(policyUnder(story)), story.play('a person steals').record!);
    const acts = ['a standby is two seconds early', 'a person steals', ...thefts] as const;
    expect(story.with(later).rejected(acts)).toEqual(thefts);
  });
});

describe('a tolerance that is in force', () => {
  const story = new Story('pod names');
  const two = 'a standby is two seconds early';
  const five = 'a standby is five seconds early';
  const under = (policies: Installation['policies'], log: readonly object[]) =>
    install({ ...afterRollout({}, [...story.log('the leader is elected'), ...log]), policies: policies! });
  const old = { creationTimestamp: '2020-01-01T00:00:00Z' };

  it.each(['team/allow-lease-election', 'team/ours', 'ours'])(
    'in %s is neither shortened nor advised again',
    async (name) => {
      const { show, review } = await install({
        ...afterRollout({}, story.log('the leader is elected', two, five)),
        policies: { [name]: { tolerance: '5.5s' } },
        metadata: { [name]: old },
      });
      for (const act of [two, five])
        expect(await show(act, { output: 'policies' })).toMatchObject({
          out: '',
          err: expect.stringContaining('needs no policy') as string,
        });
      expect((await review({ mayEnforce: true })).out).toMatch(/^Yes/);
    },
  );

  it('is lengthened if it is too short, and the rest of its policy stays', async () => {
    const spec = { match: { names: [lock.name] }, tolerance: '2.5s', deletion: 'Deny' };
    const { show } = await under({ 'team/allow-lease-election': spec }, story.log(five));
    const { out } = await show(five, { output: 'policies' });
    expect(out).toContain('tolerance: 5.5s');
    expect(out).toContain('deletion: Deny');
  });

  it('clears no repeat, which may have been earlier, and leads to no exemption', async () => {
    const [first] = story.log(two);
    const repeat = { ...first, time: time(0.5), firstSeen: time(0.5), lastSeen: time(0.5) };
    const { show, review } = await under({ ours: { tolerance: '5.5s' } }, [first!, repeat]);
    for (const { out, err } of [
      await show(two, { output: 'policies' }),
      await review({ mayEnforce: true, output: 'policies' }),
    ])
      expect([out, err]).toEqual(['', expect.stringContaining('how early the repeats were')]);
  });

  it('leaves only the other rule of a write to be relaxed', () => {
    const strict = new Story('pod names', policyOf('ClusterLockPolicy', { profile: 'Strict' }));
    const { record } = strict.play(two, { transitions: 0 });
    const { policies } = strict.with(policyOf('LockPolicy', { tolerance: '3s' }));
    const facts = { holders: [story.leader.username], isAskedAbout: true };
    const { policy } = new PolicyPredictor(storeOf(policies), {}).exceptionFor([record!], facts);
    expect(policy?.spec).toEqual({
      match: expect.anything() as object,
      rules: [{ reason: 'TransitionsOdd', enforcement: 'Warn' }],
    });
  });

  it('does not excuse the other rule of a write, which a floor keeps a LockPolicy from relaxing', () => {
    const spec = { profile: 'Strict', floor: { enforcement: 'Deny' } };
    const { record } = new Story('pod names', policyOf('ClusterLockPolicy', spec)).play(two, {
      transitions: 0,
    });
    const tolerant = new Story('pod names', policyOf('ClusterLockPolicy', { ...spec, tolerance: '3s' }));
    const facts = { holders: [story.leader.username], isAskedAbout: true };
    const { policy } = new PolicyPredictor(storeOf(tolerant.policies), {}).exceptionFor([record!], facts);
    expect(policy?.ref.kind).toBe('ClusterLockPolicy');
    const outcomeIn = (each: Story) => each.play(two, { transitions: 0 }).decision.outcome;
    expect([tolerant, tolerant.with(formatPolicyAsYaml(policy!))].map(outcomeIn)).toEqual(['Deny', 'Allow']);
  });

  it('stays in the policy for Camel, which has the same name', () => {
    const earlier = exceptionPolicyFor('ClusterLockPolicy', lock, {
      settings: { tolerance: '4s' },
      comments: [],
    });
    const store = storeOf(formatPolicyAsYaml(earlier));
    const object = { metadata: { labels: { provider: 'camel' } } };
    for (const holder of [story.leader, null])
      expect(camelPolicyYaml(lock, object, store.effectiveFor(lock), holder, store)).toContain(
        'tolerance: 4s',
      );
  });
});

describe('who has written a holder into an expired lock', () => {
  it.each<[Cast, Act, Act]>([
    ['pod names', 'a person fills the expired lock', 'a person empties the lock'],
    ['pod names and UUIDs', 'a person fills the expired lock', 'a person moves the lock'],
    ['bare UUIDs', 'a person parks the expired lock', 'a person empties the lock'],
    ['node names', 'a person parks the expired lock', 'a person steals'],
    ['pod names and UUIDs', 'an operator fills the expired lock', 'an operator switches over'],
  ])('is no candidate beside those with %s: %s, and %s', async (cast, earlier, act) => {
    const story = new Story(cast);
    const cluster = afterRollout({}, story.log(earlier, 'the leader is elected', act));
    const { policies, withoutPolicy } = await gateOf(cluster);
    expect(withoutPolicy).toEqual([]);
    expect(story.with(policies).rejected([act, ...thefts])).toEqual(thefts);
  });

  const leader = { namespace: 'team', name: 'orders-0', uid: 'orders-0' };

  it.each([
    ['a pod’s token', leader, true],
    ['a pod that was only found by its name', { ...leader, isFound: true as const }, false],
    ['no pod', null, false],
  ])('is told from a candidate only by a token, if the shared facts name %s', async (_, by, hasPolicy) => {
    const log = new Story('pod names').log('a person parks the expired lock', 'a person empties the lock');
    const fact = {
      uid: 'earlier',
      version: 1,
      acquireTime: null,
      transitions: null,
      holder: 'orders-0',
      pod: by,
    };
    const facts = { holderPodFacts: [fact], deleted: null };
    const cluster = { ...afterRollout({}, log), lease: lock.name, written: { holder: null }, facts };
    expect((await gateOf(cluster)).refused).toMatchObject([{ hasPolicy }]);
  });

  it('is none in an audit log either', () => {
    const holdersWith = (cast: Cast) => {
      const story = new Story(cast);
      const writers = new LockWriters();
      for (const act of ['the leader is elected', 'a person parks the expired lock'] as const)
        writers.addAllowed(story.play(act).write, story.play(act).decision);
      return writers.holders;
    };
    expect(holdersWith('pod names')).toEqual(['system:serviceaccount:team:app']);
    // Without a pod among the holders, a script may elect with kubectl.
    expect(holdersWith('a kubeconfig')).toEqual(['orders', 'jane']);
  });

  it.each([
    ['in pods with a kubeconfig', 'orders-0', []],
    ['beside pods', 'laptop_1b4e28ba-2fa1-41d2-883f-0016d3cca427', ['orders-1']],
  ])('stays a candidate if it runs %s', (_, wouldBeHolder, pods) =>
    expect(isAppointment({ requester: 'orders', pod: null, wouldBeHolder }, pods)).toBe(false),
  );
});

describe('a candidate without a pod in this cluster', () => {
  const story = new Story('pod names');
  const uuid = '1b4e28ba-2fa1-41d2-883f-0016d3cca427';
  const account = user('system:serviceaccount:team:west');
  const ofPod = { lease: lock.name, written: { holder: 'orders-0' }, account: 'app' };
  const remotes = [account, user('machines')].flatMap((by) =>
    [`orders-7_${uuid}`, `orders-0_${uuid}`, 'orders-9', 'frankfurt'].map((holder) => ({ by, holder })),
  );

  it.each(remotes)('is one if $by.username was elected as $holder', async (remote) => {
    const log = story.log(['the leader is elected', remote], 'the leader is elected', [
      'a standby takes over',
      remote,
    ]);
    expect(await gateOf({ ...afterRollout({}, log), ...ofPod })).toMatchObject({
      policies: '',
      withoutPolicy: [expect.stringContaining('it is a candidate')],
    });
  });

  it.each(remotes)('may be one if no log has the election of $by.username as $holder', (remote) => {
    const facts = { holders: [story.leader.username] };
    for (const change of [remote, { by: remote.by, holder: null }]) {
      const { record } = story.play('a standby takes over', change);
      expect(logPredictor.exceptionFor([record!], facts).policy).toBeNull();
    }
  });

  it('is one in the records of 0.7.0 too, if it has a ServiceAccount', () => {
    const write = { requester: account.username, pod: null, wouldBeHolder: 'orders-7' };
    expect(isAppointment(write, ['orders-0'])).toBe(false);
    expect(isAppointment({ ...write, fieldManager: 'kubectl-patch' }, ['orders-0'])).toBe(true);
  });

  it.each([
    ['orders-7', false],
    ['orders-0', true],
  ])('is told from an operator by whether the pod %s exists', async (name, hasPolicy) => {
    const remote = { by: { ...pod('tunnel'), username: account.username }, holder: `${name}_${uuid}` };
    const log = story.log(['the leader is elected', remote], 'the leader is elected', [
      'a standby releases',
      { by: remote.by },
    ]);
    expect((await gateOf({ ...afterRollout({}, log), ...ofPod })).refused).toMatchObject([{ hasPolicy }]);
  });

  it('is not taken for an operator because the pod of the rejected write’s holder is gone', async () => {
    const remote = { by: { ...pod('tunnel'), username: account.username }, holder: `orders-7_${uuid}` };
    const log = story.log(['the leader is elected', remote], 'the leader is elected', [
      'a standby releases',
      { by: remote.by },
    ]);
    const cluster = { ...afterRollout({}, log), ...ofPod, written: { holder: 'orders-1' } };
    expect((await gateOf(cluster)).refused).toMatchObject([{ hasPolicy: false }]);
  });

  it('is not suspected behind a person who writes a name that no pod has', async () => {
    const log = story.log('the leader is elected', 'a person steals');
    expect((await gateOf({ ...afterRollout({}, log), ...ofPod })).refused).toMatchObject([
      { hasPolicy: true },
    ]);
  });

  it('may be a script with kubectl that writes the name of a pod, if no pod has been elected', async () => {
    const log = story.log('a person fills the expired lock', 'a person empties the lock');
    const cluster = { ...afterRollout({}, log), ...ofPod, written: { holder: 'orders-1' } };
    expect((await gateOf(cluster)).refused).toMatchObject([{ hasPolicy: false }]);
  });

  it('gets no exemption from `show` for a deletion, if it has also tried to take over', async () => {
    const remote = { by: user('machines'), holder: 'frankfurt' };
    const deletion = violationLine(2, {
      name: lock.name,
      requester: 'machines',
      pod: null,
      wouldBeHolder: null,
      transition: 'delete',
      reason: 'ForeignRelease',
      reviewUid: 'deletion',
    });
    const log = [deletion, ...story.log('the leader is elected', ['a standby takes over', remote])];
    const { show } = await install(afterRollout({}, log));
    expect((await show('deletion', { output: 'policies' })).err).toContain('it may be a candidate');
  });
});

describe('if no log shows who was elected', () => {
  const cluster = {
    ...afterRollout({}, new Story('pod names').log('an operator switches over')),
    lease: lock.name,
    written: { holder: 'orders-1' },
  };

  it.each([
    ['app', ''],
    ['operator', 'it is a candidate'],
    ['', 'it may be a candidate'],
  ])('the holder’s ServiceAccount %s decides about the operator', async (account, why) => {
    const { policies, withoutPolicy, refused } = await gateOf({ ...cluster, account });
    expect([policies.includes('team:operator'), refused[0]?.hasPolicy]).toEqual([why === '', why === '']);
    expect(withoutPolicy).toEqual(why === '' ? [] : [expect.stringContaining(why)]);
  });
});

it('exempts no user with a kubeconfig who takes over from a holder without a pod', async () => {
  const violations = [row([30], { requester: 'orders', pod: null, holder: 'alpha', wouldBeHolder: 'beta' })];
  const cluster = { ...afterRollout({ violations }), lease: 'orders', written: { holder: 'beta' } };
  expect(await gateOf(cluster)).toMatchObject({ answer: 'no', policies: '' });
});

it.each([
  [{ reason: 'CandidateNotAllowed' }, 'change `candidates.serviceAccounts`', ['team/other']],
  [{ remainingMaxMs: 1_800 }, '`tolerance: 2s` would let it pass', undefined],
] as const)('names the narrower setting for %j', async (fields, setting, serviceAccounts) => {
  const policies = { all: { candidates: { serviceAccounts } } };
  expect(await gateOf({ ...afterRollout({ violations: [row([30], fields)] }), policies })).toMatchObject({
    policies: '',
    withoutPolicy: [expect.stringContaining(setting)],
  });
});

it('does not offer to enforce a rule that the candidates break at every election', async () => {
  const story = new Story('pod names', policiesInForce[2]);
  const answerAfter = async (act: Act) => {
    const cluster = afterRollout({}, story.log('the leader is elected', act));
    const { review } = await install({ ...cluster, policies: { ours: { profile: 'Strict' } } });
    return (await review({ mayEnforce: true })).out;
  };
  expect(await answerAfter('a standby does not count')).toMatch(/TransitionsOdd\][^]*Do not enforce yet/);
  expect(await answerAfter('a person steals')).toMatch(/TransitionsOdd[^]*\nTo enforce/);
});

describe('generated names', () => {
  const uuid = '1b4e28ba-2fa1-41d2-883f-0016d3cca427';

  it.each([
    [`job-${uuid}`, [`job-${uuid}`], 'job-*'],
    ['job-17', ['job-17', 'job-18'], 'job-*'],
    [`job-${uuid}`, [], null],
    ['db-migration', ['db-migration', 'orders'], null],
  ])('%s, if %j are gone, has the pattern %s', (name, gone, pattern) =>
    expect(
      generatedPatternOf(
        { ...lock, name },
        gone.map((each) => ({ ...lock, name: each })),
      ),
    ).toBe(pattern),
  );

  const release = { requester: 'jane', pod: null, transition: 'release', reason: 'ForeignRelease' } as const;
  const violations = ['job-1', 'job-2'].map((name, index) => row([400 + index], { ...release, name }));

  it('get no policy, which would only turn the answer into a yes', async () => {
    const { policies, withoutPolicy } = await gateOf(afterRollout({ violations }));
    expect([policies, withoutPolicy[0]]).toEqual(['', expect.stringContaining("['job-*']")]);
  });

  it.each([
    ['one of the locks still exists', { lease: 'job-1' }],
    ['the Leases may not be listed', { forbidden: ['/apis/coordination.k8s.io/v1/leases'] }],
  ])('are not assumed if %s', async (_, more) => {
    const report = await gateOf({ ...afterRollout({ violations }), ...more });
    expect(JSON.stringify(report)).toContain('job-2');
    expect(JSON.stringify(report)).not.toContain('job-*');
  });
});

it('a LockPolicy that a floor would cancel is not proposed, although it does no harm to a write that is left out', () => {
  const story = new Story('pod names', policiesInForce[1]);
  const { policy } = proposalOf('cluster', story, ['a person moves the lock', 'a standby takes over'], true);
  expect(policy?.ref.kind).toBe('ClusterLockPolicy');
});

it.each<[Act, string, string]>([
  ['a person steals', 'lockpolicy/team/allow-lease-election', 'LockPolicy'],
  ['a person steals', 'lockpolicy/team/ours', 'ClusterLockPolicy'],
  ['a standby has a slow clock', 'lockpolicy/team/ours', 'LockPolicy'],
  ['a standby has a slow clock', 'clusterlockpolicy/ours', 'ClusterLockPolicy'],
])('if %s against %s, the log alone leads to a %s', (act, policy, kind) => {
  const story = new Story('pod names');
  const record = { ...story.play(act).record!, policy };
  expect(logPredictor.exceptionFor([record], { holders: [story.leader.username] }).policy?.ref.kind).toBe(
    kind,
  );
});

it('a stale renew time gets a policy, unless a policy in force rejects every one', () => {
  const story = new Story('pod names');
  const { record } = story.play('a standby has a slow clock');
  const hasPolicyUnder = (spec: object) =>
    new PolicyPredictor(storeOf(policyOf('ClusterLockPolicy', spec)), {}).exceptionFor([record!], {
      holders: [story.leader.username],
    }).policy !== null;
  expect([{}, { staleRenewTime: 'Deny' }].map(hasPolicyUnder)).toEqual([true, false]);
});

it('a rejection by a rule of a newer version is predicted again, with the cluster’s policies too', () => {
  const record = {
    ...new Story('pod names').play('a person steals').record!,
    reason: 'NewRule',
    alsoViolated: [],
  };
  expect(new PolicyPredictor(storeOf(), {}).rejectionsOf(record)).toEqual(['NewRule']);
});
