/** `fence prove` and `fence suggest`, on an API server in memory that rejects what a fence would. */
import { writeFile, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { runFenceProveCommand } from '../../../../../src/extras/fences/command/prove.ts';
import { runFenceSuggestCommand } from '../../../../../src/extras/fences/command/suggest.ts';
import { failure, kubeconfigText } from '../../../../support/kube-client/fake-api-server.ts';
import { startCluster, type Cluster } from '../support/cluster.ts';
import { manifestWith } from '../../../../support/extras/fences/fence.ts';
import { testIo } from '../../../../support/commands/io.ts';

const leader = 'operator-7d4b9c8f6d-x2x4z';
const standby = 'operator-7d4b9c8f6d-b5n6m';
const lease = '/apis/coordination.k8s.io/v1/namespaces/team/leases/operator';
const manifest = JSON.stringify(manifestWith());

let cluster: Cluster;
let folder: string;
let kubeconfig: string;
let io: ReturnType<typeof testIo>;

beforeEach(async () => {
  cluster = await startCluster();
  io = testIo({ input: manifest });
  folder = await mkdtemp(join(tmpdir(), 'fence-'));
  kubeconfig = join(folder, 'kubeconfig');
  await writeFile(kubeconfig, kubeconfigText(cluster.server.url, 'team'));
  const put = (path: string, spec: object): void => {
    const [name = '', , namespace = ''] = path.split('/').reverse();
    cluster.objects.set(path, { metadata: { name, namespace, resourceVersion: '1' }, spec });
  };
  put(lease, { holderIdentity: `${leader}_1`, acquireTime: '2026-01-01T00:00:10.000000Z' });
  for (const pod of [leader, standby, 'migrate-x2x4z'])
    put(`/api/v1/namespaces/team/pods/${pod}`, { serviceAccountName: 'operator' });
  put('/api/v1/namespaces/team/configmaps/orders', {});
  cluster.objects.set('/api/v1', {
    resources: [{ name: 'configmaps', namespaced: true, verbs: ['list', 'patch'] }],
  });
});

afterEach(async () => {
  await cluster.server.close();
  await rm(folder, { recursive: true });
});

describe('fence prove', () => {
  const prove = (): Promise<number> => runFenceProveCommand({ files: ['-'], kubeconfig, server: [] }, io);
  const reject = (rejected: readonly string[]): void => {
    cluster.answer = ({ method, url, headers }) => {
      if (method !== 'PATCH') return null;
      expect(url.searchParams.get('dryRun')).toBe('All');
      expect(headers['impersonate-user']).toBe('system:serviceaccount:team:operator');
      const pod = String(headers['impersonate-extra-authentication.kubernetes.io%2fpod-name']);
      const body = failure(403, 'Forbidden', 'x [lockwarden F1 NotTheHolder]');
      return rejected.includes(pod) ? { status: 403, body } : { status: 200, body: {} };
    };
  };

  it('exits with 0 if the holder may write and the others may not', async () => {
    reject([standby]);
    expect(await prove()).toBe(0);
    expect(io.text).toContain('1 of the leader passed, and 1 of another pod was rejected.');
  });

  it.each([[[]], [[leader]], [[leader, standby]]])('exits with 3 if %j are rejected', async (rejected) => {
    reject(rejected);
    expect(await prove()).toBe(3);
  });

  it('tries a made-up standby if the workload has one pod, so a fence that was never applied fails', async () => {
    cluster.objects.delete(`/api/v1/namespaces/team/pods/${standby}`);
    reject([]);
    expect(await prove()).toBe(3);
    expect(io.text).toContain('lockfence/team/operator is not proven');
    reject(['operator-7d4b9c8f6d-x2x42']);
    expect(await prove()).toBe(0);
  });

  it('does not count the rejection of another fence', async () => {
    const message =
      "ValidatingAdmissionPolicy 'lockwarden-fence-team.other' denied request: [lockwarden F1 NotTheHolder]";
    cluster.answer = ({ method, headers }) => {
      if (method !== 'PATCH') return null;
      return JSON.stringify(headers).includes(standby)
        ? { status: 403, body: failure(403, 'Forbidden', message) }
        : { status: 200, body: {} };
    };
    expect(await prove()).toBe(3);
  });

  it('fails if one of the resources does not exist, although another is rejected', async () => {
    reject([standby]);
    io = testIo({
      input: JSON.stringify(manifestWith({ writes: [{ resources: ['configmaps', 'secret'] }] })),
    });
    expect(await prove()).toBe(3);
    expect(io.text).toContain('`secret`, which does not exist');
  });

  it.each([
    ['kind', { kind: 'Lockfence' }, '`Lockfence` is no kind'],
    ['group', { apiVersion: 'lockwarden.io/v1alpha1' }, 'the version must be'],
  ])('does not skip a fence with a misspelled %s', async (_, mistake, message) => {
    io = testIo({ input: `${manifest}\n---\n${JSON.stringify({ ...manifestWith(), ...mistake })}` });
    await expect(prove()).rejects.toThrow(message);
  });

  it('has a text for each result', async () => {
    const forbidden =
      'users "x" is forbidden: User "eve" cannot impersonate resource "serviceaccounts" in API group "" in the namespace "team"';
    const states: Readonly<Record<string, () => void>> = {
      enforcing: () => reject([standby]),
      'not applied, or suspended': () => reject([]),
      'rejecting the holder': () => reject([leader, standby]),
      'without permissions': () => {
        cluster.answer = ({ method }) =>
          method === 'PATCH' ? { status: 403, body: failure(403, 'Forbidden', forbidden) } : null;
      },
    };
    const transcripts: string[] = [];
    for (const [state, enter] of Object.entries(states)) {
      enter();
      io = testIo({ input: manifest });
      const exitCode = await prove();
      transcripts.push(`# ${state}\n${io.text}[exit code ${exitCode}]\n`);
    }
    await expect(transcripts.join('\n')).toMatchFileSnapshot('../../../commands/snapshots/fence-prove.txt');
  });

  it('names the verb `impersonate` if the API server names one of constrained impersonation', async () => {
    const message =
      'User "eve" cannot impersonate-on:serviceaccount:patch resource "configmaps" in API group "" in the namespace "shop"';
    cluster.answer = ({ method }) =>
      method === 'PATCH' ? { status: 403, body: failure(403, 'Forbidden', message) } : null;
    expect(await prove()).toBe(3);
    expect(io.text).toContain(
      'may not impersonate serviceaccounts in the namespace `team`; ask an administrator',
    );
  });

  it('blames a proxy that drops the impersonation, and not the fence', async () => {
    cluster.answer = ({ method }) =>
      method === 'GET' ? null : { status: 201, body: { status: { userInfo: { username: 'eve' } } } };
    expect(await prove()).toBe(3);
    expect(io.text).toContain('answered as `eve`, so a proxy');
  });

  it('takes another object if the first is deleted during the trial', async () => {
    const orders = '/api/v1/namespaces/team/configmaps/orders';
    reject([standby]);
    const { answer } = cluster;
    cluster.answer = (asked) => {
      if (asked.url.pathname !== orders) return answer(asked);
      cluster.objects.delete(orders);
      cluster.objects.set(`${orders}-2`, { metadata: { name: 'orders-2', namespace: 'team' } });
      return { status: 404, body: failure(404, 'NotFound', 'configmaps "orders" not found') };
    };
    expect(await prove()).toBe(0);
    expect(io.text).toContain('is proven.');
  });

  it.each([
    [true, /is proven\.\n.* 2 of other pods were rejected.*Next: nothing/s],
    [false, /is only partly proven:\n {2}not tried.*: secrets\n.*Next: check/s],
  ])('tries to create a resource that has no object; an empty one is valid: %s', async (isValid, text) => {
    const resources = ['configmaps', 'secrets'];
    cluster.objects.set('/api/v1', {
      resources: resources.map((name) => ({ name, namespaced: true, verbs: ['list', 'patch'] })),
    });
    reject([standby]);
    const { answer } = cluster;
    cluster.answer = (asked) => {
      if (asked.method !== 'POST' || asked.url.pathname.endsWith('reviews')) return answer(asked);
      return isValid
        ? answer({ ...asked, method: 'PATCH' })
        : { status: 422, body: failure(422, 'Invalid', 'x') };
    };
    for (const named of [resources, ['*']]) {
      io = testIo({ input: JSON.stringify(manifestWith({ writes: [{ resources: named }] })) });
      expect(await prove()).toBe(isValid ? 0 : 3);
      expect(io.text).toMatch(text);
    }
  });

  it('calls a fence only partly proven if it cannot find out whether the candidates may impersonate', async () => {
    reject([standby]);
    const { answer } = cluster;
    cluster.answer = (asked) =>
      asked.url.pathname.endsWith('/rolebindings')
        ? { status: 403, body: failure(403, 'Forbidden', 'x') }
        : answer(asked);
    expect(await prove()).toBe(3);
    expect(io.text).toMatch(/is only partly proven:\n.*may impersonate.*is not known/);
  });

  it('believes an authorizer that allows impersonation without a role', async () => {
    reject([standby]);
    const { answer } = cluster;
    cluster.answer = (asked) =>
      asked.url.pathname.endsWith('/subjectaccessreviews')
        ? { status: 201, body: { status: { allowed: true } } }
        : answer(asked);
    expect(await prove()).toBe(3);
    expect(io.text).toMatch(/is only partly proven:\n.*`operator` may impersonate/);
  });

  it('says why nothing can be proven', async () => {
    cluster.objects.set(lease, { metadata: {}, spec: { holderIdentity: '' } });
    await expect(prove()).rejects.toThrow('held by nobody');
  });
});

describe('fence suggest', () => {
  const event = (pod: string, resource: string, { second = 20, code = 200 } = {}): string =>
    JSON.stringify({
      auditID: 'a',
      stage: 'ResponseComplete',
      verb: 'update',
      user: {
        username: 'system:serviceaccount:team:operator',
        extra: { 'authentication.kubernetes.io/pod-name': [pod] },
      },
      objectRef: { resource, namespace: 'team' },
      responseStatus: { code },
      requestReceivedTimestamp: `2026-01-01T00:00:${String(second).padStart(2, '0')}.000000Z`,
    });
  const suggestFor = async (lock: string, ...events: readonly string[]): Promise<number> => {
    const auditLog = join(folder, 'audit.log');
    await writeFile(auditLog, `${events.join('\n')}\n`);
    return runFenceSuggestCommand({ lock, kubeconfig, auditLog }, io);
  };
  const suggest = (...events: readonly string[]): Promise<number> => suggestFor('lease/operator', ...events);

  it('proposes what only the holder has written since it took the lock', async () => {
    const before = event(standby, 'configmaps', { second: 5 });
    const rejected = event(standby, 'services', { code: 403 });
    const shared = [event(leader, 'secrets'), event(standby, 'secrets'), event(leader, 'services')];
    expect(await suggest(before, rejected, 'no JSON', ...shared, event(leader, 'configmaps'))).toBe(0);
    expect(parse(io.text)).toMatchObject({
      metadata: { name: 'operator', namespace: 'team' },
      spec: {
        candidates: { serviceAccount: 'operator' },
        writes: [{ resources: ['configmaps'], namespaces: ['team'] }],
        enforcement: 'Warn',
      },
    });
  });

  it('leaves out what a pod writes before it stands for election', async () => {
    const read = JSON.stringify({
      ...(JSON.parse(event(standby, 'leases', { second: 4 })) as object),
      verb: 'get',
      objectRef: { apiGroup: 'coordination.k8s.io', resource: 'leases', namespace: 'team', name: 'operator' },
    });
    const early = [event(leader, 'secrets', { second: 9 }), event(standby, 'services', { second: 3 }), read];
    const asFormerLeader = event(standby, 'configmaps', { second: 5 });
    const asLeader = ['secrets', 'services', 'configmaps'].map((resource) => event(leader, resource));
    expect(await suggest(...asLeader, asFormerLeader, ...early)).toBe(0);
    expect(parse(io.text)).toMatchObject({ spec: { writes: [{ resources: ['configmaps'] }] } });
    await expect(suggest(...early, event(leader, 'secrets'))).rejects.toThrow('would block the next rollout');
  });

  it.each([
    ['', 'nobody holds it'],
    ['node-a_1', 'named after the node `node-a.example.com`'],
    ['issuer-7d4b9c8f6d-x2x4z-external-controller', 'runs in another namespace'],
    [`${'w'.repeat(58)}x2x4z_1`, 'is shortened so much'],
  ])('gives the true reason for the holder `%s`', async (holderIdentity, reason) => {
    const name = `${'w'.repeat(58)}x2x4z`;
    cluster.objects.set(`/api/v1/namespaces/team/pods/${name}`, {
      metadata: { name },
      spec: { nodeName: 'node-a.example.com' },
    });
    cluster.objects.set(lease, { metadata: { name: 'operator' }, spec: { holderIdentity } });
    await expect(suggest(event(leader, 'configmaps'))).rejects.toThrow(reason);
  });

  it('shortens the name of a lock to one that a fence can have', async () => {
    const name = `${'a'.repeat(62)}-b`;
    const { spec } = cluster.objects.get(lease) as { readonly spec: object };
    cluster.objects.delete(lease);
    cluster.objects.set(lease.replace(/operator$/, name), { metadata: { name }, spec });
    await suggestFor(`lease/${name}`, event(leader, 'configmaps'));
    expect(parse(io.text)).toMatchObject({ metadata: { name: 'a'.repeat(62) }, spec: { lock: name } });
  });

  it('says why a lock cannot be fenced', async () => {
    await expect(suggest(event(standby, 'configmaps'))).rejects.toThrow('has no writes');
    const other = { metadata: { name: 'other' }, spec: { holderIdentity: standby } };
    cluster.objects.set(lease.replace(/operator$/, 'other'), other);
    await expect(suggest(event(leader, 'configmaps'))).rejects.toThrow('hold lease/other as well');
    cluster.objects.set(lease, { metadata: { name: 'operator' }, spec: { holderIdentity: 'a-uuid' } });
    await expect(suggest(event(leader, 'configmaps'))).rejects.toThrow('not named after a pod');
  });
});
