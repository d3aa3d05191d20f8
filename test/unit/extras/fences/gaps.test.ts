/** Each way in which a fence lets late writes pass is found, and a fence that works has no gap. */
import { describe, expect, it } from 'vitest';
import { isBinding, isAdmissionPolicy } from '../../../../src/webhook/registration/admission-paths.ts';
import type { FenceEntry, LockFence } from '../../../../src/extras/fences/api.ts';
import { findFenceGaps, type FenceFacts } from '../../../../src/extras/fences/gaps.ts';
import { installedFences, fenceWouldRejectPod } from '../../../../src/extras/fences/installed.ts';
import { fenceObjects } from '../../../../src/extras/fences/objects.ts';
import { builtInResources } from '../../../../src/extras/fences/resources.ts';
import { readyConditionOf } from '../../../../src/extras/fences/status.ts';
import { fence } from '../../../support/extras/fences/fence.ts';

const pod = 'operator-7d4b9c8f6d-x2x4z';
const holder = { identity: `${pod}_1`, username: 'system:serviceaccount:team:operator' };
const own = { name: 'operator', identity: holder.identity };
const backup = { name: 'backup', identity: 'operator-7d4b9c8f6d-b5n6m_1' };
const served = new Map(builtInResources).set('gone.example.com', new Map());
const writing = (entry: FenceEntry): LockFence => ({ ...fence, writes: [entry] });
const named = (length: number): LockFence => ({
  ...fence,
  candidates: { serviceAccount: 'operator', workload: 'w'.repeat(length) },
});
const labelled = { objects: { app: 'shop' } };

it.each<[string, LockFence, Partial<FenceFacts>, string, string]>([
  ['a fence that works', fence, {}, 'True InForce', 'the API server enforces the fence'],
  ['a fence that warns', { ...fence, enforcement: 'Warn' }, {}, 'True InForce', 'rejects none'],
  [
    'a holder that is named after its node',
    fence,
    { holder: { ...holder, identity: 'ip-10-0-0-1_1' } },
    'False HolderNotRecognised',
    'rejects nobody',
  ],
  [
    'a holder with another ServiceAccount',
    fence,
    { holder: { ...holder, username: 'system:serviceaccount:team:other' } },
    'False HolderNotRecognised',
    'candidates.serviceAccount',
  ],
  [
    'a token without a pod',
    fence,
    { holder: { ...holder, lacksPodToken: true } },
    'False TokenWithoutPod',
    'rejects nobody',
  ],
  ['a second lock', fence, { liveLeases: [own, backup] }, 'False OtherLock', 'holds lease/backup too'],
  [
    'a second lock with a fence for the same resources',
    fence,
    { liveLeases: [backup], fences: [{ ...fence, lock: 'backup' }] },
    'False OtherLock',
    'can reject a rightful leader',
  ],
  [
    'a heartbeat, and the lock of another workload',
    fence,
    {
      liveLeases: [
        own,
        { name: `member-${pod}`, identity: holder.identity },
        { name: 'db', identity: 'db-0' },
      ],
    },
    'True InForce',
    'enforces',
  ],
  [
    'a lock that was released and renamed',
    fence,
    { holder: null, liveLeases: [backup] },
    'False OtherLock',
    'correct `lock`',
  ],
  [
    'a lock that has expired',
    fence,
    { holder: { ...holder, expiredRenewal: '2026-01-01T00:00:10.500000Z' } },
    'True LockRunOut',
    'lockwarden release lease/operator -n team',
  ],
  [
    'a namespace that does not exist',
    writing({ resources: ['configmaps'], namespaces: ['team', 'shpo'] }),
    { lacksNamespace: (name) => name === 'shpo' },
    'False UnknownNamespace',
    '`shpo`, which does not exist at present',
  ],
  ['a workload name of 55 characters', named(55), {}, 'False LongWorkloadName', 'more than 54 characters'],
  [
    'a singular name',
    writing({ resources: ['configmap'] }),
    {},
    'False UnknownResource',
    'did you mean `configmaps`?',
  ],
  [
    'a resource of another group',
    writing({ resources: ['pods', 'deployments'] }),
    {},
    'False UnknownResource',
    '`deployments`, which does not exist',
  ],
  [
    'a group that does not exist',
    writing({ apiGroups: ['gone.example.com'], resources: ['*'] }),
    {},
    'False UnknownResource',
    'API group `gone.example.com`',
  ],
  ['Events', writing({ resources: ['events'] }), {}, 'False UnknownResource', 'no fence protects'],
  [
    'resources of two groups',
    writing({ apiGroups: ['', 'apps'], resources: ['pods', 'deployments'] }),
    {},
    'True InForce',
    'enforces',
  ],
  [
    'scaling under labels',
    writing({ apiGroups: ['apps'], resources: ['deployments'], ...labelled }),
    {},
    'True UnlabelledWrites',
    'deployments/scale',
  ],
  [
    'evictions under labels',
    writing({ resources: ['*'], ...labelled }),
    {},
    'True UnlabelledWrites',
    'pods/eviction',
  ],
  [
    'ConfigMaps under labels',
    writing({ resources: ['configmaps'], ...labelled }),
    {},
    'True InForce',
    'enforces',
  ],
])('the condition tells the truth about %s', (_, of, facts, summary, message) => {
  const ready = readyConditionOf(of, { served, holder, ...facts }, true);
  expect(`${ready.status} ${ready.reason}`).toBe(summary);
  expect(ready.message).toContain(message);
});

it('the condition does not call a fence enforced while it rejects nobody', () => {
  const runOut = { expiredRenewal: '2026-01-01T00:00:10.500000Z' };
  const opened = readyConditionOf(
    { ...fence, ...runOut },
    { served, holder: { ...holder, ...runOut } },
    true,
  );
  for (const { message } of [opened, readyConditionOf(fence, { served, holder: null }, false)])
    expect(message).toMatch(/^the fence is applied; it rejects nobody/);
});

it('the condition says that a fence rejects nobody while its lock is free or misspelled', () =>
  expect(readyConditionOf(fence, { served, holder: null }, false).message).toContain(
    'rejects nobody until somebody holds lease/operator',
  ));

describe('a fence that is read back from its admission policy', () => {
  const install = (of: LockFence) => {
    const objects = fenceObjects(of, 'lockwarden-system');
    return installedFences(objects.filter(isAdmissionPolicy), objects.filter(isBinding));
  };
  const candidate = { name: pod, serviceAccount: 'operator', identity: holder.identity };

  it('has the same objects', () => {
    const writes = [
      { apiGroups: ['apps'], resources: ['*'], namespaces: ['a', 'b'] },
      { resources: ['pods', 'secrets'], ...labelled },
    ];
    const candidates = { serviceAccount: 'operator', workload: 'operator.v1' };
    for (const each of [fence, named(50), { ...fence, candidates, writes, enforcement: 'Warn' as const }])
      expect(install(each).flatMap((read) => fenceObjects(read, 'lockwarden-system'))).toEqual(
        fenceObjects(each, 'lockwarden-system'),
      );
  });

  it('does not exist without its policy or its binding', () => {
    const policies = fenceObjects(fence, 'lockwarden-system').filter(isAdmissionPolicy);
    const bindings = fenceObjects(fence, 'lockwarden-system').filter(isBinding);
    expect([installedFences(policies, []), installedFences([], bindings)]).toEqual([[], []]);
  });

  it('rejects a pod only if it denies, recognises the pod, and names resources that exist', () => {
    const rejects = (of: LockFence, changes = {}): boolean =>
      install(of).some((each) => fenceWouldRejectPod(each, { ...candidate, ...changes }, served));
    expect(rejects(fence)).toBe(true);
    expect(rejects({ ...fence, enforcement: 'Warn' })).toBe(false);
    expect(rejects(fence, { serviceAccount: 'other' })).toBe(false);
    expect(rejects(fence, { identity: 'node-1' })).toBe(false);
    expect(rejects(writing({ resources: ['configmap'] }))).toBe(false);
    expect(rejects(writing({ apiGroups: ['unanswered.example.com'], resources: ['*'] }))).toBe(false);
  });

  it('has a gap if an earlier release wrote it for a long name', () => {
    const identity = `${'w'.repeat(50)}-7d4b9c8x2x4z`;
    const facts = { served, holder: { identity, username: null } };
    const earlier = { ...named(50), identities: `^${'w'.repeat(50)}-[4-9bcdf]{6,10}-` };
    expect(findFenceGaps(named(50), facts)).toEqual([]);
    expect(findFenceGaps(earlier, facts)[0]?.suggestion).toContain('apply it again');
  });
});
