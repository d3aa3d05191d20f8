/** Stores a program in the cluster, and removes those that nothing needs. */
import { programSecretsOf } from '../../inspect/cluster/snapshot/program-secrets.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { nullOnErrorKind } from '../../kube-client/errors.ts';
import { list } from '../../kube-client/list.ts';
import type { Deployment } from '../../kube-client/objects.ts';
import { create, get, remove } from '../../kube-client/requests.ts';
import { deployments, replicaSets, secrets } from '../../kube-client/resources.ts';
import { holdsPart, programLabels, secretOf, type Program } from './program.ts';

const labelSelector = Object.entries(programLabels)
  .map((label) => label.join('='))
  .join();

/**
 * The program with the names of Secrets that pods can use. A kubelet caches an immutable Secret by its name for as long as a pod uses it, so
 * a part of the installed program that was altered or deleted gets a new name. @throws KubeError
 */
export async function withUsableNames(
  client: KubeClient,
  deployment: Deployment | null,
  program: Program,
): Promise<Program> {
  const { namespace, generation = 0 } = deployment?.metadata ?? {};
  const used = deployment === null ? [] : programSecretsOf(deployment);
  const parts = program.parts.map(async (part) => {
    const name = used.find((each) => each.startsWith(part.key));
    if (name === undefined) return part;
    const stored = await get(client, { ...secrets, namespace, name });
    return { ...part, name: stored !== null && holdsPart(stored, part) ? name : `${part.key}-${generation}` };
  });
  return { ...program, parts: await Promise.all(parts) };
}

/**
 * Creates the Secrets of the program's parts, and replaces those that were altered. Resolves to whether it wrote anything.
 * @throws KubeError
 */
export async function storeProgram(
  client: KubeClient,
  namespace: string,
  { parts }: Program,
): Promise<boolean> {
  let hasWritten = false;
  for (const part of parts) {
    const place = { ...secrets, namespace, name: part.name };
    const stored = await get(client, place);
    if (stored !== null && holdsPart(stored, part)) continue;
    if (stored !== null) await remove(client, place);
    await create(client, { ...secrets, namespace }, secretOf(part, namespace));
    hasWritten = true;
  }
  return hasWritten;
}

/**
 * Deletes the program Secrets that no Deployment or ReplicaSet names. An old ReplicaSet keeps its program, so that `kubectl rollout undo`
 * works. @throws KubeError
 */
export async function removeUnusedPrograms(client: KubeClient, namespace: string): Promise<void> {
  const stored = await list(client, { ...secrets, namespace, labelSelector, metadataOnly: true });
  const users = [
    ...(await list(client, { ...deployments, namespace })),
    ...(await list(client, { ...replicaSets, namespace })),
  ];
  const needed = users.flatMap(programSecretsOf);
  for (const name of stored.map(({ metadata }) => metadata?.name ?? ''))
    if (!needed.includes(name))
      await remove(client, { ...secrets, namespace, name }).catch(nullOnErrorKind('not-found'));
}
