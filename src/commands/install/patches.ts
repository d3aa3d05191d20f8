/** What the installer changes in the manifests, so that they fit the cluster. */
import type { KubeClient } from '../../kube-client/client.ts';
import { objectAt, textAt } from '../../general/json.ts';
import { enforcementLabel } from '../../policy/built-in.ts';
import type { Patch } from './overlay.ts';
import { listPrometheuses } from './prometheus.ts';

/** Keeps the value that an administrator has given the namespace's enforcement label, which `kubectl apply` would reset. */
export function enforcementPatch(value: string): Patch {
  const path = `/metadata/labels/${enforcementLabel.replace('/', '~1')}`;
  return { kind: 'Namespace', op: 'add', path, value };
}

export function pullSecretPatches(names: readonly string[]): readonly Patch[] {
  const value = names.map((name) => ({ name }));
  return names.length === 0
    ? []
    : [{ kind: 'Deployment', op: 'add', path: '/spec/template/spec/imagePullSecrets', value }];
}

/** Sets the labels that the cluster's Prometheus selects, and admits its namespace. Null unless there is exactly one. @throws KubeError */
export async function prometheusPatches(client: KubeClient): Promise<readonly Patch[] | null> {
  const all = await listPrometheuses(client);
  if (all.length !== 1) return null;
  const labelled = (kind: string, selector: string): readonly Patch[] => {
    const wanted = objectAt(all[0], 'spec', selector, 'matchLabels');
    const value = { 'app.kubernetes.io/name': 'lockwarden', ...wanted };
    return Object.keys(wanted).length === 0 ? [] : [{ kind, op: 'replace', path: '/metadata/labels', value }];
  };
  return [
    ...labelled('ServiceMonitor', 'serviceMonitorSelector'),
    ...labelled('PrometheusRule', 'ruleSelector'),
    {
      kind: 'NetworkPolicy',
      op: 'replace',
      // The peer that components/service-monitor adds.
      path: '/spec/ingress/1/from/2/namespaceSelector/matchLabels',
      value: { 'kubernetes.io/metadata.name': textAt(all[0], 'metadata', 'namespace') },
    },
  ];
}
