import type { KubeConfig } from '@kubernetes/client-node';
import { commandToEnforce } from '../../inspect/cluster/checks/enforce-step.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { get } from '../../kube-client/requests.ts';
import { nodes } from '../../kube-client/resources.ts';
import { enforcementLabel } from '../../policy/built-in.ts';
import { usageError } from '../../runtime/errors.ts';
import { defaultOwnNamespace } from '../cli/command.ts';
import { demoNodeName, sandboxClusterName } from '../../sandbox/names.ts';
import { inlineStep } from '../../text/print/advice.ts';
import type { InstallRequest } from './plan.ts';
import { nullOnKubeError } from '../../kube-client/errors.ts';

/** Throws if the cluster is the demo of `lockwarden start`, where no pods run and so a rollout would never end. */
export async function requireNoDemo(
  config: KubeConfig,
  client: KubeClient,
  request: InstallRequest,
): Promise<void> {
  if (config.getCurrentCluster()?.name !== sandboxClusterName) return;
  if ((await nullOnKubeError(get(client, { ...nodes, name: demoNodeName }))) === null) return;
  throw usageError(
    `no pods can run on the demo's API server, so nothing was changed. Install into another cluster. To change the demo instead, ${stepInDemo(request)}`,
  );
}

function stepInDemo({ components: { added, removed } }: InstallRequest): string {
  if (removed.includes('audit-only')) return `run \`${commandToEnforce(defaultOwnNamespace)}\``;
  return added.includes('audit-only')
    ? `run ${inlineStep`kubectl label namespace ${defaultOwnNamespace} ${enforcementLabel}=Audit`}`
    : 'add --print, and apply the output with kubectl';
}
