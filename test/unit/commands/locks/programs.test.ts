/** What `locks`, `explain` and `status` say of the locks of unusual programs. */
import { describe, expect, it, vi } from 'vitest';
import { parse } from 'yaml';
import { runExplainCommand } from '../../../../src/commands/explain/explain.ts';
import { runLocksCommand, type LocksCommandOptions } from '../../../../src/commands/locks/locks.ts';
import { runStatusCommand } from '../../../../src/commands/status/status.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { objectAt, textAt, type JsonObject } from '../../../../src/general/json.ts';
import { lease, orders } from '../../../support/inspect/leases.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import { install, metadataOf, ownNamespace } from '../../../support/inspect/installed.ts';
import { durationless, objectIn, pod } from '../../../support/durationless.ts';
import { resultOf, testIo } from '../../../support/commands/io.ts';
import { patience } from '../../../support/patience.ts';

const team = '/api/v1/namespaces/team';
const leases = '/apis/coordination.k8s.io/v1/namespaces/team/leases';

let cluster: Cluster;
let nowMs: number;
const clock = { monotonicMs: () => monotonicMs(nowMs), wallMs: () => 0 };

const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  nowMs = 0;
  install(cluster);
  cluster.objects.set(team, { metadata: metadataOf('team') });
  cluster.lists.set(`${team}/pods`, [pod('a-0'), pod('b-0')]);
});

const common = { kubeconfig, lockwardenNamespace: ownNamespace };
const listing = { ...common, allNamespaces: false, watch: false, output: 'table', sortBy: 'name' } as const;

const listed = (options: Partial<LocksCommandOptions> = {}) =>
  resultOf((io) => runLocksCommand({ ...listing, ...options }, io), { clock });

async function explained(lock: string, output: 'table' | 'json' = 'table'): Promise<string> {
  return (await resultOf((io) => runExplainCommand({ ...common, lock, output }, io), { clock })).text;
}

async function statusText(): Promise<string> {
  const options = {
    kubeconfig,
    namespace: ownNamespace,
    output: 'table',
    wait: false,
    timeout: '1m',
  } as const;
  return (await resultOf((io) => runStatusCommand(options, io), { clock })).text;
}

function storeAll(): void {
  const { camel, spring, operator, pekko, terraform } = durationless;
  const config = objectIn('config', {}, { data: { level: 'debug' } });
  cluster.lists.set(`${team}/configmaps`, [camel, spring, operator, config]);
  cluster.lists.set(leases, [pekko, terraform]);
}

describe('locks without lease semantics', () => {
  it('are listed with their holders, and counted apart by locks and status alike', async () => {
    storeAll();
    const { text, exitCode } = await listed({ failOn: 'any' });
    expect(exitCode).toBe(0);
    await expect(text).toMatchFileSnapshot('../snapshots/locks-without-a-lease.txt');
    expect(await statusText()).toMatch(/^Protected: .* It does not protect 5 other locks\.\n/);
    expect(await statusText()).toMatch(/^Locks +5 without a lease, .*\nWebhook/m);
  });

  it.each([
    'configmap/leaders',
    'configmap/spring',
    'configmap/operator-lock',
    'lease/singleton',
    'lease/state',
  ])('such as %s are never called protected, held or free', async (lock) => {
    storeAll();
    expect(await explained(lock)).toMatch(/^\S+ is not protected: it is a lock of .*, without a lease\./);
    expect(JSON.parse(await explained(lock, 'json'))).toMatchObject({
      protection: 'Nothing',
      whileDown: 'Nothing',
    });
  });

  it('are reported with a remedy once the holder’s pod has ended', async () => {
    storeAll();
    cluster.lists.set(`${team}/pods`, [pod('a-0', { phase: 'Failed', reason: 'Evicted' }), pod('b-0')]);
    const remedy = 'No other pod can lead while that pod exists: kubectl -n team delete pod a-0';
    const { text, exitCode } = await listed({ failOn: 'pod-gone' });
    expect(exitCode).toBe(3);
    expect(text).toContain(
      `configmap/operator-lock pod-gone: the pod team/a-0 holds it, and has ended. ${remedy}\n`,
    );
    expect(text).toContain(
      'configmap/leaders pod-gone: the pod team/a-0 holds its role orders, and has ended.',
    );
    expect(text).not.toMatch(/configmap\/spring pod-gone|lockwarden release/);
    expect(await explained('configmap/operator-lock')).toContain(remedy);
  });

  it('are not reported as abandoned by a user who may not read their pods', async () => {
    storeAll();
    cluster.forbidden.add(`${team}/pods/a-0`);
    const { text, errors } = await listed();
    expect(text).toMatch(/^configmap\/operator-lock +a-0 \(\?\) .* -$/m);
    expect(errors).toContain('whether the holders of locks without a lease run is not known');
  });

  it('are followed by a watch', async () => {
    cluster.lists.set(`${team}/configmaps`, [durationless.spring]);
    const stop = Promise.withResolvers<undefined>();
    const sleep = () => new Promise<void>((resolve) => setImmediate(resolve));
    const io = testIo({ clock });
    const done = runLocksCommand(
      { ...listing, watch: true },
      { ...io, sleep, interrupted: () => stop.promise },
    );
    const until = (pattern: RegExp) =>
      vi.waitUntil(() => ((nowMs += 10_000), pattern.test(io.text)), patience);
    await vi.waitUntil(() => cluster.watches.has(`${team}/configmaps`), patience);
    const metadata = { ...objectAt(durationless.spring, 'metadata'), resourceVersion: '2' };
    cluster.lists.set(`${team}/configmaps`, [{ metadata, data: { 'leader.id.orders': 'a-0' } }]);
    cluster.watches.get(`${team}/configmaps`)!.event('MODIFIED', { metadata });
    await until(/^configmap\/spring +a-0 /m);
    cluster.watches
      .get(`${team}/configmaps`)!
      .event('DELETED', { metadata: { ...metadata, resourceVersion: '3' } });
    await until(/^configmap\/spring +\(deleted\)/m);
    stop.resolve(undefined);
    expect(await done).toBe(0);
  });
});

describe('an object that is no lock', () => {
  it('is not called protected', async () => {
    storeAll();
    expect(await explained('configmap/config')).toMatch(
      /^configmap\/team\/config is not protected: lockwarden finds no election record there\./,
    );
    expect(JSON.parse(await explained('configmap/config', 'json'))).toMatchObject({
      protection: 'Nothing',
      guarded: false,
      hasRecord: false,
    });
  });

  it('would be protected only with a record, if it does not exist yet', async () =>
    expect(await explained('configmap/none')).toContain(
      'But this holds only if its program writes the annotation',
    ));
});

describe('Camel’s Lease', () => {
  function storeCamel(): void {
    const stored = lease(orders, { holder: 'a-0' });
    const metadata = { ...objectAt(stored, 'metadata'), labels: { provider: 'camel' } };
    cluster.lists.set(leases, [{ ...stored, metadata }]);
  }

  function policyIn(text: string): JsonObject {
    return parse(/^apiVersion: .*\n(.+\n)+/m.exec(text)?.[0] ?? '') as JsonObject;
  }

  function apply(policy: JsonObject): void {
    const metadata = { ...metadataOf(textAt(policy, 'metadata', 'name')), generation: 1 };
    cluster.lists.set('/apis/lockwarden.dev/v1alpha1/clusterlockpolicies', [{ ...policy, metadata }]);
  }

  it.each([
    ['its ServiceAccount', [], { exempt: { users: ['system:serviceaccount:team:app'] } }],
    [
      'a rule, if its pod may not be read',
      [`${team}/pods/a-0`],
      { rules: [{ reason: 'PrematureTakeover' }] },
    ],
  ])('gets a policy with %s, which ends the finding', async (_, forbidden, spec) => {
    storeCamel();
    for (const path of forbidden) cluster.forbidden.add(path);
    const { text, exitCode } = await listed({ failOn: 'needs-policy' });
    expect(exitCode).toBe(3);
    const policy = policyIn(text);
    expect(policy).toMatchObject({ spec: { match: { namespaces: ['team'], names: ['orders'] }, ...spec } });
    expect(policyIn(await explained('lease/orders'))).toEqual(policy);
    expect(await statusText()).not.toContain('These checks found nothing to do');

    apply(policy);
    expect((await listed({ failOn: 'needs-policy' })).exitCode).toBe(0);
    expect(await explained('lease/orders')).toMatch(
      /A takeover now would pass[^]*\nLeave it like this: Apache Camel/,
    );
  });

  it('gets no exemption for a pod of another team that only has the holder’s name', async () => {
    storeCamel();
    const namesake = { ...pod('a-0'), metadata: { ...metadataOf('a-0'), namespace: 'other' } };
    cluster.lists.set(`${team}/pods`, []);
    cluster.lists.set('/api/v1/namespaces/other/pods', [namesake]);
    const { text } = await listed({ allNamespaces: true });
    expect(text).toContain('other/a-0');
    expect(policyIn(text)).toMatchObject({ spec: { rules: [{ reason: 'PrematureTakeover' }] } });
    expect(text).not.toContain('serviceaccount:other');
  });

  it('still needs one if a policy exempts somebody else, and keeps that exemption', async () => {
    storeCamel();
    const users = ['system:serviceaccount:team:other'];
    apply({ metadata: { name: 'other' }, spec: { exempt: { users } } });
    const exempt = { users: ['system:serviceaccount:team:app', ...users] };
    expect(policyIn((await listed()).text)).toMatchObject({ spec: { exempt } });
  });
});

it.each([
  ['36', false],
  ['37+', true],
])('says on Kubernetes 1.%s whether webhooks may come from files: %s', async (minor, isSaid) => {
  cluster.leases('team', { orders: {} });
  const { intercept } = cluster;
  cluster.intercept = (asked) => {
    if (asked.url.pathname !== '/version') return intercept(asked);
    asked.reply(200, { major: '1', minor });
    return true;
  };
  const { text } = await listed();
  expect(text.includes('Not checked: webhooks that the API server loads from files')).toBe(isSaid);
});
