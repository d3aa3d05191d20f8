/** `ReleaseSilent`: whose silence counts, and when. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { kubeErrorFromStatus } from '../../../../src/kube-client/errors.ts';
import type { LockFence } from '../../../../src/extras/fences/api.ts';
import { Bench, orders, running, uuid } from './support/bench.ts';

let bench: Bench;

beforeEach(() => {
  bench = new Bench();
  bench.deadHolder = { action: 'ReleaseSilent', container: null };
});

afterEach(() => bench.stop());

/** The times of writes with these gaps between them. */
function timesOf(gapsMs: readonly number[], fromMs = 0): number[] {
  return gapsMs.reduce((times, gapMs) => [...times, times.at(-1)! + gapMs], [fromMs]);
}

const repeated = (gapsMs: readonly number[], count: number): number[] =>
  Array.from({ length: count }, () => gapsMs).flat();
/** Twenty seconds of client-go. */
const settled = timesOf([10, 1_990, ...repeated([2_000], 9)]);
const patches = () => bench.requests.filter(({ method }) => method === 'PATCH');
const whyNot = () => (bench.logged.at(-1) as { why: string }).why;

describe('a silent leader', () => {
  it('is released behind a fence after two missed renewals, also if its pod reports meanwhile', async () => {
    bench.fence();
    await bench.lead(settled);
    await bench.until(24_000);
    bench.report({ main: { state: running() } });
    await bench.until(40_000);
    expect(bench.outcomes).toEqual(['released']);
    expect(bench.released[0]?.atMs).toSatisfy((atMs: number) => atMs > 24_800 && atMs < 28_000);
    expect(bench.events).toEqual([expect.stringContaining('has missed two renewals')]);
  });

  it('is released behind a fence for another namespace that exists', async () => {
    bench.fence(orders, { writes: [{ resources: ['secrets'], namespaces: ['later', 'shop'] }] });
    await bench.lead(settled);
    await bench.until(40_000);
    expect(bench.outcomes).toEqual(['released']);
  });

  it.each<[string, Partial<LockFence>, string?]>([
    ['is for another lock', { lock: 'other' }],
    ['only warns', { enforcement: 'Warn' }],
    ['is for another workload', { candidates: { serviceAccount: 'op', workload: 'other' } }],
    ['is for another ServiceAccount', { candidates: { serviceAccount: 'other', workload: 'op' } }],
    ['names a resource that does not exist', { writes: [{ resources: ['configmap'] }] }],
    ['has one such resource among others', { writes: [{ resources: ['secrets', 'configmap'] }] }],
    ['names a resource that no fence protects', { writes: [{ resources: ['events'] }] }],
    ['names a namespace that does not exist', { writes: [{ resources: ['secrets'], namespaces: ['shpo'] }] }],
    ['takes its identity for another pod', {}, `op-1_${uuid}`],
    ['takes its identity for a pod with a longer name', {}, `op-01_${uuid}`],
  ])('keeps its lock if the fence %s', async (_, fence, holderIdentity = `op-0_${uuid}`) => {
    bench.fence(orders, fence);
    await bench.lead(settled, { holderIdentity });
    await bench.until(40_000);
    expect(bench.outcomes).toEqual(['unproven']);
    expect(whyNot()).toContain('fence');
  });

  it.each([
    ['its fence is deleted', () => bench.deleteFences()],
    ['its pod is replaced', () => bench.report({}, { uid: 'uid-2' })],
  ])('keeps its lock if %s while it is silent', async (_, change) => {
    bench.fence();
    await bench.lead(settled);
    await bench.until(24_000);
    change();
    await bench.until(40_000);
    expect(bench.outcomes).toEqual(['unproven']);
  });

  it('keeps its lock if its fences cannot be read, which is logged once', async () => {
    bench.fence();
    bench.onRequest = ({ path }) => {
      if (path.includes('admission')) throw kubeErrorFromStatus(500, {});
    };
    await bench.lead(settled);
    await bench.until(40_000);
    expect(bench.logged).toMatchObject([
      { message: 'fences of a silent holder not known' },
      { message: 'silent holder not released' },
    ]);
  });

  it('keeps its lock if one of its last 32 renewals was two seconds late, and the log says so', async () => {
    bench.fence();
    await bench.lead(timesOf([4_000, ...repeated([2_000], 31)]));
    await bench.until(90_000);
    expect(bench.outcomes).toEqual(['unproven']);
    expect(whyNot()).toContain('renewals were too far apart');
  });

  it.each([
    [4_000, 32],
    [3_000, 31],
  ])('is released after a gap of %i ms and %i renewals on time', async (gapMs, count) => {
    bench.fence();
    await bench.lead(timesOf([gapMs, ...repeated([2_000], count)]));
    await bench.until(90_000);
    expect(bench.outcomes).toEqual(['released']);
  });

  it('keeps its lock while its rhythm is unknown', async () => {
    bench.fence();
    await bench.lead([0, 10, 2_010]);
    await bench.until(40_000);
    expect(bench.outcomes).toEqual(['unproven']);
    expect(whyNot()).toContain('has not renewed often enough');
  });
});

describe('a leader that renews on time is not released', () => {
  it.each<[string, number, readonly number[]]>([
    ['right after acquiring, then every two seconds', 15, [5, ...repeated([2_000], 10)]],
    ['right after acquiring, then every 26 seconds', 137, [5, ...repeated([26_000], 10)]],
    ['once in two thirds of the lease', 15, repeated([10_000], 10)],
    [
      'five times in a burst, then once in two thirds of the lease',
      15,
      [...repeated([300], 5), ...repeated([10_000], 5)],
    ],
    ['three times in a row, again and again', 15, repeated([20, 20, 9_000], 15)],
    [
      'with the jitter of client-go’s candidates',
      15,
      [2_000, 2_000, 2_000, 4_400, ...repeated([2_000], 40), 4_400],
    ],
    ['irregularly', 15, [1_000, 2_500, 1_800, 9_000, 600, 700, 8_000]],
  ])('if it renews %s', async (_, leaseDurationSeconds, gapsMs) => {
    bench.fence();
    await bench.lead(timesOf(gapsMs), { leaseDurationSeconds });
    expect(patches()).toEqual([]);
  });

  it('if it slows down together with a longer lease', async () => {
    bench.fence();
    await bench.lead(settled);
    await bench.lead(timesOf(repeated([40_000], 5), 22_000), { leaseDurationSeconds: 60 });
    expect(patches()).toEqual([]);
  });

  const lengths = [3_000, 4_500, 6_500, 9_000, 12_000];
  const faults = lengths.flatMap((ms) => [100, 1_000, 1_900].map((afterMs) => [ms, afterMs] as const));

  describe.each(faults)('for a fault of %i ms that begins %i ms after a renewal', (ms, afterMs) => {
    const from = 20_000 + afterMs;
    const until = 20_000 + afterMs + ms;

    async function begin(...kinds: readonly (keyof Bench['faultUntil'])[]): Promise<void> {
      bench.fence();
      await bench.lead(settled);
      await bench.until(from);
      for (const kind of kinds) bench.faultUntil[kind] = until;
    }

    it.each(['replica', 'watch'] as const)('if the %s stands still', async (kind) => {
      await begin(kind);
      await bench.lead(timesOf(repeated([2_000], 15), 22_000));
      expect(patches()).toEqual([]);
    });

    it.each([
      ['etcd stalls', ['reads', 'writes']],
      ['only writes hang', ['writes']],
    ] as const)('if %s, and its renewal fails and is repeated an interval later', async (_, kinds) => {
      await begin(...kinds);
      await bench.lead(timesOf(repeated([2_000], 10), until + 2_000));
      expect(patches()).toEqual([]);
    });
  });

  it('if the replica is paused after it has found one renewal missing, and the next one hangs meanwhile', async () => {
    bench.fence();
    await bench.lead(settled);
    await bench.until(24_500);
    bench.faultUntil.replica = 30_000;
    await bench.lead([32_000, 34_000]);
    expect(patches()).toEqual([]);
  });
});

describe('locks that fall silent together', () => {
  const locksOf = (count: number) =>
    Array.from({ length: count }, (_, i) => ({ ...orders, name: `lock-${i}` }));

  it.each([
    [2, 2],
    [3, 0],
    [100, 0],
  ])('of %i fenced locks, %i are released', async (count, released) => {
    const locks = locksOf(count);
    for (const lock of locks) bench.fence(lock);
    await bench.lead(settled, {}, locks);
    await bench.until(40_000);
    expect(bench.released).toHaveLength(released);
  });

  it('the last one to recover is not released, but is when it falls silent again', async () => {
    const locks = locksOf(4);
    for (const lock of locks) bench.fence(lock);
    await bench.lead(settled, {}, locks);
    await bench.lead(timesOf(repeated([2_000], 4), 25_000), {}, locks.slice(1));
    expect(patches()).toEqual([]);
    await bench.lead(timesOf(repeated([2_000], 40), 34_000), {}, locks);
    await bench.lead(timesOf(repeated([2_000], 5), 116_000), {}, locks.slice(1));
    expect(bench.released).toMatchObject([{ lock: 'lock-0' }]);
  });

  it('do not protect a lock that falls silent long after them', async () => {
    const locks = locksOf(4);
    for (const lock of locks) bench.fence(lock);
    const crowd = setInterval(() => {
      for (const lock of locks.slice(1)) bench.write({ leaseDurationSeconds: 3_600 }, lock);
    }, 2_000);
    setTimeout(() => clearInterval(crowd), 21_000);
    await bench.lead(timesOf(repeated([2_000], 30)), {}, locks.slice(0, 1));
    await bench.until(80_000);
    expect(bench.released).toMatchObject([{ lock: 'lock-0' }]);
  });

  it('share the list of bindings, and cause no list of all policies', async () => {
    const locks = locksOf(50);
    bench.fence(locks[0]);
    await bench.lead(settled, {}, locks);
    await bench.until(40_000);
    const lists = bench.requests.filter(
      ({ path, query }) => path.includes('admission') && !query?.['fieldSelector'],
    );
    expect(bench.released).toMatchObject([{ lock: 'lock-0' }]);
    // The second one is the check just before the release.
    expect(lists).toMatchObject(
      repeated([0], 2).map(() => ({
        path: expect.stringMatching(/bindings$/) as string,
        query: { limit: '500' },
      })),
    );
  });
});
