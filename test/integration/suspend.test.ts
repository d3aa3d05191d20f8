/** `suspend`, `resume`, and the reports of protection, against real thefts. The tests build on each other. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import { createKubeClient } from '../../src/kube-client/client.ts';
import type { ClusterStatus } from '../../src/commands/status/report.ts';
import { listAt, textAt } from '../../src/general/json.ts';
import type { RoleBinding } from '../../src/kube-client/objects.ts';
import { create } from '../../src/kube-client/requests.ts';
import { roleBindings, roles, subjectAccessReviews } from '../../src/kube-client/resources.ts';
import { suspensionRole, suspensionsStoredIn } from '../../src/webhook/judge/suspension.ts';
import { failureOf, microTime, Namespace } from '../support/kube-client/cluster.ts';
import { allPermissions, createTestNamespace } from '../support/identities.ts';
import { createFencedTeam, createWork, podNames, work } from './extras/fences/fenced-team.ts';
import { Installation, patience } from './support/installation.ts';
import { createPolicy, getObject, mergePatch } from './support/requests.ts';
import { ownWebhookConfigurationApiPath } from '../support/paths.ts';

vi.setConfig({ testTimeout: 180_000 });

const own = '/api/v1/namespaces/lockwarden-system';
let installation: Installation;
/** Held Leases: one without a policy, and one in the namespace `closed`, whose policy fails closed. */
let plain: string;
let closed: string;
let closedPolicy: string;
/** A pod that does not hold the lock of its LockFence. */
let oldLeader: Namespace;

const replica = () => installation.replicas.replicas[0]!.process;

beforeAll(async () => {
  installation = await Installation.start();
  const { client, controlPlane } = installation.cluster;
  await Namespace.create(client, 'closed');
  plain = await installation.hold('default');
  closed = await installation.hold('closed');
  closedPolicy = await createPolicy(
    client,
    { namespace: 'closed', name: 'p' },
    { enforcement: 'Deny', failurePolicy: 'Fail' },
  );

  const team = await createTestNamespace(controlPlane.kubeconfig, 'fenced');
  await team.serviceAccount('operator', allPermissions);
  await createWork(installation.namespace(team.name));
  const spec = {
    lock: await installation.hold(team.name, podNames[0]),
    candidates: { serviceAccount: 'operator' },
    writes: [{ resources: ['configmaps'], namespaces: [team.name] }],
  };
  const body = {
    apiVersion: 'lockwarden.dev/v1alpha1',
    kind: 'LockFence',
    metadata: { name: 'operator' },
    spec,
  };
  await client.request({
    method: 'POST',
    path: `/apis/lockwarden.dev/v1alpha1/namespaces/${team.name}/lockfences`,
    body,
  });
  oldLeader = new Namespace(createKubeClient((await team.pod(podNames[1], 'operator')).config), team.name);
  await vi.waitFor(async () => expect(await work(oldLeader)).toContain('NotTheHolder'), patience);
}, 180_000);

afterAll(() => installation[Symbol.asyncDispose]());

async function status(
  ...flags: readonly string[]
): Promise<ClusterStatus & { readonly code: number | null }> {
  const { stdout, code } = await installation.lockwarden('status', '-o', 'json', ...flags);
  return { ...(JSON.parse(stdout) as ClusterStatus), code };
}

function untilCondition(type: string, expected: string): Promise<void> {
  return vi.waitFor(async () => {
    const conditions = listAt(
      await getObject(installation.cluster.client, closedPolicy),
      'status',
      'conditions',
    );
    const found = conditions.find((each) => textAt(each, 'type') === type);
    expect(`${textAt(found, 'status')} ${textAt(found, 'reason')}`).toBe(expected);
  }, patience);
}

async function expectAllToPass(): Promise<void> {
  const rejections = [
    installation.steal('default', plain),
    installation.steal('closed', closed),
    work(oldLeader),
  ];
  expect(await Promise.all(rejections)).toEqual([null, null, null]);
}

test('while takeovers are rejected, every report says so', async () => {
  // Each theft has a new identity. After sixteen, the log would no longer report later ones by themselves.
  await vi.waitFor(async () => {
    const configuration = await getObject(installation.cluster.client, ownWebhookConfigurationApiPath);
    expect(JSON.stringify(configuration)).toContain('"fail.leases.lockwarden.dev"');
  }, patience);
  await installation.untilRejected('closed', closed, '"fail.leases.lockwarden.dev" denied');
  // The administrator holds these locks, and has no pod. claims.test.ts has locks that are fully protected.
  expect(await status('--enforcing')).toMatchObject({
    code: 0,
    protection: { isEnforced: true, locks: { Partial: 3 } },
  });
  await untilCondition('Enforcing', 'False Partial');
  await replica().untilMetric('lockwarden_locks_by_protection', { state: 'Partial' }, (value) => value === 3);
});

test.each([['suspend', '--reason=slip'], ['resume']])(
  '%s with a misspelt namespace changes nothing',
  async (...args) => {
    const { code, stderr } = await installation.lockwarden(...args, '-n', 'clsoed');
    expect([code, stderr]).toEqual([2, expect.stringContaining('`clsoed` does not exist')]);
    expect(await installation.steal('closed', closed)).toContain('PrematureTakeover');
  },
);

test('suspend -n stops a policy that fails closed and a fence, each in its namespace alone, and every report says so', async () => {
  const suspended = await installation.lockwarden('suspend', '-n', 'closed', '--for=2h', '--reason=INC-43');
  expect(suspended).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('Nothing rejects any more in closed') as string,
  });
  expect(await installation.steal('closed', closed)).toBeNull();
  expect(await installation.steal('default', plain)).toContain('PrematureTakeover');
  expect(await work(oldLeader)).toContain('NotTheHolder');

  const { by, until } = await replica().untilLine(
    'namespace suspended',
    ({ namespace }) => namespace === 'closed',
  );
  const details = new RegExp(
    `suspended\\s+by\\s+${String(by)}\\s.*until\\s+${String(until)}:\\s+.INC-43`,
    'su',
  );
  const reports = [
    ['status'],
    ['status', '-n', 'closed'],
    ['locks', '-A'],
    ['locks', '-n', 'closed'],
    ['explain', `lease/closed/${closed}`],
  ];
  for (const args of reports) expect((await installation.lockwarden(...args)).stdout).toMatch(details);
  for (const args of [
    ['status', '-n', 'default'],
    ['explain', `lease/default/${plain}`],
  ])
    expect((await installation.lockwarden(...args)).stdout).not.toContain('INC-43');
  expect(await status()).toMatchObject({
    code: 0,
    suspension: null,
    suspendedNamespaces: [{ namespace: 'closed', by, reason: 'INC-43', until }],
    protection: { answer: 'partly', isEnforced: false, locks: { Partial: 2, Suspended: 1 } },
  });
  expect((await status('-n', 'closed')).code).toBe(1);
  expect(
    JSON.stringify(await getObject(installation.cluster.client, '/api/v1/namespaces/closed/events')),
  ).toMatch(details);
  await untilCondition('Enforcing', 'False Suspended');
  await replica().untilLine(
    'lock write audited',
    (line) => line['name'] === closed && line['dryRun'] === false,
  );
  expect(
    await replica().metric('lockwarden_namespace_suspension_info', { suspended_namespace: 'closed' }),
  ).toBe(1);

  expect(await installation.lockwarden('suspend', '-n', oldLeader.name, '--reason=fence')).toMatchObject({
    code: 0,
  });
  expect(await work(oldLeader)).toBeNull();
  const whole = await installation.lockwarden('resume');
  expect(whole).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('2 namespaces are suspended') as string,
  });
  for (const namespace of ['closed', oldLeader.name])
    expect(await installation.lockwarden('resume', '-n', namespace)).toMatchObject({
      code: 0,
      stdout: expect.stringContaining(`Only the locks of ${namespace} are counted.`) as unknown,
    });
  expect(await installation.steal('closed', closed)).toContain('PrematureTakeover');
  expect(await work(oldLeader)).toContain('NotTheHolder');
});

test('replicas and commands read every RoleBinding as the authorizer does', async () => {
  const { client } = installation.cluster;
  const name = 'lockwarden-suspended';
  const roleRefs = [
    { kind: 'Role', name: `${name}.team` },
    { kind: 'ClusterRole', name },
    { kind: 'ClusterRole', name: 'cluster-admin' },
    { kind: 'Role', name },
  ];
  const subjectsIn = (namespace: string) => [
    { kind: 'ServiceAccount', name, namespace: 'default' },
    { kind: 'ServiceAccount', name: 'team', namespace },
    { kind: 'ServiceAccount', name: `${name}.team` },
    { kind: 'User', name },
    { kind: 'User', name: `system:serviceaccount:${namespace}:${name}.team` },
    { kind: 'Group', name: 'system:authenticated' },
    { kind: 'Group', name: 'system:serviceaccounts' },
    { kind: 'Group', name: `system:serviceaccounts:${namespace}` },
    { kind: 'ServiceAccount', name, namespace },
  ];
  // Each RoleBinding has a namespace of its own, which stands for lockwarden's.
  const bindings: RoleBinding[] = [];
  for (const roleRef of roleRefs)
    for (const index of subjectsIn('').keys()) {
      const namespace = `home-${bindings.length}`;
      const subjects = subjectsIn(namespace).slice(index, index + 1);
      await Namespace.create(client, namespace);
      await create(client, { ...roles, namespace }, suspensionRole);
      bindings.push(
        await create(
          client,
          { ...roleBindings, namespace },
          { metadata: { name: 'any' }, roleRef, subjects },
        ),
      );
    }

  const isGranted = async (namespace: string, account: string): Promise<boolean> => {
    const spec = {
      user: `system:serviceaccount:${namespace}:${account}`,
      groups: ['system:serviceaccounts', `system:serviceaccounts:${namespace}`],
      resourceAttributes: { group: 'lockwarden.dev', resource: 'suspensions', verb: 'use', namespace },
    };
    const { status: answer } = await create(client, subjectAccessReviews, { spec });
    return answer?.allowed === true && answer.reason?.includes(name) === true;
  };
  // Once the authorizer knows the last RoleBinding, it knows all.
  await vi.waitFor(
    async () => expect(await isGranted(`home-${bindings.length - 1}`, name)).toBe(true),
    patience,
  );
  for (const binding of bindings) {
    const namespace = binding.metadata?.namespace ?? '';
    const ofTeam = (await isGranted(namespace, `${name}.team`)) ? ['team'] : [];
    const expected = (await isGranted(namespace, name)) ? [undefined] : ofTeam;
    const read = suspensionsStoredIn(binding).map(({ suspension }) => suspension.namespace);
    expect(read, JSON.stringify([binding.roleRef, binding.subjects])).toEqual(expected);
  }
});

test('the subjects of a typed RoleBinding are suspended, resumed one by one, and ended in time', async () => {
  const kubectl = 'kubectl -n lockwarden-system';
  const account = '--serviceaccount=lockwarden-system:lockwarden-suspended';
  await installation.shell(
    `${kubectl} create rolebinding incident --role=lockwarden-suspended ${account} ${account}.closed`,
  );
  expect(await status()).toMatchObject({
    state: 'Suspended',
    suspendedNamespaces: [{ namespace: 'closed' }],
  });
  await replica().untilMetric('lockwarden_suspended', {}, (value) => value === 1);

  expect(await installation.lockwarden('resume')).toMatchObject({ code: 0 });
  expect(await installation.steal('default', plain)).toContain('PrematureTakeover');
  expect(await installation.steal('closed', closed)).toBeNull();

  await installation.shell(
    `${kubectl} annotate rolebinding incident lockwarden.dev/until=2020-01-01T00:00:00Z`,
  );
  await installation.shell(`${kubectl} wait rolebinding/incident --for=delete --timeout=2m`);
  await installation.untilRejected('closed', closed, 'PrematureTakeover');
});

test('a RoleBinding with a mistyped role suspends nothing, and suspend replaces it', async () => {
  const name = 'lockwarden-suspended.closed';
  await installation.shell(
    `kubectl -n lockwarden-system create rolebinding ${name} --role=${name} --serviceaccount=lockwarden-system:${name}`,
  );
  expect(await status()).not.toHaveProperty('suspendedNamespaces');
  expect(await installation.lockwarden('suspend', '-n', 'closed', '--reason=again')).toMatchObject({
    code: 0,
  });
  expect(await installation.lockwarden('resume', '-n', 'closed')).toMatchObject({ code: 0 });
});

test('suspend -n works while all replicas are dead, and a new replica ends it when its time has passed', async () => {
  await Namespace.create(installation.cluster.client, 'open');
  const open = await installation.hold('open');
  await installation.killReplicas();
  const expectOnlySuspendedToPass = async (): Promise<void> => {
    expect(await installation.steal('open', open)).toBeNull();
    expect(await installation.steal('closed', closed)).toBeNull();
    expect(await installation.steal('default', plain)).not.toBeNull();
  };
  await installation.shell(
    'kubectl -n lockwarden-system create rolebinding lockwarden-suspended.open --role=lockwarden-suspended --serviceaccount=lockwarden-system:lockwarden-suspended.open',
  );
  expect(
    await installation.lockwarden('suspend', '-n', 'closed', '--for=1s', '--reason=outage'),
  ).toMatchObject({ code: 0 });
  await expectOnlySuspendedToPass();
  await installation.applyManifests();
  await installation.untilRejected('default', plain, 'lockwarden is down');
  await expectOnlySuspendedToPass();
  expect((await installation.lockwarden('status')).stdout).toMatch(
    /closed: suspended.*its\s+time\s+is\s+over/su,
  );

  await installation.replicas.start(1);
  // A theft before the RoleBinding is gone would pass although the time is over, and be reported as a bypass for ten minutes.
  await installation.shell(
    'kubectl -n lockwarden-system wait rolebinding/lockwarden-suspended.closed --for=delete --timeout=2m',
  );
  await replica().untilLine('canary proven');
  await installation.untilRejected('closed', closed, 'PrematureTakeover');
  expect(await installation.steal('open', open)).toBeNull();
  await installation.shell('kubectl delete lease --all -n open');
  expect(await installation.lockwarden('resume', '-n', 'open')).toMatchObject({ code: 0 });
});

test('suspend stops the webhook, a policy that fails closed and a fence, and every report says so', async () => {
  const suspended = await installation.lockwarden('suspend', '--reason', 'INC-42');
  expect(suspended.stdout).toContain('Nothing rejects any more');
  expect(suspended.code).toBe(0);
  await expectAllToPass();

  for (const name of [plain, closed]) {
    const record = await replica().untilLine(
      'lock write audited',
      (line) => line['name'] === name && line['dryRun'] === false,
    );
    expect(record['detail']).toContain('lockwarden is suspended');
  }
  const { by } = await replica().untilLine('lockwarden suspended', ({ reason }) => reason === 'INC-42');
  expect(await status()).toMatchObject({
    code: 1,
    protected: false,
    suspension: { by, reason: 'INC-42', until: null },
    protection: { locks: { Partial: 0, Suspended: 3 } },
  });
  const explained = await installation.lockwarden('explain', `lease/default/${plain}`, '-o', 'json');
  expect(JSON.parse(explained.stdout)).toMatchObject({
    protection: 'Suspended',
    whileDown: 'Nothing',
    takeover: { outcome: 'Allow' },
  });
  await untilCondition('Enforcing', 'False Suspended');
  expect(await replica().metric('lockwarden_suspension_info', { reason: 'INC-42' })).toBe(1);
  const events = await getObject(installation.cluster.client, `${own}/events`);
  expect(JSON.stringify(events)).toMatch(/is suspended by .*INC-42/u);
});

test('a suspension outlasts the replicas, a new apply and a restart, and resume waits for a rejection', async () => {
  await installation.killReplicas();
  await installation.applyManifests();
  await vi.waitFor(async () => expect((await status()).switch).toBe('Awake'), patience);
  await expectAllToPass();

  await installation.replicas.start(1);
  await replica().untilLine('canary proven');
  await expectAllToPass();

  expect(await installation.lockwarden('resume')).toMatchObject({ code: 0 });
  expect(await installation.steal('default', plain)).toContain('PrematureTakeover');
  expect(await work(oldLeader)).toContain('NotTheHolder');
});

test('a frozen replica is noticed at once, and does not keep a suspension from working', async () => {
  replica().signal('SIGSTOP');
  try {
    expect(await status()).toMatchObject({
      code: 1,
      protected: false,
      protection: { locks: { FailingClosed: 1 } },
    });
    expect(await installation.lockwarden('suspend', '--reason', 'frozen')).toMatchObject({ code: 0 });
    await expectAllToPass();
  } finally {
    replica().signal('SIGCONT');
  }
});

test('a second suspend sets an end, at which a replica resumes', async () => {
  await installation.lockwarden('suspend', '--reason', 'short', '--for', '2s');
  await replica().untilLine(
    'lockwarden suspended',
    ({ reason, until }) => reason === 'short' && until !== null,
  );
  await installation.untilRejected('default', plain, 'denied the request');
  await replica().untilMetric('lockwarden_suspended', {}, (value) => value === 0);
});

test('suspend names a fence that an earlier release has printed, also if it has lost its labels', async () => {
  const { controlPlane, client } = installation.cluster;
  const team = await createFencedTeam(controlPlane.kubeconfig, client, 'by-hand');
  const name = `lockwarden-fence-${team.namespace.name}.operator`;
  // Those releases did not ask for a suspension.
  const path = `/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies/${name}`;
  const variables = listAt(await client.request({ method: 'GET', path }), 'body', 'spec', 'variables').map(
    (each) => (textAt(each, 'name') === 'isSuspended' ? { name: 'isSuspended', expression: 'false' } : each),
  );
  await mergePatch(client, path, { spec: { variables } });
  for (const kind of ['validatingadmissionpolicies', 'validatingadmissionpolicybindings'])
    await mergePatch(client, `/apis/admissionregistration.k8s.io/v1/${kind}/${name}`, {
      metadata: { labels: null },
    });
  const { code, stdout } = await installation.lockwarden('suspend', '--reason', 'fence');
  expect(code).toBe(3);
  expect(stdout.match(/^But .*/gmu)).toEqual([expect.stringContaining(name)]);
  expect(await installation.lockwarden('resume')).toMatchObject({ code: 0 });
});

test('audit by a label is not called protection, and status says how to enforce', async () => {
  const { client } = installation.cluster;
  await mergePatch(client, own, { metadata: { labels: { 'lockwarden.dev/enforcement': 'Audit' } } });
  await installation.applyManifests();
  await vi.waitFor(async () => expect(await installation.steal('default', plain)).toBeNull(), patience);
  const audited = await status('--wait');
  expect(audited).toMatchObject({
    code: 0,
    protected: false,
    protection: { answer: 'partly', locks: { AuditOnly: 2 } },
  });
  expect((await status('--enforcing')).code).toBe(1);

  await installation.shell(/kubectl .*/u.exec(audited.why ?? '')?.[0] ?? 'false');
  expect((await status('--wait', '--enforcing')).code).toBe(0);
  expect(await installation.steal('default', plain)).toContain('PrematureTakeover');
});

test('a lock that a mistyped policy keeps without a leader is the first line of status', async () => {
  const { client } = installation.cluster;
  await Namespace.create(client, 'typo');
  const policy = await createPolicy(
    client,
    { namespace: 'typo', name: 'p' },
    { candidates: { serviceAccounts: ['oprator'] } },
  );
  await replica().untilLine('lock policy in force', (line) => line['policy'] === 'lockpolicy/typo/p');
  const acquire = () => {
    const spec = { holderIdentity: 'operator', leaseDurationSeconds: 60, renewTime: microTime() };
    return failureOf(installation.namespace('typo').post('leases', 'operator', { spec }));
  };
  expect((await acquire())?.message).toContain('CandidateNotAllowed');
  await vi.waitFor(async () => {
    const { code, stdout } = await installation.lockwarden('status');
    expect(stdout).toMatch(
      /^No leader: lease\/typo\/operator .*CandidateNotAllowed,\s+lockpolicy\/typo\/p/su,
    );
    expect(code).toBe(1);
  }, patience);
  expect(await replica().metric('lockwarden_locked_out_locks')).toBe(1);

  await client.request({ method: 'DELETE', path: policy });
  await vi.waitFor(async () => expect(await acquire()).toBeNull(), patience);
  await replica().untilMetric('lockwarden_locked_out_locks', {}, (value) => value === 0);
  expect((await status()).code).toBe(0);
});

test('a deleted stand-in is reported as missing', async () => {
  await mergePatch(installation.cluster.client, closedPolicy, { spec: { failurePolicy: 'Ignore' } });
  await untilCondition('StandIn', 'True Switch');
  await installation.shell(
    'kubectl delete validatingadmissionpolicybindings -l app.kubernetes.io/component=switch',
  );
  expect((await status()).switch).toBe('Missing');
  await untilCondition('StandIn', 'False Nothing');
  // The next check of the leader must not forget it.
  await mergePatch(installation.cluster.client, closedPolicy, { spec: { message: 'changed' } });
  await replica().untilLine('lock policy in force', ({ generation }) => generation === 3);
  await untilCondition('StandIn', 'False Nothing');
});

test('deleting the webhook configuration also stops managed fences, until the manifests are applied', async () => {
  await installation.shell('kubectl delete validatingwebhookconfiguration lockwarden');
  await vi.waitFor(expectAllToPass, patience);
  await untilCondition('Enforcing', 'False Nothing');
  await installation.applyManifests();
  await installation.untilRejected('default', plain, 'denied the request');
  await vi.waitFor(async () => expect(await work(oldLeader)).toContain('NotTheHolder'), patience);
});

test('resume proves protection also in a cluster without a live lock', async () => {
  await installation.shell(
    'lockwarden suspend --reason empty || true; kubectl delete leases -A --field-selector metadata.namespace!=lockwarden-system,metadata.namespace!=kube-system',
  );
  expect(await installation.lockwarden('resume', '--timeout', '20s')).toMatchObject({ code: 0 });
});
