import { describe, expect, it } from 'vitest';

import { KubeError } from '../../../../src/kube-client/errors.ts';
import type { ObjectMeta } from '../../../../src/kube-client/objects.ts';
import { FakeCluster, home, nowMs, unreachable } from './support/cluster.ts';

const installed = (namespace = home): FakeCluster => new FakeCluster().install(namespace);
const anchors = ['Mutating', 'Validating'].flatMap((type) =>
  ['', 'Binding'].map((end) => `${type}AdmissionPolicy${end}/lockwarden-anchor`),
);
const crds = ['clusterlockpolicies', 'lockfences', 'lockpolicies'].map(
  (plural) => `CustomResourceDefinition/${plural}.lockwarden.dev`,
);
const remains = [
  ...anchors,
  ...crds,
  'ClusterLockPolicy/add-ons',
  'ClusterLockPolicy/control-plane-guard',
].sort();
const copied = {
  'app.kubernetes.io/name': 'lockwarden',
  'app.kubernetes.io/part-of': 'lockwarden',
  'app.kubernetes.io/managed-by': 'lockwarden',
};
const webhook = 'ValidatingWebhookConfiguration/lockwarden';
const deployment = `Deployment/${home}/lockwarden`;
const rbac = 'rbac.authorization.k8s.io/v1';

describe('an installation with every component', () => {
  it.each([home, 'locks'])('goes from %s, except for anchors, CRDs and policies', async (namespace) => {
    const cluster = installed(namespace);
    const { code, text } = await cluster.uninstall();
    expect(cluster.keys).toEqual(remains);
    expect(code).toBe(0);
    expect(text).toContain('ClusterLockPolicy control-plane-guard, without effect');
    expect(text).toMatch(/It keeps:[^]*lockwarden’s CRDs \(--delete-policies/u);
    expect(await cluster.uninstall()).toEqual({
      code: 0,
      text: expect.stringContaining('is not installed') as string,
    });
  });

  it('takes along the bindings that an upgrade without pruning has left', async () => {
    const cluster = installed();
    for (const name of ['lockwarden-switch', 'lockwarden-guard'])
      cluster.add('admissionregistration.k8s.io/v1', 'ValidatingAdmissionPolicyBinding', { name });
    await cluster.uninstall();
    expect(cluster.keys).toEqual(remains);
  });

  it('goes in the order of the manual', async () => {
    const cluster = installed();
    await cluster.uninstall({ deletePolicies: true });
    const order = [
      webhook,
      'ValidatingAdmissionPolicyBinding/lockwarden-stand-in',
      'ClusterRole/lockwarden-failover',
      'ValidatingAdmissionPolicyBinding/lockwarden-release-only',
      `ServiceAccount/${home}/lockwarden`,
      `Pod/${home}/lockwarden-5d8-x`,
      deployment,
      `RoleBinding/${home}/lockwarden-suspended`,
      `RoleBinding/${home}/lockwarden-suspended.team`,
      `RoleBinding/${home}/incident`,
      `Namespace/${home}`,
      'ValidatingAdmissionPolicy/lockwarden-fence-team.orders',
      ...crds.slice(0, 1),
    ];
    expect(cluster.deleted.filter((key) => order.includes(key))).toEqual(order);
    expect(cluster.deleteOptions.get(`Pod/${home}/lockwarden-5d8-x`)).toEqual({ gracePeriodSeconds: 1 });
    expect(cluster.keys).toEqual(anchors);
  });

  it.each([false, true])('goes although it is interrupted again and again (shared: %s)', async (isShared) => {
    const prepare = (): FakeCluster => {
      const cluster = installed('locks');
      if (isShared) cluster.add('v1', 'Secret', { namespace: 'locks', name: 'registry' });
      return cluster;
    };
    const whole = prepare();
    await whole.uninstall({ deletePolicies: true });
    const cluster = prepare();
    let runs = 0;
    for (let code = 1; code !== 0 && runs < 100; runs += 1) {
      const { length } = cluster.deleted;
      // The connection breaks after the run's second deletion.
      cluster.before = () => cluster.deleted.length >= length + 2 && unreachable();
      ({ code } = await cluster.uninstall({ deletePolicies: true }));
    }
    expect(runs).toBeGreaterThan(25);
    expect(cluster.objects).toEqual(whole.objects);
  });
});

describe('the policies and fences that stay', () => {
  const withReason = (reason: string) => ({ status: { conditions: [{ type: 'Ready', reason }] } });
  const add = (cluster: FakeCluster, kind: string, name: string, reason: string): void =>
    cluster.add('lockwarden.dev/v1alpha1', kind, { namespace: 'team', name }, withReason(reason));

  it('say that they have no effect, also if another tool has removed lockwarden', async () => {
    const cluster = new FakeCluster();
    add(cluster, 'LockPolicy', 'ours', 'InForce');
    add(cluster, 'LockFence', 'ours', 'Enforced');
    add(cluster, 'LockFence', 'by-hand', 'AppliedByHand');
    expect((await cluster.uninstall()).text).toContain('lockwarden is uninstalled.');
    expect([...cluster.objects.values()]).toMatchObject(
      ['Uninstalled', 'Uninstalled', 'AppliedByHand'].map(withReason),
    );
    expect((await cluster.uninstall()).text).toContain('is not installed');
  });

  it('need the permission to say that before anything is deleted', async () => {
    const cluster = installed();
    add(cluster, 'LockPolicy', 'ours', 'InForce');
    cluster.mayNot = ['patch lockpolicies'];
    await expect(cluster.uninstall()).rejects.toThrow('may not patch lockpolicies/status;');
    expect(cluster.deleted).toEqual([]);
  });
});

it('prints only the steps that delete something', async () => {
  const cluster = installed();
  cluster.objects.delete(webhook);
  const { text } = await cluster.uninstall();
  expect(text.match(/^\d\/\d [^:]+/gm)).toEqual([
    '1/4 Remove the stand-in',
    '2/4 Delete the cluster-wide objects',
    '3/4 Delete the replicas and their objects',
    '4/4 Delete the admission policies of fences',
  ]);
});

describe('what others own', () => {
  it('includes a role for people on call that a tool manages', async () => {
    const cluster = installed();
    const key = 'ClusterRole/lockwarden-on-call';
    cluster.change(key, { annotations: { 'argocd.argoproj.io/tracking-id': 'roles:rbac' } });
    const { code, text } = await cluster.uninstall();
    expect([code, text]).toEqual([0, expect.stringContaining('Argo CD’s Application roles')]);
    expect(cluster.keys).toContain(key);
  });

  it.each([
    ['v1', 'Pod', 'debug'],
    ['v1', 'Secret', 'lockwarden-tls'],
    ['v1', 'ConfigMap', 'lockwarden-notes'],
    ['lockwarden.dev/v1alpha1', 'LockPolicy', 'mine'],
    ['example.com/v1', 'Database', 'lockwarden'],
    ['example.com/v1', 'Service', 'lockwarden-review'],
  ])('stays with its namespace: %s %s %s', async (apiVersion, kind, name) => {
    const cluster = installed();
    cluster.add(apiVersion, kind, { namespace: home, name, labels: copied });
    cluster.change(`Namespace/${home}`, {
      labels: { 'lockwarden.dev/enforcement': 'Audit', 'test.lockwarden.dev/a': '1', team: 'a' },
    });
    const { code, text } = await cluster.uninstall();
    expect([code, text]).toEqual([0, expect.stringMatching(`because it also has \\w+/${name}\n`)]);
    const automatic = [
      `ConfigMap/${home}/kube-root-ca.crt`,
      `ServiceAccount/${home}/default`,
      `Event/${home}/lockwarden.1`,
    ];
    expect(cluster.keys).toEqual(
      [...remains, ...automatic, `Namespace/${home}`, `${kind}/${home}/${name}`].sort(),
    );
    const labels = Object.keys(cluster.objects.get(`Namespace/${home}`)?.metadata?.labels ?? {});
    expect(labels.filter((key) => !key.startsWith('pod-security'))).toEqual(['team']);
    expect((await cluster.uninstall()).text).toContain('is not installed');
  });

  it('stays although it has lockwarden’s labels, or its name in another namespace', async () => {
    const cluster = new FakeCluster();
    cluster.add(rbac, 'ClusterRole', { name: 'lockwarden-admins', labels: copied });
    cluster.add(rbac, 'RoleBinding', { namespace: 'team', name: 'lockwarden-failover' });
    cluster.add('v1', 'Namespace', { name: 'team', labels: copied });
    cluster.add('apps/v1', 'Deployment', { namespace: 'team', name: 'lockwarden', labels: copied });
    cluster.add('apps/v1', 'Deployment', { namespace: home, name: 'lockwarden-ui', labels: copied });
    cluster.addWorkload(home, 'lockwarden-ui');
    cluster.addFence('garden', { 'lockwarden.dev/kept-by': 'lockwarden' });
    const { keys } = cluster;
    await cluster.install().uninstall({ deletePolicies: true });
    expect(cluster.keys).toEqual(expect.arrayContaining([...keys]));
  });

  it('includes fences that were applied by hand, until --delete-policies', async () => {
    const cluster = installed();
    cluster.addFence('lockwarden-fence-team.mine');
    expect((await cluster.uninstall()).text).toContain('rejecting late writes: lockwarden-fence-team.mine\n');
    expect(cluster.keys).toContain('ValidatingAdmissionPolicyBinding/lockwarden-fence-team.mine');
    await cluster.uninstall({ deletePolicies: true });
    expect(cluster.keys).toEqual(anchors);
  });

  it.each<[string, string, (cluster: FakeCluster) => void]>([
    ['kube-system', 'it belongs to Kubernetes', () => undefined],
    [
      home,
      'Flux manages it',
      (each) => each.change(`Namespace/${home}`, { labels: { 'kustomize.toolkit.fluxcd.io/name': 'a' } }),
    ],
    ['locks', 'lockwarden has not created it', (each) => each.add('v1', 'Namespace', { name: 'locks' })],
    [
      home,
      'its content is not known',
      (each) => (each.before = ({ path }) => path === '/apis/apps/v1' && unreachable()),
    ],
  ])('includes the namespace %s if %s', async (namespace, why, prepare) => {
    const cluster = installed(namespace);
    prepare(cluster);
    expect(await cluster.uninstall()).toEqual({ code: 0, text: expect.stringContaining(why) as string });
    expect(cluster.keys).toContain(`Namespace/${namespace}`);
    expect(cluster.keys).not.toContain(`Deployment/${namespace}/lockwarden`);
  });
});

describe('the question', () => {
  it.each([
    ['y\n', 0],
    ['YES\n', 0],
    ['\n', 1],
    ['yes, but\n', 1],
    ['', 1],
  ])('with the answer %j ends with %i', async (answer, expected) => {
    const cluster = installed();
    const { code, text } = await cluster.uninstall({}, () => answer);
    expect(text).toMatch(/^This removes lockwarden from the cluster `test`\.\n.*Go on\?/s);
    expect([code, cluster.deleted.length > 0]).toEqual([expected, expected === 0]);
  });

  it('needs a terminal', async () => {
    const cluster = installed();
    await expect(cluster.uninstall({ yes: false })).rejects.toThrow('give --yes');
    expect(cluster.deleted).toEqual([]);
  });

  it('does not cover what arrives in the namespace before the answer', async () => {
    const cluster = installed();
    const { code } = await cluster.uninstall({}, () => {
      cluster.add('v1', 'Secret', { namespace: home, name: 'new' });
      return 'y\n';
    });
    expect([code, cluster.deleted]).toEqual([1, []]);
  });
});

function registerIn(cluster: FakeCluster, namespace: string, clientConfig: object): void {
  const namespaceSelector = { matchExpressions: [{ values: [namespace] }] };
  cluster.change(
    webhook,
    {},
    { webhooks: [{ name: 'canary.lockwarden.dev', clientConfig, namespaceSelector }] },
  );
}

describe('nothing is deleted', () => {
  const helm = { 'meta.helm.sh/release-name': 'guard', 'meta.helm.sh/release-namespace': 'ops' };
  it.each<[ObjectMeta, string]>([
    [{ annotations: helm }, 'Run `helm uninstall guard -n ops`'],
    [{ annotations: { 'argocd.argoproj.io/tracking-id': 'guard:apps' } }, 'Argo CD’s Application guard'],
    [{ annotations: helm, labels: { 'helm.toolkit.fluxcd.io/name': 'guard' } }, 'Flux’s HelmRelease guard'],
  ])('if a tool manages the installation: %j', async (metadata, advice) => {
    for (const key of [deployment, 'ClusterRoleBinding/lockwarden']) {
      const cluster = installed();
      cluster.change(key, metadata);
      expect(await cluster.uninstall()).toEqual({ code: 1, text: expect.stringContaining(advice) as string });
      expect(cluster.deleted).toEqual([]);
    }
  });

  it('but Helm manages nothing once its release has gone with lockwarden’s namespace', async () => {
    const cluster = installed();
    const annotations = { ...helm, 'meta.helm.sh/release-namespace': home };
    cluster.change('ClusterRoleBinding/lockwarden', { annotations });
    expect((await cluster.uninstall()).code).toBe(1);
    for (const key of cluster.keys) if (key.split('/')[1] === home) cluster.objects.delete(key);
    expect((await cluster.uninstall()).code).toBe(0);
    expect(cluster.deleted).toContain('ValidatingWebhookConfiguration/lockwarden');
  });

  it('but Kubernetes’ own controllers are no such tool', async () => {
    const cluster = installed();
    const fieldsV1 = { 'f:metadata': { 'f:annotations': {} }, 'f:status': {} };
    cluster.change(deployment, { managedFields: [{ manager: 'kube-controller-manager', fieldsV1 }] });
    expect((await cluster.uninstall()).code).toBe(0);
  });

  it('if -n names another namespace', async () => {
    const cluster = installed();
    await expect(cluster.uninstall({ namespace: 'team' })).rejects.toThrow(
      `installed in \`${home}\`, not in`,
    );
    expect(cluster.deleted).toEqual([]);
  });

  it('if a permission is missing', async () => {
    const cluster = installed();
    cluster.mayNot = ['delete flowschemas', 'delete namespaces'];
    await expect(cluster.uninstall()).rejects.toThrow('may not delete flowschemas or delete namespaces;');
    expect(cluster.objects).toEqual(installed().objects);
  });

  it('until only one of two installations is left', async () => {
    const cluster = installed().install('second');
    registerIn(cluster, home, { service: { namespace: home } });
    expect((await cluster.uninstall({ namespace: 'second' })).text).toContain(
      `in \`${home}\` and \`second\``,
    );
    cluster.objects.delete('Deployment/second/lockwarden');
    await expect(cluster.uninstall({ namespace: 'second' })).rejects.toThrow('leave out -n');
    expect(cluster.deleted).toEqual([]);
    await cluster.uninstall();
    expect(cluster.keys).toEqual(remains);
  });

  it('until a replica outside the cluster has stopped', async () => {
    const cluster = new FakeCluster();
    cluster.add('v1', 'Namespace', { name: home });
    cluster.add('admissionregistration.k8s.io/v1', 'ValidatingWebhookConfiguration', { name: 'lockwarden' });
    registerIn(cluster, home, { url: 'https://127.0.0.1:9443' });
    const beat = (atMs: number): void => {
      const spec = { holderIdentity: 'a', leaseDurationSeconds: 10, renewTime: new Date(atMs).toISOString() };
      cluster.add('coordination.k8s.io/v1', 'Lease', { namespace: home, name: 'lockwarden-guard' }, { spec });
    };
    beat(nowMs);
    expect((await cluster.uninstall()).text).toContain('runs at https://127.0.0.1:9443. Stop that process');
    expect(cluster.deleted).toEqual([]);
    beat(nowMs - 11_000);
    await cluster.uninstall();
    expect(cluster.keys).toEqual([]);
  });

  it('if nothing is installed, not even an empty namespace of that name', async () => {
    const cluster = new FakeCluster();
    cluster.add('v1', 'Namespace', { name: home });
    expect([(await cluster.uninstall()).code, cluster.deleted]).toEqual([0, []]);
  });
});

describe('the end', () => {
  it('waits until the API server has noticed that the stand-in is gone', async () => {
    const cluster = installed();
    cluster.add('coordination.k8s.io/v1', 'Lease', { namespace: home, name: 'lockwarden-guard' });
    let rejections = 3;
    cluster.before = ({ method, path }) => {
      if (method === 'DELETE' && path.endsWith('/leases/lockwarden-guard') && (rejections -= 1) >= 0)
        throw new KubeError('forbidden', 'it is for lockwarden alone');
    };
    expect([(await cluster.uninstall()).code, cluster.keys]).toEqual([0, remains]);
  });

  it('deletes a fence that a replica has written in the meantime', async () => {
    const cluster = installed();
    cluster.before = ({ method, path }) => {
      if (method === 'DELETE' && path.endsWith('/clusterroles/lockwarden'))
        cluster.addFence('lockwarden-fence-team.late', { 'lockwarden.dev/kept-by': 'lockwarden' });
    };
    expect([(await cluster.uninstall()).code, cluster.keys]).toEqual([0, remains]);
  });

  it('is a failure if something keeps recreating an object', async () => {
    const cluster = installed();
    const configuration = cluster.objects.get(webhook)!;
    cluster.before = () => cluster.objects.set(webhook, configuration);
    expect(await cluster.uninstall()).toEqual({
      code: 1,
      text: expect.stringContaining(
        'Something recreates validatingwebhookconfigurations/lockwarden',
      ) as string,
    });
  });

  it.each([
    ['Namespace/locks', 'the namespace `locks` to go (a finalizer remains)'],
    ['FlowSchema/lockwarden-facts', 'flowschemas/lockwarden-facts to go'],
  ])('is a failure while %s does not go', async (key, awaited) => {
    const cluster = installed('locks');
    const conditions = [{ status: 'True', message: 'a finalizer remains' }];
    cluster.change(key, { finalizers: ['example.com/hold'] }, { status: { conditions } });
    const failure = { code: 1, text: expect.stringContaining(`Gave up waiting for ${awaited}.`) as string };
    expect([await cluster.uninstall(), await cluster.uninstall()]).toEqual([failure, failure]);
  });
});
