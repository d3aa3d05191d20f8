/** For any snapshot, the commands say the same, and say nothing that depends on an object that was not read. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { KubeError } from '../../../../src/kube-client/errors.ts';
import { renderExplanation } from '../../../../src/commands/explain/render.ts';
import { locksTableHeadline } from '../../../../src/commands/locks/locks-summary.ts';
import { LocksPrinter } from '../../../../src/commands/locks/locks-table.ts';
import { statusTable } from '../../../../src/commands/status/table.ts';
import { renderProtectionBanner } from '../../../../src/commands/ui/banner.ts';
import { renderLockListPage } from '../../../../src/commands/ui/page.ts';
import { LockHistoryStore } from '../../../../src/inspect/locks/lock-store.ts';
import { assessCluster, shouldStatusCommandFail } from '../../../../src/inspect/cluster/assessment.ts';
import { protectionAnswerLabels } from '../../../../src/inspect/cluster/causes.ts';
import type { LockwardenHealthObjects } from '../../../../src/inspect/cluster/health-objects.ts';
import { toObjectReadResult } from '../../../../src/inspect/cluster/installation.ts';
import type { ClusterSnapshot } from '../../../../src/inspect/cluster/snapshot.ts';
import { lockExplanationOf } from '../../../../src/commands/explain/explanation.ts';
import { explanationInputsIn } from '../../../../src/commands/explain/subject.ts';
import { lockListingOf } from '../../../../src/commands/locks/lock-listing.ts';
import { clusterStatusOf } from '../../../../src/commands/status/report.ts';
import { protectionStatusForUi } from '../../../../src/commands/ui/live-locks.ts';
import { monotonicMs } from '../../../../src/core/time.ts';
import { emptyProtectionCounts } from '../../../../src/features/protection/protection.ts';
import {
  withApiServerReport,
  type ApiServerHealthReport,
} from '../../../../src/webhook/heartbeat/server-report.ts';
import { PolicyStore } from '../../../../src/policy/store.ts';
import { testIo } from '../../commands/support/io.ts';
import { lease, orders, t0 } from '../support/leases.ts';
import { ownNamespace, proof, standIn } from '../support/installed.ts';
import { found, missing, snapshotWith } from '../support/snapshots.ts';

/** Most clusters are healthy in most respects. Otherwise the worst causes would hide all others. */
function mostly<const T>(usual: T, ...others: readonly T[]): fc.Arbitrary<T> {
  return fc.oneof(
    { arbitrary: fc.constant(usual), weight: 4 },
    { arbitrary: fc.constantFrom(...others), weight: 1 },
  );
}

const clusters = fc.record({
  configuration: mostly<string>('filled', 'empty', 'missing'),
  heartbeatAgeS: mostly<number | null>(2, 60, null),
  isSuspended: mostly(false, true),
  hasStandIn: mostly(true, false),
  hasBypass: mostly(false, true),
  failingTask: mostly<string | null>(null, 'PodLookups', 'PolicyWatch', 'Summary'),
  servers: mostly<Partial<ApiServerHealthReport>>(
    {},
    { proven: 2 },
    { isViewStale: true },
    { clockSkewMs: { min: 19_000, max: 21_000 } },
  ),
  enforcement: mostly<string>('Deny', 'Audit', 'Warn'),
  deadHolder: fc.constantFrom('Wait', 'Release'),
  stop: mostly<string | null>(null, 'early releases are stopped'),
  holder: fc.constantFrom('its pod is known', 'its pod is known', 'its pod is not known', 'nobody'),
  renewedAgoMs: mostly<number>(2_000, 600_000),
});
type Cluster = typeof clusters extends fc.Arbitrary<infer T> ? T : never;

const parts = [
  'configuration',
  'heartbeat',
  'suspension',
  'standIn',
  'roster',
  'bypasses',
  'policies',
  'facts',
  'stop',
] as const;
const hidings = fc.record({
  parts: fc.subarray([...parts], { minLength: 1, maxLength: 2 }),
  error: fc.constantFrom(
    new KubeError('forbidden', 'it is denied'),
    new KubeError('server-error', 'it fails'),
  ),
});
interface Hiding {
  readonly parts: readonly (typeof parts)[number][];
  readonly error: KubeError;
}

const pod = { namespace: 'team', name: 'orders-7d4b9c6f5d-x2b4k', uid: 'uid-pod' };
const holder = `${pod.name}_0d9a1c1e-7f5a-4a51-9d0e-2f3a4b5c6d7e`;
const asserted = [{ uid: 'uid-orders', version: 1, acquireTime: null, transitions: null, holder, pod }];
const facts = { asserted, deleted: null };
const start = monotonicMs(0);

function locksOf(cluster: Cluster, hasFacts: boolean): LockHistoryStore {
  const { renewedAgoMs } = cluster;
  const locks = new LockHistoryStore();
  locks.addClockSample({ sentAt: start, receivedAt: start, dateMs: t0 });
  locks.found(
    orders,
    lease(orders, {
      acquiredAgoMs: renewedAgoMs + 60_000,
      renewedAgoMs,
      holder: cluster.holder === 'nobody' ? null : holder,
    }),
    start,
  );
  if (hasFacts && cluster.holder === 'its pod is known') locks.applyFacts(orders, facts, start);
  return locks;
}

function objectsOf(cluster: Cluster): Partial<LockwardenHealthObjects> {
  const { configuration, heartbeatAgeS, failingTask } = cluster;
  const servers = {
    count: 3,
    proven: 3,
    uncalled: [],
    clockSkewMs: null,
    isViewStale: false,
    ...cluster.servers,
  };
  const failures = failingTask === null ? [] : [{ replica: 'a', task: failingTask, reason: 'no' }];
  const bypass = {
    lock: 'lease/team/other',
    change: 'takeover',
    holder: 'a',
    newHolder: 'b',
    atMs: t0 - 5_000,
  };
  const bypasses = { atMs: t0, notAllowed: [], found: cluster.hasBypass ? [bypass] : [] };
  return {
    ...(configuration !== 'filled' && {
      configuration: configuration === 'empty' ? found({ webhooks: [] }) : missing,
    }),
    heartbeat:
      heartbeatAgeS === null
        ? missing
        : found(withApiServerReport(proof(heartbeatAgeS), { ...servers, by: 'a', atMs: t0 })),
    suspension: cluster.isSuspended ? found({ metadata: {} }) : missing,
    standIn: standIn.map((each) => (cluster.hasStandIn ? found(each) : missing)),
    roster: found({ data: { a: JSON.stringify({ saidAtMs: t0, failures }) } }),
    bypasses: found({ data: { a: JSON.stringify(bypasses) } }),
  };
}

function snapshotOf(cluster: Cluster, hiding: Hiding | null = null): ClusterSnapshot {
  const isHidden = (part: Hiding['parts'][number]): boolean => hiding?.parts.includes(part) === true;
  const store = new PolicyStore(ownNamespace);
  const spec = { enforcement: cluster.enforcement, deadHolder: { action: cluster.deadHolder } };
  if (!isHidden('policies'))
    store.put({ ref: { kind: 'ClusterLockPolicy', namespace: '', name: 'all' }, generation: 1, spec });
  const errors = hiding === null ? [] : [hiding.error];
  const unread = errors.flatMap((error) =>
    (hiding?.parts ?? []).map(
      (part) => [part, part === 'standIn' ? [toObjectReadResult(error)] : toObjectReadResult(error)] as const,
    ),
  );
  return snapshotWith({
    locks: locksOf(cluster, !isHidden('facts')),
    objects: { ...objectsOf(cluster), ...Object.fromEntries(unread) },
    context: {
      policies: { store, statuses: [], errors: isHidden('policies') ? errors : [] },
      hasFacts: !isHidden('facts'),
      releaseStops: new Map(isHidden('stop') ? [] : [['team', cluster.stop]]),
    },
  });
}

/** What each command makes of a snapshot. */
function outputsOf(snapshot: ClusterSnapshot) {
  const { memory, last } = snapshot.locks.open(orders);
  const holderPod = snapshot.locks.holderPod(orders);
  const lock = {
    memory,
    state: last?.state ?? null,
    holderPod,
    holderProcess: 'running',
    tombstone: null,
  } as const;
  const listing = lockListingOf(snapshot, 'team');
  return {
    status: clusterStatusOf(snapshot, { secret: missing, lease: missing }),
    listing,
    row: listing.rows[0]!,
    explanation: lockExplanationOf(explanationInputsIn(snapshot, orders, lock, [])),
    page: renderProtectionBanner(protectionStatusForUi(snapshot, assessCluster(snapshot))),
  };
}

const runs = { numRuns: 400 };

it('the commands agree', () => {
  const answers = new Set<string>();
  const property = fc.property(clusters, fc.option(hidings, { freq: 2 }), (cluster, hiding) => {
    const { status, listing, row, explanation, page } = outputsOf(snapshotOf(cluster, hiding));
    const { answer, locks } = status.protection;
    answers.add(answer);

    expect(explanation.protection).toBe(row.protection ?? 'Unknown');
    expect(explanation.ifHolderDies).toEqual(row.ifHolderDies);
    expect(locks).toEqual({
      ...emptyProtectionCounts(),
      ...(row.protection !== null && { [row.protection]: 1 }),
    });
    expect(status.summary.headline.startsWith(`${protectionAnswerLabels[answer]}: `)).toBe(true);
    expect(page).toContain(`<b>${protectionAnswerLabels[answer]}</b>`);
    // No command gives an all-clear alone.
    expect(page.includes('class="good"')).toBe(status.protected);
    expect(locksTableHeadline(listing).endsWith('Against theft: 1 protected.')).toBe(status.protected);
    expect(renderExplanation(explanation, 'table').includes('every theft is rejected.\n')).toBe(
      status.protected,
    );
    if (status.protected) expect(shouldStatusCommandFail(status.summary.causes, true)).toBe(false);
    if (status.state !== 'Running') expect(shouldStatusCommandFail(status.summary.causes, false)).toBe(true);
    if (cluster.isSuspended) expect(row.ifHolderDies?.action).not.toBe('Release');
  });
  fc.assert(property, runs);
  expect(answers.size).toBe(4);
});

/** The texts for people, each with its headline in the first line. */
function textsOf(snapshot: ClusterSnapshot): Readonly<Record<string, string>> {
  const { status, listing, row, explanation, page } = outputsOf(snapshot);
  const io = testIo();
  new LocksPrinter({ output: 'table', sortBy: 'name', allNamespaces: false, watch: false }, io).printAll(
    listing,
  );
  const now = { holder: row.holder, sinceMs: null, expiredMs: null };
  const locks = [{ ...orders, lockKind: orders.kind, row, now, entries: [] }];
  const protection = protectionStatusForUi(snapshot, assessCluster(snapshot));
  const content = { context: '', nowMs: t0, locks, protection, seen: [], caveats: [] };
  const title = /<h1>(.*)<\/h1>/.exec(renderLockListPage(content, new URLSearchParams()))?.[1];
  const plainBanner = page.replace('<small>', '\n').replaceAll(/<[^>]*>/g, '');
  return {
    locks: io.text,
    status: statusTable(status, false, Infinity),
    explain: renderExplanation(explanation, 'table'),
    banner: plainBanner,
    page: `${title}\n${plainBanner}`,
  };
}

const exposure = /can be stolen|(?:not|partly) protected|theft passes|audit only|warning only|^Exposed/im;

/** What a headline says, and what may then not follow it. */
const contradictions: readonly (readonly [headline: RegExp, rest: RegExp])[] = [
  [/no problem/i, exposure],
  [/no problem/i, /is not known|expired|No leader/],
  [/^Protected|is protected: [^.]*\.$/, exposure],
  [/^Protected: (?!.*(?:problem|Several))/, /^Problems/m],
  [/^(?:Not protected|Protection is not known)/, /\d protected(?!.*by the settings)/],
  [/^(?:Not protected|Protection is not known)/, /^(?![^]*the settings would give)[^]* {2}protected {2}/],
  [/(?:not|partly) protected|not known|can be stolen|a problem/i, /nothing needs to be done/i],
];

it('a headline never contradicts what follows', () => {
  const met = new Set<RegExp>();
  const property = fc.property(clusters, fc.option(hidings, { freq: 2 }), (cluster, hiding) => {
    for (const [command, text] of Object.entries(textsOf(snapshotOf(cluster, hiding)))) {
      const [first = '', ...rest] = text.split('\n');
      for (const [headline, forbidden] of contradictions.filter(([each]) => each.test(first))) {
        met.add(headline);
        expect(rest.join('\n'), `${command}: ${first}`).not.toMatch(forbidden);
      }
      if (/no problem/i.test(first)) expect(first, command).not.toMatch(exposure);
    }
  });
  const healthy: Cluster = {
    configuration: 'filled',
    heartbeatAgeS: 2,
    isSuspended: false,
    hasStandIn: true,
    hasBypass: false,
    failingTask: null,
    servers: {},
    enforcement: 'Deny',
    deadHolder: 'Wait',
    stop: null,
    holder: 'its pod is known',
    renewedAgoMs: 2_000,
  };
  const changes: readonly Partial<Cluster>[] = [
    {},
    { holder: 'its pod is not known' },
    { renewedAgoMs: 600_000 },
  ];
  fc.assert(property, { ...runs, examples: changes.map((each) => [{ ...healthy, ...each }, null]) });
  expect(met.size).toBe(contradictions.length);
});

it('an object that was not read never becomes a claim', () => {
  const promised = new Set<unknown>();
  const property = fc.property(clusters, hidings, (cluster, hiding) => {
    const [truth, shown] = [outputsOf(snapshotOf(cluster)), outputsOf(snapshotOf(cluster, hiding))];
    promised.add(shown.row.protection).add(shown.row.ifHolderDies?.action);

    if (shown.status.protected) expect(truth.status.protected).toBe(true);
    if (shown.status.protection.answer === 'no') expect(truth.status.protected).toBe(false);
    if (shown.status.protection.remedy !== null) expect(truth.status.protection.remedy).not.toBeNull();
    expect([truth.row.protection, null]).toContain(shown.row.protection);
    expect([truth.row.ifHolderDies?.action, undefined]).toContain(shown.row.ifHolderDies?.action);
    expect([truth.explanation.takeover?.outcome, undefined]).toContain(shown.explanation.takeover?.outcome);
    expect([truth.explanation.whileDown, 'Unknown']).toContain(shown.explanation.whileDown);
  });
  fc.assert(property, runs);
  expect([...promised]).toEqual(expect.arrayContaining(['Enforcing', 'Release', null]));
});
