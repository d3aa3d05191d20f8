/** The Secret with which pods pull the image. The user creates it, so the installer never copies credentials into a cluster. */
import type { KubeClient } from '../../kube-client/client.ts';
import type { Deployment } from '../../kube-client/objects.ts';
import { get } from '../../kube-client/requests.ts';
import { secrets } from '../../kube-client/resources.ts';
import { usageError } from '../../runtime/errors.ts';
import { inlineStep } from '../../text/print/advice.ts';
import { deploymentPlace } from '../../inspect/cluster/reading/installation.ts';

/** The types of Secret that hold a registry's credentials. The kubelet silently ignores any other. */
const pullTypes = ['kubernetes.io/dockerconfigjson', 'kubernetes.io/dockercfg'];

const creation = (): string =>
  `create it with ${inlineStep`kubectl create secret docker-registry`} (docs/platforms.md#a-registry-with-a-password)`;

/**
 * The Secret that the user names, or else those that the installed pods use, or else the recorded ones.
 *
 * @throws LockwardenError `UsageInvalid` if pods could not use the named one; KubeError
 */
export async function choosePullSecrets(
  client: KubeClient,
  namespace: string,
  wanted: string | null,
  recorded: readonly string[] = [],
): Promise<readonly string[]> {
  if (wanted === null) {
    const installed = await get(client, deploymentPlace(namespace));
    return installed === null ? recorded : pullSecretsOf(installed);
  }
  const secret = await get(client, { ...secrets, namespace, name: wanted });
  if (pullTypes.includes(secret?.type ?? '')) return [wanted];
  const problem = secret === null ? 'does not exist' : 'is not of the type for registries';
  throw usageError(`the Secret \`${wanted}\` in \`${namespace}\` ${problem}; ${creation()}`);
}

export function pullSecretsOf(deployment: Deployment | null): readonly string[] {
  return deployment?.spec?.template?.spec?.imagePullSecrets?.map(({ name = '' }) => name) ?? [];
}

/** Names the Secrets that are gone. The run goes on, because it creates their namespace, and nodes may have the image. @throws KubeError */
export async function pullSecretWarnings(
  client: KubeClient,
  namespace: string,
  names: readonly string[],
): Promise<readonly string[]> {
  const stored = await Promise.all(names.map((name) => get(client, { ...secrets, namespace, name })));
  return names
    .filter((_, index) => stored[index] === null)
    .map(
      (name) =>
        `Warning: the pull secret \`${name}\` is gone, so nodes may fail to pull the image; ${creation()}`,
    );
}
