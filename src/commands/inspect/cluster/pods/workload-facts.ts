/** Finds out what has become of the workloads whose locks have no leader, so that an abandoned lock is not taken for an outage. */
import type { KubeClient } from '../../../../api-server/client.ts';
import { workloadOf } from '../../../../core/pod-names.ts';
import type { Interval } from '../../../../core/time.ts';
import { at } from '../../../../core/locks/json.ts';
import { storedHolding, workloadKey, workloadResources } from '../../../../reports/diagnosis/abandoned.ts';
import type { Fact, Loss } from '../../../../reports/diagnosis/evidence.ts';
import { holderOf } from './holder.ts';
import type { LockStore } from '../../../history/lock-store.ts';
import type { HolderPods } from './holder-pods.ts';
import { getObject } from '../read.ts';

/** LIMIT: one small request each, all at once. The locks that were lost last come first. */
const workloadsMax = 30;

/** The live locks, with the pods that hold them. */
export function holdingFacts(locks: LockStore, { index }: HolderPods, now: Interval | null): readonly Fact[] {
  return [...locks.all()].flatMap((history) => {
    const holder = holderOf(history, now);
    const pod = holder?.isLive === true ? index.resolve(holder) : null;
    if (pod?.state !== 'runs' || history.last === null) return [];
    return storedHolding(history.lock, history.last.state, `${pod.namespace}/${pod.name}`);
  });
}

/** The workloads of vacant locks that have no pods, and want none. One that fails to create its pods has an outage. @throws KubeError */
export async function readGoneWorkloads(
  client: KubeClient,
  losses: readonly Loss[],
  { index, workloads }: HolderPods,
): Promise<readonly Fact[]> {
  const vacant = losses.filter(({ next, vacantMs }) => next === null && vacantMs !== null);
  const withoutPods = vacant
    .toSorted((a, b) => b.atMs - a.atMs)
    .flatMap(({ pod, atMs }) => {
      const [namespace = '', name = ''] = pod?.split('/') ?? [];
      const workload = workloadOf(name);
      const isListed = index.namespaces?.includes(namespace) ?? true;
      if (workload === null || !isListed || workloads?.hasReplicaOf({ namespace, name }) !== false) return [];
      const path = `/apis/apps/v1/namespaces/${encodeURIComponent(namespace)}/${workloadResources[workload.kind]}/${encodeURIComponent(workload.name)}`;
      return [[path, { workload: workloadKey(namespace, workload), atMs }] as const];
    });
  const reads = [...new Map(withoutPods)].slice(0, workloadsMax).map(async ([path, known]) => {
    const object = await getObject(client, path);
    const isScaledDown = at(object, 'spec', 'replicas') === 0;
    return object === null || isScaledDown ? [{ kind: 'gone', isScaledDown, ...known } as const] : [];
  });
  return (await Promise.all(reads)).flat();
}
