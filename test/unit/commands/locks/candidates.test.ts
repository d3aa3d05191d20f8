/** The findings of `locks` that come from the candidates of a lock, each beside the nearest healthy cases. */
import { describe, expect, it } from 'vitest';
import { runLocksCommand } from '../../../../src/commands/locks/locks.ts';
import type { LockRow } from '../../../../src/inspect/cluster/rows/lock-rows.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { formatRfc3339Seconds } from '../../../../src/text/print/words.ts';
import { t0, type Written } from '../../../support/inspect/leases.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import { resultOf } from '../../../support/commands/io.ts';

const old = 'web-7d4b9c6f5d-bbbbb';
const old2 = 'web-7d4b9c6f5d-ccccc';
const fresh = 'web-5c9f7b6d48-ddddd';
const fresh2 = 'web-5c9f7b6d48-fffff';
const other = 'api-7d4b9c6f5d-ggggg';
const ago = (seconds: number): string => formatRfc3339Seconds(t0 - seconds * 1_000);

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => (cluster = started));

interface PodState {
  readonly ageS?: number;
  readonly status?: JsonObject;
  readonly containers?: readonly JsonObject[];
  readonly metadata?: JsonObject;
}

/** A ready pod of a Deployment. Those of the new revision are five minutes old. */
function pod(name: string, state: PodState = {}): JsonObject {
  const { ageS = [fresh, fresh2].includes(name) ? 300 : 9_000, containers = [{ name: 'manager' }] } = state;
  const owner = name.slice(0, name.lastIndexOf('-'));
  const labels = { 'pod-template-hash': owner.slice(owner.lastIndexOf('-') + 1) };
  const ownerReferences = [{ kind: 'ReplicaSet', name: owner, controller: true }];
  const status = {
    ready: true,
    started: true,
    state: { running: { startedAt: ago(ageS) } },
    ...state.status,
  };
  return {
    metadata: {
      name,
      namespace: 'team',
      uid: name,
      resourceVersion: '1',
      creationTimestamp: ago(ageS),
      labels,
      ownerReferences,
      ...state.metadata,
    },
    spec: { nodeName: 'node-1', containers: [...containers] },
    status: { containerStatuses: [status] },
  };
}

const withFlag = (flag: string): PodState => ({ containers: [{ name: 'manager', args: [flag] }] });
const off = withFlag('--leader-elect=false');
const on = withFlag('--leader-elect');

function event(kind: string, name: string, reason: string, message: string): JsonObject {
  const metadata = { name: `${name}.${message.length}`, namespace: 'team', resourceVersion: '1' };
  return {
    metadata,
    involvedObject: { kind, namespace: 'team', name },
    reason,
    message,
    lastTimestamp: ago(1_000),
  };
}

const ledBefore = (name: string, lock = 'orders'): JsonObject =>
  event('Lease', lock, 'LeaderElection', `${name}_x became leader`);
const heldBy = (name: string, forS = 8_000): Written => ({
  holder: `${name}_x`,
  acquiredAgoMs: forS * 1_000,
  createdAgoMs: forS * 1_000,
});
const released: Written = { holder: null, durationS: 1, renewedAgoMs: 100_000, acquiredAgoMs: 100_000 };
const expired: Written = { ...heldBy(old), renewedAgoMs: 100_000 };

type Scene = [leases: Record<string, Written>, pods: readonly JsonObject[], events?: readonly JsonObject[]];

/** The findings as `LOCK CODE: MESSAGE`, without those that a lock shows by itself. */
async function findingsIn(...[leases, pods, events = []]: Scene): Promise<readonly string[]> {
  cluster.leases('team', leases);
  cluster.lists.set('/api/v1/namespaces/team/pods', pods);
  cluster.lists.set('/api/v1/namespaces/team/events', events);
  const options = {
    kubeconfig,
    lockwardenNamespace: 'lockwarden-system',
    allNamespaces: false,
    watch: false,
  };
  const { text } = await resultOf((io) =>
    runLocksCommand({ ...options, sortBy: 'name', output: 'json' }, io),
  );
  return (JSON.parse(text) as { locks: LockRow[] }).locks.flatMap(({ name, findings }) =>
    findings
      .filter(({ code }) => /^(no|two|stuck)-/.test(code))
      .map(({ code, message }) => `${name} ${code}: ${message}`),
  );
}

function finds(cases: readonly [string, string | RegExp, ...Scene][]): void {
  it.each(cases)('is found if %s', async (_, text, ...scene) =>
    expect(await findingsIn(...scene)).toEqual([expect.stringMatching(text)]),
  );
}

function isQuiet(cases: readonly [string, ...Scene][]): void {
  it.each(cases)('is none if %s', async (_, ...scene) => expect(await findingsIn(...scene)).toEqual([]));
}

describe('a stuck rollout', () => {
  const leases = { orders: heldBy(old) };
  const unready = (name: string, { status, ...more }: PodState = {}) =>
    pod(name, { ...more, status: { ready: false, ...status } });
  const restarted = (name: string, restartCount = 6) =>
    unready(name, { status: { restartCount, state: { waiting: {} } } });
  const killed = (name: string) => [
    event('Pod', name, 'Killing', 'Container manager failed liveness probe, will be restarted'),
  ];
  const slow = { containers: [{ readinessProbe: { initialDelaySeconds: 280 } }] };

  finds([
    [
      'a new pod runs, and only the leader is ready',
      `stuck-rollout: .*deployment/web .*the new pod ${fresh} has run for 5m without becoming ready, and only the leader ${old} is ready`,
      leases,
      [pod(old), unready(old2), unready(fresh)],
    ],
    [
      'its probe kills the new pod',
      `stuck-rollout: .*${fresh} fails its liveness or startup probe, and has been restarted 6 times`,
      leases,
      [pod(old), restarted(fresh)],
      killed(fresh),
    ],
  ]);
  isQuiet([
    ['the new pod has just started', leases, [pod(old), unready(fresh, { ageS: 30 })]],
    ['the new pod is ready', leases, [pod(old), pod(fresh)]],
    ['it crashes', leases, [pod(old), restarted(fresh)]],
    ['its probe has killed it once', leases, [pod(old), restarted(fresh, 1)], killed(fresh)],
    ['its startup probe has not passed', leases, [pod(old), unready(fresh, { status: { started: false } })]],
    ['its probe has an initial delay', leases, [pod(old), unready(fresh, slow)]],
    [
      'a standby is ready without leading',
      leases,
      [pod(old), pod(old2), unready(fresh), restarted(fresh2)],
      killed(fresh2),
    ],
    ['there is only a standby of the same revision', leases, [pod(old), unready(old2, { ageS: 300 })]],
    ['the leader is the new pod', { orders: heldBy(fresh, 200) }, [pod(fresh), unready(old)]],
    [
      'the new pod is being deleted',
      leases,
      [pod(old), unready(fresh, { metadata: { deletionTimestamp: ago(1) } })],
    ],
    [
      'the pod is of another workload',
      leases,
      [pod(old), unready('web-api-5c9f7b6d48-ddddd', { ageS: 300 })],
    ],
  ]);
});

describe('a lock without candidates', () => {
  const leases = { orders: released };
  const events = [ledBefore(old)];

  finds([
    [
      'a standby of the holder’s revision runs on',
      `no-candidate: .*the pod ${old2} runs$`,
      leases,
      [pod(old2)],
      events,
    ],
    [
      'a pod of the next revision runs',
      `no-candidate: .*the pod ${fresh} runs.*diagnose`,
      leases,
      [pod(fresh)],
      events,
    ],
    [
      'new pods have their election on',
      'no-candidate: .*diagnose',
      leases,
      [pod(fresh, on), pod(fresh2, on)],
      events,
    ],
    ['the holder had the same flag', 'no-candidate', leases, [pod(old2, off)], events],
  ]);
  isQuiet([
    [
      'no pod has run for long enough',
      leases,
      [pod(fresh, { ageS: 5 }), pod(fresh2, { status: { state: {} } })],
      events,
    ],
    ['it was released just now', { orders: { ...released, renewedAgoMs: 5_000 } }, [pod(old)], events],
    ['only another workload runs', leases, [pod(other)], events],
  ]);
});

describe('an election that is off', () => {
  const events = [ledBefore(old)];
  const plain = [pod(fresh), pod(fresh2)];
  const flagged = [pod(fresh, off), pod(fresh2, off)];
  const proven = `no-election: the election of deployment/web is off: the pod ${fresh} and 1 other run with --leader-elect=false`;
  const suspected = 'no-election: the election of deployment/web seems to be off';

  finds([
    ['a flag proves it, and the lock was released', proven, { orders: released }, flagged, events],
    ['a flag proves it, and the lock has expired', proven, { orders: expired }, flagged],
    [
      'an old pod still leads',
      `${proven}, beside the leader ${old}`,
      { orders: heldBy(old) },
      [pod(old, on), ...flagged],
    ],
    ['two new pods leave a released lock alone', suspected, { orders: released }, plain, events],
    ['two new pods leave an expired lock alone', suspected, { orders: expired }, plain],
    [
      'the pod whose flag turns the election on is no evidence',
      `although the newer pod ${fresh} and 1 other run`,
      { orders: expired },
      [pod(fresh.replace(/.{5}$/, 'bbbbb'), on), ...plain],
    ],
  ]);
  isQuiet([
    ['one pod runs without an election', { orders: released }, [pod(fresh, off)], events],
    [
      'the new pods still wait for a long lease',
      { orders: { ...expired, durationS: 600, renewedAgoMs: 700_000 } },
      plain,
    ],
    ['the new pods use another lock', { orders: expired, renamed: heldBy(fresh, 200) }, plain],
    ['the lock is a mutex that was never renewed', { orders: { ...expired, acquiredAgoMs: 100_000 } }, plain],
    ['the leader has the same flag', { orders: heldBy(old) }, [pod(old, off), ...flagged]],
    ['the new pods have their election on', { orders: expired }, [pod(fresh, on), pod(fresh2, on)]],
  ]);
});

describe('a workload with two locks', () => {
  const pods = [pod(old), pod(fresh)];
  const renamed = { orders: heldBy(old), renamed: heldBy(fresh, 200) };
  const withSidecar = pod(fresh, { containers: [{ name: 'manager' }, { name: 'resizer' }] });

  finds([
    [
      'a rollout has renamed its lock',
      `^renamed two-locks: deployment/web seems .*${fresh} holds this one, and the old pod ${old} holds lease/team/orders$`,
      renamed,
      pods,
    ],
    [
      'an Argo Rollout has renamed its lock',
      `^renamed two-locks: .*${fresh} holds this one, and the old pod ${old} holds lease/team/orders$`,
      renamed,
      [old, fresh].map((name) =>
        pod(name, { metadata: { labels: { 'rollouts-pod-template-hash': name.split('-')[1] ?? '' } } }),
      ),
    ],
  ]);
  isQuiet([
    ['the old pod is gone', renamed, [pod(fresh)]],
    ['the old lock has expired', { ...renamed, orders: { ...expired, renewedAgoMs: 17_000 } }, pods],
    ['one revision holds both', { orders: heldBy(old), shard: heldBy(old2, 200) }, [pod(old), pod(old2)]],
    [
      'the new pod has taken an old shard',
      { orders: heldBy(old), shard: { ...heldBy(fresh, 200), createdAgoMs: 7_000_000 } },
      pods,
    ],
    ['the old revision has held the new lock', renamed, pods, [ledBefore(old2, 'renamed')]],
    [
      'the new pod also holds an old lock',
      { ...renamed, shard: { ...heldBy(fresh, 200), createdAgoMs: 7_000_000 } },
      pods,
    ],
    ['each old pod has a lock', { ...renamed, shard: heldBy(old2) }, [...pods, pod(old2)]],
    ['the new pod has a new sidecar', renamed, [pod(old), withSidecar]],
    ['the locks are named after their pods', { [old]: heldBy(old), [fresh]: heldBy(fresh, 200) }, pods],
    ['the new lock is a mutex', { ...renamed, renamed: { ...heldBy(fresh, 3), renewedAgoMs: 3_000 } }, pods],
  ]);
});

describe('a lock of two workloads', () => {
  const leases = { orders: heldBy(other, 500) };
  const events = [ledBefore(old)];

  finds([
    [
      'its former holder’s workload still runs',
      'two-workloads: .*seem.*team/api holds it.*team/web held it before',
      leases,
      [pod(other), pod(fresh)],
      events,
    ],
  ]);
  isQuiet([
    ['that workload is gone', leases, [pod(other)], events],
    [
      'that workload has got a lock of its own',
      { ...leases, own: heldBy(fresh, 200) },
      [pod(other), pod(fresh)],
      events,
    ],
    ['the former holder was a replica', { orders: heldBy(fresh, 200) }, [pod(old), pod(fresh)], events],
  ]);
});
