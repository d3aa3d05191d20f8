/** `status -n TEAM` with and without the permission to read lockwarden's objects, and what `status` claims about data that it could not read. */
import { beforeEach, describe, expect, it } from 'vitest';
import { runExplainCommand } from '../../../../src/commands/explain/explain.ts';
import { runLocksCommand } from '../../../../src/commands/locks/locks.ts';
import { lockedOutEvent, lockoutEndedEvent } from '../../../../src/features/lockouts/lockout-event.ts';
import type { EventContent } from '../../../../src/kube-client/event.ts';
import { runStatusCommand, type StatusOptions } from '../../../../src/commands/status/status.ts';
import { describeLock, type LockRef } from '../../../../src/core/lock.ts';
import { listAt, type JsonObject } from '../../../../src/general/json.ts';
import { enforcementLabel } from '../../../../src/policy/built-in.ts';
import { encodeFactLine } from '../../../../src/webhook/facts/fact-entry.ts';
import { factShardNames, shardNameOf } from '../../../../src/webhook/facts/fact-shard.ts';
import { resultOf } from '../../../support/commands/io.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import {
  heartbeat,
  install,
  metadataOf,
  own,
  ownNamespace,
  proof,
} from '../../../support/inspect/installed.ts';
import { orders, t0 } from '../../../support/inspect/leases.ts';
import { failure } from '../../../support/kube-client/fake-api-server.ts';
import { ManualTime } from '../../../support/kube-client/manual-time.ts';

const policies = '/apis/lockwarden.dev/v1alpha1';
const free = { holder: null };

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  install(cluster);
  for (const name of ['team', 'other', 'kube-system']) addNamespace(name);
  cluster.leases('team', { orders: free });
});

function addNamespace(name: string, labels = {}): void {
  cluster.objects.set(`/api/v1/namespaces/${name}`, { metadata: { ...metadataOf(name), labels } });
}

function setPolicy(namespace: string, spec: JsonObject): void {
  cluster.lists.set(`${policies}/namespaces/${namespace}/lockpolicies`, [
    { metadata: metadataOf('ours'), spec },
  ]);
}

/** Runs `status -n team --enforcing`. `meanwhile` runs whenever the command waits. */
async function status(options: Partial<StatusOptions> = {}, meanwhile?: () => void) {
  const time = new ManualTime();
  const defaults = { kubeconfig, namespace: 'team', wait: false, timeout: '1s', enforcing: true };
  const result = await resultOf((io) => runStatusCommand({ ...defaults, output: 'table', ...options }, io), {
    clock: { monotonicMs: () => time.monotonicMs(), wallMs: () => t0 },
    sleep: (ms) => {
      time.advance(ms);
      meanwhile?.();
      return Promise.resolve();
    },
  });
  return { ...result, answer: `${result.exitCode} ${result.text.split('\n')[0] ?? ''}` };
}

describe('a team’s answer', () => {
  it('is a few lines when all is well', async () => {
    const { text, answer, errors } = await status({ wait: true });
    expect([answer, errors]).toEqual(['0 Protected: 1 lock of team, free.', '']);
    expect(text.split('\n').filter(Boolean)).toHaveLength(4);
  });

  it('counts each lock once', async () => {
    const left = { holder: 'laptop', renewedAgoMs: 40 * 86_400_000, createdAgoMs: 50 * 86_400_000 };
    cluster.leases('team', { a: {}, b: {}, c: left, d: left });
    expect((await status()).answer).toBe(
      '0 Partly protected: 4 locks of team, 2 partly protected and 2 abandoned.',
    );
  });

  it('ignores other namespaces, and the cluster’s default', async () => {
    addNamespace(ownNamespace, { [enforcementLabel]: 'Audit' });
    cluster.leases('other', { orders: {} });
    expect((await status()).answer).toBe('1 Not protected: 1 lock of team, audit only.');
    expect((await status({ enforcing: false })).exitCode).toBe(0);
    const { answer } = await status({ wait: true }, () => setPolicy('team', { enforcement: 'Deny' }));
    expect(answer).toBe('0 Protected: 1 lock of team, free.');
    expect((await status({ namespace: ownNamespace })).answer).toMatch(
      /^1 Partly protected: the default is audit/,
    );
  });

  it('goes by a new lock if there is none to judge by', async () => {
    expect((await status({ namespace: 'other' })).answer).toMatch(/^0 Protected: other has no locks yet/);
    setPolicy('other', { enforcement: 'Audit' });
    expect((await status({ namespace: 'other' })).answer).toBe(
      '1 Not protected: a new lock of other would be audit only, as set by lockpolicy/other/ours.',
    );
    cluster.leases('kube-system', { 'kube-scheduler': {} });
    expect((await status({ namespace: 'kube-system' })).answer).toMatch(/^1 Not protected: /);
  });

  it('fails while lockwarden does not answer', async () => {
    cluster.objects.set(heartbeat, proof(600));
    const { answer, errors } = await status({ wait: true, enforcing: false });
    expect(answer).toMatch(/^1 Not protected: lockwarden does not answer/);
    expect(errors).toContain('timed out while waiting for');
  });

  it('has the keys of the cluster’s JSON', async () => {
    const keysOf = async (namespace: string) =>
      Object.keys(JSON.parse((await status({ namespace, output: 'json' })).text) as object);
    expect((await keysOf('team')).sort()).toEqual([...(await keysOf(ownNamespace)), 'team'].sort());
  });

  it.each([false, true])('is an error for a misspelt namespace (--wait: %s)', async (wait) => {
    const misspelt = { namespace: 'taem', enforcing: false, wait };
    await expect(status(misspelt)).rejects.toThrow('the namespace `taem` does not exist');
    cluster.forbidden.add('/api/v1/namespaces/taem');
    await expect(status(misspelt)).rejects.toThrow('may not read whether it exists');
  });
});

describe('a team that may read only its namespace', () => {
  const leases = '/apis/coordination.k8s.io/v1/namespaces/team/leases';
  const rule = '[lockwarden U15 PrematureTakeover, default]';
  const rejection = failure(
    403,
    'Forbidden',
    `admission webhook "locks.lockwarden.dev" denied the request: ${rule}`,
  );
  const denial = failure(403, 'Forbidden', 'forbidden');

  beforeEach(() => {
    cluster.leases('team', { orders: {} });
    cluster.onWrite = (asked) => asked.reply(403, rejection);
    const usual = cluster.intercept;
    cluster.intercept = (asked) => {
      const { pathname } = asked.url;
      if (/^\/apis?\/./.test(pathname) && !pathname.includes('/namespaces/team'))
        cluster.forbidden.add(pathname);
      return usual(asked);
    };
  });

  function setReportedPolicy(spec: JsonObject, reason: string, observedGeneration = 2): void {
    const conditions = [
      {
        type: 'Enforcing',
        status: reason === 'Enforcing' ? 'True' : 'False',
        reason,
        message: '',
        observedGeneration,
      },
    ];
    cluster.lists.set(`${policies}/namespaces/team/lockpolicies`, [
      { metadata: { ...metadataOf('ours'), generation: 2 }, spec, status: { conditions } },
    ]);
  }

  /** What `status -n`, `locks` and `explain` print, with their warnings. */
  async function answers(): Promise<readonly string[]> {
    const common = {
      kubeconfig,
      namespace: 'team',
      lockwardenNamespace: ownNamespace,
      output: 'table',
    } as const;
    const results = [
      await status(),
      await resultOf((io) =>
        runLocksCommand({ ...common, sortBy: 'name', allNamespaces: false, watch: false }, io),
      ),
      await resultOf((io) => runExplainCommand({ ...common, lock: 'lease/orders' }, io)),
    ];
    return results.map(({ text, errors }) => text + errors);
  }

  it('gets one answer from all three commands, one line about what it cannot know, and the way to its rejections', async () => {
    expect((await status({ wait: true })).exitCode).toBe(0);
    for (const text of await answers()) {
      expect(text).toMatch(/^Enforced: lockwarden rejects an early takeover of lease\/team\/orders\.\n/);
      expect(text.match(/administrator|not known|may not read|not checked/gi)).toEqual(['administrator']);
      expect(text).toContain('allowed violations such as deletions: kubectl events -n team\n');
      expect(text).toMatch(/found nothing to do\.\n$/i);
    }
  });

  it('hears from all three commands that a takeover passes', async () => {
    cluster.onWrite = (asked) =>
      asked.method === 'PATCH' ? asked.reply(200, {}) : asked.reply(403, rejection);
    for (const text of await answers())
      expect(text).toMatch(/^Not protected: lease\/team\/orders can be stolen\.\n/);
  });

  it('is told which permission it lacks in another team’s namespace', async () =>
    expect(status({ namespace: 'other' })).rejects.toThrow(/may not list leases in the namespace `other`/));

  it('is sent from a bare `status` to its namespace', async () => {
    const { answer, text } = await status({ namespace: ownNamespace });
    expect(answer).toMatch(/^1 Protection is not known: /);
    expect(text.trimEnd().split('\n')).toHaveLength(3);
    expect(text).toMatch(/: lockwarden status -n \w+\n$/);
  });

  describe('with a lock that no pod is known to want', () => {
    const events = '/api/v1/namespaces/team/events';
    const lockoutOf = (agoMs: number) => ({
      lock: 'lease/team/orders',
      requester: 'system:serviceaccount:team:app',
      reason: 'CandidateNotAllowed',
      policy: 'lockpolicy/team/ours',
      isReleasable: false,
      sinceMs: t0 - 900_000,
      refusedAtMs: t0 - agoMs,
    });

    function store(...contents: readonly EventContent[]): void {
      const objects = contents.map(({ regarding, reason, annotations }, index) => ({
        metadata: { ...metadataOf(`event-${index}`), namespace: 'team', annotations },
        involvedObject: regarding,
        reason,
      }));
      cluster.lists.set(events, objects);
    }

    beforeEach(() => cluster.leases('team', { orders: { holder: 'laptop', renewedAgoMs: 1_000_000 } }));

    it('learns from Events which policy leaves it without a leader', async () => {
      store(lockedOutEvent(lockoutOf(30_000), ''));
      for (const text of await answers()) {
        expect(text).toContain('rejects its candidate team/app (CandidateNotAllowed, lockpolicy/team/ours)');
        expect(text).not.toContain('It is held by');
        expect(text.split('\n')[0]).toMatch(/no leader/i);
        expect(text).not.toMatch(/abandoned|may be deleted|Ask again/);
      }
    });

    const elsewhere = { ...lockoutOf(0), lock: 'lease/other/orders' };

    it.each<[string, boolean, readonly EventContent[]]>([
      ['nobody was rejected', true, []],
      ['the last rejection is long ago', true, [lockedOutEvent(lockoutOf(400_000), '')]],
      ['an Event names a lock of another namespace', true, [lockedOutEvent(elsewhere, '')]],
      ['its candidate is in a crash loop', false, [lockedOutEvent(lockoutOf(200_000), '')]],
      [
        'the lockout has just ended',
        false,
        [lockedOutEvent(lockoutOf(0), ''), lockoutEndedEvent(lockoutOf(0), '')],
      ],
    ])('hears of no lockout if %s (abandoned: %s)', async (_, isAbandoned, contents) => {
      store(...contents);
      for (const text of await answers()) {
        expect(text).not.toContain('rejects its candidate');
        expect(text.includes('is abandoned') || text.includes('abandoned: ')).toBe(isAbandoned);
      }
    });

    it('is not told that it is abandoned if it may not read the Events', async () => {
      cluster.forbidden.add(events);
      for (const text of await answers()) {
        expect(text).not.toContain('may be deleted');
        expect(text).toMatch(/may not (?:list|read) events/);
      }
    });
  });

  const exemption = { exempt: { users: ['system:serviceaccount:team:orders'] } };
  const notKnown = /^1 Protection is not known: unless a floor holds/;

  it.each<[string, number, RegExp]>([
    ['Enforcing', 2, /^0 Enforced/],
    ['Enforcing', 1, notKnown],
    ['Partial', 2, notKnown],
    ['Nothing', 2, notKnown],
    ['Mixed', 2, notKnown],
  ])('with an exemption, goes by the reason %s of generation %d', async (reason, generation, answer) => {
    setReportedPolicy(exemption, reason, generation);
    expect((await status()).answer).toMatch(answer);
  });

  it('does not take a floor that overrules its `Audit` for one that cancels its exemption', async () => {
    setReportedPolicy({ enforcement: 'Audit' }, 'Partial');
    expect((await status()).answer).toMatch(/^0 Enforced/);
    setReportedPolicy({ ...exemption, enforcement: 'Audit' }, 'Partial');
    expect((await status()).answer).toMatch(notKnown);
  });

  it('gets no pass if it may not list its own policies', async () => {
    cluster.forbidden.add(`${policies}/namespaces/team/lockpolicies`);
    expect((await status()).answer).toBe(
      '1 Protection is not known: the LockPolicies of team could not be listed.',
    );
  });

  it('is told to ask before it overrides a cluster that lets thefts pass', async () => {
    cluster.onWrite = (asked) =>
      asked.method === 'PATCH' ? asked.reply(200, {}) : asked.reply(403, rejection);
    const { answer, text } = await status();
    expect(answer).toBe('1 Not protected: lease/team/orders can be stolen.');
    expect(text).toContain('Ask one before you set `enforcement: Deny`');
  });

  it.each([true, false])(
    'learns at once that it may not list Leases (--enforcing: %s)',
    async (enforcing) => {
      cluster.forbidden.add(leases);
      cluster.onWrite = (asked) => asked.reply(403, denial);
      const { answer, text, errors } = await status({ wait: true, enforcing });
      expect([answer, errors]).toEqual([
        '1 Protection is not known: you may not list the Leases of team.',
        '',
      ]);
      expect(text).toContain('the role `edit` or `admin`');
    },
  );
});

/** Fills the shards of shared facts with a line for each lock. */
function shareFacts(locks: readonly LockRef[]): void {
  const byShard = Map.groupBy(locks, shardNameOf);
  for (const name of factShardNames) {
    const facts = (byShard.get(name) ?? []).map((lock) => `${describeLock(lock)} {}\n`).join('');
    cluster.objects.set(`${own}/configmaps/${name}`, { metadata: metadataOf(name), data: { facts } });
  }
}

it('a team’s status sends the same requests, and gets as many objects, among 200 Leases and among 2,000', async () => {
  // The pod of this holder is in no list, which makes `locks` look in all namespaces.
  cluster.leases('team', { orders: { holder: 'orders-7d4b9c6f5d-x2b4k' } });
  const costAmong = async (count: number) => {
    const names = Array.from({ length: count }, (_, index) => `app-${index}`);
    cluster.leases('other', Object.fromEntries(names.map((name) => [name, { holder: name }])));
    cluster.lists.set(
      '/api/v1/namespaces/other/pods',
      names.map((name) => ({ metadata: metadataOf(name) })),
    );
    for (const name of names.slice(0, count / 4)) addNamespace(name);
    shareFacts([orders, ...names.map((name) => ({ ...orders, namespace: 'other', name }))]);
    const before = cluster.requests.length;
    expect((await status({ wait: true })).exitCode).toBe(0);
    const reads = cluster.requests.slice(before).filter(({ method }) => method === 'GET');
    const sizes = reads.map(async ({ url }) => {
      const request = {
        method: 'GET',
        path: url.pathname,
        query: Object.fromEntries(url.searchParams),
      } as const;
      const { body } = await cluster.server.client.request(request).catch(() => ({ body: null }));
      return `${url.pathname}${url.search}: ${listAt(body, 'items').length}`;
    });
    return (await Promise.all(sizes)).sort();
  };
  const small = await costAmong(200);
  expect(await costAmong(2_000)).toEqual(small);
  expect(small.filter((each) => each.includes('facts'))).toHaveLength(2);
  expect(small.filter((each) => /\/v1\/(?:leases|pods|namespaces)[?:]/.test(each))).toEqual([]);
});

describe.each([
  ['team', '/namespaces/team'],
  [ownNamespace, ''],
])('with -n %s', (namespace, scope) => {
  const paths = [
    `/apis/coordination.k8s.io/v1${scope}/leases`,
    `/api/v1${scope}/configmaps`,
    `/api/v1${scope}/endpoints`,
    `${policies}${scope}/lockpolicies`,
    `${policies}/clusterlockpolicies`,
    `${own}/configmaps/lockwarden-bypasses`,
    `${own}/configmaps/lockwarden-lockouts`,
    `${own}/configmaps`,
    heartbeat,
  ];

  it('all is protected if all can be read', async () =>
    expect((await status({ namespace, wait: true })).answer).toMatch(/^0 Protected: /));

  it('a lock whose holder’s pod is known is protected, also if that pod cannot be read', async () => {
    const pod = { namespace: 'team', name: 'orders-0', uid: 'orders-0' };
    const taken = {
      uid: 'uid-orders',
      version: 1,
      acquireTime: null,
      transitions: null,
      holder: pod.name,
      pod,
    };
    const facts = `${encodeFactLine(orders, { holderPodFacts: [taken], deleted: null })}\n`;
    cluster.leases('team', { orders: { holder: pod.name, acquiredAgoMs: 60_000 } });
    cluster.objects.set(`${own}/configmaps/${shardNameOf(orders)}`, {
      metadata: metadataOf(shardNameOf(orders)),
      data: { facts },
    });
    cluster.lists.set('/api/v1/namespaces/team/pods', [{ metadata: metadataOf(pod.name) }]);
    expect((await status({ namespace })).answer).toMatch(/^0 Protected: /);
    cluster.forbidden.add(`/api/v1${scope}/pods`).add('/api/v1/namespaces/team/pods/orders-0');
    expect((await status({ namespace })).answer).toMatch(/^0 Protected: /);
  });

  it.each(paths)('nothing is protected if %s is forbidden', async (path) => {
    cluster.forbidden.add(path);
    const { answer } = await status({ namespace, wait: true });
    expect(answer).toMatch(/^1 Protection is not known: /);
  });

  it.each(paths)('even a plain --wait fails if the request for %s does', async (path) => {
    const usual = cluster.intercept;
    cluster.intercept = (asked) => {
      if (asked.url.pathname !== path) return usual(asked);
      asked.reply(500, failure(500, 'InternalError', 'etcd is away'));
      return true;
    };
    const { answer } = await status({ namespace, wait: true, enforcing: false });
    expect(answer).toMatch(/^1 Protection is not known: /);
  });
});
