/** `fence prove` and `fence suggest`, on an API server in memory that refuses what a fence would. */
import { writeFile, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { fenceProve } from '../../../src/cli/fence/prove.ts';
import { fenceSuggest } from '../../../src/cli/fence/suggest.ts';
import { failure, kubeconfigText } from '../../api-server/support/fake-api-server.ts';
import { startCluster, type Cluster } from '../../fence/support/cluster.ts';
import { manifestWith } from '../../fence/support/fence.ts';
import { testIo } from '../support/io.ts';

const [leader, standby] = ['operator-7d4b9c8f6d-x2x4z', 'operator-7d4b9c8f6d-b5n6m'];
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
  const prove = (): Promise<number> => fenceProve({ files: ['-'], kubeconfig, server: [] }, io);
  const refuse = (refused: readonly string[]): void => {
    cluster.answer = ({ method, url, headers }) => {
      if (method !== 'PATCH') return null;
      expect(url.searchParams.get('dryRun')).toBe('All');
      expect(headers['impersonate-user']).toBe('system:serviceaccount:team:operator');
      const pod = String(headers['impersonate-extra-authentication.kubernetes.io%2fpod-name']);
      const body = failure(403, 'Forbidden', 'x [lockwarden F1 NotTheHolder]');
      return refused.includes(pod) ? { status: 403, body } : { status: 200, body: {} };
    };
  };

  it('exits with 0 if the holder may write and the others may not', async () => {
    refuse([standby]);
    expect(await prove()).toBe(0);
    expect(io.text).toMatch(new RegExp(`${leader} +yes +passes +yes\\n`));
    expect(io.text).toMatch(new RegExp(`${standby} +no +refused +yes\\n`));
    expect(io.text).not.toContain('migrate');
  });

  it.each([[[]], [[leader]], [[leader, standby]]])('exits with 3 if %j are refused', async (refused) => {
    refuse(refused);
    expect(await prove()).toBe(3);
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
    return fenceSuggest({ lock, kubeconfig, auditLog }, io);
  };
  const suggest = (...events: readonly string[]): Promise<number> => suggestFor('lease/operator', ...events);

  it('proposes what only the holder has written since it took the lock', async () => {
    const before = event(standby, 'configmaps', { second: 5 });
    const refused = event(standby, 'configmaps', { code: 403 });
    const shared = [event(leader, 'secrets'), event(standby, 'secrets')];
    expect(await suggest(before, refused, 'no JSON', ...shared, event(leader, 'configmaps'))).toBe(0);
    expect(parse(io.text)).toMatchObject({
      metadata: { name: 'operator', namespace: 'team' },
      spec: {
        candidates: { serviceAccount: 'operator' },
        writes: [{ resources: ['configmaps'], namespaces: ['team'] }],
        enforcement: 'Warn',
      },
    });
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
