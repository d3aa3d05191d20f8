/** An API server with lockwarden, which has only the permissions of its manifests and of the component `failover`. */
import { readFile } from 'node:fs/promises';

import { ensureControlPlaneBinaries } from '../../src/sandbox/control-plane-binaries.ts';
import { startControlPlane } from '../support/audited-plane.ts';
import { objectAt, parseJson, textAt } from '../../src/general/json.ts';
import { releaseFieldManager } from '../../src/core/locks/write.ts';
import { objectsIn } from '../../tools/render.ts';
import type { Cluster } from '../integration/support/cluster.ts';
import { Applier, kubeconfigOfServiceAccount } from '../integration/support/manifests.ts';
import { bindClusterRole, clientFor, ownNamespace } from '../integration/support/requests.ts';
import {
  onAnyPort,
  startServe,
  untilInCharge,
  type ServeProcess,
} from '../integration/support/serve-process.ts';
import { files, read } from '../project/style/tree.ts';
import { createTestNamespace, type TestNamespace } from '../support/identities.ts';

export interface ProtectedCluster extends Cluster {
  readonly lockwarden: ServeProcess;
}

const account = { namespace: ownNamespace, name: 'lockwarden' };
const manifests = [
  'manifests/install.yaml',
  ...files('manifests/components/failover/*.yaml').filter((path) => !path.endsWith('/kustomization.yaml')),
];

export async function startCluster(): Promise<Cluster> {
  const controlPlane = await startControlPlane({ binaries: await ensureControlPlaneBinaries(), audit: true });
  return { controlPlane, client: clientFor(controlPlane.kubeconfig) };
}

/** Installs lockwarden, and starts a replica. */
export async function protect({ controlPlane, client }: Cluster): Promise<ProtectedCluster> {
  const applier = new Applier(client);
  for (const object of manifests.flatMap((path) => objectsIn(read(path)))) await applier.apply(object);
  const kubeconfig = await kubeconfigOfServiceAccount(controlPlane, client);
  const lockwarden = startServe({ kubeconfig, args: [...onAnyPort, '--leader-elect'] });
  await untilInCharge(client);
  return { controlPlane, client, lockwarden };
}

export async function stopCluster({ controlPlane, client, lockwarden }: ProtectedCluster): Promise<void> {
  await lockwarden.kill();
  client.close();
  await controlPlane.stop();
}

/** A namespace with the ServiceAccount `candidate`, in which a policy can turn early releases on. */
export async function createTeam({ controlPlane, client }: Cluster): Promise<TestNamespace> {
  const team = await createTestNamespace(controlPlane.kubeconfig, 'team');
  await team.serviceAccount('candidate');
  const role = 'lockwarden-failover';
  await bindClusterRole(client, { name: role, namespace: team.name }, role, account);
  return team;
}

/** When the API server answered the last release in a namespace, by the command or by a replica. NaN if there was none. */
export async function lastReleaseMs({ controlPlane }: Cluster, namespace: string): Promise<number> {
  const lines = (await readFile(controlPlane.auditLog!, 'utf8')).split('\n');
  const events = lines
    .filter((line) => line.includes(`/namespaces/${namespace}/`))
    .map((line) => parseJson(line));
  return Date.parse(textAt(events.findLast(isStoredRelease), 'stageTimestamp'));
}

function isStoredRelease(event: unknown): boolean {
  const uri = textAt(event, 'requestURI');
  const isStored = Number(objectAt(event, 'responseStatus')['code']) < 300 && !uri.includes('dryRun');
  const isByReplica = textAt(event, 'user', 'username').endsWith(`:${account.namespace}:${account.name}`);
  return isStored && (isByReplica || uri.includes(`fieldManager=${releaseFieldManager}`));
}
