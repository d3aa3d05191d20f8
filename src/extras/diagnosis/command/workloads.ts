import type { KubeClient } from '../../../kube-client/client.ts';
import type { Deployment, Pod } from '../../../kube-client/objects.ts';
import { get } from '../../../kube-client/requests.ts';
import { daemonSets, deployments, statefulSets } from '../../../kube-client/resources.ts';
import type { WorkloadObject } from '../../diagnosis/remedies/deployed.ts';
import { workloadNameOf } from '../../../inspect/cluster/snapshot/pods/workloads.ts';

const kinds = ['deployment', 'statefulset', 'daemonset'] as const;
const resources = { deployment: deployments, statefulset: statefulSets, daemonset: daemonSets };

/** Reads a pod's Deployment, StatefulSet or DaemonSet. Null for a pod of anything else. @throws KubeError */
export async function readWorkloadOfPod(client: KubeClient, pod: Pod): Promise<WorkloadObject | null> {
  const [called, name = ''] = workloadNameOf(pod.metadata?.name ?? '', pod).split('/');
  const kind = kinds.find((each) => each === called);
  if (kind === undefined) return null;
  const namespace = pod.metadata?.namespace ?? '';
  const object = await get<Deployment>(client, { ...resources[kind], namespace, name });
  return object && { kind, name, object };
}
