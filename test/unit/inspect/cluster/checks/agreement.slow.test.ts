/** For any snapshot, the commands say the same, and say nothing that depends on an object that was not read. Replicas agree with them. */
import * as fc from 'fast-check';
import type { Suspension } from '../../../../../src/webhook/judge/suspension.ts';
import { describe, expect, it } from 'vitest';
import { KubeError } from '../../../../../src/kube-client/errors.ts';
import { renderExplanation } from '../../../../../src/commands/explain/render.ts';
import { locksHeadline } from '../../../../../src/commands/locks/locks-summary.ts';
import { LocksPrinter } from '../../../../../src/commands/locks/locks-table.ts';
import { statusTable } from '../../../../../src/commands/status/table.ts';
import { renderProtectionBanner } from '../../../../../src/extras/live-page/banner.ts';
import { renderLockListPage } from '../../../../../src/extras/live-page/page.ts';
import { LockHistoryStore } from '../../../../../src/inspect/locks/lock-store.ts';
import { assessCluster, shouldStatusFail } from '../../../../../src/inspect/cluster/checks/assessment.ts';
import { protectionAnswerLabels } from '../../../../../src/inspect/cluster/checks/answer.ts';
import type { ClusterSnapshot } from '../../../../../src/inspect/cluster/snapshot/snapshot.ts';
import { lockExplanationOf } from '../../../../../src/commands/explain/explanation.ts';
import { explanationInputsIn } from '../../../../../src/commands/explain/subject.ts';
import { lockListingOf } from '../../../../../src/commands/locks/lock-listing.ts';
import { clusterStatusOf } from '../../../../../src/commands/status/report.ts';
import { shownProtectionOf } from '../../../../../src/extras/live-page/live-locks.ts';
import { monotonicMs } from '../../../../../src/core/time/time.ts';
import { emptyProtectionCounts } from '../../../../../src/features/protection/protection.ts';
import {
  withServerReport,
  type ApiServerReport,
} from '../../../../../src/webhook/heartbeat/server-report.ts';
import { PolicyStore } from '../../../../../src/policy/store.ts';
import { resultOf, testIo } from '../../../../support/commands/io.ts';
import { lease, orders, t0 } from '../../../../support/inspect/leases.ts';
import { install, ownNamespace, proof, standIn } from '../../../../support/inspect/installed.ts';
import { found, missing, snapshotWith, forecastsWith } from '../../support/snapshots.ts';
import { clusterPerTest, type Cluster as FakeCluster } from '../../../../support/inspect/cluster.ts';
import { World } from '../../../extras/diagnosis/replica/world.ts';
import { podObject, timeAt } from '../../../extras/diagnosis/objects.ts';
import { listAt, objectAt, textAt } from '../../../../../src/general/json.ts';
import { runDiagnoseCommand } from '../../../../../src/extras/diagnosis/command/diagnose.ts';
import { runExplainCommand } from '../../../../../src/commands/explain/explain.ts';
import { runLocksCommand } from '../../../../../src/commands/locks/locks.ts';
import { runStatusCommand } from '../../../../../src/commands/status/status.ts';
import { readClusterSnapshot } from '../../../../../src/inspect/cluster/reading/read-cluster.ts';
import { lockRowOf, rowProblemsOf } from '../../../../../src/inspect/cluster/rows/lock-rows.ts';
import { needsAttention } from '../../../../../src/inspect/locks/finding-codes.ts';
import { toObjectRead } from '../../../../../src/inspect/cluster/snapshot/object-read.ts';
import type { HealthObjects } from '../../../../../src/inspect/cluster/snapshot/own-objects.ts';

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
  suspendedNamespace: mostly<string | null>(null, 'team', 'other'),
  hasStandIn: mostly(true, false),
  hasBypass: mostly(false, true),
  failingTask: mostly<string | null>(null, 'PodLookups', 'PolicyWatch', 'Summary'),
  servers: mostly<Partial<ApiServerReport>>(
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

const healthy: Cluster = {
  configuration: 'filled',
  heartbeatAgeS: 2,
  isSuspended: false,
  suspendedNamespace: null,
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

const parts = [
  'configuration',
  'heartbeat',
  'suspension',
  'namespaceSuspensions',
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
const holderPodFacts = [{ uid: 'uid-orders', version: 1, acquireTime: null, transitions: null, holder, pod }];
const facts = { holderPodFacts, deleted: null };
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

function suspensionsOf({ suspendedNamespace: namespace }: Cluster): readonly Suspension[] {
  return namespace === null ? [] : [{ namespace, by: 'ann', reason: 'INC-43', since: '', until: null }];
}

function objectsOf(cluster: Cluster): Partial<HealthObjects> {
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
        : found(withServerReport(proof(heartbeatAgeS), { ...servers, by: 'a', atMs: t0 })),
    suspension: cluster.isSuspended
      ? { kind: 'found', object: { by: 'ann', reason: 'INC-42', since: '', until: null } }
      : missing,
    namespaceSuspensions: { kind: 'found', object: suspensionsOf(cluster) },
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
      (part) => [part, part === 'standIn' ? [toObjectRead(error)] : toObjectRead(error)] as const,
    ),
  );
  return snapshotWith({
    locks: locksOf(cluster, !isHidden('facts')),
    objects: { ...objectsOf(cluster), ...Object.fromEntries(unread) },
    context: {
      policies: { store, statuses: [], errors: isHidden('policies') ? errors : [] },
      hasFacts: !isHidden('facts'),
      forecastOf: forecastsWith(new Map(isHidden('stop') ? [] : [['team', cluster.stop]])),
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
    page: renderProtectionBanner(shownProtectionOf(snapshot, assessCluster(snapshot))),
  };
}

const runs = { numRuns: 400 };

it('the commands agree', async () => {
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
    // The suspension of another namespace changes nothing about this lock.
    const isLockProtected =
      cluster.suspendedNamespace === 'other'
        ? outputsOf(snapshotOf({ ...cluster, suspendedNamespace: null }, hiding)).status.protected
        : status.protected;
    const state = row.lease === 'free' ? 'free' : 'protected';
    const counted = new RegExp(`Against theft: 1 ${state}\\.$|^1 lock of team, ${state}\\. No problem`);
    expect(counted.test(locksHeadline(listing))).toBe(isLockProtected);
    expect(
      renderExplanation(explanation, 'table').includes(
        'a theft is rejected until the lease is about to expire.\n',
      ),
    ).toBe(isLockProtected);
    if (cluster.suspendedNamespace !== null) expect(status.protected).toBe(false);
    if (status.protected)
      expect(shouldStatusFail(status.summary.causes, true)).toBe(status.switch === 'Missing');
    if (status.state !== 'Running') expect(shouldStatusFail(status.summary.causes, false)).toBe(true);
    if (cluster.isSuspended || cluster.suspendedNamespace === 'team')
      expect(row.ifHolderDies?.action).not.toBe('Release');
  });
  await fc.assert(property, runs);
  expect(answers.size).toBe(4);
});

/** The texts for people, each with its headline in the first line. */
function textsOf(snapshot: ClusterSnapshot): Readonly<Record<string, string>> {
  const { status, listing, row, explanation, page } = outputsOf(snapshot);
  const io = testIo();
  new LocksPrinter(
    { output: 'table', sortBy: 'name', allNamespaces: false, watch: false, isTried: false },
    io,
  ).printAll(listing);
  const now = { holder: row.holder, sinceMs: null, expiredMs: null };
  const locks = [{ ...orders, lockKind: orders.kind, row, now, entries: [] }];
  const protection = shownProtectionOf(snapshot, assessCluster(snapshot));
  const content = {
    context: '',
    nowMs: t0,
    answeredMs: t0,
    currentForMs: 1,
    locks,
    protection,
    seen: [],
    caveats: [],
  };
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
  [/(?:not|partly) protected|not known|can be stolen|a problem/i, /found nothing to do/i],
];

it('a headline never contradicts what follows', async () => {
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
  const changes: readonly Partial<Cluster>[] = [
    {},
    { holder: 'its pod is not known' },
    { renewedAgoMs: 600_000 },
  ];
  await fc.assert(property, { ...runs, examples: changes.map((each) => [{ ...healthy, ...each }, null]) });
  expect(met.size).toBe(contradictions.length);
});

it('an object that was not read never becomes a claim', async () => {
  const promised = new Set<unknown>();
  const property = fc.property(clusters, hidings, (cluster, hiding) => {
    const truth = outputsOf(snapshotOf(cluster));
    const shown = outputsOf(snapshotOf(cluster, hiding));
    promised.add(shown.row.protection).add(shown.row.ifHolderDies?.action);

    if (shown.status.protected) expect(truth.status.protected).toBe(true);
    if (shown.status.protection.answer === 'no') expect(truth.status.protected).toBe(false);
    if (shown.status.protection.remedy !== null) expect(truth.status.protection.remedy).not.toBeNull();
    // Without a webhook and a heartbeat, a theft passes whether or not a suspension is left over.
    const isGone = cluster.configuration === 'missing' && cluster.heartbeatAgeS === null;
    const isLeftOverHidden =
      isGone && truth.row.protection === 'Suspended' && shown.row.protection === 'Nothing';
    expect([isLeftOverHidden ? 'Nothing' : truth.row.protection, null]).toContain(shown.row.protection);
    expect([truth.row.ifHolderDies?.action, undefined]).toContain(shown.row.ifHolderDies?.action);
    expect([truth.explanation.takeover?.outcome, undefined]).toContain(shown.explanation.takeover?.outcome);
    expect([truth.explanation.whileDown, 'Unknown']).toContain(shown.explanation.whileDown);
  });
  const leftOver = { ...healthy, configuration: 'missing', heartbeatAgeS: null, isSuspended: true };
  const hiding = { parts: ['suspension' as const], error: new KubeError('forbidden', 'it is denied') };
  await fc.assert(property, { ...runs, examples: [[leftOver, hiding]] });
  expect([...promised]).toEqual(expect.arrayContaining(['Enforcing', 'Release', null]));
});

describe('a lock without a leader', () => {
  let cluster: FakeCluster;
  const { kubeconfig } = clusterPerTest((started) => {
    cluster = started;
    install(cluster);
  });
  const clock = { monotonicMs: () => start, wallMs: () => t0 };
  const first = 'app-7d4b9c8f6d-bbbbb';
  const twin = 'app-7d4b9c8f6d-ccccc';
  const newer = 'app-5c9f7b6d48-ddddd';
  const podsPath = '/api/v1/namespaces/team/pods';
  /** The second in which the holder stops. The commands run in the second 0. */
  const stop = -100;
  const deleted = (world: World) =>
    world.pod(first, { deleted: stop - 1, ended: { at: stop + 1, exitCode: 0 } });

  function completes(world: World): void {
    const terminated = { exitCode: 0, reason: 'Completed', finishedAt: timeAt(stop + 1) };
    const status = { phase: 'Succeeded', containerStatuses: [{ name: 'main', state: { terminated } }] };
    world.objects.set(`${podsPath}/${first}`, { ...podObject(first), status });
  }

  function upgrades(world: World, flag: string): void {
    deleted(world);
    world.objects.set(`${podsPath}/${newer}`, {
      ...podObject(newer),
      spec: { containers: [{ name: 'main', args: [flag] }] },
    });
  }

  /** Shows the commands what the replica has seen and recorded. */
  function mirror({ objects, events }: World): void {
    const startingWith = (prefix: string) =>
      [...objects].flatMap(([key, each]) => (key.startsWith(prefix) ? [objectAt(each)] : []));
    const pods = startingWith(podsPath).filter(
      (each) => textAt(each, 'metadata', 'deletionTimestamp') === '',
    );
    for (const path of [podsPath, '/api/v1/pods']) cluster.lists.set(path, pods);
    const leases = startingWith('metadata.name=').map((each) => objectAt(listAt(each, 'items')[0]));
    for (const scope of ['', '/namespaces/team']) {
      cluster.lists.set(`/apis/coordination.k8s.io/v1${scope}/leases`, leases);
      cluster.lists.set(
        `/api/v1${scope}/events`,
        events.map(({ id, annotations }) => ({
          metadata: { name: id, namespace: 'team', uid: id, resourceVersion: '1', annotations },
          involvedObject: orders,
        })),
      );
    }
  }

  async function alarmsOfCommands(): Promise<Record<string, boolean>> {
    const common = { kubeconfig, lockwardenNamespace: ownNamespace, output: 'json' } as const;
    const scoped = { ...common, namespace: 'team', allNamespaces: false };
    const data = async (run: Parameters<typeof resultOf>[0]): Promise<unknown> =>
      JSON.parse((await resultOf(run, { clock })).text);
    const locks = await resultOf(
      (io) => runLocksCommand({ ...scoped, watch: false, sortBy: 'name', failOn: 'any' }, io),
      { clock },
    );
    const status = await data((io) =>
      runStatusCommand(
        { kubeconfig, namespace: ownNamespace, output: 'json', wait: false, timeout: '1s' },
        io,
      ),
    );
    const explanation = await data((io) => runExplainCommand({ ...common, lock: 'lease/orders' }, io));
    const diagnosis = await data((io) => runDiagnoseCommand({ ...scoped, log: [], auditLog: [] }, io));
    // The page shows these rows.
    const { snapshot } = await readClusterSnapshot({
      client: cluster.server.client,
      clock,
      namespace: null,
      ownNamespace,
    });
    return {
      locks: locks.exitCode === 3,
      status: listAt(status, 'locks', 'problems').length > 0,
      explain: listAt(explanation, 'findings').some((each) => needsAttention(textAt(each, 'code'))),
      diagnose: listAt(diagnosis, 'incidents').length + listAt(diagnosis, 'findings').length > 0,
      page: rowProblemsOf(lockRowOf(snapshot, orders)!).length > 0,
    };
  }

  it.each<[string, boolean, (world: World) => void]>([
    ['hangs', true, () => undefined],
    ['crashes', true, (world) => world.pod(first, { ended: { at: stop + 1, exitCode: 2 } })],
    [
      'is deleted, and its standby does not take over',
      true,
      (world) => {
        deleted(world);
        world.pod(twin, {});
      },
    ],
    ['is upgraded, and the new pod does not take over', true, (world) => upgrades(world, '--leader-elect')],
    ['is upgraded to one pod without an election', false, (world) => upgrades(world, '--leader-elect=false')],
    ['is the last pod, and is deleted', false, deleted],
    ['completes', false, completes],
    ['releases it after a task, and runs on', false, (world) => world.write('orders', '')],
  ])('whose holder %s is an outage in all outputs, or in none: %s', async (_, isOutage, play) => {
    const world = await Object.assign(new World(), { second: stop - 8, acquired: stop - 8 }).lead(first);
    world.renewing.clear();
    play(world);
    await world.pass(-stop);
    mirror(world);
    const alarms = {
      ...(await alarmsOfCommands()),
      Events: world.events.some(({ type }) => type === 'Warning'),
      gauge: world.recorder.leaderless > 0,
    };
    expect(alarms).toEqual(Object.fromEntries(Object.keys(alarms).map((key) => [key, isOutage])));
  });
});
