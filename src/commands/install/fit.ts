/** Fits the components, the NetworkPolicy and the disruption budget to the cluster, and says what it chooses. */
import { allReplicas, closedPorts, findBlockedDrain } from '../../inspect/cluster/checks/fit.ts';
import {
  flowControlApi,
  readApiServerPorts,
  readNodeCount,
  readServedApis,
} from '../../inspect/cluster/reading/read-fit.ts';
import { KubeError, nullOnKubeError, resultOrKubeError } from '../../kube-client/errors.ts';
import type { Deployment, DisruptionBudget, NetworkPolicy } from '../../kube-client/objects.ts';
import { get } from '../../kube-client/requests.ts';
import { disruptionBudgets } from '../../kube-client/resources.ts';
import { ordered } from './components.ts';
import type { Installed } from './installed.ts';
import type { Run } from './waits.ts';

type Target = Pick<Run, 'client' | 'namespace' | 'say'>;

const openShiftApi = 'security.openshift.io/v1';

/**
 * Adds the components that the cluster needs, unless the user has removed them in this run or an earlier one.
 * @throws KubeError
 */
export async function fitComponents(
  { client, say }: Target,
  wanted: readonly string[],
  removed: readonly string[],
  { record, deployment }: Installed,
): Promise<{ readonly components: readonly string[]; readonly declined: readonly string[] }> {
  const apis = await readServedApis(client);
  // If pods already run with a fixed user ID, OpenShift has made an exception for them, or the cluster only has its CRDs. The component
  // `openshift` removes that ID, and without it they might not start.
  const runsWithUserId =
    (deployment?.status?.readyReplicas ?? 0) > 0 &&
    deployment?.spec?.template?.spec?.securityContext?.runAsUser !== undefined;
  const reasons = {
    'no-flow-control': !apis.includes(flowControlApi) && `lacks ${flowControlApi}`,
    openshift: apis.includes(openShiftApi) && !runsWithUserId && `has ${openShiftApi}`,
  };
  const components = [...wanted];
  const declined: string[] = [];
  for (const [name, reason] of Object.entries(reasons)) {
    const isIncludedAlready = ordered([...wanted, name]).length === wanted.length;
    if (isIncludedAlready) continue;
    if ([...removed, ...(record?.declined ?? [])].includes(name)) declined.push(name);
    else if (reason !== false) {
      say(
        `Adding the component ${name}, because the cluster ${reason} (to overrule: --remove-component ${name})`,
      );
      components.push(name);
    }
  }
  return { components: ordered(components), declined };
}

/** Reads the ports of the API servers. A run that cannot read them keeps those of the last one. */
export async function chooseApiServerPorts(
  { client }: Target,
  { record }: Installed,
): Promise<readonly number[]> {
  return (await nullOnKubeError(readApiServerPorts(client))) ?? record?.apiServerPorts ?? [];
}

/** Adds the API servers' ports that the NetworkPolicy would block to its first egress rule. */
export function fitNetworkPolicy(
  { say }: Target,
  policy: NetworkPolicy,
  deployment: Deployment,
  apiServerPorts: readonly number[],
): NetworkPolicy {
  const added = closedPorts([policy], deployment, apiServerPorts).map((port) => ({ port, protocol: 'TCP' }));
  for (const { port } of added) say(`NetworkPolicy: with the API server’s port ${port}`);
  const [toApiServer, ...others] = policy.spec?.egress ?? [];
  const ports = [...(toApiServer?.ports ?? []), ...added];
  return { ...policy, spec: { ...policy.spec, egress: [{ ...toApiServer, ports }, ...others] } };
}

/**
 * Relaxes the disruption budget if it would block the drain of a node.
 * @throws KubeError
 */
export async function fitBudget(
  target: Target,
  budget: DisruptionBudget,
  deployment: Deployment,
): Promise<object> {
  const blocked = findBlockedDrain(budget, deployment, await chooseNodeCount(target, deployment));
  if (blocked !== null)
    target.say(
      `Disruption budget: maxUnavailable is ${blocked.maxUnavailable} to allow a drain, because ${blocked.why}`,
    );
  // `minAvailable` and `maxUnavailable` exclude each other. Without a null, `kubectl apply` leaves the one that somebody else has set.
  const spec = { minAvailable: null, maxUnavailable: null, ...budget.spec };
  const relaxed = blocked && { minAvailable: null, maxUnavailable: blocked.maxUnavailable };
  return { ...budget, spec: { ...spec, ...relaxed } };
}

async function chooseNodeCount(
  { client, namespace, say }: Target,
  deployment: Deployment,
): Promise<number | null> {
  const count = await resultOrKubeError(readNodeCount(client, deployment));
  if (!(count instanceof KubeError)) return count;
  const live = await nullOnKubeError(get(client, { ...disruptionBudgets, namespace, name: 'lockwarden' }));
  const wasSingle = live?.spec?.maxUnavailable === allReplicas;
  say(`Assuming ${wasSingle ? 'one node, as before' : 'several nodes'}: ${count.message}`);
  return wasSingle ? 1 : null;
}
