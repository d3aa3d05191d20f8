/** `explain` says what does not work, and puts the same version of a policy in force as the replicas. */
import { expect, it } from 'vitest';
import { runExplainCommand } from '../../../../src/commands/explain/explain.ts';
import type { LockExplanation } from '../../../../src/commands/explain/explanation.ts';
import type { LockFence } from '../../../../src/extras/fences/api.ts';
import { fenceObjects } from '../../../../src/extras/fences/objects.ts';
import { overQuotaCondition } from '../../../../src/extras/fences/status.ts';
import { fence, manifestWith } from '../../../support/extras/fences/fence.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import { setImpersonation } from '../../inspect/support/impersonation.ts';
import { resultOf } from '../../../support/commands/io.ts';
import { admissionCollectionPathOf } from '../../../support/paths.ts';

const pod = 'operator-7d4b9c8f6d-x2x4z';
const metadata = { namespace: 'team', name: 'operator', uid: 'u', resourceVersion: '1' };

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  hold(`${pod}_1`);
  cluster.objects.set('/api/v1/namespaces/team', {});
  cluster.objects.set(`/api/v1/namespaces/team/pods/${pod}`, { spec: { serviceAccountName: 'operator' } });
  cluster.objects.set('/api/v1', {
    resources: ['configmaps', 'pods', 'pods/eviction'].map((name) => ({ name })),
  });
});

function hold(holderIdentity: string): void {
  const spec = { holderIdentity, leaseDurationSeconds: 15 };
  cluster.objects.set('/apis/coordination.k8s.io/v1/namespaces/team/leases/operator', { metadata, spec });
}

function install(changes: Partial<LockFence> = {}): void {
  for (const object of fenceObjects({ ...fence, ...changes }, 'lockwarden-system'))
    cluster.lists.set(admissionCollectionPathOf(object), [object]);
}

function apply(spec: object, status = {}): void {
  const policy = { metadata: { ...metadata, generation: 2 }, spec, status };
  cluster.lists.set('/apis/lockwarden.dev/v1alpha1/namespaces/team/lockpolicies', [policy]);
}

async function explained(output: 'table' | 'json' = 'table'): Promise<string> {
  const options = { lock: 'lease/operator', kubeconfig, lockwardenNamespace: 'lockwarden-system', output };
  return (await resultOf((io) => runExplainCommand(options, io))).text;
}

it('warns of nothing if the fence and the policy work', async () => {
  install();
  apply({ candidates: { serviceAccounts: ['operator'] } });
  const text = await explained();
  expect(text).toContain('Fences: lockfence/team/operator (Deny).');
  expect(text).not.toContain('Warning:');
});

it('names a value that a floor cancels, a dropped exemption, and a name that matches nobody', async () => {
  const spec = {
    deletion: 'Deny',
    exempt: { groups: ['sre'] },
    floor: { enforcement: 'Deny', exemptions: 'Allowed' },
  };
  cluster.lists.set('/apis/lockwarden.dev/v1alpha1/clusterlockpolicies', [
    { metadata: { ...metadata, namespace: '', generation: 1 }, spec },
  ]);
  apply({ deletion: 'Tombstone', exempt: { users: ['team/ci'] } });
  const text = await explained();
  for (const rule of ['BelowFloor', 'DropsInherited', 'MatchesNobody']) expect(text).toContain(`[${rule}]`);
});

it.each<[string, Partial<LockFence>]>([
  ['`configmap`, which does not exist', { writes: [{ resources: ['configmap'] }] }],
  ['pods/eviction', { writes: [{ resources: ['pods'], objects: { app: 'a' } }] }],
  ['not the ServiceAccount `other`', { candidates: { serviceAccount: 'other', workload: 'operator' } }],
  ['the name of a pod of `other`', { candidates: { serviceAccount: 'operator', workload: 'other' } }],
])('names the gap of a fence: %s', async (gap, changes) => {
  install(changes);
  expect(await explained()).toMatch(new RegExp(`^Warning: lockfence/team/operator: .*${gap}`, 'm'));
});

it('says that a fence rejects nobody if the holder is named after its node, or if its policy is gone', async () => {
  install();
  hold('node-a_1');
  expect(await explained()).toContain('it rejects nobody: the holder `node-a_1`');
  cluster.lists.set(admissionCollectionPathOf({ kind: 'ValidatingAdmissionPolicy' }), []);
  expect(await explained()).toContain('rejects nobody: its ValidatingAdmissionPolicy is missing');
});

it.each([
  ['ReleaseSilent', 'may', true],
  ['ReleaseSilent', 'unknown', true],
  ['ReleaseSilent', 'may not', false],
  ['Release', 'may', false],
] as const)('warns of %s if the candidates impersonate (%s): %s', async (action, permission, isWarned) => {
  install();
  apply({ deadHolder: { action } });
  setImpersonation(cluster, permission);
  expect((await explained()).includes('`ReleaseSilent` lets two leaders write at once')).toBe(isWarned);
});

it('names a LockFence of this lock that is over the limit', async () => {
  const status = { conditions: [{ type: 'Ready', ...overQuotaCondition('team', 'too many') }] };
  const fences = [{}, { name: 'other', lock: 'other' }].map((each) => ({ ...manifestWith(each), status }));
  cluster.lists.set('/apis/lockwarden.dev/v1alpha1/namespaces/team/lockfences', fences);
  const { faults } = JSON.parse(await explained('json')) as LockExplanation;
  expect(faults).toEqual([expect.stringContaining('lockfence/team/operator: it rejects nobody: too many')]);
});

it.each([
  ['team', 'its lease expires: lockwarden may not patch Leases in team'],
  ['team-b', 'lockwarden has not seen a pod take it'],
])(
  'promises no release if a permission is missing in the lock’s namespace: %s',
  async (namespace, outlook) => {
    apply({ deadHolder: { action: 'Release' } }, { releaseDeniedIn: [namespace] });
    expect(await explained()).toContain(outlook);
  },
);

it('says that the holder could not take its lock again', async () => {
  apply({ candidates: { serviceAccounts: ['opertaor'] } });
  expect(await explained()).toContain('Warning: lease/team/operator may have no leader after a failover');
});

it('uses the last valid version of a broken policy, and says so', async () => {
  const broken = {
    enforcement: 'Audit',
    conditions: [{ name: 'typo', expression: 'requester.role == "x"' }],
  };
  apply(broken, { lastValid: { generation: 1, spec: '{"enforcement":"Audit"}' } });
  const { rules, faults } = JSON.parse(await explained('json')) as LockExplanation;
  expect(rules.find(({ reason }) => reason === 'PrematureTakeover')?.enforcement).toBe('Audit');
  expect(faults).toEqual([expect.stringMatching(/No such key: role.*generation 1 stays in force/)]);
  apply(broken);
  expect(await explained()).toContain('the policy has no say until it is corrected');
});
