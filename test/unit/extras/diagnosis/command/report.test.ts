import { describe, expect, it } from 'vitest';
import { createKubeClient } from '../../../../../src/kube-client/client.ts';
import { objectPath } from '../../../../../src/kube-client/paths.ts';
import { loadKubeconfig } from '../../../../../src/kube-client/login/kubeconfig.ts';
import { systemClock } from '../../../../../src/runtime/clock.ts';
import { newLoss } from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import { incidentAnnotation } from '../../../../../src/extras/diagnosis/incidents/incident-record.ts';
import { unknownLockName } from '../../../../../src/extras/diagnosis/evidence/lock-names.ts';
import {
  buildDiagnosisReport,
  type DiagnosisReport,
} from '../../../../../src/extras/diagnosis/command/report.ts';
import { fenceObjects } from '../../../../../src/extras/fences/objects.ts';
import { suspensionPlace, suspensionRoleBinding } from '../../../../../src/webhook/judge/suspension.ts';
import { leaderAnnotation } from '../../../../../src/core/locks/annotation.ts';
import { objectAt, type JsonObject } from '../../../../../src/general/json.ts';
import { fence } from '../../../../support/extras/fences/fence.ts';
import { leaseObject, podObject, timeAt } from '../../diagnosis/objects.ts';
import { orders } from '../../../../support/inspect/leases.ts';
import { clusterPerTest, type Cluster } from '../../../../support/inspect/cluster.ts';
import { setImpersonation } from '../../../inspect/support/impersonation.ts';
import { a, b, c, d } from './support/scene.ts';
import { admissionCollectionPathOf } from '../../../../support/paths.ts';
import type { DiagnosisFact } from '../../../../../src/symptoms/loss.ts';

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => (cluster = started));
const pods = '/api/v1/namespaces/team/pods';
const leases = '/apis/coordination.k8s.io/v1/namespaces/team/leases';

function report(): Promise<DiagnosisReport> {
  const client = createKubeClient(loadKubeconfig({ file: kubeconfig }));
  return buildDiagnosisReport({
    scope: { ...unknownLockName, namespace: 'team' },
    logs: [],
    audit: { files: [], stdin: () => process.stdin },
    cluster: { client, namespace: 'team' },
    ownNamespace: 'lockwarden-system',
    sinceAgoMs: null,
    clock: systemClock(),
  }).finally(() => client.close());
}

function configMap(written: number, metadata: JsonObject, data?: JsonObject): void {
  const managedFields = [{ manager: 'm', operation: 'Update', time: timeAt(written), fieldsV1: {} }];
  const usual = { namespace: 'team', name: 'orders', uid: 'u', resourceVersion: '1', managedFields };
  cluster.lists.set('/api/v1/namespaces/team/configmaps', [{ metadata: { ...usual, ...metadata }, data }]);
}

const record = (text: string): JsonObject => ({ annotations: { [leaderAnnotation]: text } });
const ambiguous = record('{"holderIdentity":"a","holderidentity":"b"}');

it.each([
  ['is no JSON', -1, record('{"holderIdentity","a"}'), ['BrokenRecord']],
  ['has been no JSON for a month', -2_600_000, record('{'), ['BrokenRecord']],
  ['is ambiguous, and still renewed', -1, ambiguous, []],
  ['is ambiguous, and no longer renewed', -600, ambiguous, ['BrokenRecord']],
])('reports a record that %s', async (_, written, metadata, causes) => {
  configMap(written, metadata);
  expect((await report()).incidents.map(({ cause }) => cause)).toEqual(causes);
});

it('leaves out a broken record if its program has moved to a Lease', async () => {
  configMap(-600, record('{'));
  cluster.lists.set(leases, [leaseObject(orders, { holder: 'a', renewed: -1, acquired: -500 })]);
  expect((await report()).incidents).toEqual([]);
});

const forLife = {
  name: 'orders-lock',
  ownerReferences: [{ apiVersion: 'v1', kind: 'Pod', name: 'a', uid: 'a' }],
};
const ofSpring = { labels: { provider: 'spring-cloud-kubernetes', kind: 'leaders' } };
const terminated = { exitCode: 137, finishedAt: timeAt(-52) };
const stopped = { containerStatuses: [{ name: 'main', state: { terminated } }] };

it.each<[string, number, JsonObject, JsonObject | undefined, JsonObject | null, readonly object[]]>([
  ['a leader for life that runs', -200_000, forLife, undefined, null, []],
  [
    'a leader for life that was evicted',
    -200_000,
    forLife,
    undefined,
    { ...stopped, phase: 'Failed', reason: 'Evicted' },
    [
      {
        cause: 'PodDeleted',
        ongoing: true,
        advice: expect.stringContaining('kubectl -n team delete pod a') as string,
      },
    ],
  ],
  [
    'a killed leader of Spring',
    -600,
    ofSpring,
    { 'leader.id.r': 'a' },
    stopped,
    [{ cause: 'Crashed', pod: 'team/a' }],
  ],
  ['a lock of Spring without a leader', -52, ofSpring, {}, null, [{ cause: 'NoCandidate', ongoing: true }]],
  ['a handover of Spring', -2, ofSpring, {}, null, []],
  ['a lock that Spring left long ago', -200_000, ofSpring, {}, null, []],
])('checks %s', async (_, written, metadata, data, status, incidents) => {
  configMap(written, metadata, data);
  cluster.lists.set(pods, [{ ...podObject('a'), ...(status && { status }) }]);
  expect(await report()).toMatchObject({ incidents, hasLock: 'yes' });
});

it('takes the flags from the workload, and from the pod if that may not be read', async () => {
  const pod = podObject('a', { ended: { at: -108, exitCode: 1 } });
  const containers = [{ name: 'main', args: ['--lease-duration=15s', '--renew-deadline=10s'] }];
  const owned = {
    labels: { 'pod-template-hash': '5f6b8c9d77' },
    ownerReferences: [{ kind: 'ReplicaSet', name: 'shop-5f6b8c9d77', controller: true }],
  };
  const path = '/apis/apps/v1/namespaces/team/deployments/shop';
  cluster.lists.set(leases, [leaseObject(orders, { holder: 'a_1', renewed: -120, acquired: -600 })]);
  cluster.lists.set(pods, [
    { ...pod, metadata: { ...objectAt(pod, 'metadata'), ...owned }, spec: { containers } },
  ]);
  cluster.objects.set(path, { metadata: { name: 'shop' }, spec: { template: { spec: { containers } } } });
  cluster.objects.set('/api/v1/namespaces/team', {});
  const setting = async () => (await report()).incidents[0]?.remedy?.steps[2];
  expect((await setting())?.command).toMatch(/patch deployment\/shop [^]*--lease-duration=135s/);
  cluster.forbidden.add(path);
  expect(await setting()).toEqual({
    text: expect.stringContaining('--lease-duration=135s (now 15s)') as string,
    command: null,
  });
});

it('checks the early release against the lock, the policies and the suspension of the cluster', async () => {
  const policies = '/apis/lockwarden.dev/v1alpha1/namespaces/team/lockpolicies';
  const remedy = async () => JSON.stringify((await report()).incidents[0]?.remedy);
  cluster.objects.set('/api/v1/namespaces/team', { metadata: { name: 'team' } });
  cluster.lists.set(leases, [leaseObject(orders, { holder: 'a_1', renewed: -120, acquired: -600 })]);
  cluster.lists.set(pods, [podObject('a', { ended: { at: -108, exitCode: 1 } })]);
  expect(await remedy()).toMatch(/after the end of the leader’s pod.*kubectl apply/);
  const spec = { deadHolder: { action: 'Release' } };
  cluster.lists.set(policies, [{ metadata: { namespace: 'team', name: 'p', resourceVersion: '1' }, spec }]);
  expect(await remedy()).toContain('covers this lock already');
  cluster.objects.set(objectPath(suspensionPlace('lockwarden-system')), {
    ...suspensionRoleBinding('lockwarden-system', { by: '', reason: '', until: null }),
  });
  expect(await remedy()).toContain('not released early: lockwarden is suspended');
  cluster.forbidden.add(policies);
  expect(await remedy()).toContain('because the policies were not read');
});

it('gives the same advice with and without a fence, as `review timeline` knows of none', async () => {
  cluster.objects.set('/api/v1/namespaces/team', { metadata: { name: 'team' } });
  cluster.lists.set(leases, [leaseObject(orders, { holder: 'a_1', renewed: -120, acquired: -600 })]);
  cluster.lists.set(pods, [podObject('a', { ended: { at: -108, exitCode: 1 } })]);
  const advice = (await report()).incidents[0]?.advice;
  expect(advice).toContain('renew deadline');
  for (const object of fenceObjects({ ...fence, lock: 'orders', enforcement: 'Deny' }, 'lockwarden-system'))
    cluster.lists.set(admissionCollectionPathOf(object), [object]);
  setImpersonation(cluster, 'may not');
  expect((await report()).incidents[0]?.advice).toBe(advice);
});

describe('a lock whose last pod is gone', () => {
  const deployment = '/apis/apps/v1/namespaces/team/deployments/app';
  const vacant = leaseObject(orders, { holder: `${a}_1`, renewed: -120, acquired: -600 });

  /** The Event of a replica that has seen the end of the term. */
  function recordLoss(facts: readonly DiagnosisFact[] = []): void {
    const [atMs = 0, vacantMs = 0] = [-120, -80].map((second) => Date.parse(timeAt(second)));
    const term = { lock: 'lease/team/orders', holder: `${a}_1`, pod: `team/${a}`, isPodKnown: true };
    const end = { ending: 'expired', atMs, vacantMs, isLastRenewal: true, isElection: true } as const;
    const annotations = {
      [incidentAnnotation]: JSON.stringify({ loss: newLoss({ ...term, ...end }), facts }),
    };
    const metadata = { namespace: 'team', name: 'lost', uid: 'lost', resourceVersion: '1', annotations };
    cluster.lists.set('/api/v1/namespaces/team/events', [{ metadata, involvedObject: orders }]);
  }

  it.each([
    ['exists', [vacant], 1],
    ['was deleted', [], 0],
  ])('is counted as abandoned, or not, if it %s', async (_, stored, count) => {
    recordLoss();
    cluster.lists.set(leases, stored);
    expect((await report()).abandoned).toHaveLength(count);
  });

  it.each([
    ['--leader-elect=false', false],
    ['--leader-elect', true],
  ])('has a remedy only if the new pods stand: %s', async (flag, hasRemedy) => {
    const fromMs = Date.parse(timeAt(-120));
    recordLoss([{ kind: 'deleted', pod: `team/${a}`, reason: '', fromMs, toMs: fromMs + 30_000 }]);
    cluster.lists.set(leases, [vacant]);
    const owned = {
      labels: { 'pod-template-hash': '5c9f7b6d48' },
      ownerReferences: [{ kind: 'ReplicaSet', name: 'app-5c9f7b6d48', controller: true }],
    };
    const replica = (pod: JsonObject): JsonObject => ({
      ...pod,
      metadata: { ...objectAt(pod, 'metadata'), ...owned },
      spec: { containers: [{ name: 'main', args: [flag] }] },
    });
    cluster.lists.set(pods, [replica(podObject(c)), replica(podObject(d))]);
    const { incidents, findings } = await report();
    expect(findings.some(({ code }) => code === 'no-election')).toBe(!hasRemedy);
    expect(incidents.map(({ remedy }) => remedy !== null)).toEqual([hasRemedy]);
  });

  function otherLock(pod: string, created: number, transitions: number): JsonObject {
    const state = { holder: `${pod}_1`, renewed: -1, acquired: -130, transitions };
    const lease = leaseObject({ ...orders, name: 'new' }, state);
    return { ...lease, metadata: { ...objectAt(lease, 'metadata'), creationTimestamp: timeAt(created) } };
  }

  it.each<[string, string | null, string | null, JsonObject | null, number | null]>([
    ['a renaming', 'now holds lease/team/new instead', c, otherLock(c, -130, 0), 1],
    ['a renaming and a failover', 'now holds lease/team/new instead', c, otherLock(c, -130, 1), 1],
    ['an uninstallation', 'has no pod that wants it', null, null, null],
    ['scaling down', 'is scaled to zero', null, null, 0],
    ['pods that cannot be created', null, null, null, 1],
    ['pods that no Deployment makes', null, c, null, null],
    ['another shard', null, b, otherLock(b, -130, 0), 2],
    ['another shard after a rollout', null, c, otherLock(c, -90_000, 4), 2],
  ])('after %s has the reason %j to be abandoned', async (_, reason, pod, other, replicas) => {
    cluster.lists.set(leases, other === null ? [vacant] : [vacant, other]);
    cluster.lists.set(pods, pod === null ? [] : [podObject(pod)]);
    if (replicas !== null) cluster.objects.set(deployment, { spec: { replicas } });
    const { abandoned, incidents } = await report();
    expect(abandoned).toMatchObject(
      reason === null ? [] : [{ abandoned: `the workload team/app ${reason}`, remedy: null }],
    );
    expect(incidents.filter(({ ongoing }) => ongoing)).toHaveLength(reason === null ? 1 : 0);
  });

  it.each([
    ['is abandoned if no such pod is left', [], 0],
    ['stays an incident while another such pod is there', [podObject('orders-2')], 1],
  ])('of a pod that an operator has made %s', async (_, listed, count) => {
    cluster.lists.set(leases, [leaseObject(orders, { holder: 'orders-1', renewed: -120, acquired: -600 })]);
    cluster.lists.set(pods, listed);
    const { incidents, abandoned } = await report();
    expect([incidents.length, abandoned.length]).toEqual([count, 1 - count]);
  });

  it('is abandoned after a renaming, although the workload of another lock may not be read', async () => {
    const state = { holder: 'web-7d4b9c8f6d-bbbbb_1', renewed: -120, acquired: -600 };
    cluster.lists.set(leases, [
      vacant,
      otherLock(c, -130, 0),
      leaseObject({ ...orders, name: 'web' }, state),
    ]);
    cluster.lists.set(pods, [podObject(c)]);
    cluster.forbidden.add(deployment.replace(/app$/, 'web'));
    expect(await report()).toMatchObject({
      incidents: [{ lock: 'lease/team/web' }],
      abandoned: [{ lock: 'lease/team/orders' }],
    });
  });

  it('stays an incident if its workload may not be read', async () => {
    cluster.lists.set(leases, [vacant]);
    cluster.forbidden.add(deployment);
    const { incidents, caveats } = await report();
    expect(incidents).toMatchObject([{ ongoing: true }]);
    expect(caveats.join()).toContain('whether locks were abandoned is not known');
  });
});
