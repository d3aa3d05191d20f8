/** `lockwarden locks` as it is called: formats, exit codes, missing permissions, and a watch. */
import { describe, expect, it, vi } from 'vitest';
import { parse } from 'yaml';
import { runLocksCommand, type LocksCommandOptions } from '../../../../src/commands/locks/locks.ts';
import { buildCommandTree } from '../../../../src/commands/program.ts';
import { describeUnreadData } from '../../../../src/inspect/cluster/snapshot/limits.ts';
import { readClusterSnapshot } from '../../../../src/inspect/cluster/reading/read-cluster.ts';
import { unreadDataOf } from '../../../../src/inspect/cluster/snapshot/snapshot.ts';
import { WatchedCluster } from '../../../../src/inspect/cluster/reading/watched-cluster.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { fenceObjects } from '../../../../src/extras/fences/objects.ts';
import { patience } from '../../../support/patience.ts';
import { t0, lease, orders } from '../../../support/inspect/leases.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import { resultOf, testIo, type Result, type Surroundings } from '../../../support/commands/io.ts';
import { ownWebhookConfigurationApiPath } from '../../../support/paths.ts';

const deployed = 'web-7d4b9c6f5d-x2b4k';
const ownNamespace = 'lockwarden-system';
const pod = (name: string, namespace = 'team'): JsonObject => ({
  metadata: { name, namespace, uid: `uid-${name}`, resourceVersion: '1' },
});

let cluster: Cluster;
let nowMs: number;
const clock = { monotonicMs: () => monotonicMs(nowMs), wallMs: () => 0 };

const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  nowMs = 0;
  cluster.leases('team', {
    orders: { holder: `${deployed}_x`, transitions: 3 },
    payments: { holder: 'p-0', renewedAgoMs: 3_600_000, createdAgoMs: 7_200_000 },
  });
  for (const path of ['/api/v1/pods', '/api/v1/namespaces/team/pods'])
    cluster.lists.set(path, [pod(deployed)]);
  cluster.runElector('team');
});

function withDefaults(options: Partial<LocksCommandOptions>): LocksCommandOptions {
  const flags = { allNamespaces: false, watch: false, output: 'table', sortBy: 'name' } as const;
  return { ...flags, kubeconfig, lockwardenNamespace: ownNamespace, ...options };
}

function run(options: Partial<LocksCommandOptions> = {}, surroundings?: Surroundings): Promise<Result> {
  return resultOf((io) => runLocksCommand(withDefaults(options), io), { clock, ...surroundings });
}

describe('lockwarden locks', () => {
  it('lists the context’s namespace, with a sentence for each finding', async () => {
    const { exitCode, text, errors } = await run();
    expect(exitCode).toBe(0);
    expect(errors).toBe('');
    expect(text.trimEnd().replaceAll(/ {2,}/g, '|').split('\n')).toEqual([
      'Not protected: lockwarden is not installed. 1 of 2 locks of team has a problem.',
      '',
      'LOCK|HOLDER|RENEWED|PROTECTION|FINDINGS',
      `lease/orders|${deployed}|3s|not protected|-`,
      'lease/payments|p-0|1h|not protected|expired',
      '',
      'lease/payments expired: its lease of 15 s expired 59m 44s ago, and nobody has taken it',
      '',
      'Not checked without --watch: shared-identity, near-miss.',
      'Next: `lockwarden diagnose -n team` says why leaders were lost.',
    ]);
    expect(cluster.asked.filter((each) => !each.startsWith('GET '))).toEqual([]);
    for (const kind of ['configmaps', 'endpoints', 'pods'])
      expect(cluster.accepted.get(`/api/v1/namespaces/team/${kind}`)).toContain(
        'as=PartialObjectMetadataList',
      );
  });

  it('lists all namespaces with -A, and groups excluded locks', async () => {
    cluster.leases('kube-node-lease', Object.fromEntries(['a', 'b', 'c', 'd'].map((name) => [name, {}])));
    const { text } = await run({ allNamespaces: true });
    expect(text).toMatch(/^NAMESPACE +LOCK /m);
    expect(text).not.toContain('lease/a');
    expect(text).toContain('\nExcluded on purpose (-o wide lists them): 4 in kube-node-lease.\n');
    for (const options of [
      { allNamespaces: true, output: 'wide' },
      { namespace: 'kube-node-lease' },
    ] as const)
      expect((await run(options)).text).toMatch(/lease\/a .* not protected /);
  });

  it('has more columns with -o wide, and colours on a terminal only', async () => {
    const name = 'orders';
    const namespace = 'team';
    const fence = { name, namespace, lock: name, candidates: { serviceAccount: name } };
    const writes = [{ resources: ['pods'], namespaces: ['a'] }, { resources: ['secrets'] }];
    const bindings = fenceObjects({ ...fence, writes }, 'lockwarden-system').slice(1);
    cluster.lists.set('/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings', bindings);
    const { text } = await run({ output: 'wide' });
    expect(text).toMatch(/STATE +EVIDENCE +EVERY +CLOCK +CLIENT +IF HOLDER DIES +FENCES +FINDINGS/);
    expect(text).toMatch(/^lease\/orders .* lockfence\/team\/orders \(Deny\) /m);
    expect(text).toMatch(/^lease\/payments .* - +expired/m);
    expect(text).toMatch(/expired +stamp +- +in step/);
    expect(text).not.toContain('\u001b');
    expect((await run({}, { terminal: true })).text).toContain('\u001b[31mexpired');
    expect((await run({}, { terminal: true, env: { NO_COLOR: '1' } })).text).not.toContain('\u001b');
  });

  it('says the same as JSON and as YAML, and names as explain takes them', async () => {
    const json: unknown = JSON.parse((await run({ output: 'json' })).text);
    expect(json).toMatchObject({
      locks: [
        { name: 'orders', pod: { name: deployed, state: 'runs', told: 'identity' } },
        { name: 'payments', lease: 'expired', findings: [{ code: 'expired' }] },
      ],
      limits: [],
    });
    expect(parse((await run({ output: 'yaml' })).text)).toEqual(json);
    expect((await run({ output: 'name', sortBy: 'age' })).text).toBe('lease/payments\nlease/orders\n');
  });

  it.each([
    ['expired', 3],
    ['flapping,expired', 3],
    ['any', 3],
    ['flapping', 0],
    ['unguarded', 0],
  ])('--fail-on %s ends with %d', async (failOn, exitCode) => {
    expect((await run({ failOn })).exitCode).toBe(exitCode);
  });

  it('--fail-on any does not mean excluded locks', async () => {
    cluster.leases('team', { orders: {} });
    cluster.objects.delete(ownWebhookConfigurationApiPath);
    const { exitCode, text } = await run({ failOn: 'any' });
    expect(exitCode).toBe(0);
    expect(text).toContain('lockwarden is not installed.');
    expect((await run({ failOn: 'any,unguarded' })).exitCode).toBe(3);
  });

  it('looks for a pod in other namespaces if it is not in the lock’s', async () => {
    cluster.lists.set('/api/v1/namespaces/team/pods', []);
    cluster.lists.set('/api/v1/pods', [pod(deployed, 'apps')]);
    expect((await run()).text).toContain(` apps/${deployed} `);
    cluster.lists.set('/api/v1/pods', []);
    // The lease is live, so its holder may run in another cluster.
    expect((await run()).text).toContain(` ${deployed} (?) `);
    cluster.time.nowMs = () => t0 + 3_600_000;
    expect((await run()).text).toContain(` ${deployed} (gone) `);
    cluster.forbidden.add('/api/v1/pods');
    const { text, errors } = await run();
    expect(text).toContain(` ${deployed} (?) `);
    expect(errors).toMatch(
      /^lockwarden: whether pods run is not known: `eve` may not list pods in the whole cluster/,
    );
  });

  const toDiagnose = (scope: string): string =>
    `Next: if you miss a lock, \`lockwarden diagnose ${scope}\` finds the pods that fail to create one.\n`;

  it('says so if there are none', async () => {
    cluster.lists.clear();
    cluster.objects.set('/api/v1/namespaces/team', { metadata: { name: 'team', resourceVersion: '1' } });
    const errors = `No locks found in team namespace.\n${toDiagnose('-n team')}`;
    expect(await run()).toEqual({ exitCode: 0, text: '', errors });
    expect((await run({ allNamespaces: true })).errors).toBe(`No locks found\n${toDiagnose('-A')}`);
    expect((await run({ output: 'name' })).errors).not.toContain('diagnose');
    expect((await run({ namespace: 'another', output: 'json' })).text).toContain('"locks": []');
  });

  it('says that a namespace does not exist, but only if that is known', async () => {
    const missing = 'the namespace taem does not exist: check its name';
    const none = 'No locks found in taem namespace.\n';
    expect(await run({ namespace: 'taem' })).toEqual({
      exitCode: 0,
      text: '',
      errors: `${none}lockwarden: ${missing}\n${toDiagnose('-n taem')}`,
    });
    expect(JSON.parse((await run({ namespace: 'taem', output: 'json' })).text)).toMatchObject({
      limits: [missing],
    });
    cluster.forbidden.add('/api/v1/namespaces/taem');
    expect(await run({ namespace: 'taem' })).toEqual({
      exitCode: 0,
      text: '',
      errors: none + toDiagnose('-n taem'),
    });
  });

  it('names the missing permissions in one line, and shows the rest', async () => {
    const core = '/api/v1/namespaces/team';
    for (const path of [
      `${core}/configmaps`,
      `${core}/pods`,
      '/api/v1/namespaces',
      '/api/v1/namespaces/lockwarden-system/configmaps',
      '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/lockwarden',
    ])
      cluster.forbidden.add(path);
    const { exitCode, text, errors } = await run();
    expect(exitCode).toBe(0);
    expect(text).toMatch(/lease\/orders .* \(\?\) /);
    expect(errors).toMatch(
      /^lockwarden: not everything is known: `eve` may not read configmaps or pods in `team`\n$/,
    );
    const { limits } = JSON.parse((await run({ output: 'json' })).text) as { limits: string[] };
    for (const each of [
      /ConfigMaps are left out: `eve` may not list configmaps in the namespace `team`/,
      /what policies say is not complete: `eve` may not list namespaces/,
      /the pods of holders are only guessed from their identities: .*`lockwarden-system`/,
      /whether lockwarden is registered is not known: /,
      /whether pods run is not known: `eve` may not list pods/,
    ])
      expect(limits).toContainEqual(expect.stringMatching(each));
  });

  it('says that a finding was not checked, if it may not read what that needs', async () => {
    cluster.forbidden.add('/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations');
    cluster.forbidden.add('/api/v1/namespaces/team/events');
    cluster.forbidden.add('/api/v1/namespaces/team/pods');
    expect(JSON.parse((await run({ output: 'json' })).text)).toMatchObject({
      limits: [
        expect.stringMatching(/^whether pods run is not known: `eve` may not list pods/),
        expect.stringMatching(/^other mutating webhooks were not checked: `eve` may not list/),
        expect.stringMatching(/^earlier near misses were not checked: `eve` may not list events/),
        expect.stringMatching(
          /^stuck rollouts and missing candidates were not checked: `eve` may not list pods/,
        ),
        expect.stringMatching(/^shared identities were not checked: `eve` may not list events/),
      ],
      notChecked: ['shared-identity', 'near-miss'],
    });
  });

  it('finds the pod behind a released lock by client-go’s Event, and says if there is none', async () => {
    cluster.leases('team', { orders: { holder: null, durationS: 1, renewedAgoMs: 60_000 } });
    const status = { containerStatuses: [{ state: { running: { startedAt: '2026-03-01T10:00:00Z' } } }] };
    cluster.lists.set('/api/v1/namespaces/team/pods', [{ ...pod(deployed), status }]);
    expect((await run()).errors).toContain('missing candidates were not checked for 1 released lock');
    const event = {
      ...pod('orders.1'),
      involvedObject: { kind: 'Lease', namespace: 'team', name: 'orders' },
      reason: 'LeaderElection',
      message: `${deployed}_x became leader`,
      lastTimestamp: '2026-03-01T11:30:00Z',
    };
    cluster.lists.set('/api/v1/namespaces/team/events', [event]);
    const { text, errors } = await run();
    expect(errors).toBe('');
    expect(text).toMatch(
      new RegExp(`^lease/orders no-candidate: .* ${deployed} .*\n  To change: Restart`, 'm'),
    );
  });

  it('does not let a lock expire while it reads other objects', async () => {
    const { intercept } = cluster;
    cluster.intercept = (asked) => {
      if (asked.url.pathname.endsWith('/pods')) nowMs += 60_000;
      return intercept(asked);
    };
    const json: unknown = JSON.parse((await run({ output: 'json' })).text);
    expect(json).toMatchObject({
      locks: [{ name: 'orders', lease: 'live', findings: [] }, { lease: 'expired' }],
    });
  });

  it('ends with the missing permission if it may list no kind of lock', async () => {
    const core = '/api/v1/namespaces/team';
    const leases = '/apis/coordination.k8s.io/v1/namespaces/team/leases';
    for (const path of [leases, `${core}/configmaps`, `${core}/endpoints`]) cluster.forbidden.add(path);
    await expect(run()).rejects.toMatchObject({
      kind: 'forbidden',
      message: expect.stringContaining('grant it the verb `list` on `leases`') as string,
    });
  });

  it.each(['--output', '--sort-by'])('does not take an unknown word for %s', async (flag) => {
    const program = buildCommandTree('0.0.0');
    for (const command of program.commands) command.configureOutput({ writeErr: () => undefined });
    const args = ['locks', '--kubeconfig', kubeconfig, flag, 'luck'];
    await expect(program.parseAsync(args, { from: 'user' })).rejects.toThrow(flag);
    expect(cluster.asked).toEqual([]);
  });

  it.each<[string, Partial<LocksCommandOptions>]>([
    ['--fail-on', { failOn: 'expired,' }],
    ['--namespace', { namespace: 'a/b' }],
  ])('does not take a wrong %s', async (flag, options) => {
    await expect(run(options)).rejects.toMatchObject({
      code: 'UsageInvalid',
      message: expect.stringContaining(flag) as string,
    });
    expect(cluster.asked).toEqual([]);
  });
});

describe('lockwarden locks --watch', () => {
  /** Resolves once `watchCount` collections are watched. `until` lets the command poll until a condition holds. */
  async function watch(options: Partial<LocksCommandOptions> = {}, watchCount = 4) {
    const interrupt = Promise.withResolvers<undefined>();
    let wake: ((value: unknown) => void) | undefined;
    const sleep = () => new Promise((resolve) => (wake = resolve));
    const io = testIo({ clock, sleep, interrupted: () => interrupt.promise });
    const done = runLocksCommand(withDefaults({ ...options, watch: true }), io);
    await expect.poll(() => cluster.watches.size, patience).toBe(watchCount);
    const first = io.text;
    io.text = '';
    const until = (condition: () => boolean) =>
      vi.waitUntil(() => {
        wake?.(undefined);
        return condition();
      }, patience);
    const end = async () => {
      interrupt.resolve(undefined);
      expect(await done).toBe(0);
    };
    return { io, first, done, until, end };
  }

  it('prints changes, new findings and deletions, but not renewals', async () => {
    const { io, first, until, end } = await watch();
    expect(first).toMatch(
      /^LOCK .*\nlease\/orders .*\nlease\/payments .*expired\n\nlease\/payments expired/m,
    );
    const leases = cluster.watches.get('/apis/coordination.k8s.io/v1/namespaces/team/leases')!;
    const renewal = { holder: `${deployed}_x`, version: 2, transitions: 3, renewedAgoMs: 0 };
    leases.event('MODIFIED', lease(orders, renewal));
    leases.event('DELETED', lease({ ...orders, name: 'payments' }, { version: 3 }));
    await until(() => io.text !== '');
    expect(io.text).toMatch(/^lease\/payments +\(deleted\)\n$/);
    leases.event('MODIFIED', lease(orders, { ...renewal, holder: 'b-0', version: 4, durationS: null }));
    await until(() => io.text.includes('b-0'));
    expect(io.text).toMatch(/^.*\nlease\/orders +b-0 .* untimed\n {2}untimed: it is held without a duration/);
    await end();
  });

  it('sees pods start and end', async () => {
    const { io, until, end } = await watch({ output: 'wide' });
    const pods = cluster.watches.get('/api/v1/namespaces/team/pods')!;
    pods.event('ADDED', pod('p-0'));
    await until(() => io.text !== '');
    pods.event('DELETED', pod(deployed));
    await until(() => io.text.includes('(gone)'));
    await end();
    expect(io.text).toMatch(/^lease\/payments +p-0 +p-0 .*\nlease\/orders +(web\S+)_x +\1 \(gone\) .*\n$/);
  });

  it('sees a lease expire, and then exits with 3 for --fail-on', async () => {
    cluster.leases('team', { orders: { renewedAgoMs: 1_000 } });
    const { io, first, done, until } = await watch({ output: 'json', failOn: 'expired' });
    nowMs += 60_000;
    await until(() => io.text !== '');
    expect(await done).toBe(3);
    expect([JSON.parse(first), JSON.parse(io.text)]).toMatchObject([{ lease: 'live' }, { lease: 'expired' }]);
  });

  it('reports what it may not watch, also with JSON output', async () => {
    cluster.forbidden.add('/api/v1/namespaces/team/events');
    cluster.unwatchable.add('/api/v1/namespaces/team/endpoints');
    const { io, until, end } = await watch({ output: 'json' }, 3);
    await until(() => io.errors.includes('may not watch endpoints in the namespace `team`'));
    expect(io.errors).toContain('may not list events');
    await end();
  });

  it('still does not know the pods after a reload', async () => {
    cluster.forbidden.add('/api/v1/namespaces/team/pods');
    const scope = { client: cluster.server.client, clock, namespace: 'team', ownNamespace };
    const watched = new WatchedCluster(scope, await readClusterSnapshot(scope), {
      objectsEveryMs: 0,
      wrote: () => undefined,
    });
    nowMs += 10_000;
    const limits = unreadDataOf(await watched.next().finally(() => watched.stop()));
    expect(limits.map(describeUnreadData)).toContainEqual(
      expect.stringMatching(/^whether pods run is not known: /),
    );
  });

  it('does not start to watch if --fail-on already matches', async () => {
    expect((await run({ watch: true, failOn: 'expired', output: 'yaml' })).exitCode).toBe(3);
    expect(cluster.watches.size).toBe(0);
  });

  it('reloads the policies, and reports a lost permission once', async () => {
    const { io, until, end } = await watch();
    cluster.forbidden.add('/api/v1/namespaces');
    for (const times of [2, 3]) {
      nowMs += 10_000;
      await until(() => cluster.asked.filter((each) => each === 'GET /api/v1/namespaces').length === times);
    }
    await end();
    expect(io.errors).toMatch(/^lockwarden: what policies say is not complete: [^\n]*\n$/);
  });
});
