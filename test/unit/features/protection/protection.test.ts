/** Each claim of protection, made false in turn. test/integration/claims.test.ts compares the claims with real thefts. */
import { describe, expect, it } from 'vitest';
import { KubeError } from '../../../../src/kube-client/errors.ts';
import { LockHistoryStore } from '../../../../src/inspect/locks/lock-store.ts';
import { assessCluster, type ProtectionVerdict } from '../../../../src/inspect/cluster/checks/assessment.ts';
import { emptyLockRecord, type LockRecord, type LockRef, type LockState } from '../../../../src/core/lock.ts';
import type { ViolationReason } from '../../../../src/core/reasons.ts';
import { builtInDefaults } from '../../../../src/core/settings.ts';
import { monotonicMs, oneSecondIntervalFrom, serverMs } from '../../../../src/core/time/time.ts';
import { selectNamespaces } from '../../../../src/webhook/registration/admission-objects.ts';
import {
  protectionOf,
  protectionWhileDown,
  type InstallationState,
} from '../../../../src/features/protection/protection.ts';
import { simulatedPodRequester, type TheftTarget } from '../../../../src/features/protection/thefts.ts';
import {
  installationStateOf,
  type InstallationStateInput,
} from '../../../../src/features/protection/installation-state.ts';
import { describeGap } from '../../../../src/features/protection/gaps.ts';
import { emptyHeartbeat } from '../../../../src/webhook/heartbeat/heartbeat-record.ts';
import { standInScopeOf } from '../../../../src/features/stand-in/scope-of-policies.ts';
import type { LockPolicySpec } from '../../../../src/policy/api.ts';
import { enforcementLabel } from '../../../../src/policy/built-in.ts';
import type { PolicyStore } from '../../../../src/policy/store.ts';
import { record, stored, t0 } from '../../../support/locks.ts';
import { lease, t0 as listedAt, type Written } from '../../../support/inspect/leases.ts';
import { proof } from '../../../support/inspect/installed.ts';
import { found, snapshotWith } from '../../inspect/support/snapshots.ts';
import { cluster, lock, ownNamespace, storeWith, team } from '../../../support/policy/policies.ts';
import { called, down, memoryOf } from '../../webhook/judge/guards.ts';

const pod = { namespace: 'team', name: 'a', uid: 'uid-a' };
const account = 'system:serviceaccount:team:operator';

interface Situation extends Partial<Omit<TheftTarget, 'memory'>> {
  readonly installation?: InstallationState;
  readonly spec?: LockPolicySpec;
  readonly record?: Partial<LockRecord>;
  readonly state?: Partial<LockState>;
  readonly isPodKnown?: boolean;
  readonly isFound?: true;
  readonly podName?: string;
}

function argumentsOf({
  installation = called,
  spec = {},
  isPodKnown = true,
  podName = pod.name,
  ...given
}: Situation) {
  const state = { ...stored({ ...record({ holder: 'a' }), ...given.record }, t0, 'a'), ...given.state };
  const target = {
    lock,
    now: oneSecondIntervalFrom(t0),
    ...given,
    memory: memoryOf(
      state,
      isPodKnown ? { ...pod, name: podName, ...(given.isFound && { isFound: true }) } : null,
    ),
  };
  return [installation, target, storeWith(team(spec)).effectiveFor(target.lock)?.settings ?? null] as const;
}

const mild = (reason: ViolationReason): LockPolicySpec => ({ rules: [{ reason, enforcement: 'Audit' }] });
const untracked = { stamps: { entries: [], count: 0 } };
const closed: InstallationState = { ...down, failurePolicyFor: () => 'Fail' };
const partlyClosed: InstallationState = { ...closed, isPartlyCalled: true };
const failing = (task: string): InstallationState => ({
  ...called,
  failures: [{ replica: 'b', task, reason: 'no' }],
});
const twoSteps = 'EmptyAndTake ShortenAndTake DeleteAndCreate';
const expired = { now: oneSecondIntervalFrom(t0 + 60_000) };
const runningElection = (changes: Partial<LockRecord> = {}, manager = 'a'): Situation => ({
  record: {
    ...record({ holder: 'a_3f2b8c1e-7a4d-4e6f-9b0a-5c1d2e3f4a5b', acquired: t0 - 60_000 }),
    ...changes,
  },
  state: { createdAt: serverMs(t0 - 60_000), stamps: stored(record(), t0, manager).stamps },
});
const oldLeader = (changes?: Partial<LockRecord>, manager?: string): Situation => ({
  ...runningElection(changes, manager),
  isFound: true,
});
const byImitators = 'Partial HolderPodGuessed EmptyAndTake ShortenAndTake DeleteAndCreate';
const exempting = { exempt: { users: [account] } };
const besideList = { spec: { ...exempting, candidates: { serviceAccounts: ['app'] } } };
const free = { record: { holder: null } };
const blank: Situation = { record: emptyLockRecord, isPodKnown: false };
const namedByOperator = (ofNamed: string): Situation => ({
  spec: exempting,
  record: { holder: 'db-1' },
  holder: { ...simulatedPodRequester(account, 'a'), named: simulatedPodRequester(ofNamed, 'db-1') },
});

describe('a theft now', () => {
  it.each<[string, string, Situation]>([
    ['by default', 'Enforcing', {}],
    ['of a ConfigMap', 'Enforcing', { lock: { ...lock, kind: 'ConfigMap' } }],
    ['if pod lookups fail', `Partial ReplicaFails ${twoSteps}`, { installation: failing('PodLookups') }],
    [
      'if the holder’s pod cannot be shared',
      `Partial ReplicaFails ${twoSteps}`,
      { installation: failing('FactWrites'), isPodKnown: false },
    ],
    [
      'if the watch of its kind fails',
      `Partial ReplicaFails ${twoSteps}`,
      { installation: failing('LeaseWatch') },
    ],
    ['if the watch of another kind fails', 'Enforcing', { installation: failing('EndpointsWatch') }],
    [
      'under Audit, if a task fails',
      'AuditOnly MildRule',
      { installation: failing('FactWatch'), spec: { enforcement: 'Audit' } },
    ],
    ['from a leader that was there first', 'Enforcing', oldLeader()],
    ['after its lease has expired', 'Enforcing', { ...oldLeader(), ...expired }],
    ['if a kubeconfig can end its long lease', byImitators, oldLeader({ leaseDurationMs: 600_000 })],
    ['or its lock without a count', byImitators, oldLeader({ transitions: null })],
    ['or the lock of a script', byImitators, oldLeader({}, 'kubectl-replace')],
    ['or a lock that was never renewed', byImitators, oldLeader({ acquireTime: record().renewTime })],
    [
      'from a process without a pod',
      'Partial HolderUnknown EmptyAndTake ShortenAndTake',
      { ...oldLeader(), isPodKnown: false },
    ],
    [
      'under a node’s name, although a sibling’s release is rejected',
      `Partial SharedIdentity ${twoSteps}`,
      { ...runningElection({ holder: 'node-1' }), podName: 'agent-x2k9p' },
    ],
    ['under Strict', 'Enforcing', { spec: { profile: 'Strict' } }],
    ['without a tolerance', 'Enforcing', { spec: { tolerance: '0s' } }],
    ['under Warn', 'WarningOnly MildRule', { spec: { enforcement: 'Warn' } }],
    ['under Audit', 'AuditOnly MildRule', { spec: { enforcement: 'Audit' } }],
    ['if takeovers are only recorded', 'AuditOnly MildRule', { spec: mild('PrematureTakeover') }],
    ['if releases are', 'Partial MildRule EmptyAndTake ShortenAndTake', { spec: mild('ForeignRelease') }],
    [
      'if releases are, and there is no tolerance',
      'Partial MildRule EmptyAndTake ShortenAndTake',
      { spec: { ...mild('ForeignRelease'), tolerance: '0s' } },
    ],
    ['if re-creations are', 'Partial MildRule DeleteAndCreate', { spec: mild('PrematureRecreation') }],
    [
      'and only the garbage collector may delete',
      'Partial MildRule DeleteAndCreate',
      { spec: { ...mild('PrematureRecreation'), deletion: 'Deny' } },
    ],
    ['if times may be removed', 'Partial MildRule StripTimesAndTake', { spec: mild('StrippedTiming') }],
    ['if stamps may be removed', 'Enforcing', { spec: mild('EvidenceTampered') }],
    ['if a Lease’s record may be removed', 'Enforcing', { spec: mild('StrippedRecord') }],
    [
      'if an annotation may be removed',
      'Partial MildRule StripRecordAndTake',
      { spec: mild('StrippedRecord'), lock: { ...lock, kind: 'Endpoints' } },
    ],
    [
      'if everybody is exempt',
      'WarningOnly Exempt',
      { spec: { exempt: { groups: ['system:authenticated'] } } },
    ],
    ['if people are exempt', 'Enforcing', { spec: { exempt: { groups: ['sre'], users: ['oncall'] } } }],
    [
      'if the holder’s peers are',
      'WarningOnly Exempt',
      { spec: exempting, holder: simulatedPodRequester(account, 'a') },
    ],
    [
      'if they are, although a policy lists other candidates',
      'WarningOnly Exempt',
      {
        spec: { ...exempting, candidates: { serviceAccounts: ['renamed'] } },
        holder: simulatedPodRequester(account, 'a'),
      },
    ],
    [
      'if an operator is, beside the listed candidates of a free lock',
      'Enforcing',
      { ...besideList, ...free },
    ],
    ['or of an expired one', 'Enforcing', { ...besideList, ...expired }],
    ['or of one whose holder has ended', 'Enforcing', { ...besideList, holderProcess: 'ended' }],
    ['but not if a live holder may be that operator', 'WarningOnly Exempt', besideList],
    [
      'nor if the last holder was',
      'WarningOnly Exempt',
      { ...besideList, ...expired, holder: simulatedPodRequester(account, 'a') },
    ],
    [
      'nor if the list has the operator',
      'WarningOnly Exempt',
      { ...free, spec: { ...exempting, candidates: { serviceAccounts: ['app', 'operator'] } } },
    ],
    ['nor without a list', 'WarningOnly Exempt', { ...free, spec: exempting }],
    [
      'if only the operator that named the holder is',
      `Partial SharedIdentity ${twoSteps}`,
      namedByOperator(`${account}-db`),
    ],
    ['if the named pod has the operator’s account', 'WarningOnly Exempt', namedByOperator(account)],
    ['of a Lease that locks by existing', 'Nothing Untimed', blank],
    ['of such a Lease under Strict', 'Nothing Untimed', { ...blank, spec: { profile: 'Strict' } }],
    [
      'of a new Lease with a duration',
      'Enforcing',
      { ...blank, record: { ...emptyLockRecord, leaseDurationMs: 15_000 } },
    ],
    ['if they may be', 'WarningOnly Exempt', { spec: exempting }],
    [
      'if another account is',
      'Enforcing',
      { spec: exempting, holder: simulatedPodRequester(`${account}-2`, 'a') },
    ],
    [
      'if the tolerance covers the lease',
      'Nothing Tolerance',
      { spec: { tolerance: '10s' }, record: { leaseDurationMs: 10_000 } },
    ],
    ['of a lease of two seconds', 'WarningOnly ShortLease', { record: { leaseDurationMs: 2_000 } }],
    ['of a lease of three seconds', 'Enforcing', { record: { leaseDurationMs: 3_000 } }],
    ['of a record without a duration', 'Nothing Untimed', { record: { leaseDurationMs: null } }],
    [
      'of a free record without a duration',
      'Nothing Untimed',
      { record: { holder: null, leaseDurationMs: null, renewTime: null } },
    ],
    ['of an object without a record', 'Nothing NoRecord', { state: { reading: { kind: 'none' } } }],
    ['of a lock without stamps', 'Enforcing', { state: untracked }],
    [
      'of a lease of two seconds without stamps',
      'WarningOnly ShortLease',
      { state: untracked, record: { leaseDurationMs: 2_000 } },
    ],
    [
      'of a lock without stamps whose holder writes only an acquire time',
      'WarningOnly NoStamps',
      { state: untracked, record: record({ holder: 'a', renewed: null, acquired: t0 }) },
    ],
    [
      'of a lock without stamps and without a duration',
      'Nothing Untimed',
      { state: untracked, record: { leaseDurationMs: null } },
    ],
    ['after a release', 'Enforcing', { record: { holder: null, leaseDurationMs: 1_000 } }],
    ['after the lease has expired', 'Enforcing', expired],
    [
      'of an expired lock without a pod',
      `Partial HolderUnknown ${twoSteps}`,
      { ...expired, isPodKnown: false },
    ],
    [
      'of one that had expired before the installation',
      'Enforcing',
      { ...expired, isPodKnown: false, installation: { ...called, installedAtMs: t0 + 30_000 } },
    ],
    [
      'of one that was live at the installation',
      `Partial HolderUnknown ${twoSteps}`,
      { ...expired, isPodKnown: false, installation: { ...called, installedAtMs: t0 + 5_000 } },
    ],
    [
      'of an expired lock of a node',
      `Partial SharedIdentity ${twoSteps}`,
      { ...expired, record: { holder: 'node-1' } },
    ],
    [
      'of an expired lease of two seconds',
      'WarningOnly ShortLease',
      { ...expired, record: { leaseDurationMs: 2_000 } },
    ],
    [
      'after a release that leaves the identity',
      'Enforcing',
      { ...expired, record: { leaseDurationMs: 1_000 } },
    ],
    [
      'after a node’s pod has ended',
      `Partial SharedIdentity ${twoSteps}`,
      { holderProcess: 'ended', record: { holder: 'node-1' } },
    ],
    ['if the holder’s pod is not known', `Partial HolderUnknown ${twoSteps}`, { isPodKnown: false }],
    [
      'and only the garbage collector may delete its lock',
      `Partial HolderUnknown ${twoSteps}`,
      { isPodKnown: false, spec: { deletion: 'Deny' } },
    ],
    [
      'if the holder goes by its node',
      `Partial SharedIdentity ${twoSteps}`,
      { record: { holder: 'node-1' } },
    ],
    [
      'if replicas cannot share so long an identity',
      `Partial HolderUnknown ${twoSteps}`,
      { record: { holder: 'a_'.padEnd(300, 'x') } },
    ],
    [
      'if the holder’s pod runs, but writes only an acquire time',
      'Partial NoRenewTime StripStampsAndTake',
      { record: record({ holder: 'a', renewed: null, acquired: t0 }) },
    ],
    ['if the holder’s pod was deleted by force', 'Enforcing', { holderProcess: 'abandoned' }],
    ['if the holder’s pod is gone', 'Enforcing', { holderProcess: 'unknown' }],
    [
      'if the pod that took a mutex is gone',
      `Partial HolderPodGone ${twoSteps}`,
      { holderProcess: 'unknown', record: record({ holder: 'a', durationS: 600 }) },
    ],
    [
      'if a condition forbids every write to a live lock, but cannot stop the garbage collector',
      'Partial HolderUnknown DeleteAndCreate',
      { isPodKnown: false, spec: { conditions: [{ name: 'wait', expression: "lease.state != 'live'" }] } },
    ],
    [
      'if a condition only asks for names that real candidates have',
      `Partial HolderUnknown ${twoSteps}`,
      {
        isPodKnown: false,
        spec: { conditions: [{ name: 'form', expression: "!after.held || like(after.holder, 'op-*')" }] },
      },
    ],
    ['during a suspension', 'Suspended Suspended', { installation: { ...closed, isSuspended: true } }],
    [
      'if no entry selects the lock',
      'Nothing NotSent',
      { installation: { ...called, failurePolicyFor: () => null } },
    ],
    [
      'while lockwarden is down',
      `StandInOnly NotCalled ${twoSteps} StripTimesAndTake`,
      { installation: down },
    ],
    ['before the stand-in wakes', 'Nothing NotCalled', { installation: { ...down, isStandInAwake: false } }],
    [
      'before it wakes, if provable thefts fail closed',
      `StandInOnly NotCalled ${twoSteps} StripTimesAndTake`,
      { installation: { ...down, isStandInAwake: false, theftWebhookFor: down.standInFor } },
    ],
    [
      'before it wakes, in a namespace that is left out of that',
      'Nothing NotCalled',
      { installation: { ...down, isStandInAwake: false, theftWebhookFor: () => null } },
    ],
    [
      'without a stand-in, if provable thefts fail closed',
      `StandInOnly NotCalled ${twoSteps} StripTimesAndTake`,
      { installation: { ...down, standInFor: () => null, theftWebhookFor: down.standInFor } },
    ],
    ['while a policy fails closed', 'FailingClosed', { installation: closed }],
    ['while only some calls fail closed', 'FailingClosed', { installation: partlyClosed }],
    [
      'if the others only warn',
      'WarningOnly MildRule',
      { installation: partlyClosed, spec: { enforcement: 'Warn' } },
    ],
    [
      'if the others let a second step pass',
      'Partial MildRule DeleteAndCreate',
      { installation: partlyClosed, spec: mild('PrematureRecreation') },
    ],
    [
      'if all fail closed under Warn',
      'FailingClosed',
      { installation: closed, spec: { enforcement: 'Warn' } },
    ],
    [
      'of a lock without stamps, which fails open',
      'Nothing NotCalled',
      { installation: closed, state: untracked },
    ],
  ])('%s: %s', (_, expected, situation) => {
    const { state, gaps } = protectionOf(...argumentsOf(situation));
    const causes = gaps.flatMap(({ cause, ways }) => [cause, ...(ways.includes('Take') ? [] : ways)]);
    expect([state, ...causes].join(' ')).toBe(expected);
  });

  it.each([
    ['a', pod, 'Enforcing'],
    ['node-1', pod, 'Partial'],
    ['laptop', null, 'Partial'],
  ])('of a released lock goes by the shared facts about its last holder %s', (holder, itsPod, state) => {
    const [installation, target, settings] = argumentsOf({
      record: { holder: null, leaseDurationMs: 1_000 },
    });
    const holderPodFacts = [
      { uid: 'u', version: 3, holder, pod: itsPod, acquireTime: null, transitions: null },
    ];
    const memory = { ...target.memory, known: { holderPodFacts, deleted: null } };
    expect(protectionOf(installation, { ...target, memory }, settings).state).toBe(state);
  });

  it('is tried again when the settings of the same holder change', () => {
    const [installation, target, settings] = argumentsOf({});
    const [, , audited] = argumentsOf({ spec: { enforcement: 'Audit' } });
    const states = [settings, audited, settings].map(
      (each) => protectionOf(installation, target, each).state,
    );
    expect(states).toEqual(['Enforcing', 'AuditOnly', 'Enforcing']);
  });
});

describe('an early takeover while lockwarden is down', () => {
  const installed = (changes: object): InstallationState => ({
    ...called,
    standInFor: () => ({ ...builtInDefaults, ...changes }),
  });
  const behind = { renewTime: { raw: 'behind', at: serverMs(t0 - 60_000) } };
  const owner = { key: 'a', manager: 'a', at: serverMs(t0), ownsRenewTime: true, ownsHolder: true };
  const labelled = { stamps: { entries: [{ ...owner, ownsMetadata: true as const }], count: 1 } };

  it.each<[string, string, Situation]>([
    ['by default', 'Switch', {}],
    ['of a Lease that locks by existing', 'Nothing Untimed', blank],
    ['of a ConfigMap', 'Nothing NoStandIn', { lock: { ...lock, kind: 'ConfigMap' } }],
    ['of a lock without stamps', 'Nothing NoStamps', { state: untracked }],
    ['of a record without a duration', 'Nothing Untimed', { record: { leaseDurationMs: null } }],
    ['if the holder’s clock is behind', 'Switch', { record: behind }],
    ['if the holder writes labels', 'Switch', { state: labelled }],
    ['if both are true', 'Nothing SlowClock', { record: behind, state: labelled }],
    ['if that lease has expired', 'Nothing SlowClock', { ...expired, record: behind, state: labelled }],
    ['if no replica has acted on a mild policy', 'Switch', { spec: { enforcement: 'Audit' } }],
    ['if no replica has acted on a closed one', 'Switch', { spec: { failurePolicy: 'Fail' } }],
    ['if a neighbour fails closed', 'Closed', { installation: closed }],
    [
      'if the installed tolerance is longer',
      'Switch MilderStandIn',
      { installation: installed({ toleranceMs: 5_000 }) },
    ],
    ['if it covers the lease', 'Nothing Tolerance', { installation: installed({ toleranceMs: 15_000 }) }],
    [
      'if it exempts one more person',
      'Switch MilderStandIn',
      { installation: installed({ exempt: { usernames: ['x'], groups: [] } }) },
    ],
    [
      'if it exempts the candidates',
      'Nothing Exempt',
      { installation: installed({ exempt: { usernames: [account], groups: [] } }) },
    ],
  ])('%s: %s', (_, expected, situation) => {
    const { by, gap } = protectionWhileDown(...argumentsOf(situation));
    expect(`${by} ${gap?.cause ?? ''}`.trim()).toBe(expected);
  });

  it.each([
    ['team', true],
    ['kube-system', false],
  ])('without a stand-in in %s, failing closed is advised: %s', (namespace, isAdvised) => {
    const installation = { ...called, standInFor: () => null };
    const { gap } = protectionWhileDown(...argumentsOf({ lock: { ...lock, namespace }, installation }));
    const { remedy } = describeGap(gap!);
    expect([remedy.includes('Fail'), remedy.includes('#in-kube-system')]).toEqual([isAdvised, !isAdvised]);
  });

  it.each([
    ['an election', true, true, {}],
    ['a lock for which ForeignRelease is not enforced', false, false, {}],
    ['a long lease', false, true, { leaseDurationMs: 181_000 }],
    ['a lock that counts no transitions', false, true, { transitions: null }],
  ])('the stand-in also checks the releases of %s: %s', (_, expected, shortening, changes) => {
    const situation = { installation: installed({ shortening }), record: changes };
    expect(protectionWhileDown(...argumentsOf(situation)).checksReleases).toBe(expected);
  });
});

it('the step for an unbound namespace repeats no earlier command, which may have been audit-only', () => {
  const { remedy } = describeGap({ cause: 'NotBound', ways: [], subjects: [] });
  expect(remedy).toContain('`helm upgrade` with your present values');
  expect(remedy).not.toContain('again');
});

describe('the guard', () => {
  const beat = (agoMs: number) => ({
    ...emptyHeartbeat,
    holder: 'a',
    renewTime: new Date(t0 - agoMs).toISOString(),
  });
  const healthy: InstallationStateInput = {
    configuration: { webhooks: [{}] },
    heartbeat: beat(2_000),
    isProven: null,
    isSuspended: false,
    standIn: standInScopeOf(storeWith(), ownNamespace),
    store: storeWith(),
    nowMs: t0,
  };
  const created = { webhooks: [{}], metadata: { creationTimestamp: new Date(t0 - 1_000).toISOString() } };

  it.each<[string, Partial<InstallationStateInput>, InstallationState['webhook'], boolean]>([
    ['a recent heartbeat', {}, 'called', false],
    ['an old heartbeat', { heartbeat: beat(11_000) }, 'silent', true],
    ['an old heartbeat and no stand-in', { heartbeat: beat(11_000), standIn: null }, 'silent', false],
    ['a failed canary before the stand-in wakes', { isProven: false }, 'silent', false],
    ['a canary without any heartbeat', { isProven: true, heartbeat: null, standIn: null }, 'called', false],
    ['a deleted configuration', { configuration: null }, 'absent', false],
    ['a heartbeat from before the configuration was created', { configuration: created }, 'silent', false],
  ])('with %s', (_, changes, webhook, standsIn) => {
    const installation = installationStateOf({ ...healthy, ...changes });
    expect([
      installation.webhook,
      installation.isStandInAwake && installation.standInFor(lock) !== null,
    ]).toEqual([webhook, standsIn]);
  });

  const uncalled = [{ name: 'b', cause: 'timeout' }];
  const servers = { count: 2, proven: 1, uncalled, clockSkewMs: null, isViewStale: false };

  it.each<[string, Partial<InstallationStateInput>, boolean]>([
    ['one API server does not call', { servers, heartbeat: beat(11_000) }, true],
    ['the canary fails, and the heartbeat goes on', { isProven: false }, true],
    [
      'it fails on every connection, right after a heartbeat',
      { isProven: false, isUncalledEverywhere: true },
      false,
    ],
    ['the canary fails, and the heartbeat has expired', { isProven: false, heartbeat: beat(11_000) }, false],
  ])('knows whether some calls may be answered if %s', (_, changes, isPartlyCalled) => {
    expect(installationStateOf({ ...healthy, ...changes })).toMatchObject({
      webhook: 'silent',
      isPartlyCalled,
    });
  });

  it('takes the failure policy from the entries that select a lock', () => {
    const entry = (failurePolicy: string, operator: 'In' | 'NotIn', names: string[]) => ({
      failurePolicy,
      rules: [{ resources: ['leases'] }],
      namespaceSelector: selectNamespaces(operator, names),
    });
    const webhooks = [entry('Ignore', 'NotIn', ['team', 'excluded']), entry('Fail', 'In', ['team'])];
    const { failurePolicyFor } = installationStateOf({ ...healthy, configuration: { webhooks } });
    const others = [{}, { namespace: 'other' }, { namespace: 'excluded' }, { kind: 'ConfigMap' }] as const;
    expect(others.map((each) => failurePolicyFor({ ...lock, ...each }))).toEqual([
      'Fail',
      'Ignore',
      null,
      null,
    ]);
  });
});

describe('a cluster', () => {
  const other: LockRef = { ...lock, namespace: 'other' };
  const builtInExceptions: readonly LockRef[] = [
    { kind: 'Lease', namespace: 'kube-system', name: 'kube-scheduler' },
    { kind: 'Lease', namespace: 'istio-system', name: 'istio-leader' },
  ];

  function verdict(
    store: PolicyStore,
    refs: readonly LockRef[],
    policyDoubt: string | null = null,
    written: Written = { holder: null },
    laterMs = 0,
  ): ProtectionVerdict {
    const locks = new LockHistoryStore();
    locks.addClockSample({ sentAt: monotonicMs(0), receivedAt: monotonicMs(0), dateMs: listedAt });
    for (const ref of refs) locks.found(ref, lease(ref, written), monotonicMs(0));
    const errors = policyDoubt === null ? [] : [new KubeError('forbidden', policyDoubt)];
    const heartbeat = found(proof(2 - laterMs / 1_000));
    const snapshot = snapshotWith({
      locks,
      context: { policies: { store, statuses: [], errors } },
      objects: { nowMs: listedAt + laterMs, heartbeat },
    });
    return assessCluster({ ...snapshot, own: { ...snapshot.own, installation: called } }).verdict;
  }

  function answer(...given: Parameters<typeof verdict>): string {
    const { answer: word, sentence } = verdict(...given);
    return `${word}: ${sentence}`;
  }

  it.each([0, 60_000])(
    'is checked by the holders that were listed, if the other reads take %i ms',
    (laterMs) =>
      expect(verdict(storeWith(), [lock], null, { holder: 'laptop' }, laterMs).answer).toBe('partly'),
  );

  it('is protected in spite of the built-in exceptions, which are counted', () =>
    expect(verdict(storeWith(), [lock, ...builtInExceptions])).toMatchObject({
      answer: 'yes',
      locks: { Enforcing: 1, WarningOnly: 1, Nothing: 1 },
      leftOut: { Enforcing: 0, WarningOnly: 1, Nothing: 1 },
    }));

  it('is protected in spite of Leases that elect nobody', () =>
    expect(answer(storeWith(), [lock], null, { durationS: null })).toMatch(/^yes: /));

  it('is only partly protected if a holder’s pod is not known, although its policies enforce', () =>
    expect(verdict(storeWith(), [lock, other], null, {})).toMatchObject({
      answer: 'partly',
      isEnforced: true,
      exposed: [{ cause: 'HolderUnknown', locks: ['lease/other/orders', 'lease/team/orders'] }],
    }));

  it('does not report two locks under the rule that is mild for only one of them', () => {
    const mild = (reason: 'ForeignRelease' | 'StrippedTiming') => ({
      rules: [{ reason, enforcement: 'Audit' as const }],
    });
    const store = storeWith(
      team(mild('ForeignRelease')),
      cluster('other', { match: { namespaces: ['other'] }, ...mild('StrippedTiming') }),
    );
    expect(verdict(store, [lock, other]).exposed).toMatchObject([
      { locks: ['lease/other/orders'], why: expect.stringContaining('StrippedTiming') as string },
      { locks: ['lease/team/orders'], why: expect.stringContaining('ForeignRelease') as string },
    ]);
  });

  it('is only partly protected if a policy lets one theft pass, and not at all if that is every lock', () => {
    const store = storeWith(team({ enforcement: 'Audit' }));
    expect(answer(store, [lock, other])).toMatch(/^partly: 1 lock can be stolen; .*lease\/team\/orders/);
    expect(answer(store, [lock])).toMatch(/^no: /);
  });

  it('is not protected by an installation that audits, even without any lock', () => {
    const labelled = storeWith();
    labelled.putNamespace(ownNamespace, { [enforcementLabel]: 'audit' });
    expect(answer(labelled, [])).toMatch(
      /^no: audit only.*kubectl label namespace lockwarden-system lockwarden.dev\/enforcement-$/,
    );
    expect(answer(storeWith(cluster('all', { enforcement: 'Warn' })), [])).toMatch(
      /^no: warning only.*change clusterlockpolicy\/all/,
    );
  });

  it('is not called protected by somebody who cannot read the policies', () =>
    expect(answer(storeWith(), [lock], 'policies are hidden')).toMatch(/^not known: .*policies are hidden/));
});

it('the stand-in is not claimed in a namespace that its binding leaves out', () => {
  const store = storeWith();
  const whileDown = (...values: string[]) => {
    const selector = {
      matchExpressions: [{ key: 'kubernetes.io/metadata.name', operator: 'NotIn' as const, values }],
    };
    const installation = installationStateOf({
      configuration: { webhooks: [{}] },
      heartbeat: null,
      isProven: true,
      isSuspended: false,
      standIn: { ...standInScopeOf(store, ownNamespace), selector },
      store,
      nowMs: t0,
    });
    const { by, gap } = protectionWhileDown(...argumentsOf({ installation }));
    return [by, gap?.cause];
  };
  expect(whileDown('other')).toEqual(['Switch', undefined]);
  expect(whileDown('other', lock.namespace)).toEqual(['Nothing', 'NotBound']);
});

describe('a lock that a pod keeps for others', () => {
  const operator = { ...pod, name: 'operator', uid: 'operator' };

  /** `earlier` is the holder that the operator wrote before, and `renewer` the pod that has renewed `db-1` since. */
  function protectionAfter(earlier: string, renewer: typeof pod, spec: LockPolicySpec = {}) {
    const [installation, target, settings] = argumentsOf({
      spec,
      record: { holder: 'db-1' },
      podName: renewer.name,
    });
    const [last] = target.memory.known.holderPodFacts;
    const first = { ...last!, version: 5, holder: earlier, pod: operator };
    const known = { holderPodFacts: [first, { ...last!, pod: renewer }], deleted: null };
    return protectionOf(installation, { ...target, memory: { ...target.memory, known } }, settings);
  }

  it.each([
    ['has handed it on', 'db-0', operator],
    ['has appointed the pod that renews it', 'db-1', { ...pod, name: 'db-1' }],
  ])('is not called protected if that pod %s, unless a policy forbids handing on', (_, earlier, renewer) => {
    const { state, gaps } = protectionAfter(earlier, renewer);
    expect([state, gaps[0]]).toEqual([
      'WarningOnly',
      { cause: 'KeptForOthers', ways: ['Take'], subjects: [`${pod.namespace}/operator`] },
    ]);
    const strict = protectionAfter(earlier, renewer, {
      rules: [{ reason: 'HandedOn', enforcement: 'Deny' }],
    });
    expect(strict.gaps.flatMap(({ ways }) => ways)).not.toContain('Take');
  });
});
