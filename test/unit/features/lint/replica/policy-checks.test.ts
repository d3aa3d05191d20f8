/** A policy that would leave a lock without a leader is noticed when it is applied, and in its status. */
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { TimeSlicer } from '../../../../../src/runtime/pacer.ts';
import type { Decision } from '../../../../../src/core/decision.ts';
import {
  emptyLockRecord,
  renewalStampsAt,
  type LockState,
  type Requester,
} from '../../../../../src/core/lock.ts';
import type { AdmissionRequest } from '../../../../../src/webhook/judge/review.ts';
import { listAt, textAt } from '../../../../../src/general/json.ts';
import { HolderPodResolver } from '../../../../../src/webhook/facts/holders.ts';
import { LockWatches } from '../../../../../src/webhook/replica/lock-watch.ts';
import { PolicyWatch } from '../../../../../src/webhook/policies/policies.ts';
import { PolicyChecker } from '../../../../../src/features/lint/replica/policy-checks.ts';
import { PolicyStatusWriter } from '../../../../../src/webhook/policies/policy-status.ts';
import { ServiceAccountWatch } from '../../../../../src/features/lint/replica/service-accounts.ts';
import { called, fullyProtected } from '../../../webhook/judge/guards.ts';
import { failure } from '../../../../support/kube-client/fake-api-server.ts';
import { cluster, lock, team } from '../../../../support/policy/policies.ts';
import { untilListed } from '../../../../support/webhook/replica-context.ts';
import { context, server, time, renewFixture } from '../../../webhook/fixture.ts';
import { patience } from '../../../../support/patience.ts';
import { reviewFence } from '../../../../../src/extras/fences/replica/review.ts';
import { checkedFenceKind } from '../../../../../src/extras/fences/slips.ts';
import { record as recordOf, stored, t0 } from '../../../../support/locks.ts';
import type { Policy } from '../../../../../src/policy/policy.ts';
import { PolicyStore } from '../../../../../src/policy/store.ts';
import { PolicyDescriber } from '../../../../../src/features/policy-conditions/replica/conditions.ts';

beforeEach(renewFixture);

const pod = 'orders-7d4b9c8f6d-x2x4z';
const record = { ...emptyLockRecord, holder: `${pod}_1`, leaseDurationMs: 15_000 };
const state: LockState = {
  uid: 'u',
  version: 1,
  reading: { kind: 'record', record },
  stamps: renewalStampsAt(null),
  createdAt: null,
  terminating: false,
};
const requester: Requester = {
  username: 'system:serviceaccount:team:orders',
  groups: ['g'],
  pod: { name: pod, uid: 'p' },
};

let policies: PolicyWatch;
let holders: HolderPodResolver;
let accounts: ServiceAccountWatch;
let checks: PolicyChecker;

beforeEach(() => {
  policies = new PolicyWatch({ ...context, locks: new LockWatches(context) });
  holders = new HolderPodResolver(context);
  accounts = new ServiceAccountWatch(context);
  checks = new PolicyChecker({ ...context, store: policies.store, holders, accounts });
  checks.reviewer.kinds.set('LockFence', { fields: checkedFenceKind, review: reviewFence });
  context.memories.stored(lock, state, time.monotonicMs(), 'watch');
});

function judgeAcquisition(): void {
  const write = { operation: 'CREATE', lock, before: null, after: state, requester, dryRun: false } as const;
  holders.decided(write, { outcome: 'Allow', transition: 'create-held' } as Decision);
}

function apply(spec: object, kind = 'LockPolicy', namespace = 'team'): string {
  const request = { kind: { kind }, namespace, name: 'p', object: { spec }, oldObject: null };
  const { errors, warnings } = checks.reviewer.review(request as AdmissionRequest);
  return [...errors, ...warnings].join('\n');
}

async function conditionOf(spec: object, type = 'LocksOut'): Promise<string> {
  const { ref } = policies.store.put(team(spec));
  const latest = { ...ref, uid: 'u', resourceVersion: '1', object: {} };
  policies.watched.set('lockpolicy/team/p', { latest, unwrittenRejections: 0 });
  const request = vi.spyOn(server.client, 'request').mockResolvedValue({} as never);
  const sources = {
    store: policies.store,
    checks,
    failover: { outlook: () => null, lacksPermission: () => false },
    standInReconciler: { activeScope: null },
    protection: { installation: called, of: () => fullyProtected },
  };
  const writer = new PolicyStatusWriter({ ...context, policies, leadership: { leads: true } });
  writer.describeWith(new PolicyDescriber({ ...context, ...sources }));
  await writer.refresh();
  const conditions = listAt(request.mock.lastCall?.[0].body, 'status', 'conditions');
  request.mockRestore();
  const found = conditions.find((each) => textAt(each, 'type') === type);
  return ['status', 'reason', 'message'].map((field) => textAt(found, field)).join(' ');
}

const condition = (expression: string) => ({ conditions: [{ name: 'c', expression }] });
const typo = { candidates: { serviceAccounts: ['odrers'] } };

describe('with a holder that the replica has checked', () => {
  beforeEach(judgeAcquisition);

  it.each<[string, object]>([
    ['CandidateNotAllowed', typo],
    ['HolderMismatch', { candidates: { holder: 'PodName' } }],
    ['HolderMismatch', { candidates: { holderExpression: 'after.holder.startsWith("billing")' } }],
    ['LeaseDurationOutOfBounds', { leaseDuration: { min: '30s' } }],
    ['ConditionNotMet', condition('"leaders" in requester.groups')],
  ])('%s for the holder is a warning and a condition', async (reason, spec) => {
    const sentence = new RegExp(`lease/team/orders may have no leader after a failover.*\\[${reason}\\]`);
    expect(apply(spec)).toMatch(sentence);
    expect(await conditionOf(spec)).toMatch(/^True HolderRefused/);
    expect(await conditionOf(spec)).toMatch(sentence);
  });

  it.each<[string, object]>([
    ['names its ServiceAccount', { candidates: { serviceAccounts: ['orders'], holder: 'PodNamePrefix' } }],
    ['only warns', { ...typo, enforcement: 'Warn' }],
    ['exempts it', { ...typo, exempt: { groups: ['g'] } }],
    ['covers other locks', { ...typo, match: { names: ['billing'] } }],
    ['makes candidates wait', condition('transition != "takeover" || lease.elapsedSeconds > 60.0')],
    [
      'wants the transitions counted',
      condition('transition != "takeover" || after.transitions == before.transitions + 1'),
    ],
  ])('a policy that %s gets no warning', async (_, spec) => {
    expect(apply(spec)).toBe('');
    expect(await conditionOf(spec)).toMatch(/^False HoldersAllowed/);
  });

  it.each([
    ['Deny', true],
    ['Audit', false],
  ])('a floor warns of a holder only if it would be rejected (default: %s)', (enforcement, isWarned) => {
    policies.store.putNamespace(context.config.namespace, { 'lockwarden.dev/enforcement': enforcement });
    policies.store.put(team({ leaseDuration: { max: '2m' } }));
    const floor = { leaseDuration: { max: '10s' }, floor: { enforcement: 'Deny' } };
    expect(apply(floor, 'ClusterLockPolicy', '').includes('may have no leader')).toBe(isWarned);
  });

  const zone = '!after.held || after.holder.split("/")[1] == "east"';

  it.each<[object, boolean]>([
    [condition(zone), true],
    [{ ...condition(zone), enforcement: 'Audit' }, true],
    [{ candidates: { holderExpression: zone } }, true],
    [condition('requester.groups[5] == "g"'), true],
    [{ ...condition(zone), exempt: { groups: ['g'] } }, false],
    [condition('!before.held || int(before.holder.split("_")[1]) < 5'), false],
  ])('an expression of %j fails for the holder: %s', async (spec, fails) => {
    for (const text of [apply(spec), await conditionOf(spec, 'HasWarnings')])
      expect(/lease\/team\/orders: .* failed.*\[CouldNotJudge\]/.test(text), text).toBe(fails);
    expect(await conditionOf(spec)).toMatch(/^False HoldersAllowed/);
  });

  it('a policy is not blamed for the failing expression of another', async () => {
    policies.store.put(cluster('c', condition(zone)));
    expect(apply(condition('true')) + (await conditionOf(condition('true'), 'HasWarnings')).trim()).toBe('');
  });

  it('a policy is warned of if it begins to enforce the typing error of another', () => {
    policies.store.put(
      cluster('c', { enforcement: 'Audit', candidates: { serviceAccounts: ['team/odrers'] } }),
    );
    expect(apply({ tolerance: '2s' })).toBe('');
    expect(apply({ enforcement: 'Deny' })).toContain('CandidateNotAllowed');
  });

  it('a ClusterLockPolicy is checked in all namespaces', () =>
    expect(apply({ leaseDuration: { max: '10s' } }, 'ClusterLockPolicy', '')).toContain('lease/team/orders'));
});

describe('a ClusterLockPolicy that sets Audit while a team says Deny', () => {
  const told = /lockpolicy\/team\/p overrides this, and still rejects PrematureTakeover .*\[StillRejected\]/;
  const statusOf = async (policy: Policy): Promise<string> =>
    (await checks.warningsAbout(policy, new TimeSlicer(context, new AbortController().signal))).join('\n');

  it.each<[object, boolean, boolean]>([
    [{ namespaces: ['team'] }, true, true],
    [{ namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'team' } } }, true, true],
    [{ namespaces: ['te*'] }, true, false],
    [{ namespaceSelector: { matchLabels: { stage: 'lab' } } }, true, false],
    [{ names: ['orders'] }, true, false],
    [{ namespaceSelector: { matchLabels: { stage: 'prod' } } }, false, false],
    [{ namespaces: ['other'] }, false, false],
    [{ namespaces: ['*'] }, false, false],
  ])('for %j: its writer is told (%s), and its status says so (%s)', async (match, isTold, isKept) => {
    policies.store.putNamespace('team', { 'kubernetes.io/metadata.name': 'team', stage: 'lab' });
    policies.store.put(team({ enforcement: 'Deny' }));
    const spec = { match, enforcement: 'Audit' } as const;
    expect(told.test(apply(spec, 'ClusterLockPolicy', ''))).toBe(isTold);
    expect(told.test(await statusOf(cluster('c', spec)))).toBe(isKept);
  });

  it('has a status that follows the team’s policy', async () => {
    const policy = cluster('c', { match: { namespaces: ['team'] }, enforcement: 'Audit' });
    policies.store.put(policy);
    expect(await statusOf(policy)).toBe('');
    policies.store.put(team({ enforcement: 'Deny' }));
    expect(await statusOf(policy)).toMatch(told);
    policies.store.put(team({ enforcement: 'Warn' }));
    expect(await statusOf(policy)).toBe('');
  });
});

describe('with a holder that the replica has not checked', () => {
  function start(): void {
    void untilListed(context);
    holders.start();
    accounts.start();
    const timer = setInterval(() => time.advance(100), 5);
    onTestFinished(async () => {
      clearInterval(timer);
      await Promise.all([holders.stop(), accounts.stop()]);
    });
  }

  it('no claim is made until its pod is known', async () => {
    expect(apply(typo)).toContain('does not know yet who holds 1 of these locks');
    expect(await conditionOf(typo)).toMatch(/^Unknown HolderNotKnown/);
    expect(apply({ leaseDuration: { min: '30s' } })).toContain('LeaseDurationOutOfBounds');
  });

  it('its pod and the ServiceAccounts are read in advance', async () => {
    start();
    const metadata = { namespace: 'team', name: 'orders', resourceVersion: '1' };
    for (let answered = 0; answered < 3; answered += 1) {
      const asked = await server.next();
      if (asked.url.searchParams.has('watch')) asked.stream();
      else if (asked.url.pathname.endsWith(`/pods/${pod}`))
        asked.reply(200, { metadata: { uid: 'p' }, spec: { serviceAccountName: 'orders' } });
      else asked.reply(200, { metadata, items: [{ metadata }] });
    }
    await vi.waitFor(() => expect(apply(typo)).toContain('CandidateNotAllowed'), patience);
    const oneOfTwo = { candidates: { serviceAccounts: ['orders', 'odrers'] } };
    const missing = 'the ServiceAccount `team/odrers` of spec.candidates.serviceAccounts does not exist';
    expect(apply(oneOfTwo)).toBe(missing);
    expect(await conditionOf(oneOfTwo)).toBe(`True ServiceAccountMissing ${missing}`);
  });

  it('no ServiceAccount is called missing without the permission to list them', async () => {
    judgeAcquisition();
    start();
    (await server.next()).reply(403, failure(403, 'Forbidden'));
    await server.next();
    expect(apply({ candidates: { serviceAccounts: ['orders', 'odrers'] } })).toBe('');
  });
});

describe('what lint finds', () => {
  it.each<[string, object]>([
    ['MatchesNothing', { match: { names: ['a'], excludeNames: ['*'] } }],
    ['NeverProtected', { match: { names: ['a'] }, tolerance: '10s', leaseDuration: { max: '5s' } }],
    ['ImpossibleComparison', condition('transition != "takover"')],
  ])('%s is said at apply, and in a condition', async (rule, spec) => {
    expect(apply(spec)).toContain(`[${rule}]`);
    expect(await conditionOf(spec, 'Mistaken')).toMatch(new RegExp(`^True LintErrors .*\\[${rule}\\]`));
  });

  it.each<[string, object, object]>([
    ['DropsInherited', { exempt: { groups: ['sre'] } }, { exempt: { users: ['dana'] } }],
    ['BelowFloor', { deletion: 'Deny', floor: { enforcement: 'Deny' } }, { deletion: 'Tombstone' }],
  ])(
    '%s is said at the apply of either policy, and in a condition while it is true',
    async (rule, inherited, own) => {
      const spec = { ...own, match: { names: ['not-created-yet'] } };
      const inForce = policies.store.put(team(spec)).inForce!;
      const pacer = new TimeSlicer(context, new AbortController().signal);
      expect(await checks.warningsAbout(inForce, pacer)).toEqual([]);
      expect(apply(inherited, 'ClusterLockPolicy', '')).toMatch(new RegExp(`^lockpolicy/team/p: .*${rule}`));
      const { ref } = policies.store.put(cluster('platform', inherited));
      expect(await checks.warningsAbout(inForce, pacer)).toHaveLength(1);
      expect(apply(spec)).toContain(`[${rule}]`);
      expect(await conditionOf(spec, 'HasWarnings')).toMatch(new RegExp(`^True LintWarnings .*${rule}`));
      policies.store.delete(ref);
      expect((await conditionOf(spec, 'HasWarnings')).trim()).toBe('');
    },
  );

  it('an empty `match` is said at apply, and is no problem in the status', async () => {
    expect(apply({ match: {} })).toMatch(/^spec.match: .*all locks of its namespace .*\[EmptyMatch]$/);
    expect((await conditionOf({ match: {} }, 'HasWarnings')).trim()).toBe('');
  });

  it('a fence’s empty `objects` is said at apply', () => {
    const about = (objects: object): string => {
      const writes = [{ resources: ['secrets'], objects }];
      return apply({ lock: 'a', candidates: { serviceAccount: 'a' }, writes }, 'LockFence');
    };
    expect(about({})).toMatch(/^spec.writes\[0].objects: .*\[EmptyMatch]$/);
    expect(about({ app: 'a' })).toBe('');
  });

  it('a regular expression and a ServiceAccount’s bare name are said at apply', () => {
    vi.spyOn(accounts, 'has').mockImplementation((account) => account === 'team/ci');
    expect(apply({ match: { excludeNames: ['orders.*'] } })).toContain('[RegularExpression]');
    expect(apply({ exempt: { users: ['ci'] } })).toContain('`system:serviceaccount:team:ci`');
    expect(apply({ exempt: { users: ['dana'] } })).toBe('');
  });

  it('a name that matches nobody is said at apply, and in a condition', async () => {
    const spec = { exempt: { users: ['team/ci'] } };
    for (const text of [apply(spec), await conditionOf(spec, 'HasWarnings')])
      expect(text).toContain('`team/ci` exempts nobody');
  });

  it.each<[string, object]>([
    ['RejectsHolder', condition('after.holder.startsWith("orders-")')],
    ['ExcludesNothing', { match: { names: ['orders-*'], excludeNames: ['ordres-eu'] } }],
    ['NeedsSetting', { rules: [{ reason: 'CandidateNotAllowed', enforcement: 'Deny' }] }],
  ])('%s is said at apply, and as a warning in the status', async (rule, spec) => {
    for (const text of [apply(spec), await conditionOf(spec, 'HasWarnings')])
      expect(text).toContain(`[${rule}]`);
  });

  it.each([true, false])('a rule about renewals, with --inspect-renewals=%s', async (inspectRenewals) => {
    const config = { ...context.config, inspectRenewals };
    checks = new PolicyChecker({ ...context, config, store: policies.store, holders, accounts });
    const spec = { rules: [{ reason: 'ForeignRenewal', enforcement: 'Deny' }] };
    expect((await conditionOf(spec, 'HasWarnings')).includes('NeedsSetting')).toBe(!inspectRenewals);
  });

  it('a team learns that a floor locks its holder out', async () => {
    policies.store.put(
      cluster('platform', { leaseDuration: { max: '10s' }, floor: { enforcement: 'Deny' } }),
    );
    expect(await conditionOf({ leaseDuration: { max: '1h' } })).toMatch(/^True HolderRefused/);
  });

  it('a conflict with a policy in the cluster is said at apply, but not one with its own earlier version', () => {
    policies.store.put(team({ enforcement: 'Audit' }, 'p'));
    expect(apply({ enforcement: 'Warn' })).toBe('');
    policies.store.put(team({ enforcement: 'Deny' }, 'q'));
    expect(apply({ enforcement: 'Warn' })).toContain(
      'what lockpolicy/team/q says holds [ConflictingPolicies]',
    );
  });

  it.each([
    { exempt: { groups: ['system:authenticated'] } },
    { exempt: { groups: ['system:serviceaccounts'] } },
    { exempt: { groups: ['system:serviceaccounts:team'] } },
    { candidates: { serviceAccounts: ['orders'] }, exempt: { users: [requester.username] } },
  ])('%j exempts everybody', (spec) => expect(apply(spec)).toContain('[ExemptsEverybody]'));

  it('the pods of another namespace are not everybody', () =>
    expect(apply({ exempt: { groups: ['system:serviceaccounts:operations'] } })).toBe(''));

  it('a fence for a resource that does not exist is said at apply', () => {
    const spec = {
      lock: 'orders',
      candidates: { serviceAccount: 'orders' },
      writes: [{ resources: ['configmap'] }],
    };
    expect(apply(spec, 'LockFence')).toContain('did you mean `configmaps`?');
    expect(apply({ ...spec, writes: [{ resources: ['configmaps'] }] }, 'LockFence')).toBe('');
  });
});

it('a namespace whose policies take long to check gets only its share of the time', () => {
  judgeAcquisition();
  vi.spyOn(policies.store, 'exceededWith').mockImplementation(() => {
    time.advance(40);
    return null;
  });
  const answers = Array.from({ length: 40 }, () => apply({}));
  expect(answers.filter((answer) => answer === '').length).toBeLessThan(30);
  expect(answers.at(-1)).toContain('no time to check');
  expect(apply({}, 'LockPolicy', 'other')).toBe('');
  time.advance(20_000);
  expect(apply({})).toBe('');
});

it('a correct policy gets no warning if a busy replica cannot compare it with all others', () => {
  for (const name of ['a', 'b', 'c']) policies.store.put(cluster(name, { match: { names: [name] } }));
  vi.spyOn(policies.store, 'inForceIn').mockImplementation(function (this: PolicyStore, namespace) {
    time.advance(60);
    return PolicyStore.prototype.inForceIn.call(this, namespace);
  });
  expect(apply({ match: { namespaces: ['lab'] }, deletion: 'Deny' }, 'ClusterLockPolicy', '')).toBe('');
});

it('warns of an impossible label in a selector, and still uses the policy', () => {
  const matchExpressions = [{ key: 'stage', operator: 'NotIn', values: ['prod-*'] }];
  expect(apply({ match: { namespaceSelector: { matchExpressions } } }, 'ClusterLockPolicy', '')).toMatch(
    /^spec.match.namespaceSelector: .*`stage=prod-\*`.*\[ImpossibleLabel\]$/,
  );
});

it('a policy without requirements has the condition only while a holder is days behind', async () => {
  const spec = { enforcement: 'Deny' };
  const renew = (version: number, behindMs: number): void => {
    const renewed = stored(recordOf({ holder: record.holder, renewed: t0 - behindMs }), t0);
    context.memories.stored(lock, { ...renewed, uid: 'u', version }, time.monotonicMs(), 'watch');
  };
  renew(2, 3_600_000);
  expect((await conditionOf(spec)).trim()).toBe('');
  renew(3, 72 * 3_600_000);
  expect(apply(spec)).toContain('[StaleRenewTime]');
  expect(await conditionOf(spec)).toMatch(/^True HolderRefused .*\[StaleRenewTime\]/);
  renew(4, 0);
  expect((await conditionOf(spec)).trim()).toBe('');
});
