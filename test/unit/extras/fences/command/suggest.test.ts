/** How `fence suggest` reads an election from an audit log, and what it does without one. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { runFenceSuggestCommand } from '../../../../../src/extras/fences/command/suggest.ts';
import { listAt } from '../../../../../src/general/json.ts';
import { lintFenceManifests } from '../../../../../src/extras/fences/lint.ts';
import { failure, kubeconfigText } from '../../../../support/kube-client/fake-api-server.ts';
import { startCluster, type Cluster } from '../support/cluster.ts';
import { timeAt } from '../../diagnosis/objects.ts';
import { a, b, c, Scene } from '../../diagnosis/command/support/scene.ts';
import { temporaryFiles } from '../../../../support/commands/files.ts';
import { resultOf } from '../../../../support/commands/io.ts';
import { manifestsIn } from '../../../../../src/text/input/manifests.ts';

const { fileOf } = temporaryFiles();
let cluster: Cluster;

function putPod(name: string, restartedAt?: number): void {
  const state = { running: { startedAt: timeAt(restartedAt ?? -60) } };
  cluster.objects.set(`/api/v1/namespaces/team/pods/${name}`, {
    metadata: { name, namespace: 'team' },
    spec: { serviceAccountName: 'app' },
    status: { containerStatuses: [{ restartCount: restartedAt === undefined ? 0 : 1, state }] },
  });
}

function hold(pod: string, since: number): void {
  cluster.objects.set('/apis/coordination.k8s.io/v1/namespaces/team/leases/app', {
    metadata: { name: 'app', namespace: 'team' },
    spec: { holderIdentity: `${pod}_1`, acquireTime: timeAt(since) },
  });
}

beforeEach(async () => {
  cluster = await startCluster();
  for (const pod of [a, b]) putPod(pod);
  hold(b, 37);
});

afterEach(() => cluster.server.close());

async function suggest(scene?: Scene): Promise<{ writes: readonly unknown[]; notes: string }> {
  const kubeconfig = fileOf(kubeconfigText(cluster.server.url, 'team'));
  const options = { lock: 'lease/app', kubeconfig, ...(scene && { auditLog: fileOf(scene.log) }) };
  const { text, errors } = await resultOf((io) => runFenceSuggestCommand(options, io));
  expect(lintFenceManifests(manifestsIn([{ name: 'fence.yaml', text }]))).toEqual({
    fences: 1,
    findings: [],
  });
  expect(parse(text)).toMatchObject({ spec: { candidates: { serviceAccount: 'app' }, enforcement: 'Warn' } });
  return { writes: listAt(parse(text), 'spec', 'writes'), notes: errors };
}

const widget = { object: 'widgets.example.com/default' };
const widgets = { apiGroups: ['example.com'], resources: ['widgets'] };
const configMaps = { resources: ['configmaps'], namespaces: ['team'] };

describe.each(['RequestResponse', 'Metadata'])('with Leases at the level %s', (level) => {
  /** Both holders write a ConfigMap, and the second one writes the Widget too. */
  const failover = (): Scene =>
    new Scene(level).runs(a, [0, 20]).runs(b, [37, 200], { transitions: 1 }).works(b, [50, 50], widget);

  it.each([
    ['right after the takeover', [37.3, 37.3], 200],
    ['for minutes', [38, 200], 200],
    ['and is rejected by a fence', [40, 42], 403],
  ] as const)('fences what a former holder writes %s', async (_, period, code) => {
    const { writes, notes } = await suggest(failover().works(a, period, { ...widget, code }));
    expect(writes).toEqual([configMaps, widgets]);
    expect(notes).toContain(`widgets.example.com is in the fence: the former holder \`${a}\``);
  });

  it('fences a late write that no holder has made, and what only an earlier holder wrote', async () => {
    const scene = failover()
      .works(a, [40, 40], { object: 'jobs.batch/backup', verb: 'create' })
      .works(a, [5, 5], { object: 'services/web' });
    expect((await suggest(scene)).writes).toMatchObject([
      { resources: ['configmaps', 'services'] },
      { resources: ['jobs'] },
      widgets,
    ]);
  });

  it.each([
    ['a standby', c, 60, {}],
    ['a standby that gets 409', c, 60, { verb: 'create', code: 409 }],
    ['a standby that gets 404', c, 60, { verb: 'delete', code: 404 }],
    ['a standby that is rejected', c, 60, { code: 403 }],
    ['a standby in a dry run', c, 60, { query: '?dryRun=All' }],
    ['a standby that led later', b, 10, {}],
    ['the holder just before it won', b, 36.7, { verb: 'create', code: 409 }],
    ['the first pod just before it created the lock', a, -0.3, { verb: 'create', code: 409 }],
    ['a new pod with the name of a former holder', a, 60, { uid: 'new' }],
  ])('leaves out a write of %s', async (_, pod, second, how) => {
    const { writes, notes } = await suggest(failover().works(pod, [second, second], { ...widget, ...how }));
    expect(writes).toEqual([configMaps]);
    expect(notes).toContain(`widgets.example.com is left out: \`${pod}\``);
  });

  it('takes a former holder for a standby once its container has restarted', async () => {
    putPod(a, 44);
    expect((await suggest(failover().works(a, [40, 42], widget))).writes).toEqual([configMaps, widgets]);
    expect((await suggest(failover().works(a, [45, 45], widget))).writes).toEqual([configMaps]);
  });

  it('lets a former holder change its own Pod', async () => {
    const label = { object: `pods/${a}` };
    const { writes } = await suggest(failover().works(a, [1, 1], label).works(a, [40, 40], label));
    expect(writes).toEqual([configMaps, widgets]);
  });

  it('ignores the pods of other workloads, and the requests that every candidate needs', async () => {
    const scene = failover().works('app-migrate-x2x4z', [60, 60], widget);
    for (const object of ['events/e', 'serviceaccounts/app/token', 'tokenreviews.authentication.k8s.io/'])
      scene.works(b, [60, 60], { object, verb: 'create' });
    expect((await suggest(scene)).writes).toEqual([configMaps, widgets]);
  });

  it.each([
    ['the holder', b, -100],
    ['the holder, which won again later', b, 37],
    ['a former holder', a, 37],
  ])('does not take %s for a standby if the log begins between two renewals', async (_, first, since) => {
    hold(b, since);
    const scene = new Scene(level).works(first, [0.5, 20]).leads(first, [2, 20]).runs(b, [37, 60]);
    expect((await suggest(scene)).writes).toEqual([configMaps]);
  });

  it('sees the first writes of a pod that takes a lock which is older than the log', async () => {
    const scene = new Scene(level).works(b, [36.5, 36.5], widget).runs(b, [37, 60]);
    expect((await suggest(scene.works(b, [50, 50], widget))).writes).toEqual([configMaps]);
  });
});

it('says that a log without the lock does not show former holders', async () => {
  expect((await suggest(new Scene('Metadata').works(b, [40, 41]))).notes).toContain('no writes to the lock');
});

describe('without an audit log', () => {
  const stored = ['list', 'create', 'update'];
  const served: Readonly<Record<string, readonly string[]>> = {
    apps: ['deployments'],
    'example.com': ['widgets', 'widgets/status', 'gadgets', 'reviews'],
    'other.io': ['things', 'things/scale', 'parts'],
  };
  const rule = (apiGroup: string, resource: string, verb = 'update'): object => ({
    apiGroups: [apiGroup],
    resources: [resource],
    verbs: ['get', verb],
  });

  function grant(resourceRules: readonly object[], incomplete = false): void {
    const groups = Object.keys(served).map((name) => ({ name, versions: [{ groupVersion: `${name}/v1` }] }));
    cluster.answer = ({ url: { pathname }, headers, body }) => {
      if (pathname === '/apis') return { status: 200, body: { groups } };
      const resources = served[/^\/apis\/(.+)\/v1$/.exec(pathname)?.[1] ?? '']?.map((name) => ({
        name,
        verbs: name === 'reviews' ? ['create'] : stored,
      }));
      if (resources !== undefined) return { status: 200, body: { resources } };
      if (!pathname.endsWith('/selfsubjectrulesreviews')) return null;
      expect(headers['impersonate-user']).toBe('system:serviceaccount:team:app');
      expect(headers['impersonate-group']).toBeUndefined();
      expect(body).toEqual({ spec: { namespace: 'team' } });
      return { status: 201, body: { status: { resourceRules, incomplete } } };
    };
  }

  it('proposes the custom resources that the ServiceAccount may write, and names what it left out', async () => {
    const reads = rule('example.com', 'gadgets', 'watch');
    const others = [rule('apps', '*'), rule('', 'secrets'), rule('absent.io', 'monitors')];
    grant([rule('example.com', 'widgets/status'), reads, ...others]);
    const { writes, notes } = await suggest();
    expect(writes).toEqual([widgets]);
    expect(notes).toMatch(/built-in resources are left out.*Secrets and webhook configurations/);
    expect(notes).toMatch(/not installed or did not answer: absent.io\n/);
    expect(notes).not.toMatch(/every API group|cannot list all permissions/);
  });

  it('resolves wildcards to the resources that exist', async () => {
    grant([rule('example.com', '*', '*'), rule('*', '*/scale')], true);
    const { writes, notes } = await suggest();
    expect(writes).toEqual([
      { apiGroups: ['example.com'], resources: ['gadgets', 'widgets'] },
      { apiGroups: ['other.io'], resources: ['things'] },
    ]);
    expect(notes).toMatch(/cannot list all permissions[^]*every API group/);
  });

  it('says what to do if there is no such resource', async () => {
    grant([rule('apps', '*')]);
    await expect(suggest()).rejects.toThrow('give --audit-log, or write the fence by hand');
  });

  it('does not propose the permissions of a person behind a proxy', async () => {
    cluster.answer = ({ method }) =>
      method === 'POST' ? { status: 201, body: { status: { userInfo: { username: 'eve' } } } } : null;
    await expect(suggest()).rejects.toThrow(/answered as `eve`, so a proxy.*With --audit-log/);
  });

  it.each([
    'impersonate resource "serviceaccounts" in API group "" in the namespace "team"',
    'impersonate-on:serviceaccount:create resource "selfsubjectrulesreviews" in API group "authorization.k8s.io"',
  ])('names the missing permission of a user who cannot %s', async (rejection) => {
    const message = `User "eve" cannot ${rejection}`;
    cluster.answer = ({ method }) =>
      method === 'POST' ? { status: 403, body: failure(403, 'Forbidden', message) } : null;
    await expect(suggest()).rejects.toThrow(
      /may not impersonate serviceaccounts in the namespace `team`; ask an administrator.*With --audit-log/,
    );
  });
});
