/** For how long the live page is current, and that it agrees with `lockwarden locks`. The test sets the clock. */
import { rm, writeFile } from 'node:fs/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { runLocksCommand } from '../../../../src/commands/locks/locks.ts';
import { FollowedLogs } from '../../../../src/extras/live-page/followed-logs.ts';
import { heldSinceMs } from '../../../../src/extras/live-page/held-since.ts';
import {
  LiveLocks,
  type ShownLock,
  type UiPageContent,
} from '../../../../src/extras/live-page/live-locks.ts';
import { notFoundPage, renderLockDetailPage } from '../../../../src/extras/live-page/lock-page.ts';
import { renderLockListPage } from '../../../../src/extras/live-page/page.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { newLoss } from '../../../../src/extras/diagnosis/evidence/evidence.ts';
import { LockHistoryStore } from '../../../../src/inspect/locks/lock-store.ts';
import { parseLoggedHolderChange } from '../../../../src/inspect/logs/entry.ts';
import { suspensionPlace, suspensionRoleBinding } from '../../../../src/webhook/judge/suspension.ts';
import { objectPath } from '../../../../src/kube-client/paths.ts';
import { resultOf } from '../../../support/commands/io.ts';
import { tempFile } from '../../../support/commands/review.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import { heartbeat, install, metadataOf, ownNamespace, proof } from '../../../support/inspect/installed.ts';
import { hourMs, lease, orders, t0 } from '../../../support/inspect/leases.ts';
import type { Asked } from '../../../support/kube-client/fake-api-server.ts';
import { patience } from '../../../support/patience.ts';
import { changes, makeAuditOnly, suspendedByAlex, suspendNamespace } from './changes.ts';
import { processIo } from '../../../../src/commands/cli/io.ts';
import { holdProtectedLock } from './protected-lock.ts';

const pod = 'orders-controller-manager-7d4b9c6f5d-x2b4k';
const identity = `${pod}_0d9a1c1e-7f5a-4a51-9d0e-2f3a7728950e`;
const leases = '/apis/coordination.k8s.io/v1/namespaces/team/leases';

let cluster: Cluster;
let nowMs: number;
const clock = { monotonicMs: () => monotonicMs(nowMs), wallMs: () => t0 + nowMs };

const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  nowMs = 0;
  cluster.time.nowMs = () => t0 + nowMs;
  install(cluster);
  cluster.objects.set('/api/v1/namespaces/team', { metadata: metadataOf('team') });
  holdProtectedLock(cluster);
});
const common = { kubeconfig, lockwardenNamespace: ownNamespace, namespace: 'team' };

/** Lets time pass, in which lockwarden keeps its heartbeat. */
function pass(ms: number): void {
  nowMs += ms;
  cluster.objects.set(heartbeat, proof(-nowMs / 1_000));
}

async function open(): Promise<LiveLocks> {
  const period = { fromMs: null, toMs: null, nowMs: t0 };
  const options = { ...common, files: [tempFile()], period, cluster: false };
  const live = await LiveLocks.start(options, { ...processIo(), clock, onCaveat: () => undefined });
  onTestFinished(() => live.stop());
  await vi.waitUntil(() => cluster.watches.has(leases), patience);
  await live.content(60_000);
  return live;
}

/** Leaves the selected requests unanswered. The returned function answers them, and all later ones. */
function hang(isHanging: (path: string) => boolean): () => void {
  const { intercept } = cluster;
  const waiting: Asked[] = [];
  cluster.intercept = (asked) => (isHanging(asked.url.pathname) ? waiting.push(asked) > 0 : intercept(asked));
  return () => {
    cluster.intercept = intercept;
    for (const asked of waiting) if (!intercept(asked)) void cluster.carryOut(asked);
  };
}

const none = new URLSearchParams();
const textOf = (html: string | null): string => html?.replaceAll(/<[^<>]*>/g, '') ?? '';
const lockPage = (content: UiPageContent) =>
  textOf(renderLockDetailPage(content, '/lease/team/orders', none));

/** The words that claim protection or liveness, on all three kinds of page. */
function claimsIn(ofFile: UiPageContent): readonly string[] {
  const content = { ...ofFile, logSource: 'pods' } as const;
  const pages = [renderLockListPage(content, none), notFoundPage(content, '/none', none)].map(textOf);
  const text = [...pages, lockPage(content)].join('\n');
  return [...new Set(text.match(/Protected|(?<![Nn]ot )protected|no problems|live$/gm))].sort();
}
const allClaims = ['Protected', 'live', 'no problems', 'protected'];

describe('the content', () => {
  it.each([
    ['the API server', () => true],
    ['etcd', (path: string) => path.startsWith('/api')],
  ])('expires while %s hangs, and recovers', async (_, isHanging) => {
    const live = await open();
    const resume = hang(isHanging);
    pass(3_000);
    expect(claimsIn(await live.content())).toEqual(allClaims);
    pass(1_000);
    expect(claimsIn(await live.content())).toEqual([]);
    resume();
    await expect
      .poll(async () => (pass(3_000), claimsIn(await live.content(60_000))), patience)
      .toEqual(allClaims);
  });

  it('is not made current by the first answers after a sleep', async () => {
    const live = await open();
    hang((path) => path.endsWith('lockpolicies'));
    pass(hourMs);
    const content = await live.content();
    expect(claimsIn(content)).toEqual([]);
    expect(lockPage(content)).toContain('Out of date: orders in team');
    expect(lockPage(content)).toContain('as they were at 12:00:00 UTC');
  });

  it.each(changes)('follows %s, and its end, at the next read', async (_, change, shown) => {
    const live = await open();
    const undo = change(cluster);
    pass(1_000);
    expect(lockPage(await live.content(60_000))).toMatch(shown);
    undo();
    pass(1_000);
    expect(claimsIn(await live.content(60_000))).toEqual(allClaims);
  });

  it.each(['lockpolicies', '/namespaces', '/rolebindings', 'validatingwebhookconfigurations/lockwarden'])(
    'expires within four seconds if only %s hangs',
    async (end) => {
      const live = await open();
      hang((path) => path.endsWith(end));
      pass(2_000);
      expect(claimsIn(await live.content())).toEqual(allClaims);
      pass(2_000);
      expect(claimsIn(await live.content())).toEqual([]);
    },
  );

  it('expires if the policies fail, although other requests are answered', async () => {
    const live = await open();
    const { intercept } = cluster;
    cluster.intercept = (asked) => {
      if (!asked.url.pathname.endsWith('lockpolicies')) return intercept(asked);
      asked.reply(500, {});
      return true;
    };
    pass(4_000);
    expect((await live.content(60_000)).currentForMs).toBe(0);
  });

  it('counts an answer’s age from its request', async () => {
    const live = await open();
    const { intercept } = cluster;
    cluster.intercept = (asked) => {
      if (asked.url.pathname.endsWith('/clusterlockpolicies')) pass(4_000);
      return intercept(asked);
    };
    pass(1_000);
    expect(claimsIn(await live.content(60_000))).toEqual([]);
  });

  it('expires within ten seconds if the heartbeat hangs, and within four of a suspension', async () => {
    const [quiet, suspended] = [await open(), await open()];
    hang((path) => path === heartbeat);
    pass(8_000);
    await expect.poll(async () => claimsIn(await quiet.content(100)), patience).toEqual(allClaims);
    cluster.objects.set(objectPath(suspensionPlace(ownNamespace)), {
      ...suspensionRoleBinding(ownNamespace, { by: '', reason: '', until: null }),
    });
    expect(claimsIn(await suspended.content())).toEqual([]);
    cluster.objects.delete(objectPath(suspensionPlace(ownNamespace)));
    pass(2_000);
    expect(claimsIn(await quiet.content())).toEqual([]);
  });

  it('follows the mode while the search for problems hangs, and stops saying "no problems"', async () => {
    const live = await open();
    hang((path) => path.endsWith('/events'));
    const claimsAfter = (ms: number) => {
      pass(ms);
      return expect.poll(async () => claimsIn(await live.content(100)), patience);
    };
    await claimsAfter(30_000).toEqual(allClaims);
    await claimsAfter(90_000).toEqual(['Protected', 'live', 'protected']);
    makeAuditOnly(cluster);
    await claimsAfter(1_000).toEqual(['live']);
  });
});

it('an unreadable log is reported until a retry has worked for a while', async () => {
  const file = tempFile();
  await rm(file);
  const retry = Promise.withResolvers<undefined>();
  const real = processIo();
  const sleep = vi.fn(real.sleep).mockReturnValueOnce(retry.promise);
  const stopping = new AbortController();
  onTestFinished(() => stopping.abort());
  const logs = new FollowedLogs(
    { ...common, files: [file], period: { fromMs: null, toMs: null, nowMs: t0 }, cluster: false },
    { ...real, clock, sleep, nowMs: clock.wallMs, signal: stopping.signal, onCaveat: () => undefined },
  );
  await expect.poll(() => logs.limits, patience).toHaveLength(1);
  await writeFile(file, '');
  retry.resolve(undefined);
  await vi.waitUntil(() => sleep.mock.calls.length > 1, patience);
  expect(logs.limits).toHaveLength(1);
  pass(10_000);
  expect(logs.limits).toEqual([]);
});

describe('a suspended namespace', () => {
  it('is explained in the list, also without locks, and only on the pages of its own locks', async () => {
    suspendNamespace(cluster, 'team');
    suspendNamespace(cluster, 'empty');
    const content = await (await open()).content(60_000);
    expect(textOf(renderLockListPage(content, none))).toContain(`Namespace empty ${suspendedByAlex}`);
    expect(lockPage(content)).toContain(`Namespace team ${suspendedByAlex}`);
    expect(lockPage(content)).not.toContain('Namespace empty');
  });

  it('is listed among many', async () => {
    for (const namespace of 'abcdefg') suspendNamespace(cluster, namespace);
    const page = renderLockListPage(await (await open()).content(60_000), none);
    expect(page).toMatch(/<summary>2 more suspended namespaces<\/summary>.*Namespace f.*Namespace g/);
  });
});

describe('among many locks', () => {
  it('the unprotected ones come first, and have a filter', async () => {
    const free = Array.from({ length: 60 }, (_, index) => [`a${index}`, { holder: null }] as const);
    cluster.leases('team', { ...Object.fromEntries(free), orders: { holder: 'alice' } });
    const content = await (await open()).content(60_000);
    const names = (query: string) =>
      renderLockListPage(content, new URLSearchParams(query)).match(/(?<=class="name"><b>)\w+/g);
    expect(names('')?.[0]).toBe('orders');
    expect(renderLockListPage(content, none)).toContain(
      'problem=partly+protected">partly protected <b>1</b>',
    );
    expect(names('problem=partly+protected')).toEqual(['orders']);
  });

  it('the counts agree with the number that can be stolen', async () => {
    cluster.leases('team', {
      orders: { holder: 'alice' },
      old: { holder: 'bob', renewedAgoMs: 100 * hourMs },
    });
    const { verdict, counts } = (await (await open()).content(60_000)).protection;
    expect(verdict.sentence).toMatch(/^1 lock can be stolen/);
    expect(counts?.split(', ').toSorted()).toEqual(['1 abandoned', '1 partly protected']);
  });
});

describe('like `locks`, the page', () => {
  const locks = async (): Promise<string> => {
    const options = {
      ...common,
      allNamespaces: false,
      watch: false,
      output: 'table',
      sortBy: 'name',
    } as const;
    return (await resultOf((io) => runLocksCommand(options, io), { clock })).text;
  };

  it('says why a lock is only partly protected', async () => {
    cluster.leases('team', { orders: { holder: 'alice' } });
    const [why = 'missing'] = /can be stolen: .*/.exec(await locks()) ?? [];
    const page = lockPage(await (await open()).content(60_000));
    expect(page).toContain('partly protected');
    expect(page).toContain(why);
  });

  it('shows the holder’s pod', async () => {
    cluster.leases('team', { orders: { holder: identity } });
    cluster.lists.set('/api/v1/namespaces/team/pods', [
      { metadata: { ...metadataOf(pod), namespace: 'team' } },
    ]);
    const content = await (await open()).content(60_000);
    expect(renderLockListPage(content, none)).toContain(`"><bdi>${pod}</bdi></span>`);
    expect(lockPage(content)).toContain(`Held by ${pod}. Its lease lasts 15s.Identity: ${identity}`);
  });

  it('names no leader once the lease has expired, also if nobody wants the lock', async () => {
    cluster.leases('team', { orders: { holder: 'alice', renewedAgoMs: 100_000 } });
    const content = await (await open()).content(60_000);
    expect(lockPage(content)).toContain('Nobody leads. The last holder was alice.');
    expect(textOf(renderLockListPage(content, none))).toContain('nobody last alice');
  });

  it('counts from the takeover if it left acquireTime unchanged', async () => {
    cluster.leases('team', { orders: { holder: 'alice', acquiredAgoMs: hourMs } });
    const live = await open();
    expect(lockPage(await live.content(60_000))).toMatch(/Held by alice since 2026-03-01 11:00:00 UTC/);
    pass(60_000);
    const taken = { holder: 'bob', acquiredAgoMs: hourMs, renewedAgoMs: -nowMs, version: 1_000 };
    cluster.watches.get(leases)!.event('MODIFIED', lease(orders, taken));
    await expect
      .poll(async () => (pass(1_000), lockPage(await live.content(60_000))), patience)
      .toMatch(/Held by bob since 2026-03-01 12:01:0\d UTC/);
  });

  it('counts from the end of a time without a leader, if the same holder went on', async () => {
    cluster.leases('team', { orders: { holder: 'alice', acquiredAgoMs: hourMs } });
    const live = await open();
    const content = await live.content(60_000);
    const [lock] = content.locks as [ShownLock];
    const renewed = { holder: 'alice', atMs: t0 - 1_200_000, isLastRenewal: true, isElection: true };
    const next = { holder: 'alice', atMs: t0 - 1_164_000 };
    const loss = newLoss({ ...renewed, lock: 'lease/team/orders', ending: 'expired', leaseMs: 15_000, next });
    const observed = [{ loss, facts: [] }];
    const after = { ...content, locks: [{ ...lock, observed }] };
    for (const window of ['auto', '5m']) {
      const page = renderLockDetailPage(after, '/lease/team/orders', new URLSearchParams({ for: window }));
      expect(textOf(page)).toMatch(/Held by alice since 2026-03-01 11:40:36 UTC.*, for 19m 24s/);
    }
  });
});

describe('the start of a term', () => {
  function sinceMs(owners: readonly (readonly string[])[], changes: readonly [string, string, number][]) {
    const object = lease(orders, { holder: 'bob', acquiredAgoMs: hourMs });
    const managedFields = owners.map((fields) => ({
      fieldsV1: { 'f:spec': Object.fromEntries(fields.map((field) => [`f:${field}`, {}])) },
    }));
    const store = new LockHistoryStore();
    store.found(orders, { ...object, metadata: { ...metadataOf('orders'), managedFields } }, monotonicMs(0));
    const entries = changes.flatMap(
      ([holder, newHolder, agoMs]) =>
        parseLoggedHolderChange({ ...orders, lockKind: 'Lease', holder, newHolder }, t0 - agoMs) ?? [],
    );
    return heldSinceMs('bob', store.get(orders)!, entries);
  }
  const together = [['holderIdentity', 'acquireTime']];
  const apart = [['holderIdentity'], ['acquireTime']];

  it('is the acquireTime, unless a later takeover is known', () => {
    expect(sinceMs(together, [])).toBe(t0 - hourMs);
    expect(sinceMs(together, [['alice', 'bob', 2 * hourMs]])).toBe(t0 - hourMs);
    expect(sinceMs(together, [['alice', 'bob', 5_000]])).toBe(t0 - 5_000);
  });

  it('is not known if another program wrote the acquireTime, and no takeover of this term is known', () => {
    expect(sinceMs(apart, [])).toBeNull();
    const earlierTerm: [string, string, number][] = [
      ['alice', 'bob', 9_000],
      ['bob', 'alice', 5_000],
    ];
    expect(sinceMs(apart, earlierTerm)).toBeNull();
  });
});
