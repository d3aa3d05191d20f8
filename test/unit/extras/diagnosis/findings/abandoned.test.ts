/** What `locks`, `status` and the page make of a lock that was left behind by a renaming. */
import { describe, expect, it, onTestFinished } from 'vitest';
import { runExplainCommand } from '../../../../../src/commands/explain/explain.ts';
import { runLocksCommand } from '../../../../../src/commands/locks/locks.ts';
import { runStatusCommand } from '../../../../../src/commands/status/status.ts';
import { renderLockDetailPage } from '../../../../../src/extras/live-page/lock-page.ts';
import { renderLockListPage } from '../../../../../src/extras/live-page/page.ts';
import { LiveLocks } from '../../../../../src/extras/live-page/live-locks.ts';
import { monotonicMs } from '../../../../../src/core/time/time.ts';
import { formatRfc3339Seconds } from '../../../../../src/text/print/words.ts';
import { apiVersion } from '../../../../../src/policy/api.ts';
import { t0, type Written } from '../../../../support/inspect/leases.ts';
import { a, b, c } from '../command/support/scene.ts';
import { clusterPerTest, type Cluster } from '../../../../support/inspect/cluster.ts';
import { install, metadataOf, ownNamespace } from '../../../../support/inspect/installed.ts';
import { resultOf, type Result } from '../../../../support/commands/io.ts';
import { processIo } from '../../../../../src/commands/cli/io.ts';

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  install(cluster);
});

const uuid = '07e4c0d1-d4a9-4433-9e15-5e82215ab04b';
const expired = { holder: `${a}_${uuid}`, renewedAgoMs: 120_000, acquiredAgoMs: 600_000 };
const released = { holder: null, durationS: 1, renewedAgoMs: 120_000, acquiredAgoMs: 120_000 };
const why =
  'the workload team/app now holds lease/team/new instead. The lock may be deleted, unless a pod fails';

/** The pod `a` held the lock `old`. Only `pod` runs now, and holds the lock `new`. */
function setUp(old: Written, pod: string): void {
  const held = { holder: `${pod}_${uuid}`, createdAgoMs: 130_000, acquiredAgoMs: 130_000 };
  cluster.leases('team', { old, new: held });
  cluster.lists.set('/api/v1/namespaces/team/pods', [
    { metadata: { ...metadataOf(pod), namespace: 'team' } },
  ]);
  const event = {
    metadata: { ...metadataOf('old.1'), namespace: 'team' },
    involvedObject: { kind: 'Lease', namespace: 'team', name: 'old' },
    reason: 'LeaderElection',
    message: `${expired.holder} became leader`,
    lastTimestamp: formatRfc3339Seconds(t0 - 600_000),
  };
  for (const path of ['/api/v1/namespaces/team/events', '/api/v1/events']) cluster.lists.set(path, [event]);
}

function revisionOf(name: string, ageS: number) {
  const owner = name.slice(0, name.lastIndexOf('-'));
  const creationTimestamp = formatRfc3339Seconds(t0 - ageS * 1_000);
  const labels = { 'pod-template-hash': owner.slice(owner.lastIndexOf('-') + 1) };
  const ownerReferences = [{ kind: 'ReplicaSet', name: owner, controller: true }];
  return {
    metadata: { ...metadataOf(name), namespace: 'team', creationTimestamp, labels, ownerReferences },
    spec: { containers: [{ name: 'manager' }] },
  };
}

const clock = { monotonicMs: () => monotonicMs(0), wallMs: () => t0 };
const connection = { kubeconfig, lockwardenNamespace: ownNamespace };

function runLocks(failOn: string): Promise<Result> {
  const listing = { output: 'table', sortBy: 'name', allNamespaces: false, watch: false } as const;
  return resultOf((io) => runLocksCommand({ ...listing, ...connection, failOn }, io), { clock });
}

function runStatus(output: 'table' | 'json'): Promise<Result> {
  const options = { kubeconfig, namespace: ownNamespace, output, wait: false, timeout: '1s' };
  return resultOf((io) => runStatusCommand(options, io), { clock });
}

describe.each([
  ['has expired', expired],
  ['was released', released],
])('an abandoned lock that %s', (_, old) => {
  it('is not offered for deletion under `staleRenewTime: Deny`', async () => {
    setUp(old, c);
    const policy = { metadata: { ...metadataOf('clocks'), generation: 1 }, spec: { staleRenewTime: 'Deny' } };
    cluster.lists.set(`/apis/${apiVersion}/clusterlockpolicies`, [policy]);
    const { text } = await runLocks('any');
    expect(text).toMatch(/clocks are behind, and then deleting the lock does not help/);
    expect(text).not.toContain('may be deleted');
  });

  it('is no problem in `locks`', async () => {
    setUp(old, c);
    const { exitCode, text } = await runLocks('any');
    expect(exitCode).toBe(0);
    expect(text).toMatch(/^1 of 2 locks of team can be stolen\./);
    expect(text).toContain('stolen. Against theft: 1 partly protected, 1 abandoned.\n');
    expect(text).toMatch(/^lease\/old .* abandoned$/m);
    expect(text).toContain(`lease/old abandoned: ${why}`);
    expect(text).not.toMatch(/no outage|nothing to do|why leaders were lost/);
    expect((await runLocks('abandoned')).exitCode).toBe(3);
  });

  it('is no problem in `status`', async () => {
    setUp(old, c);
    const { text } = await runStatus('table');
    expect(text).toMatch(/^Abandoned +lease\/team\/old: the workload/m);
    expect(text).not.toMatch(/problems/i);
    expect(JSON.parse((await runStatus('json')).text)).toMatchObject({
      locks: { problems: [], abandoned: [{ lock: 'lease/team/old' }] },
    });
  });

  it('is called so by `explain`', async () => {
    setUp(old, c);
    const { text } = await resultOf(
      (io) => runExplainCommand({ ...connection, lock: 'lease/old', output: 'table' }, io),
      { clock },
    );
    expect(text).toContain(`It is abandoned: ${why}`);
    expect(text).not.toMatch(/Problem|If its holder/);
  });

  it('is no problem on the page', async () => {
    setUp(old, c);
    const options = {
      ...connection,
      files: [],
      period: { fromMs: null, toMs: null, nowMs: Date.now() },
      cluster: false,
    };
    const live = await LiveLocks.start(options, {
      ...processIo(),
      clock,
      onCaveat: () => undefined,
    });
    onTestFinished(() => live.stop());
    const snapshot = await live.content(60_000);
    const query = new URLSearchParams({ lock: 'team/' });
    expect(renderLockListPage(snapshot, query)).toContain('<h1>2 locks</h1>');
    expect(renderLockDetailPage(snapshot, '/lease/team/old', query)).toContain(`abandoned</i> ${why}`);
  });
});

it('the vacant lock of a shard stays a problem', async () => {
  setUp(expired, b);
  expect((await runLocks('expired')).exitCode).toBe(3);
  expect((await runStatus('table')).text).toMatch(/^Problems +lease\/team\/old: its lease/m);
});

it('old leftovers push no recent outage out of `status`', async () => {
  const leftovers = Array.from(
    { length: 9 },
    (_, index) => [`job-${index}`, { renewedAgoMs: 3_000_000 }] as const,
  );
  cluster.leases('team', {
    ...Object.fromEntries(leftovers),
    recent: { renewedAgoMs: 60_000 },
    untimed: { durationS: null },
  });
  cluster.runElector('team');
  expect((await runStatus('table')).text).toMatch(
    /^Problems +lease\/team\/recent: [^]*lease\/team\/untimed: [^]*and 6 more/m,
  );
});

it('`status` reports two leaders during the rollout that renames a lock', async () => {
  setUp({ ...expired, renewedAgoMs: 1_000, createdAgoMs: 600_000 }, c);
  cluster.lists.set('/api/v1/namespaces/team/pods', [revisionOf(a, 9_000), revisionOf(c, 200)]);
  expect(JSON.parse((await runStatus('json')).text)).toMatchObject({
    locks: { problems: [{ lock: 'lease/team/new', code: 'two-locks' }] },
  });
  expect((await runStatus('table')).text).toMatch(/^Problems +lease\/team\/new: /m);
});

it('no command gives an all-clear for a protected lock that is abandoned', async () => {
  setUp(expired, c);
  cluster.leases('team', { old: expired });
  cluster.lists.set('/api/v1/namespaces/team/pods', []);
  cluster.lists.set('/apis/apps/v1/replicasets', []);
  const explained = resultOf(
    (io) => runExplainCommand({ ...connection, lock: 'lease/old', output: 'table' }, io),
    {
      clock,
    },
  );
  for (const { text } of [await explained, await runLocks('any'), await runStatus('table')]) {
    expect(text).not.toMatch(/nothing to do|no problem/i);
    expect(text.trimEnd().split('\n').at(-1)).toMatch(/lockwarden diagnose/);
  }
});
