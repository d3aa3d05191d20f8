/** Early release after a proof of death: which pods are watched, when, and what is written. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { kubeErrorFromStatus } from '../../../../../src/kube-client/errors.ts';
import { Bench, holder, killed, orders, pod, running, timeAt, uuid } from '../support/bench.ts';

let bench: Bench;

beforeEach(() => {
  bench = new Bench();
});

afterEach(() => bench.stop());

const restarted = { main: { state: running(12_000), lastState: killed(11_000) } };
const patches = () => bench.requests.filter(({ method }) => method === 'PATCH');
const every = (gapMs: number, count: number): number[] => Array.from({ length: count }, (_, i) => i * gapMs);

/** The holder renews until 10 s and is killed at 11 s. Its kubelet reports that a second later. */
async function crash(containers: Record<string, object> = restarted, spec: object = {}): Promise<void> {
  await bench.lead(undefined, spec);
  await bench.until(12_000);
  bench.report(containers);
}

function failOnce(method: string, status: number, body: object = {}): void {
  bench.onRequest = (request) => {
    if (request.method !== method) return;
    bench.onRequest = () => undefined;
    throw kubeErrorFromStatus(status, body);
  };
}

describe('a leader that dies', () => {
  it('has its lock released when a renewal is late, and only at the version of the last one', async () => {
    await crash();
    await bench.until(30_000);
    expect(bench.released).toEqual([{ lock: 'orders', atMs: 12_800 }]);
    const [watch] = bench.requests;
    expect(watch).toMatchObject({
      path: '/api/v1/namespaces/team/pods',
      query: { fieldSelector: 'metadata.name=op-0' },
    });
    const now = timeAt(12_800).replace('Z', '000Z');
    expect(patches().map(({ body }) => body)).toEqual([
      {
        metadata: { resourceVersion: watch?.query?.['resourceVersion'] },
        spec: { holderIdentity: '', leaseDurationSeconds: 1, acquireTime: now, renewTime: now },
      },
    ]);
    expect(bench.outcomes).toEqual(['released']);
    expect(bench.events).toEqual([
      `DeadHolderReleased: its holder \`${holder}\` has died; released 12.2 s before its lease would have expired`,
    ]);
    const fields = { lock: 'lease/team/orders', pod: 'team/op-0', holder, silentMs: 2_800, savedMs: 12_200 };
    expect(bench.logged).toEqual([
      { message: 'lock released for its dead holder', proof: 'ContainerEnded', ...fields },
    ]);
  });

  it.each([
    ['loses its lock', every(2_000, 6), [], ['released']],
    ['keeps it if the identity goes on renewing', every(2_000, 6), [12_700, 14_700], []],
    ['keeps it if the identity may be as new as the container', [10_000], [], []],
  ])('and starts again in the second of its last renewal %s', async (_, renewals, later, outcomes) => {
    await bench.lead(renewals, { acquireTime: timeAt(0) });
    bench.report({ main: { state: running(10_000), lastState: killed(10_000) } });
    await bench.lead(later);
    await bench.until(20_000);
    expect(bench.outcomes).toEqual(outcomes);
  });

  it('has a long lease released at once, also if its pod is removed before it has ever renewed', async () => {
    await bench.lead([0], { leaseDurationSeconds: 137 });
    await bench.until(3_000);
    bench.report({ main: { state: killed(2_500) } }, { type: 'DELETED' });
    await bench.until(4_000);
    expect(bench.outcomes).toEqual(['released']);
  });

  it.each([
    ['keeps a lock that it took for later steps', [0], []],
    ['loses one that it has renewed', [0, 2_000], ['released']],
  ])('by completing as planned %s', async (_, renewals, outcomes) => {
    await bench.lead(renewals);
    await bench.until(3_000);
    bench.report({ main: { state: killed(2_500, { exitCode: 0 }) } }, { phase: 'Succeeded' });
    await bench.until(12_000);
    expect(bench.outcomes).toEqual(outcomes);
  });

  it('keeps its lock while it is renewed, if the pod that was found for it may be a namesake', async () => {
    bench.holderPod = { ...pod, isFound: true };
    await bench.lead(every(12_000, 4), { leaseDurationSeconds: 60 });
    await bench.until(38_000);
    bench.report({ main: { state: killed(37_000) } }, { type: 'DELETED' });
    await bench.until(50_000);
    expect(bench.outcomes).toEqual([]);
    await bench.until(52_000);
    expect(bench.outcomes).toEqual(['released']);
  });

  it('is logged with a short identity, however long that is', async () => {
    await crash(restarted, { holderIdentity: `${holder}${'-x'.repeat(30_000)}` });
    await bench.until(30_000);
    expect(bench.logged).toHaveLength(1);
    expect(JSON.stringify([bench.logged, bench.events]).length).toBeLessThan(2_000);
  });

  it('is only recorded if the policy says so', async () => {
    bench.deadHolder = { action: 'Record', container: null };
    await crash();
    await bench.until(30_000);
    expect([bench.outcomes, bench.requests.length]).toEqual([['recorded'], 1]);
  });

  it.each([10_500, 12_500])('is released although somebody has labelled the Lease at %i ms', async (atMs) => {
    setTimeout(() => bench.label(), atMs);
    await crash();
    await bench.until(30_000);
    expect(bench.outcomes).toEqual(['released']);
  });

  it('is released after a conflict, once the watch has shown the write that caused it', async () => {
    bench.onRequest = ({ method }) => {
      if (method !== 'PATCH' || bench.nowMs > 13_000) return;
      bench.faultUntil.watch = 16_000;
      bench.label();
    };
    await crash();
    await bench.until(30_000);
    expect([bench.outcomes, bench.released[0]?.atMs]).toEqual([['conflict', 'released'], 16_000]);
  });

  it('is released after a conflict with a renewal from before its death', async () => {
    await bench.lead();
    bench.faultUntil.watch = 13_500;
    await bench.lead([11_500]);
    bench.report(restarted);
    await bench.until(30_000);
    expect(bench.outcomes).toEqual(['conflict', 'released']);
  });

  it('is not logged as unreported if its lease expires after a conflict', async () => {
    await crash();
    failOnce('PATCH', 409);
    await bench.until(30_000);
    expect([bench.outcomes, bench.logged]).toEqual([['conflict', 'unproven'], []]);
  });

  it.each([
    ['the release', 'PATCH', 500],
    ['the release', 'PATCH', 429],
    ['the watch of its pod', 'GET', 500],
    ['the watch of its pod', 'GET', 410],
  ])('is released although %s (%s) fails once with %i', async (_, method, status) => {
    await crash();
    failOnce(method, status);
    await bench.until(30_000);
    expect(bench.outcomes).toEqual(['released']);
  });

  it('is released although the watch of its pod has ended before the report', async () => {
    await bench.lead();
    await bench.until(13_000);
    bench.closePodWatches();
    bench.report(restarted);
    await bench.until(30_000);
    expect(bench.outcomes).toEqual(['released']);
  });

  it('is released if its pod becomes known only after the renewal was due', async () => {
    await crash();
    bench.holderPod = null;
    await bench.until(14_000);
    bench.holderPod = pod;
    await bench.until(30_000);
    expect(bench.outcomes).toEqual(['released']);
  });

  it('is released at once if it renews rarely and its whole pod has ended', async () => {
    await bench.lead(every(26_000, 2), { leaseDurationSeconds: 137 });
    await bench.until(30_000);
    bench.report({ main: { state: killed(29_000) } });
    await bench.until(30_100);
    expect(bench.outcomes).toEqual(['released']);
  });

  it.each([
    ['has renewed', 5_000, 'released'],
    ['has not renewed yet', 11_000, 'unproven'],
  ])(
    'is the next pod of a StatefulSet, which %s (created at %i ms), and its lock is %s',
    async (_, createdMs, outcome) => {
      await bench.lead(undefined, { holderIdentity: 'op-0' });
      await bench.until(12_000);
      bench.report({ main: { state: killed(12_000) } }, { type: 'DELETED', uid: 'uid-2', createdMs });
      await bench.until(30_000);
      expect(bench.outcomes).toEqual([outcome]);
    },
  );

  it('is logged if its release may have been stored without an answer', async () => {
    await crash();
    failOnce('PATCH', 504);
    await bench.until(13_000);
    expect(bench.logged).toMatchObject([{ message: 'release of a lock not confirmed', holder }]);
  });

  it('keeps its lock if lockwarden lacks the permission', async () => {
    await crash();
    failOnce('PATCH', 403, { message: 'leases is forbidden' });
    await bench.until(30_000);
    expect(bench.outcomes).toEqual(['prevented']);
    expect(bench.logged).toMatchObject([{ why: expect.stringContaining('forbidden') as string }]);
  });

  it.each([
    [
      'the policy changes to Wait, as during a suspension',
      () => (bench.deadHolder = { action: 'Wait', container: null }),
    ],
    ['the policy changes to Record', () => (bench.deadHolder = { action: 'Record', container: null })],
    ['this replica stops leading', () => bench.resign()],
  ])('keeps its lock if %s just before the write', async (_, change) => {
    await crash();
    bench.onRequest = ({ path }) => {
      if (path.includes('configmaps')) change();
    };
    await bench.until(30_000);
    expect(patches()).toEqual([]);
  });
});

describe('a leader that lives', () => {
  it('costs no request while it renews', async () => {
    await bench.lead([0, 10, ...every(2_000, 30).slice(1)]);
    expect(bench.requests).toEqual([]);
  });

  it('keeps its lock when it is frozen, to the end of its lease', async () => {
    await crash({ main: { state: running() } });
    await bench.until(30_000);
    expect(bench.outcomes).toEqual(['unproven']);
    expect(bench.logged).toMatchObject([
      { message: 'silent holder not released', why: 'container main has not ended' },
    ]);
  });

  it('is watched from its next renewal on if it renews after all', async () => {
    await bench.lead();
    await bench.lead([13_000]);
    await bench.until(18_000);
    const [first, second] = bench.requests;
    expect([first?.signal?.aborted, second?.signal?.aborted]).toEqual([true, false]);
    expect(Number(second?.query?.['resourceVersion'])).toBeGreaterThan(
      Number(first?.query?.['resourceVersion']),
    );
  });

  it.each([2, 6])(
    'keeps its lock after %i renewals on time if the policy names a sidecar that ends',
    async (count) => {
      bench.deadHolder = { action: 'Release', container: 'proxy' };
      await bench.lead(every(26_000, count), { leaseDurationSeconds: 137 });
      bench.report({ main: { state: running() }, proxy: { state: killed(bench.nowMs) } });
      await bench.lead(every(26_000, count + 2).slice(count));
      expect(patches()).toEqual([]);
    },
  );

  it.each([
    ['a component', 'storage-plugin'],
    ['a node', 'node-1'],
    ['a process in another pod', `db-0_${uuid}`],
  ])('keeps its lock under the name of %s when the pod that took it ends', async (_, holderIdentity) => {
    await bench.lead(undefined, { holderIdentity });
    bench.report({ main: { state: killed(10_000) } }, { type: 'DELETED' });
    await bench.until(30_000);
    expect(bench.outcomes).toEqual(['unproven']);
  });

  it('keeps its lock if it is the next pod of a StatefulSet, and has renewed within a second', async () => {
    await bench.lead(every(26_000, 3), { holderIdentity: 'op-0', leaseDurationSeconds: 137 });
    await bench.until(60_000);
    bench.faultUntil.watch = 61_000;
    bench.report({ main: { state: killed(60_000) } }, { type: 'DELETED' });
    bench.write();
    await bench.until(120_000);
    expect(bench.released).toEqual([]);
  });

  it.each([5 * 3_600_000, 120_000, 30_000])(
    'keeps its lock after an earlier crash if its times are %i ms behind',
    async (behindMs) => {
      for (const atMs of every(2_000, 6)) {
        await bench.until(atMs);
        bench.write({ acquireTime: timeAt(-behindMs), renewTime: timeAt(atMs - behindMs) });
      }
      bench.report({ main: { state: killed(-10_000) } });
      await bench.until(30_000);
      expect(bench.outcomes).toEqual(['unproven']);
    },
  );
});

describe('the self-check', () => {
  const inCluster = 'lockwarden-early-release-stopped';

  it.each(['Release', 'Record'] as const)(
    'under %s stops the namespace in which a dead holder writes again',
    async (action) => {
      bench.deadHolder = { action, container: null };
      await crash();
      await bench.lead([20_000], {
        holderIdentity: holder,
        leaseDurationSeconds: 15,
        acquireTime: timeAt(20_000),
      });
      await bench.until(20_100);
      expect(bench.outcomes.at(-1)).toBe('wrong');
      expect([...bench.stops]).toEqual([
        [`${inCluster}.team`, `${holder} had been declared dead, and has written lease/team/orders again`],
      ]);
    },
  );

  it.each([
    [`${inCluster}.team`, 'prevented'],
    [inCluster, 'prevented'],
    [`${inCluster}.other`, 'released'],
  ])('with the ConfigMap %s has a release %s', async (name, outcome) => {
    bench.addStop(name, 'a proof was wrong');
    await crash();
    await bench.until(30_000);
    expect(bench.outcomes).toEqual([outcome]);
  });
});

describe('the outlook of a healthy leader', () => {
  async function outlook() {
    await bench.lead();
    bench.failover.outlook(orders);
    await bench.until(10_100);
    return bench.failover.outlook(orders);
  }

  it('reads its pod once, and says that the policy names no container of it', async () => {
    bench.deadHolder = { action: 'Release', container: 'manger' };
    expect(await outlook()).toEqual({
      action: 'Wait',
      why: 'no proof of a crash will come, because its pod has no container manger',
    });
    await bench.lead(every(2_000, 60).slice(6));
    bench.failover.outlook(orders);
    await bench.until(119_000);
    expect(bench.requests.filter(({ path }) => path.includes('/pods'))).toHaveLength(1);
  });

  it.each([
    ['configmaps', 'ReleaseSilent'],
    ['configmap', 'Release'],
  ])('with a fence for %s is %s', async (resource, action) => {
    bench.deadHolder = { action: 'ReleaseSilent', container: null };
    bench.fence(orders, { writes: [{ resources: [resource] }] });
    expect(await outlook()).toMatchObject({ action });
  });
});

it('watches few more pods when an API server in trouble makes every renewal late', async () => {
  const locks = Array.from({ length: 500 }, (_, index) => ({ ...orders, name: `lock-${index}` }));
  await bench.lead([0, 2_000, 4_000, 6_000], {}, locks);
  bench.onRequest = () => {
    throw kubeErrorFromStatus(500, {});
  };
  await bench.until(18_000);
  const watches = bench.requests.filter(({ path }) => path.endsWith('/pods')).length;
  expect(watches).toBeGreaterThan(250);
  expect(watches).toBeLessThanOrEqual(250 + 20 * 10);
});
