/** Two replicas of the real kube-scheduler, which elect as those of a highly available control plane do. kind's own has no rival. */
import { listAt, textAt, type JsonObject } from '../../../src/general/json.ts';
import type { KindCluster } from './cluster.ts';

const namespace = 'kube-system';
const kubeconfig = '/etc/kubernetes/scheduler.conf';
const rbac = 'rbac.authorization.k8s.io';

/** All objects have the name of the lock. The replicas have the image and the kubeconfig of kind's scheduler, and schedule no pod. */
export async function schedulers(cluster: KindCluster, name: string): Promise<readonly JsonObject[]> {
  const nodeName = `${cluster.state.cluster}-control-plane`;
  const own = await cluster.get(`/api/v1/namespaces/${namespace}/pods/kube-scheduler-${nodeName}`);
  const metadata = { name, namespace };
  const labels = { app: name };
  const configuration = {
    apiVersion: 'kubescheduler.config.k8s.io/v1',
    kind: 'KubeSchedulerConfiguration',
    clientConnection: { kubeconfig },
    leaderElection: { resourceName: name },
    profiles: [{ schedulerName: 'unused' }],
  };
  const container = {
    name: 'scheduler',
    image: textAt(listAt(own, 'spec', 'containers')[0], 'image'),
    imagePullPolicy: 'Never',
    command: ['kube-scheduler', '--config=/config/config.json', '--secure-port=0'],
    volumeMounts: [
      { name: 'config', mountPath: '/config' },
      { name: 'kubeconfig', mountPath: kubeconfig, readOnly: true },
    ],
  };
  const volumes = [
    { name: 'config', configMap: { name } },
    { name: 'kubeconfig', hostPath: { path: kubeconfig, type: 'File' } },
  ];
  const spec = { nodeName, hostNetwork: true, containers: [container], volumes };
  return [
    { apiVersion: 'v1', kind: 'ConfigMap', metadata, data: { 'config.json': JSON.stringify(configuration) } },
    {
      apiVersion: `${rbac}/v1`,
      kind: 'Role',
      metadata,
      rules: [
        {
          apiGroups: ['coordination.k8s.io'],
          resources: ['leases'],
          resourceNames: [name],
          verbs: ['get', 'update'],
        },
      ],
    },
    {
      apiVersion: `${rbac}/v1`,
      kind: 'RoleBinding',
      metadata,
      roleRef: { apiGroup: rbac, kind: 'Role', name },
      subjects: [{ apiGroup: rbac, kind: 'User', name: 'system:kube-scheduler' }],
    },
    {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata,
      spec: { replicas: 2, selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
    },
  ];
}
