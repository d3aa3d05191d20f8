/** Checks whether lockwarden's PodDisruptionBudget would block a drain, or a NetworkPolicy closes a port that replicas need. Pure. */
import type { Deployment, DisruptionBudget, NetworkPolicy, Node, Pod } from '../../../kube-client/objects.ts';
import { labelsOf } from '../../../kube-client/resource.ts';
import { selectorMatches } from '../../../policy/selector.ts';
import { countWithNoun } from '../../../text/print/words.ts';

/** The `maxUnavailable` for a single node. */
export const allReplicas = '100%';

/**
 * Counts the nodes that can run the replicas. It ignores Kubernetes' own taints, such as a cordon, which do not last. If no node suits yet,
 * all count.
 */
export function countUsableNodes(nodes: readonly Node[], { spec }: Deployment): number {
  const { nodeSelector: matchLabels = {}, tolerations = [] } = spec?.template?.spec ?? {};
  const isTolerated = ({ key = '', value = '', effect = '' }): boolean => {
    if (effect === 'PreferNoSchedule' || /^node\.(?:cloudprovider\.)?kubernetes\.io\//.test(key)) return true;
    return tolerations
      .filter((each) => (each.key ?? key) === key && (each.effect ?? effect) === effect)
      .some((each) => each.operator === 'Exists' || (each.value ?? '') === value);
  };
  const usable = nodes.filter(
    (node) =>
      selectorMatches({ matchLabels }, labelsOf(node)) && (node.spec?.taints ?? []).every(isTolerated),
  );
  return usable.length || nodes.length;
}

/** Why the budget blocks a drain for ever, and the strictest one that does not. `nodes` is null if their number is not known. */
export function findBlockedDrain(
  budget: DisruptionBudget,
  { spec }: Deployment,
  nodes: number | null,
): { readonly why: string; readonly maxUnavailable: number | string } | null {
  const replicas = spec?.replicas ?? 1;
  const count = (value: number | string): number =>
    typeof value === 'number' ? value : Math.ceil((Number.parseInt(value, 10) * replicas) / 100);
  const { minAvailable = 0, maxUnavailable } = budget.spec ?? {};
  const needed = maxUnavailable === undefined ? count(minAvailable) : replicas - count(maxUnavailable);
  if (needed <= 0 || replicas === 0) return null;
  if (nodes === 1) return { why: 'only one node can run the replicas', maxUnavailable: allReplicas };
  const running = needsOwnNode(spec?.template ?? {}) ? Math.min(replicas, nodes ?? replicas) : replicas;
  if (needed < running) return null;
  return { why: `only ${countWithNoun(running, 'replica')} can run`, maxUnavailable: replicas - running + 1 };
}

function needsOwnNode(pod: Pod): boolean {
  const terms = pod.spec?.affinity?.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? [];
  return (
    pod.spec?.hostNetwork === true ||
    terms.some(({ labelSelector = {} }) => selectorMatches(labelSelector, labelsOf(pod)))
  );
}

/** Those of the TCP ports that the replicas may not connect to at any address. */
export function closedPorts(
  policies: readonly NetworkPolicy[],
  deployment: Deployment,
  ports: readonly number[],
): readonly number[] {
  const pod = deployment.spec?.template ?? {};
  const limiting = policies.filter(
    ({ spec }) =>
      spec?.policyTypes?.includes('Egress') === true &&
      selectorMatches(spec.podSelector ?? {}, labelsOf(pod)),
  );
  if (limiting.length === 0 || pod.spec?.hostNetwork === true) return [];
  // A rule without `ports` opens all ports, as does an entry without `port`.
  const open = limiting.flatMap(({ spec }) => spec?.egress ?? []).flatMap((rule) => rule.ports ?? [{}]);
  const isOpen = (wanted: number): boolean =>
    open.some(
      ({ protocol = 'TCP', port = wanted, endPort = port }) =>
        protocol === 'TCP' && Number(port) <= wanted && wanted <= Number(endPort),
    );
  return ports.filter((port) => !isOpen(port));
}
