/** Reads the workload that makes a pod. */
import type { KubeClient } from '../../../api-server/client.ts';
import type { Workload } from '../../../reports/diagnosis/remedy/deployed.ts';
import { workloadNameOf } from '../cluster/pods/workloads.ts';
import { textAt, type JsonObject } from '../../../core/locks/json.ts';
import { getObject } from '../cluster/read.ts';

const kinds = ['deployment', 'statefulset', 'daemonset'] as const;

/** Null for a pod of anything else. @throws KubeError */
export async function readWorkload(client: KubeClient, pod: JsonObject): Promise<Workload | null> {
  const [called, name = ''] = workloadNameOf(textAt(pod, 'metadata', 'name'), pod).split('/');
  const kind = kinds.find((each) => each === called);
  if (kind === undefined) return null;
  const namespace = textAt(pod, 'metadata', 'namespace');
  const object = await getObject(
    client,
    `/apis/apps/v1/namespaces/${namespace}/${kind}s/${encodeURIComponent(name)}`,
  );
  return object && { kind, name, object };
}
