/** Decides whether lockwarden's namespace may be deleted. The manifests label any namespace as theirs, so its content decides. */
import type { KubeClient } from '../../kube-client/client.ts';
import { KubeError, resultOrKubeError } from '../../kube-client/errors.ts';
import type { KubeObject, Namespace } from '../../kube-client/objects.ts';
import { ownerOf } from '../../kube-client/owner.ts';
import type { Resource } from '../../kube-client/paths.ts';
import { getApiResources } from '../../kube-client/requests.ts';
import { enforcementLabel } from '../../policy/built-in.ts';
import { testMarkPrefix } from '../../policy/test-namespaces.ts';
import { defaultOwnNamespace } from '../cli/command.ts';
import { describeFound, findGroup, type FoundObject } from './find.ts';
import { uninstallingLabel } from './locate.ts';
import { someOf } from './words.ts';
import { readServedApis } from '../../inspect/cluster/reading/read-fit.ts';

/** The objects that Kubernetes puts into every namespace. */
const automatic = ['serviceaccounts/default', 'configmaps/kube-root-ca.crt'];

const ownerLabelKeys = ['name', 'part-of'].map((each) => `app.kubernetes.io/${each}`);

function isLabelledAsOwn({ metadata }: Namespace): boolean {
  return ownerLabelKeys.every((key) => metadata?.labels?.[key] === 'lockwarden');
}

/** The keys of the labels that lockwarden has set, or that a later installation would obey. Those of Pod Security may be the user's. */
export function ownLabelsOf(namespace: Namespace): readonly string[] {
  const keys = [enforcementLabel, uninstallingLabel];
  if (isLabelledAsOwn(namespace)) keys.push(...ownerLabelKeys, 'app.kubernetes.io/version');
  return Object.keys(namespace.metadata?.labels ?? {}).filter(
    (key) => keys.includes(key) || key.startsWith(testMarkPrefix),
  );
}

/**
 * Why a namespace must be kept. Null if it may be deleted.
 * @param isDeleted whether the steps delete an object anyway
 */
export async function reasonToKeep(
  client: KubeClient,
  namespace: Namespace,
  isDeleted: (object: FoundObject) => boolean,
): Promise<string | null> {
  const { name = '', deletionTimestamp } = namespace.metadata ?? {};
  if (deletionTimestamp) return null;
  if (name === 'default' || name.startsWith('kube-')) return 'it belongs to Kubernetes';
  if (!isLabelledAsOwn(namespace) && name !== defaultOwnNamespace) return 'lockwarden has not created it';
  const owner = ownerOf(namespace, ['metadata']);
  if (owner !== null) return `${owner.name} manages it`;
  const content = await resultOrKubeError(findContent(client, name));
  if (content instanceof KubeError) return `its content is not known: ${content.message}`;
  const others = content
    .filter((each) => !isDeleted(each))
    .map(describeFound)
    .filter((each) => !automatic.includes(each));
  return others.length === 0 ? null : `it also has ${someOf([...new Set(others)])}`;
}

/**
 * Lists a namespace's objects. Leaves out Events, and objects such as a Deployment's pods, which share the fate of an owner in the
 * namespace.
 */
async function findContent(client: KubeClient, namespace: string): Promise<readonly FoundObject[]> {
  const resources = await namespacedResources(client);
  const kinds = new Set(resources.map(({ kind }) => kind));
  const lists = resources
    .filter(({ kind }) => kind !== 'Event')
    .map((resource) => findGroup(client, { resource, has: () => true }, namespace));
  const isDependent = ({ metadata: { ownerReferences = [] } }: FoundObject): boolean =>
    ownerReferences.length > 0 && ownerReferences.every(({ kind = '' }) => kinds.has(kind));
  return (await Promise.all(lists)).flat().filter((each) => !isDependent(each));
}

type NamedResource = Resource<KubeObject> & { readonly kind: string };

/**
 * Lists the resources that the deletion of a namespace would empty. It reads all versions, because a resource may be missing from the
 * preferred version of its group.
 */
async function namespacedResources(client: KubeClient): Promise<readonly NamedResource[]> {
  const versions = await readServedApis(client);
  const lists = ['v1', ...versions].map(async (apiVersion) =>
    ((await getApiResources(client, apiVersion)).resources ?? [])
      .filter(
        ({ namespaced, verbs = [] }) => namespaced && verbs.includes('list') && verbs.includes('delete'),
      )
      .map(({ name = '', kind = '' }) => ({ apiVersion, plural: name, kind })),
  );
  return (await Promise.all(lists)).flat();
}
