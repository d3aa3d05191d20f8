/** Lists the objects that `lockwarden uninstall` looks for (see parts.ts). It never reads the content of a Secret. */
import type { KubeClient } from '../../kube-client/client.ts';
import type { KubeObject, ObjectMeta } from '../../kube-client/objects.ts';
import type { ObjectLocation } from '../../kube-client/paths.ts';
import { forEachListed } from '../../inspect/cluster/reading/read.ts';
import type { ObjectGroup, UninstallStep } from './parts.ts';

export interface FoundObject extends ObjectLocation<KubeObject> {
  readonly metadata: ObjectMeta;
}

/**
 * Lists a group's objects in one namespace, or without `namespace` in the whole cluster.
 * @throws KubeError
 */
export async function findGroup(
  client: KubeClient,
  { resource, has, hasByContent }: ObjectGroup,
  namespace?: string,
): Promise<readonly FoundObject[]> {
  const found: FoundObject[] = [];
  const metadataOnly = hasByContent === undefined;
  await forEachListed(client, { ...resource, namespace, metadataOnly }, ({ name, object }) => {
    const { metadata = {} } = object;
    if (has(metadata) || hasByContent?.(object))
      found.push({ ...resource, namespace: metadata.namespace, name, metadata });
  });
  return found;
}

/**
 * Lists the objects that a step deletes, in the order of their deletion.
 * @throws KubeError
 */
export async function findStep(
  client: KubeClient,
  { groups, isInNamespace }: UninstallStep,
  namespaces: readonly string[],
): Promise<readonly FoundObject[]> {
  const places = isInNamespace ? namespaces : [undefined];
  const lists = groups.flatMap((group) => places.map((each) => findGroup(client, group, each)));
  return (await Promise.all(lists)).flat();
}

/** Names an object as kubectl takes it, such as `secrets/registry`. */
export function describeFound({ plural, name }: Pick<FoundObject, 'plural' | 'name'>): string {
  return `${plural}/${name}`;
}
