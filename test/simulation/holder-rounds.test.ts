import { expect, test } from 'vitest';
import { listAt, textAt } from '../../src/general/json.ts';
import { Stage } from './habits/stage.ts';
import { play, type Scenario } from './scenario.ts';
import type { Workload } from './workload.ts';

/** The number of partly protected locks by the gauge, and the status of the policy's condition `Enforcing`. */
async function reported({ leader, cluster }: Scenario, { lock }: Workload): Promise<readonly unknown[]> {
  const { values } = await leader.metrics.registry.getSingleMetric('lockwarden_locks_by_protection')!.get();
  const conditions = listAt(
    cluster.api.etcd.get('LockPolicy', lock.namespace, 'policy'),
    'status',
    'conditions',
  );
  const enforcing = conditions.find((each) => textAt(each, 'type') === 'Enforcing');
  return [values.find(({ labels }) => labels['state'] === 'Partial')?.value, textAt(enforcing, 'status')];
}

test('a leader that outlives its pod stays protected, but a mutex that another pod carries on does not', () =>
  play(async (scenario) => {
    const workload = await scenario.addWorkload({ policy: { enforcement: 'Deny' } });
    await scenario.wait(130_000);
    expect(await reported(scenario, workload)).toEqual([0, 'True']);
    const leader = workload.leaders[0]!;
    scenario.cluster.api.etcd.delete(leader.object());
    await scenario.wait(125_000);
    expect(await reported(scenario, workload)).toEqual([0, 'True']);
    const stage = new Stage(scenario.cluster, 'tasks', 'a task with a mutex');
    stage.leaseMs = 3_600_000;
    const task = stage.pod();
    const resource = scenario.cluster.random.uuid();
    await stage.hold(task, resource, 'passes');
    scenario.cluster.api.etcd.delete(scenario.cluster.api.etcd.get('Pod', 'tasks', task.name)!);
    await stage.hold(stage.pod(), resource, 'passes');
    await scenario.wait(150_000);
    expect(await reported(scenario, workload)).toEqual([1, 'True']);
  }));

test('the replicas together read a healthy holder’s pod about once a minute', () =>
  play(async (scenario) => {
    const { lock } = await scenario.addWorkload();
    await scenario.wait(10_000);
    const { network } = scenario.cluster;
    const { onSend } = network;
    let reads = 0;
    network.onSend = (peer, request) => {
      reads += Number(request.path.includes(`/${lock.namespace}/pods`));
      return onSend(peer, request);
    };
    await scenario.wait(195_000);
    expect(reads).toBe(3);
  }));
