/** A replica records why it cannot keep an object, whichever component sends the request. */
import { beforeEach, expect, it } from 'vitest';
import type { KubeRequest } from '../../../../src/kube-client/client.ts';
import { kubeErrorFromStatus } from '../../../../src/kube-client/errors.ts';
import { failureReasonLengthMax, replicaTaskNames } from '../../../../src/webhook/replica/tasks.ts';
import { failuresAsWarnings, failuresInWarnings } from '../../../../src/webhook/replica/stored-failures.ts';
import { context, server, time, renewFixture } from '../fixture.ts';

beforeEach(renewFixture);

const core = '/api/v1/namespaces/own';
const leases = '/apis/coordination.k8s.io/v1/namespaces/own/leases';
const admission = '/apis/admissionregistration.k8s.io/v1';
const put = (path: string): KubeRequest => ({ method: 'PUT', path });
const post = (path: string, name: string): KubeRequest => ({
  method: 'POST',
  path,
  body: { metadata: { name } },
});
const heartbeat = put(`${leases}/lockwarden-guard`);
const probe = { ...put(`${leases}/lockwarden-canary`), query: { dryRun: 'All' } };

/** Resolves to the tasks that fail afterwards. */
async function answer(sent: KubeRequest, status: number, message = ''): Promise<readonly string[]> {
  const request = () =>
    status === 200
      ? Promise.resolve({ status, body: {}, dateMs: null, warnings: [] })
      : Promise.reject(kubeErrorFromStatus(status, { message }));
  await Promise.allSettled([context.failures.observe({ ...server.client, request }).request(sent)]);
  return context.failures.current.map(({ task }) => task);
}

it.each<[string, KubeRequest]>([
  ['Certificates', post(`${core}/secrets`, 'lockwarden-certs')],
  ['Certificates', { method: 'GET', path: `${core}/secrets`, query: { fieldSelector: 'metadata.name=tls' } }],
  ['WebhookConfiguration', put(`${admission}/validatingwebhookconfigurations/lockwarden`)],
  ['StandIn', put(`${admission}/validatingadmissionpolicybindings/lockwarden-stand-in`)],
  ['Election', post(leases, 'lockwarden')],
  ['Heartbeat', heartbeat],
  ['Canary', probe],
  ['ReplicaReports', post(`${core}/configmaps`, 'lockwarden-replicas')],
  ['BypassReports', put(`${core}/configmaps/lockwarden-bypasses`)],
  ['LockoutReports', put(`${core}/configmaps/lockwarden-lockouts`)],
  ['Summary', put(`${core}/configmaps/lockwarden-summary`)],
])('a rejection counts for %s until the request works', async (task, request) => {
  expect(await answer(request, 403, 'not\u001b here')).toEqual([task]);
  expect(context.failures.current[0]?.reason).toContain(String.raw`not\u{1b} here`);
  expect(await answer(request, 200)).toEqual([]);
});

it('a full etcd counts once it lasts, although reads work, and ends if the replica stops writing', async () => {
  expect(await answer(heartbeat, 500, 'database space exceeded')).toEqual([]);
  time.advance(5_000);
  await answer({ ...heartbeat, method: 'GET' }, 200);
  expect(await answer(heartbeat, 500, 'database space exceeded')).toEqual(['Heartbeat']);
  time.advance(20_000);
  expect(context.failures.current).toEqual([]);
  expect(await answer(heartbeat, 500)).toEqual([]);
});

it.each<[string, KubeRequest, number, string]>([
  ['a lost race', heartbeat, 409, ''],
  ['an object that is yet to be created', heartbeat, 404, ''],
  ['a tenant’s Lease of the same name', put(heartbeat.path.replace('/own/', '/team/')), 403, ''],
  ['a proof', probe, 403, 'admission webhook "canary.lockwarden.dev" denied the request: no'],
  [
    'the stand-in’s answer about its heartbeat',
    probe,
    403,
    "ValidatingAdmissionPolicy 'lockwarden-switch' denied request: this dry run only asks which heartbeat the API server sees: renewed at (2026-01-01T09:00:00.000000Z)",
  ],
  [
    'being turned off',
    post(`${admission}/validatingwebhookconfigurations`, 'lockwarden'),
    403,
    'User "u" cannot create resource "validatingwebhookconfigurations" in API group "g"',
  ],
])('%s is no failure', async (_, request, status, message) => {
  await answer(request, status, message);
  time.advance(5_000);
  expect(await answer(request, status, message)).toEqual([]);
});

it('the warnings fit into an answer even if every task fails', () => {
  const warnings = failuresAsWarnings(
    replicaTaskNames.map((task) => ({ replica: 'a', task, reason: 'x'.repeat(failureReasonLengthMax) })),
  );
  expect(warnings.join('').length).toBeLessThan(4_096);
  expect(failuresInWarnings(warnings).length).toBeGreaterThan(4);
});

it('the failure in another replica’s answer counts for 30 s, or until that replica reports by itself', () => {
  const { failures } = context;
  const [b, c] = ['b', 'c'].map((replica) => [{ replica, task: 'PodLookups', reason: 'no' }]);
  for (const each of [b!, c!, []]) failures.overhear(each);
  expect([failures.overheardExcept(['b']), failures.overheardExcept([])]).toEqual([c, c]);
  time.advance(30_000);
  expect(failures.overheardExcept([])).toEqual([]);
});

const denied =
  'User "u" cannot update resource "leases" in API group "coordination.k8s.io" in the namespace "own"';

it.each([
  [401, 'Unauthorized', { cause: 'TokenRejected' }],
  [403, denied, { cause: 'PermissionMissing', denial: '`u` may not update leases in the namespace `own`' }],
  [403, 'exceeded quota', { cause: 'RequestFailed' }],
])('the cause of a %i with "%s" reaches a command', async (status, message, expected) => {
  await answer(heartbeat, status, message);
  expect(failuresInWarnings(failuresAsWarnings(context.failures.current))).toMatchObject([expected]);
});
