/** How the commands read a cluster: each object once, with the permissions of one namespace, and despite requests that fail. */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { objectPath } from '../../../src/kube-client/paths.ts';
import { runExplainCommand } from '../../../src/commands/explain/explain.ts';
import { runLocksCommand } from '../../../src/commands/locks/locks.ts';
import { runPreflightCommand } from '../../../src/extras/preflight/preflight/preflight.ts';
import { runStatusCommand } from '../../../src/commands/status/status.ts';
import { renderLockListPage } from '../../../src/extras/live-page/page.ts';
import { LockHistoryStore } from '../../../src/inspect/locks/lock-store.ts';
import { LiveLocks, type UiPageContent } from '../../../src/extras/live-page/live-locks.ts';
import { monotonicMs } from '../../../src/core/time/time.ts';
import { suspensionPlace, suspensionRoleBinding } from '../../../src/webhook/judge/suspension.ts';
import { patience } from '../../support/patience.ts';
import { failure } from '../../support/kube-client/fake-api-server.ts';
import { lease, orders, t0 } from '../../support/inspect/leases.ts';
import { clusterPerTest, type Cluster } from '../../support/inspect/cluster.ts';
import { heartbeat, install, metadataOf, own, ownNamespace } from '../../support/inspect/installed.ts';
import { resultOf, type Result } from '../../support/commands/io.ts';
import { processIo } from '../../../src/commands/cli/io.ts';

const pod = 'orders-7d4b9c6f5d-x2b4k';
const holder = `${pod}_0d9a1c1e-7f5a-4a51-9d0e-2f3a4b5c6d7e`;
const leases = '/apis/coordination.k8s.io/v1/namespaces/team/leases';

let cluster: Cluster;
let nowMs: number;
const clock = { monotonicMs: () => monotonicMs(nowMs), wallMs: () => t0 };

const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  nowMs = 0;
  cluster.time.nowMs = () => t0 + nowMs;
  install(cluster);
  cluster.objects.set('/api/v1/namespaces/team', { metadata: metadataOf('team') });
  cluster.leases('team', { orders: { holder } });
  cluster.lists.set('/api/v1/namespaces/team/pods', [
    { metadata: { ...metadataOf(pod), namespace: 'team' } },
  ]);
});

const common = { kubeconfig, lockwardenNamespace: ownNamespace };
type Output = 'table' | 'json';

const commands = {
  status: (output: Output, wait = false) =>
    resultOf(
      (io) => runStatusCommand({ kubeconfig, namespace: ownNamespace, output, wait, timeout: '5m' }, io),
      {
        clock,
      },
    ),
  locks: (output: Output | 'wide') =>
    resultOf(
      (io) => runLocksCommand({ ...common, allNamespaces: false, watch: false, output, sortBy: 'name' }, io),
      {
        clock,
      },
    ),
  explain: (output: Output | 'wide') =>
    resultOf((io) => runExplainCommand({ ...common, lock: 'lease/orders', output }, io), { clock }),
} satisfies Record<string, (output: Output) => Promise<Result>>;
const names = ['status', 'locks', 'explain'] as const;

async function openPage(): Promise<LiveLocks> {
  const options = {
    ...common,
    namespace: 'team',
    files: [],
    period: { fromMs: null, toMs: null, nowMs: Date.now() },
    cluster: true,
  };
  const live = await LiveLocks.start(options, {
    ...processIo(),
    clock,
    onCaveat: () => undefined,
  });
  onTestFinished(() => live.stop());
  return live;
}

/** Answers the requests that `isFailing` selects with an error. */
function fail(isFailing: (path: string) => boolean): void {
  const { intercept } = cluster;
  cluster.intercept = (asked) => {
    if (!isFailing(asked.url.pathname)) return intercept(asked);
    asked.reply(500, failure(500, 'InternalError', 'etcd is slow'));
    return true;
  };
}

function releaseEarly(): void {
  const policy = {
    metadata: { ...metadataOf('fast'), namespace: 'team', generation: 1 },
    spec: { deadHolder: { action: 'Release' } },
  };
  cluster.lists.set('/apis/lockwarden.dev/v1alpha1/namespaces/team/lockpolicies', [policy]);
}

it.each(names)('%s sends no request twice, and reads the heartbeat last', async (name) => {
  releaseEarly();
  cluster.leases('team', { orders: { holder, renewedAgoMs: 60_000 }, payments: { holder } });
  await commands[name]('table');
  const sent = cluster.requests.map(({ url }) => url.pathname + url.search);
  expect(sent.filter((each, index) => sent.indexOf(each) !== index)).toEqual([]);
  expect(sent.at(-1)).toBe(heartbeat);
});

it('all commands tell of a write that has bypassed lockwarden', async () => {
  cluster.leases('team', { orders: { holder: null } });
  const bypass = {
    lock: 'lease/team/orders',
    change: 'takeover',
    holder: 'a',
    newHolder: 'b',
    atMs: t0 - 5_000,
  };
  const data = { a: JSON.stringify({ atMs: t0, notAllowed: [], found: [bypass] }) };
  cluster.objects.set(`${own}/configmaps/lockwarden-bypasses`, { data });
  for (const name of names)
    expect((await commands[name]('table')).text, name).toMatch(
      /^.*a write to lease\/team\/orders bypassed lockwarden/,
    );
  expect((await (await openPage()).content(60_000)).protection.verdict.answer).toBe('partly');
});

it('neither `locks` nor `explain` promises an early release while lockwarden is suspended', async () => {
  releaseEarly();
  cluster.objects.set(objectPath(suspensionPlace(ownNamespace)), {
    ...suspensionRoleBinding(ownNamespace, { by: '', reason: '', until: null }),
  });
  const ifHolderDies = { action: 'Wait', why: 'lockwarden is suspended' };
  expect(JSON.parse((await commands.locks('json')).text)).toMatchObject({ locks: [{ ifHolderDies }] });
  expect(JSON.parse((await commands.explain('json')).text)).toMatchObject({ ifHolderDies });
});

it('all commands tell of a free lock whose candidate is rejected', async () => {
  cluster.leases('team', { orders: { holder: null } });
  const refused = { requester: 'orders', reason: 'CandidateNotAllowed', policy: 'lockpolicy/team/few' };
  const lockouts = ['lease/team/orders', 'lease/other/orders'].map((lock) => ({
    lock,
    ...refused,
    refusedAtMs: t0,
  }));
  const data = { a: JSON.stringify(lockouts) };
  cluster.objects.set(`${own}/configmaps/lockwarden-lockouts`, { data });
  expect((await commands.status('table')).text).toMatch(/^No leader: 2 locks/);
  expect((await commands.locks('table')).text).toMatch(
    /^No leader: lease\/team\/orders has[^]*Next: [^\n]*[Aa]dd the ServiceAccount/,
  );
  expect(JSON.parse((await commands.locks('json')).text)).toHaveProperty('locks.0.findings', [
    { code: 'no-candidate', message: 'it has no leader, and a recent attempt to take it was rejected' },
  ]);
  const { text } = await commands.explain('table');
  expect(text).toMatch(/^lease\/team\/orders has no leader: /);
  expect(text.match(/rejects its candidate orders/g)).toHaveLength(1);
  expect(text).not.toContain('These checks found nothing to do');
});

it('`status` and `locks` name the release of a deleted lock whose candidate is rejected', async () => {
  cluster.leases('team', {});
  const rejected = { requester: 'orders', reason: 'PrematureRecreation', policy: 'built-in defaults' };
  const lockout = {
    lock: 'lease/team/deleted',
    ...rejected,
    refusedAtMs: t0,
    isReleasable: true,
    holder: 'a-0',
  };
  cluster.objects.set(`${own}/configmaps/lockwarden-lockouts`, { data: { a: JSON.stringify([lockout]) } });
  for (const name of ['status', 'locks'] as const)
    expect((await commands[name]('table')).text.replaceAll(/\s+/g, ' ')).toMatch(
      /^No leader: lease\/team\/deleted .*lockwarden release lease\/deleted -n team --holder a-0 --force --reason TEXT/,
    );
});

describe('a request that fails', () => {
  it.each(['locks', 'explain'] as const)('for policies stops %s', async (name) => {
    fail((path) => path.endsWith('/clusterlockpolicies'));
    await expect(commands[name]('table')).rejects.toThrow('etcd is slow');
  });

  it('after the watch does not cost `preflight` its report', async () => {
    const interrupted = async () => {
      await vi.waitUntil(() => cluster.watches.size === 3, patience);
      fail(() => true);
    };
    const options = { ...common, namespace: 'team', for: '1m', output: 'table' } as const;
    const { text } = await resultOf((io) => runPreflightCommand(options, io), { clock, interrupted });
    expect(text).toMatch(/lease\/team\/orders[^]*etcd is slow/);
  });

  it.each(names)('for pods does not stop %s', async (name) => {
    fail((path) => path.includes('/pods'));
    const { exitCode, text, errors } = await commands[name]('table');
    expect(exitCode).toBe(0);
    expect(text).toMatch(/partly protected/i);
    expect((text + errors).replaceAll(/\s+/g, ' ')).toMatch(/whether pods run is not known: .*etcd is slow/i);
  });

  it.each(['rolebindings', 'lockwarden-lockouts', 'clusterlockpolicies'])(
    'for %s makes `status` fail',
    async (part) => {
      fail((path) => path.includes(part));
      const { exitCode, text } = await commands.status('table');
      expect(exitCode).toBe(1);
      expect(text).toMatch(/etcd\s+is\s+slow[^]*\nRun the command again\.\n$/);
    },
  );
});

it('`locks` calls no lock excluded while a policy that may cover it is unread', async () => {
  cluster.leases('kube-system', { scheduler: { holder } });
  const { intercept } = cluster;
  cluster.intercept = (asked) => {
    if (!asked.url.pathname.endsWith('/clusterlockpolicies')) return intercept(asked);
    asked.reply(403, failure(403, 'Forbidden', 'it is denied'));
    return true;
  };
  const options = { ...common, allNamespaces: true, watch: false, sortBy: 'name' } as const;
  const { text } = await resultOf((io) => runLocksCommand({ ...options, output: 'json' }, io), { clock });
  expect(JSON.parse(text)).toHaveProperty(
    'locks.0',
    expect.objectContaining({ name: 'scheduler', findings: [], arePoliciesKnown: false }),
  );
});

describe('`explain`', () => {
  it('shows the defaults only with -o wide', async () => {
    releaseEarly();
    const short = (await commands.explain('table')).text;
    const wide = (await commands.explain('wide')).text;
    expect(short).toMatch(/^deadHolder +Release.* lockpolicy\/team\/fast$/m);
    expect(short).not.toMatch(/^(tolerance|StaleRenewTime) /m);
    expect(short.split('\n').length).toBeLessThan(20);
    expect(wide).toMatch(/^tolerance [^]*^StaleRenewTime /m);
  });

  it('fails for a namespace that does not exist', async () => {
    const options = { ...common, lock: 'lease/taem/orders', output: 'table' } as const;
    await expect(resultOf((io) => runExplainCommand(options, io))).rejects.toThrow('`taem` does not exist');
  });
});

describe('the admin of one namespace', () => {
  function restrict(): void {
    releaseEarly();
    const { intercept } = cluster;
    cluster.intercept = (asked) => {
      const form = /^\/(?:api|apis\/([^/]+))\/[^/]+\/(?:namespaces\/([^/]+)\/)?([^/]+)(\/.*)?$/;
      const [, group = '', namespace, resource, name] = form.exec(asked.url.pathname) ?? [];
      if (resource === undefined || namespace === 'team' || name === '/team') return intercept(asked);
      const where = namespace === undefined ? 'at the cluster scope' : `in the namespace "${namespace}"`;
      const said = `User "jane" cannot ${name === undefined ? 'list' : 'get'} resource "${resource}" in API group "${group}"`;
      asked.reply(403, failure(403, 'Forbidden', `${resource} is forbidden: ${said} ${where}`));
      return true;
    };
  }

  it('gets one line about what it cannot know', async () => {
    restrict();
    cluster.runElector('team');
    cluster.leases('team', { orders: { holder }, payments: { holder: 'p-0', renewedAgoMs: 60_000 } });
    const interrupted = () => vi.waitUntil(() => cluster.watches.size === 3, patience);
    const options = { ...common, namespace: 'team', for: '1m', output: 'table' } as const;
    const results = {
      status: await commands.status('table'),
      locks: await commands.locks('table'),
      explain: await commands.explain('table'),
      preflight: await resultOf((io) => runPreflightCommand(options, io), { clock, interrupted }),
    };
    const texts = Object.entries(results).map(([name, { exitCode, text, errors }]) => {
      const all = text + (name === 'preflight' ? '' : errors);
      expect(all.match(/`jane`|Only an administrator|about the whole cluster/g), name).toHaveLength(1);
      return `$ lockwarden ${name}\n${all}[exit code ${exitCode}]\n`;
    });
    await expect(
      texts.join('\n').replaceAll(cluster.server.url, 'https://api.example.com'),
    ).toMatchFileSnapshot('snapshots/admin-of-one-namespace.txt');
  });

  it('sees one note about them on the page', async () => {
    restrict();
    const live = await openPage();
    await vi.waitFor(async () => {
      nowMs += 1_000;
      const content = await live.content(60_000);
      expect(content.locks).toMatchObject([{ name: 'orders', row: { protection: null } }]);
      expect(content.caveats).toEqual([expect.stringMatching(/^not everything is known: .*\bpods\b/)]);
      expect(renderLockListPage(content, new URLSearchParams()).match(/jane/g)).toHaveLength(1);
    }, patience);
  });

  it('is not told that no policy covers a lock, or that lockwarden is installed', async () => {
    restrict();
    cluster.lists.set('/apis/lockwarden.dev/v1alpha1/namespaces/team/lockpolicies', []);
    expect((await commands.locks('wide')).text).not.toContain('defaults');
    expect(JSON.parse((await commands.locks('json')).text)).toMatchObject({
      locks: [{ arePoliciesKnown: false }],
    });
    expect(JSON.parse((await commands.explain('json')).text)).toMatchObject({ isInstalled: null });
  });

  it('does not wait for permissions', async () => {
    restrict();
    expect(await commands.status('table', true)).toMatchObject({ exitCode: 1, errors: '' });
  });
});

describe('the page', () => {
  const renewal = (atMs: number) => lease(orders, { holder, renewedAgoMs: -atMs, version: 100 + atMs });

  async function contentAt(live: LiveLocks, atMs: number): Promise<UiPageContent> {
    nowMs = atMs;
    return live.content(60_000);
  }

  it('blames no lock for its own outage', async () => {
    cluster.leases('team', { orders: { holder, renewedAgoMs: 0 } });
    const live = await openPage();
    await vi.waitUntil(() => cluster.watches.has(leases), patience);
    const watch = cluster.watches.get(leases)!;
    const wrote = vi.spyOn(LockHistoryStore.prototype, 'wrote');
    onTestFinished(() => wrote.mockRestore());
    let isDown = false;
    fail(() => isDown);
    nowMs = 2_000;
    watch.event('MODIFIED', renewal(nowMs));
    await vi.waitUntil(() => wrote.mock.calls.length === 1, patience);
    await live.content(60_000);

    isDown = true;
    const during = await contentAt(live, nowMs + 60_000);
    expect(during.locks).toMatchObject([{ row: { lease: 'live', findings: [] } }]);
    expect(during.protection.verdict.answer).toBe('not known');
    expect(renderLockListPage(during, new URLSearchParams())).toContain(
      'class="lost">no connection to the cluster',
    );

    isDown = false;
    for (let atMs = 4_000; atMs <= nowMs; atMs += 2_000) watch.event('MODIFIED', renewal(atMs));
    await vi.waitUntil(() => wrote.mock.calls.length === nowMs / 2_000, patience);
    expect(await contentAt(live, nowMs + 1_000)).toMatchObject({
      isOutdated: false,
      locks: [{ row: { lease: 'live', findings: [], renewedEveryMs: 2_000 } }],
    });
  });

  it('claims no protection once a watch of locks has ended', async () => {
    cluster.leases('team', { orders: { holder: null } });
    const live = await openPage();
    await vi.waitUntil(() => cluster.watches.has(leases), patience);
    expect((await live.content()).protection.verdict.answer).toBe('yes');
    cluster.unwatchable.add(leases);
    const blind = await openPage();
    const caveats = async () => (await contentAt(blind, nowMs + 100)).caveats.join();
    await expect.poll(caveats, patience).toContain('may not watch leases');
    expect((await blind.content()).protection.verdict.answer).toBe('not known');
  });

  it('lets no lock expire whose watch is rejected', async () => {
    cluster.unwatchable.add(leases);
    const live = await openPage();
    const caveats = async () => (await contentAt(live, nowMs + 1_000)).caveats.join();
    await expect.poll(caveats, patience).toContain('may not watch leases');
    expect((await contentAt(live, nowMs + 60_000)).locks).toMatchObject([
      { row: { lease: 'live', findings: [] } },
    ]);
  });
});
