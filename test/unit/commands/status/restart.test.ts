/** What `status` says about a replica whose container has ended. */
import { expect, it } from 'vitest';
import { runStatusCommand } from '../../../../src/commands/status/status.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { formatRfc3339Seconds } from '../../../../src/text/print/words.ts';
import { resultOf } from '../../../support/commands/io.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import { install, metadataOf, own, ownNamespace } from '../../../support/inspect/installed.ts';
import { t0 } from '../../../support/inspect/leases.ts';

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  install(cluster);
});

function endedAfter(ranMs: number, exitCode = 137): JsonObject {
  const times = { startedAt: formatRfc3339Seconds(t0 - ranMs), finishedAt: formatRfc3339Seconds(t0) };
  return { terminated: { exitCode, reason: 'Error', message: 'the end of its log', ...times } };
}

/** Runs `status` while each of the containers belongs to a pod that is not ready. */
async function statusWith(...containers: readonly JsonObject[]): Promise<string> {
  const apps = `/apis/apps/v1/namespaces/${ownNamespace}`;
  const labels = {
    'app.kubernetes.io/name': 'lockwarden',
    'app.kubernetes.io/component': 'webhook',
    'pod-template-hash': 'a',
  };
  const metadata = (name: string) => ({ ...metadataOf(name), namespace: ownNamespace, labels });
  const status = {
    observedGeneration: 1,
    replicas: 3,
    updatedReplicas: 3,
    availableReplicas: 1,
    readyReplicas: 1,
  };
  cluster.objects.set(`${apps}/deployments/lockwarden`, { spec: { replicas: 3 }, status });
  cluster.lists.set(`${apps}/replicasets`, [{ metadata: metadata('lockwarden-a') }]);
  const pods = containers.map((each, index) => ({
    metadata: metadata(`lockwarden-a-${index}`),
    status: { containerStatuses: [{ name: 'lockwarden', ready: false, ...each }] },
  }));
  cluster.lists.set(`${own}/pods`, pods);
  cluster.lists.set(`${own}/events`, []);
  const options = {
    kubeconfig,
    namespace: ownNamespace,
    output: 'table',
    wait: false,
    timeout: '1s',
  } as const;
  const { text } = await resultOf((io) => runStatusCommand(options, io));
  return text.replaceAll(/\s+/g, ' ');
}

const running = { running: {} };
const backOff = { waiting: { reason: 'CrashLoopBackOff' } };
const killed = { restartCount: 0, state: endedAfter(20_000) };
const crashLoop = { restartCount: 3, state: backOff, lastState: endedAfter(1_000, 1) };

it.each([
  ['has just been killed', killed],
  ['has started again', { restartCount: 1, state: running, lastState: endedAfter(20_000) }],
  ['waits for its first restart', { restartCount: 0, state: backOff, lastState: endedAfter(20_000) }],
  ['has restarted before, long ago', { restartCount: 7, state: endedAfter(86_400_000) }],
])('a container that %s restarts', async (_, container) => {
  const text = await statusWith(container);
  expect(text).toMatch(/^Protected: [^.]*\. A replica restarts\. /);
  expect(text).toContain(
    'Pods pod lockwarden-a-0 restarts: lockwarden has ended with exit code 137 (Error) ',
  );
  expect(text).toMatch(/describe pod lockwarden-a-0 $/);
  expect(text).not.toMatch(/cannot start|its log|install/);
});

it.each([
  ['in its back-off', [crashLoop]],
  ['between two pauses', [{ ...crashLoop, state: running }]],
  ['beside one that restarts', [killed, crashLoop]],
])('a container that keeps crashing cannot start, %s', async (_, containers) => {
  const text = await statusWith(...containers);
  expect(text).toContain('New pods of lockwarden cannot start.');
  expect(text).toContain('exit code 1 (Error: the end of its log)');
});
