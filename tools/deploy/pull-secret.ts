/** The Secret with which pods pull the image. The user creates it, so `npm run deploy` never copies credentials into a cluster. */
import type { KubeClient } from '../../src/api-server/client.ts';
import { getObject } from '../../src/commands/inspect/cluster/read.ts';
import { listAt, textAt } from '../../src/core/locks/json.ts';
import { usageError } from '../../src/runtime/errors.ts';
import { deploymentPath } from './rollout.ts';

/** The kubelet silently ignores a Secret of any other type. */
const pullTypes = ['kubernetes.io/dockerconfigjson', 'kubernetes.io/dockercfg'];

/**
 * The Secret that the user names, or else those that the installed pods use.
 *
 * @throws LockwardenError `UsageInvalid` if pods could not use the named one; KubeError
 */
export async function choosePullSecrets(
  client: KubeClient,
  namespace: string,
  wanted: string | null,
): Promise<readonly string[]> {
  if (wanted === null) {
    const installed = await getObject(client, deploymentPath(namespace));
    return listAt(installed, 'spec', 'template', 'spec', 'imagePullSecrets').map((each) =>
      textAt(each, 'name'),
    );
  }
  const secret = await getObject(client, `/api/v1/namespaces/${namespace}/secrets/${wanted}`);
  if (pullTypes.includes(textAt(secret, 'type'))) return [wanted];
  const problem = secret === null ? 'does not exist' : 'is not of the type for registries';
  throw usageError(
    `the Secret \`${wanted}\` in \`${namespace}\` ${problem}; create it with \`kubectl create secret docker-registry\` (docs/install.md#a-registry-with-a-password)`,
  );
}
