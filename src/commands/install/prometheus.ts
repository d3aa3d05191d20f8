/** Checks whether a Prometheus reads the objects that the installer has applied. Nothing else would tell: without them, no alert fires. */
import type { KubeClient } from '../../kube-client/client.ts';
import { nullOnErrorKind } from '../../kube-client/errors.ts';
import { listWithoutPaging } from '../../kube-client/list.ts';
import type { Resource } from '../../kube-client/paths.ts';
import { get } from '../../kube-client/requests.ts';
import { labelsOf } from '../../kube-client/resource.ts';
import { namespaces } from '../../kube-client/resources.ts';
import { selectorMatches, type PolicyNamespaceSelector } from '../../policy/selector.ts';

const kinds = [
  { kind: 'ServiceMonitor', plural: 'servicemonitors', field: 'serviceMonitor' },
  { kind: 'PrometheusRule', plural: 'prometheusrules', field: 'rule' },
] as const;

interface Monitoring {
  readonly metadata?: { readonly namespace?: string };
  readonly spec?: Partial<
    Record<`${(typeof kinds)[number]['field']}${'' | 'Namespace'}Selector`, PolicyNamespaceSelector>
  >;
}

const resourceOf = (plural: string): Resource<Monitoring> => ({
  apiVersion: 'monitoring.coreos.com/v1',
  plural,
});

/** Lists the cluster's Prometheuses. Empty if it lacks their CRD. @throws KubeError */
export async function listPrometheuses(client: KubeClient): Promise<readonly Monitoring[]> {
  return (
    (await listWithoutPaging(client, resourceOf('prometheuses')).catch(nullOnErrorKind('not-found'))) ?? []
  );
}

/** One sentence for each object that no Prometheus selects. Empty if the cluster has no Prometheus. @throws KubeError */
export async function prometheusWarnings(client: KubeClient, namespace: string): Promise<readonly string[]> {
  const all = await listPrometheuses(client);
  if (all.length === 0) return [];
  const labels = labelsOf(await get(client, { ...namespaces, name: namespace }));
  const warnings: string[] = [];
  for (const { kind, plural, field } of kinds) {
    const object = await get(client, { ...resourceOf(plural), namespace, name: 'lockwarden' });
    // Without a namespace selector, a Prometheus reads only its own namespace. Without the other selector, it reads nothing.
    const near = all.filter(({ metadata, spec }) => {
      const selector = spec?.[`${field}NamespaceSelector`];
      return selector === undefined ? metadata?.namespace === namespace : selectorMatches(selector, labels);
    });
    const selectors = near.flatMap(({ spec }) => spec?.[`${field}Selector`] ?? []);
    if (object === null || selectors.some((each) => selectorMatches(each, labelsOf(object)))) continue;
    const why =
      near.length === 0
        ? `no \`${field}NamespaceSelector\` selects the namespace \`${namespace}\``
        : `no \`${field}Selector\` selects its labels`;
    warnings.push(
      `Warning: no Prometheus reads lockwarden’s ${kind}, because ${why} (docs/operations.md#alerts)`,
    );
  }
  return warnings;
}
