/** Finds an object that a fence protects, to try writes on. */
import type { KubeClient } from '../../api-server/client.ts';
import type { LockFence } from '../../fence/api.ts';
import { at, listAt, textAt } from '../../locks/json.ts';

/** The API path of such an object, or null. @throws KubeError */
export async function protectedObject(client: KubeClient, fence: LockFence): Promise<string | null> {
  for (const { apiGroups = [''], resources, namespaces, objects = {} } of fence.writes) {
    const labels = Object.entries(objects).map(([key, value]) => `${key}=${value}`);
    const query = { limit: '1', labelSelector: labels.join(',') };
    for await (const resource of patchableResources(client, apiGroups)) {
      if (!resources.includes('*') && !resources.includes(resource.name)) continue;
      // Try the candidates' own namespace first, because they most likely have write access there.
      for (const namespace of resource.isNamespaced ? (namespaces ?? [fence.namespace, '']) : ['']) {
        const { body } = await client.request({ method: 'GET', path: pathOf(resource, namespace), query });
        const metadata = at(listAt(body, 'items')[0], 'metadata');
        if (metadata !== undefined)
          return `${pathOf(resource, textAt(metadata, 'namespace'))}/${textAt(metadata, 'name')}`;
      }
    }
  }
  return null;
}

interface Resource {
  readonly root: string;
  readonly name: string;
  readonly isNamespaced: boolean;
}

/** Without subresources, and without the resources that fences never protect. */
async function* patchableResources(client: KubeClient, groups: readonly string[]): AsyncGenerator<Resource> {
  const get = async (path: string): Promise<unknown> => (await client.request({ method: 'GET', path })).body;
  for (const group of groups) {
    const root =
      group === ''
        ? '/api/v1'
        : `/apis/${textAt(await get(`/apis/${group}`), 'preferredVersion', 'groupVersion')}`;
    for (const resource of listAt(await get(root), 'resources')) {
      const name = textAt(resource, 'name');
      const isPatchable = ['list', 'patch'].every((verb) => listAt(resource, 'verbs').includes(verb));
      if (isPatchable && !/\/|^(events|leases|leasecandidates)$/.test(name))
        yield { root, name, isNamespaced: at(resource, 'namespaced') === true };
    }
  }
}

function pathOf({ root, name }: Resource, namespace: string): string {
  return namespace === '' ? `${root}/${name}` : `${root}/namespaces/${namespace}/${name}`;
}
