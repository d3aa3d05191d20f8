/** The rows of `lockwarden locks`: their content, findings and order. */
import { describe, expect, it } from 'vitest';
import { LocksPrinter, type LocksPrinterOptions } from '../../../../../src/commands/locks/locks-table.ts';
import { formatFirstFindings } from '../../../../../src/commands/output/finding-text.ts';
import { LockHistoryStore } from '../../../../../src/inspect/locks/lock-store.ts';
import { observedWriteOf } from '../../../../../src/inspect/locks/seen-write.ts';
import { PodIndex } from '../../../../../src/inspect/cluster/snapshot/pods/pod-index.ts';
import {
  problemsOfAllLocks,
  rowProblemsOf,
  lockRowsOf as rowsIn,
  type LockRow,
} from '../../../../../src/inspect/cluster/rows/lock-rows.ts';
import type { LockRef } from '../../../../../src/core/lock.ts';
import { leaderAnnotation } from '../../../../../src/core/locks/annotation.ts';
import type { JsonObject } from '../../../../../src/general/json.ts';
import { monotonicMs } from '../../../../../src/core/time/time.ts';
import { testIo } from '../../../../support/commands/io.ts';
import { hourMs, lease, orders, t0, type Written } from '../../../../support/inspect/leases.ts';
import { clusterPolicy, storeOf } from '../../../../support/inspect/reports.ts';
import { missing, snapshotWith, type Given } from '../../support/snapshots.ts';

const start = monotonicMs(0);

function lockStore(): LockHistoryStore {
  const locks = new LockHistoryStore();
  locks.addClockSample({ sentAt: start, receivedAt: start, dateMs: t0 });
  return locks;
}

/** `running` has names such as `team/db-0`. */
function pods(running: readonly string[], namespaces: readonly string[] | null = null): PodIndex {
  const index = new PodIndex(namespaces);
  for (const [namespace = '', name = ''] of running.map((each) => each.split('/')))
    index.put({ namespace, name, uid: '1' });
  return index;
}

function rowsOf(locks: LockHistoryStore, given: Partial<Given> = {}, atMs = 0): readonly LockRow[] {
  return rowsIn(snapshotWith({ ...given, locks, atMs }));
}

function rowOf(written: Written, sources: Partial<Given> = {}, lock = orders): LockRow {
  const locks = lockStore();
  locks.found(lock, lease(lock, written), start);
  return rowsOf(locks, sources)[0]!;
}

function findingsOf(row: LockRow | undefined): readonly string[] {
  return row!.findings.map(({ code, message }) => `${code}: ${message}`);
}

describe('a listed lock', () => {
  it.each<[Written, Partial<LockRow>]>([
    [{}, { ...orders, holder: 'a', leaseDurationMs: 15_000, guarded: true, enforcement: 'Deny' }],
    [{}, { lease: 'live', renewedAgoMs: { min: 2_000, max: 4_000 }, evidence: 'stamp', policies: [] }],
    [{ transitions: 7 }, { transitions: 7 }],
    [{ stampedAgoMs: null }, { lease: 'doubt', evidence: null }],
    [{ holder: null }, { lease: 'free', renewedAgoMs: null }],
    [
      { renewedAgoMs: 19_000, stampedAgoMs: 3_000 },
      { lease: 'live', renewedAgoMs: { min: 2_000, max: 4_000 } },
    ],
    [
      { renewedAgoMs: 9_000, stampedAgoMs: 3_000, ownsLabels: true },
      { renewedAgoMs: { min: 2_000, max: 10_000 } },
    ],
    [
      { renewedAgoMs: 19_000, stampedAgoMs: 3_000, ownsLabels: true },
      { renewedAgoMs: { min: 2_000, max: null } },
    ],
    [{ holder: '\u001b[31mred' }, { holder: '\\u{1b}[31mred' }],
  ])('with %j shows %j', (written, row) => expect(rowOf(written)).toMatchObject(row));

  it('shows its policies, the most specific last', () => {
    const store = storeOf(clusterPolicy('enforcement: Audit'));
    store.put({ ref: { ...orders, kind: 'LockPolicy' }, generation: 1, spec: { enforcement: 'Warn' } });
    const policies = ['clusterlockpolicy/all', 'lockpolicy/team/orders'];
    expect(rowOf({}, { store })).toMatchObject({ policies, enforcement: 'Warn' });
  });

  const bounded = { store: storeOf(clusterPolicy('leaseDuration: { min: 10s, max: 60s }')) };

  it.each<[string, Written, Partial<Given>?]>([
    ['it is renewed within a policy’s bounds', {}, bounded],
    ['it is free', { holder: null, renewedAgoMs: 60_000 }],
    ['it is free and has no duration', { holder: null, durationS: null }],
    ['candidates have had no time to take it', { renewedAgoMs: 19_000 }],
    ['only its record says that it has expired', { renewedAgoMs: hourMs, stampedAgoMs: null }],
    ['its clock is off by less than a second', { renewedAgoMs: 3_900, stampedAgoMs: 3_000 }],
    ['its last write took nearly its lease', { renewedAgoMs: 17_000, stampedAgoMs: 3_000 }],
    ['a restore has brought a high count of transitions', { transitions: 600, createdAgoMs: 60_000 }],
    ['its lease lasts a day', { durationS: 86_400 }],
    ['it is a stopped heartbeat, named after its holder', { holder: 'orders', renewedAgoMs: hourMs }],
    [
      'the registration is not known',
      {},
      { objects: { configuration: { kind: 'unread', why: 'it is denied' } } },
    ],
  ])('has no finding if %s', (_, written, sources = {}) =>
    expect(rowOf(written, sources).findings).toEqual([]),
  );

  it.each<[Written, RegExp, Partial<Given>?]>([
    [{ renewedAgoMs: 60_000 }, /^expired: its lease of 15 s expired 44s ago/],
    [{ renewedAgoMs: null }, /^untimed: it is held without a renew time/],
    [{ durationS: null }, /^untimed: it is held without a duration/],
    [{ durationS: 1, renewedAgoMs: 0 }, /^durations: its lease of 1 s is no longer/],
    [{ durationS: 1, renewedAgoMs: 60_000 }, /^expired: /],
    [
      { durationS: 5, renewedAgoMs: 0 },
      /^durations: its lease of 5 s may be open to takeovers 2 s after a renewal/,
    ],
    [{ durationS: 2, renewedAgoMs: 0 }, /^durations: of its lease of 2 s only 1 s is protected/],
    [{ durationS: 5 }, /^durations: .* shorter than the 10 s that clusterlockpolicy\/all asks for/, bounded],
    [{ durationS: 90 }, /^durations: .* longer than the 60 s that clusterlockpolicy\/all allows/, bounded],
    [{ renewedAgoMs: -6_000, stampedAgoMs: 3_000 }, /^clock-off: .* 8 s or more ahead of the API server’s$/],
    [
      { renewedAgoMs: 18_000, stampedAgoMs: 3_000 },
      /^clock-off: .* 15 s or more behind .*, unless its holder/,
    ],
    [{ renewedAgoMs: 183_000, stampedAgoMs: 3_000, durationS: 3_600 }, /^clock-off: .* 180 s or more behind/],
    [{ durationS: 2 ** 31 - 1 }, /^durations: its lease lasts 24855d 3h.*: make it shorter$/],
    [
      { durationS: 2 ** 31 - 1, renewedAgoMs: 48 * hourMs, createdAgoMs: 50 * hourMs },
      /^durations: its lease lasts/,
    ],
    [{ holder: 'orders', renewedAgoMs: hourMs, acquiredAgoMs: 2 * hourMs }, /^expired/],
    [{ holder: 's', renewedAgoMs: hourMs }, /^expired/],
    [
      {},
      /^unguarded: it is not checked: lockwarden is not registered in this cluster$/,
      { objects: { configuration: missing } },
    ],
  ])('with %j has the finding %s', (written, finding, sources = {}) =>
    expect(findingsOf(rowOf(written, sources))).toEqual([expect.stringMatching(finding)]),
  );

  it.each([
    ['kube-system', 'orders', 'unless a ClusterLockPolicy gives that name'],
    ['lockwarden-system', 'lockwarden', 'it is lockwarden’s own'],
    ['kyverno', 'kyverno-health', 'known to elect nobody'],
  ])('%s/%s is excluded, with a reason', (namespace, name, why) => {
    const row = rowOf({ durationS: null }, {}, { ...orders, namespace, name });
    expect(row).toMatchObject({ guarded: false, enforcement: null, policies: [] });
    expect(row.findings).toEqual([{ code: 'unguarded', message: expect.stringContaining(why) as string }]);
  });

  it.each([
    ['kube-node-lease', 'node-1', []],
    ['kube-system', 'apiserver-abc', []],
    ['kyverno', 'kyverno-health', []],
    ['kube-system', 'kube-scheduler', ['expired', 'clock-off']],
  ])('%s/%s has the problems %j when its renewals have stopped', (namespace, name, codes) => {
    const row = rowOf({ renewedAgoMs: 50_000, stampedAgoMs: 60_000 }, {}, { ...orders, namespace, name });
    expect(rowProblemsOf(row).map(({ code }) => code)).toEqual(codes);
  });

  it('is a problem if another program keeps it in lockwarden’s namespace', () => {
    const row = rowOf({}, {}, { ...orders, namespace: 'lockwarden-system' });
    expect(rowProblemsOf(row)).toMatchObject([{ code: 'own-namespace' }]);
    expect(findingsOf(row)).toContain('unguarded: it is not checked: it is in lockwarden’s own namespace');
  });

  it('may have an unreadable record, and is no longer shown once it has none', () => {
    const locks = lockStore();
    const lock = { ...orders, kind: 'ConfigMap' } as const;
    locks.found(lock, { metadata: { annotations: { [leaderAnnotation]: '{"holder' } } }, start);
    const findings = [{ code: 'unreadable' }];
    expect(rowsOf(locks)).toMatchObject([{ holder: null, lease: 'free', renewedAgoMs: null, findings }]);
    locks.wrote(observedWriteOf(lock, 'UPDATE', { metadata: {} }, start));
    expect(rowsOf(locks)).toEqual([]);
  });
});

describe('the holder’s pod', () => {
  const web = 'web-7d4b9c6f5d-x2b4k';
  const withUuid = `${web}_0d9a1c1e-7f5a-4a51-9d0e-2f3a4b5c6d7e`;
  const long = 'x'.repeat(62);
  const running = pods([`team/${web}`, 'other/db-0', `team/${long}-abc`, 'a/twin', 'b/twin']);
  const podOf = ({ pod }: LockRow) => pod && `${pod.namespace}/${pod.name} ${pod.state} by ${pod.told}`;

  it.each([
    [web, `team/${web} runs by identity`, running],
    [withUuid, `team/${web} runs by identity`, running],
    [`${web}_external`, `team/${web} runs by identity`, running],
    ['db-0', 'other/db-0 runs by identity', running],
    [long, `team/${long}-abc runs by identity`, running],
    // The lease is live, so its holder may run in another cluster.
    [withUuid, `team/${web} unknown by identity`, pods([])],
    [withUuid, `team/${web} unknown by identity`, pods([], ['team'])],
    [withUuid, `team/${web} unknown by identity`, pods([], [])],
    ['worker-3', null, running],
    ['twin', null, running],
  ])('for %s is %s', (holder, pod, index) => expect(podOf(rowOf({ holder }, { pods: index }))).toBe(pod));

  it('is gone if it was seen to end, until it is back', () => {
    const index = pods(['team/db-0'], ['team']);
    index.remove({ namespace: 'team', name: 'db-0' });
    expect(index.byIdentity('db-0', 'team')?.state).toBe('gone');
    index.put({ namespace: 'team', name: 'db-0', uid: 'another' });
    expect(index.byIdentity('db-0', 'team')?.state).toBe('runs');
  });

  it('that is only guessed to be gone is a finding if nobody renews', () => {
    expect(findingsOf(rowOf({ holder: withUuid }))).toEqual([]);
    expect(findingsOf(rowOf({ holder: withUuid, renewedAgoMs: hourMs }))).toEqual([
      expect.stringMatching(/^expired/),
      `pod-gone: by its identity its holder is the pod team/${web}, and no such pod runs`,
    ]);
  });

  function takenBy(holder: string, uid: string, index = pods(['jobs/p'])): LockRow {
    const locks = lockStore();
    const pod = { namespace: 'jobs', name: 'p', uid };
    const holderPodFacts = [
      { uid: 'uid-orders', version: 1, acquireTime: null, transitions: null, holder, pod },
    ];
    locks.found(orders, lease(orders), start);
    locks.applyFacts(orders, { holderPodFacts, deleted: null }, start);
    return rowsOf(locks, { pods: index })[0]!;
  }

  it('is the one that lockwarden saw take the lock for this holder', () => {
    expect(podOf(takenBy('a', '1'))).toBe('jobs/p runs by judged');
    expect(podOf(takenBy('a', '2'))).toBe('jobs/p gone by judged');
    expect(podOf(takenBy('a', '1', pods([], ['team'])))).toBe('jobs/p unknown by judged');
    expect(podOf(takenBy('b', '1'))).toBeNull();
    expect(tableOf(takenBy('a', '2')).split('\n').slice(5, 7)).toEqual([
      'lease/orders pod-gone: the pod jobs/p took it, and is gone or has ended, but its process may still run',
      "lease/orders: wait until the lease expires, or once the holder's node is off: lockwarden release lease/orders -n team --holder a --force --reason TEXT",
    ]);
  });

  it('is no reason to advise a release if it is gone, and the lock has no duration', () => {
    const locks = lockStore();
    locks.found(orders, lease(orders, { holder: web, durationS: null }), start);
    const snapshot = snapshotWith({ locks, pods: pods([]), atMs: 0 });
    const diagnosis = formatFirstFindings(problemsOfAllLocks(snapshot), (_, text) => text).join('\n');
    for (const text of [tableOf(rowsIn(snapshot)[0]!), diagnosis]) {
      expect(text).toContain('pod-gone');
      expect(text).not.toContain('lockwarden release');
    }
  });

  function tableOf(row: LockRow): string {
    const io = testIo();
    const options = { output: 'table', sortBy: 'name', allNamespaces: false, watch: false } as const;
    new LocksPrinter({ ...options, isTried: false }, io).printAll({
      rows: [{ ...row, protection: 'Enforcing', gaps: [] }],
      state: 'Running',
      cause: null,
      lockedOut: [],
      policyProblems: [],
      unmatchedPolicies: [],
      ignoredLabels: [],
      addOnPolicy: null,
      namespace: null,
      ownNamespace: 'lockwarden-system',
      limits: [],
      shownLimits: [],
      isTried: false,
      needWatch: [],
      blindSpots: [],
    });
    return io.text;
  }
});

describe('a watch', () => {
  /** Each holder in turn writes the lock. */
  function watched(holders: readonly string[], everyMs: number, clockBehindMs = 0): LockHistoryStore {
    const locks = lockStore();
    locks.found(orders, lease(orders), start);
    for (const [index, holder] of holders.entries()) {
      const atMs = (index + 1) * everyMs;
      const written = { holder, renewedAgoMs: clockBehindMs - atMs, stampedAgoMs: -atMs, version: index + 2 };
      locks.wrote(observedWriteOf(orders, 'UPDATE', lease(orders, written), monotonicMs(atMs)));
    }
    return locks;
  }

  it('finds a flapping lock, until it has been quiet', () => {
    const locks = watched(['b', 'a', 'b', 'a'], 20_000);
    const flapping = 'flapping: it changed hands at least 4 times in 10m without a release by its holder';
    expect(findingsOf(rowsOf(locks, {}, 81_000)[0])).toEqual([flapping]);
    expect(findingsOf(rowsOf(locks, {}, 660_000)[0]).join()).not.toContain('flapping');
  });

  it.each([
    ['kubectl-patch', 'writes a renew time', -60_000],
    ['kubectl-patch', 'changes only the holder', 3_000],
    ['failover-tool', 'changes only the holder', 3_000],
  ])('finds no wrong clock if %s %s', (manager, _, renewedAgoMs) => {
    const typed = lease(orders, { holder: 'b', renewedAgoMs, version: 2 });
    const owns = (...fields: string[]) => ({
      'f:spec': Object.fromEntries(fields.map((each) => [each, {}])),
    });
    const stamp = (by: string, atMs: number, fieldsV1: JsonObject) => ({
      manager: by,
      operation: 'Update',
      apiVersion: 'v1',
      time: new Date(t0 + atMs).toISOString().replace('.000', ''),
      fieldsV1,
    });
    const managedFields =
      renewedAgoMs < 0
        ? [stamp(manager, 5_000, owns('f:holderIdentity', 'f:renewTime'))]
        : [stamp('elector', -3_000, owns('f:renewTime')), stamp(manager, 5_000, owns('f:holderIdentity'))];
    const patched = { ...typed, metadata: { ...(typed['metadata'] as JsonObject), managedFields } };
    const listed = lockStore();
    const followed = watched([], 0);
    listed.found(orders, patched, monotonicMs(5_000));
    followed.wrote(observedWriteOf(orders, 'UPDATE', patched, monotonicMs(5_000)));
    for (const locks of [listed, followed]) expect(findingsOf(rowsOf(locks, {}, 5_500)[0])).toEqual([]);
  });

  it.each([
    ['kubectl-patch', null],
    ['elector', { min: -3_601_000, max: -3_600_000 }],
  ])('for a renew time by %s that is an hour behind, the offset is %j', (manager, offset) => {
    const written = lease(orders, { renewedAgoMs: 3_600_000 });
    const fieldsV1 = { 'f:spec': { 'f:holderIdentity': {}, 'f:renewTime': {} } };
    const time = new Date(t0).toISOString().replace('.000', '');
    const managedFields = [{ manager, operation: 'Update', apiVersion: 'v1', time, fieldsV1 }];
    const locks = lockStore();
    const metadata = { ...(written['metadata'] as JsonObject), managedFields };
    locks.found(orders, { ...written, metadata }, monotonicMs(0));
    expect(rowsOf(locks)[0]?.clockOffsetMs).toEqual(offset);
  });

  it('measures the holder’s clock', () => {
    const row = rowsOf(watched(['a', 'a'], 2_000, 5_500), {}, 4_500)[0]!;
    expect(row.clockOffsetMs).toEqual({ min: -6_500, max: -5_500 });
    expect(findingsOf(row)).toEqual([
      'clock-off: its holder’s clock is 5.5 s or more behind the API server’s',
    ]);
    expect(row).toMatchObject({ lease: 'live', evidence: 'watched', renewedEveryMs: 2_000 });
    expect(row.renewedAgoMs!.max).toBeLessThanOrEqual(1_500);
  });

  interface Renewal {
    readonly delayMs?: number;
    readonly behindMs?: number;
    readonly holder?: string;
  }

  /** Whether the clock is reported after each renewal of a client that waits two seconds between its writes. */
  function clockReportsAfter(renewals: readonly Renewal[]): readonly boolean[] {
    const locks = lockStore();
    locks.found(orders, lease(orders), start);
    let atMs = 0;
    return renewals.map(({ delayMs = 0, behindMs = 0, holder = 'a' }, index) => {
      const renewedAgoMs = behindMs - atMs - 2_000;
      atMs += 2_000 + delayMs;
      const written = { holder, renewedAgoMs, stampedAgoMs: -atMs, version: index + 2 };
      locks.wrote(observedWriteOf(orders, 'UPDATE', lease(orders, written), monotonicMs(atMs)));
      return rowsOf(locks, {}, atMs)[0]!.findings.some(({ code }) => code === 'clock-off');
    });
  }

  const slow = { delayMs: 4_000 };
  const behind = { behindMs: 4_000 };

  it.each<[string, readonly Renewal[], readonly boolean[]]>([
    ['every write is slow', [slow, slow, slow, { delayMs: 9_000 }], [false, false, false, false]],
    ['writes become slow', [{}, slow, slow, slow], [false, false, false, false]],
    ['it is behind', [behind, behind, { ...behind, ...slow }], [false, true, true]],
    ['it is behind by more than the lease', [{ behindMs: 16_000 }], [true]],
    ['it is set back', [{}, behind, behind], [false, false, true]],
    [
      'it is corrected before slow writes',
      [behind, behind, {}, slow, slow],
      [false, true, false, false, false],
    ],
    ['a slow holder follows', [behind, behind, { ...slow, holder: 'b' }], [false, true, false]],
  ])('tells a wrong clock from slow writes if %s', (_, renewals, reports) =>
    expect(clockReportsAfter(renewals)).toEqual(reports),
  );

  it('finds a holder that renews after its lease has expired', () =>
    expect(findingsOf(rowsOf(watched(['a', 'a'], 20_000), {}, 41_000)[0])).toEqual([
      expect.stringContaining('durations: its holder renews every 20 s, later than its lease of 15 s'),
    ]));

  it('drops locks that are deleted, or missing from a list of their kind', () => {
    const locks = lockStore();
    const named = (name: string): LockRef => ({ ...orders, name });
    for (const lock of ['a', 'b', 'c'].map(named)) locks.found(lock, lease(lock), start);
    locks.listed('Lease', start);
    expect(rowsOf(locks)).toHaveLength(3);
    locks.wrote(observedWriteOf(named('a'), 'DELETE', null, start));
    locks.vanished(named('b'), start);
    locks.listed('ConfigMap', start);
    expect(rowsOf(locks)).toMatchObject([{ name: 'c' }]);
    locks.listed('Lease', start);
    expect(rowsOf(locks)).toEqual([]);
    locks.found(named('c'), lease(named('c'), { version: 2 }), start);
    locks.listed('Lease', start);
    expect(rowsOf(locks)).toHaveLength(1);
  });
});

describe('rows', () => {
  /** The names that a watch prints for these successive states. */
  function printed(sortBy: LocksPrinterOptions['sortBy'], ...states: (readonly LockRow[])[]): string[] {
    const io = testIo();
    const printer = new LocksPrinter(
      { output: 'name', sortBy, allNamespaces: false, watch: true, isTried: false },
      io,
    );
    for (const rows of states) printer.printChanges(rows);
    return io.text.replaceAll('lease/', '').trimEnd().split('\n');
  }

  it.each<[LocksPrinterOptions['sortBy'], string[]]>([
    ['name', ['a', 'b', 'c']],
    ['age', ['b', 'c', 'a']],
    ['lease', ['c', 'a', 'b']],
    ['changes', ['c', 'b', 'a']],
    ['findings', ['b', 'a', 'c']],
  ])('are sorted by %s', (key, names) => {
    const locks = lockStore();
    const written = {
      a: { renewedAgoMs: 2_000, transitions: null },
      b: { renewedAgoMs: 90_000, transitions: 1 },
      c: { renewedAgoMs: 4_000, transitions: 2, durationS: 10 },
    };
    for (const [name, each] of Object.entries(written).reverse()) {
      const lock = { ...orders, name };
      locks.found(lock, lease(lock, each), monotonicMs(0));
    }
    expect(printed(key, rowsOf(locks))).toEqual(names);
  });

  it('are printed again for a new holder or finding, but not for a renewal', () => {
    const row = rowOf({});
    const same: Partial<LockRow>[] = [
      { renewedAgoMs: { min: 0, max: 1 } },
      { lease: 'expired' },
      { clockOffsetMs: null },
      { renewedEveryMs: 1 },
    ];
    for (const change of same) expect(printed('name', [row], [{ ...row, ...change }])).toHaveLength(1);
    const others: Partial<LockRow>[] = [
      { holder: 'b' },
      { pod: { namespace: 'team', name: 'p', told: 'identity', state: 'gone' } },
      { enforcement: 'Audit' },
      { transitions: 1 },
      { findings: [{ code: 'expired', message: '' }] },
    ];
    for (const change of others) expect(printed('name', [row], [{ ...row, ...change }])).toHaveLength(2);
  });
});

it.each([
  ['a timer', 'node-1', 60_000, false],
  ['a pod that took it under its own name', 'db-0', 60_000, true],
  ['a leader that has renewed', 'db-0', 90_000, true],
  ['a leader that died at once', 'db-0_0b1e6f52-7c1d-4c58-9d3e-5a4b3c2d1e0f', 60_000, true],
])('only an election is reported as expired: %s', (_, holder, acquiredAgoMs, isReported) => {
  const row = rowOf({ holder, acquiredAgoMs, renewedAgoMs: 60_000 }, { pods: pods(['team/db-0']) });
  expect(row.findings.map(({ code }) => code)).toEqual(isReported ? ['expired'] : []);
});
