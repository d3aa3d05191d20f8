/** Reads the installation that a cluster already has, and checks that the cluster can take the new one. */
import { declaredComponentsIn, isBindingOf } from '../../inspect/cluster/snapshot/declared-components.ts';
import { installedVersionOf } from '../../inspect/cluster/snapshot/health/outdated-replicas.ts';
import { ownBindingLocation } from '../../inspect/cluster/reading/own-namespace.ts';
import { loadPolicies } from '../../inspect/cluster/reading/policies.ts';
import type { LoadedPolicies } from '../../inspect/cluster/snapshot/loaded-policies.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { nullOnErrorKind } from '../../kube-client/errors.ts';
import { listWithoutPaging } from '../../kube-client/list.ts';
import type { Deployment, Namespace } from '../../kube-client/objects.ts';
import { installerOf, type Owner } from '../../kube-client/owner.ts';
import { get } from '../../kube-client/requests.ts';
import { labelsOf } from '../../kube-client/resource.ts';
import { namespaces } from '../../kube-client/resources.ts';
import { addOnNamespace } from '../../policy/add-ons.ts';
import { policyResources } from '../../policy/api.ts';
import { enforcementLabel } from '../../policy/built-in.ts';
import { LockwardenError, usageError } from '../../runtime/errors.ts';
import { webhookConfigurationPlace } from '../../webhook/registration/webhook-configuration.ts';
import { crdPlace, policyKinds } from '../cli/crds.ts';
import { inlineStep } from '../../text/print/advice.ts';
import { componentNames, folderOfComponent, ordered, policyComponents } from './components.ts';
import { recordIn, type InstallRecord } from './record.ts';
import { deploymentPlace } from '../../inspect/cluster/reading/installation.ts';
import { serviceNamespaceOf } from '../../inspect/cluster/snapshot/own-objects.ts';
import { storedFences } from '../../webhook/registration/fence-names.ts';

/** What a cluster has of an earlier installation. */
export interface Installed {
  /** Null if nothing is installed, or no object tells. */
  readonly version: string | null;
  /** The value of the enforcement label on lockwarden's namespace. */
  readonly enforcement: string | null;
  readonly deployment: Deployment | null;
  readonly record: InstallRecord | null;
  /** The components that its ClusterRoleBinding lists. */
  readonly declared: readonly string[];
  /** The components that it really has: without those whose policy was deleted, and with audit-only if the label is set. */
  readonly components: readonly string[];
  readonly lost: Lost;
  /** The tool that manages it, such as Helm. */
  readonly owner: Owner | null;
}

/** What was deleted from an installation of which other objects are left. */
interface Lost {
  /** Whether lockwarden's namespace was deleted, even if somebody has created an empty one since. */
  readonly namespace: boolean;
  /** Whether nothing tells any more if it was audit-only. */
  readonly mode: boolean;
  /** Whether it declares no components. Those that the user names then count as installed. */
  readonly components: boolean;
  /** Whether the record and the Deployment are both gone, so that nothing tells the image. */
  readonly image: boolean;
  /** The kinds whose CRD is missing. */
  readonly kinds: readonly string[];
}

export const nothingInstalled: Installed = {
  version: null,
  enforcement: null,
  deployment: null,
  record: null,
  declared: [],
  components: [],
  lost: { namespace: false, mode: false, components: false, image: false, kinds: [] },
  owner: null,
};

/**
 * Reads the installation in a namespace: its mode, its components, and what it has lost.
 * @param deleted the namespace as it was, if this run has waited for its deletion
 * @param named the components that the user names
 * @throws KubeError
 */
export async function readInstalled(
  client: KubeClient,
  namespace: string,
  deleted: Namespace | null,
  named: readonly string[] = [],
): Promise<Installed> {
  const deployment = await get(client, deploymentPlace(namespace));
  const binding = await get(client, ownBindingLocation);
  const owner = installerOf(deployment, ['spec', 'selector']) ?? installerOf(binding, ['subjects']);
  const record = recordIn(binding, namespace);
  const hasClusterObjects =
    isBindingOf(binding, namespace) ||
    serviceNamespaceOf(await get(client, webhookConfigurationPlace)) === namespace;
  const live = await get(client, { ...namespaces, name: namespace });
  const isNamespaceLost = hasClusterObjects && deployment === null && !isFromManifests(live);
  const labelled = isNamespaceLost ? ([live, deleted].find(tellsMode) ?? null) : live;
  const enforcement = labelsOf(labelled)[enforcementLabel] ?? null;
  const declared = declaredFoldersIn(binding, namespace);
  const areComponentsLost = declared === null && (hasClusterObjects || deployment !== null);
  const known = areComponentsLost ? named : (declared ?? []);
  const kinds = hasClusterObjects ? await readMissingKinds(client, known) : [];
  // Deleting a component's policy removes the component, but not if the policy only vanished with its CRD.
  const arePoliciesLost = kinds.includes('ClusterLockPolicy');
  const kept = arePoliciesLost ? known : await withoutDeletedPolicies(client, known);
  // kubectl may have begun or ended audit-only since.
  const components = withMode(kept, enforcement);
  const lost = {
    namespace: isNamespaceLost,
    mode: isNamespaceLost && labelled === null,
    components: areComponentsLost,
    image: hasClusterObjects && record === null && deployment === null,
    kinds,
  };
  // The Deployment comes first, because an interrupted run may have written only the ClusterRoleBinding.
  const version = installedVersionOf(deployment, isBindingOf(binding, namespace) ? binding : null) || null;
  return { version, enforcement, deployment, record, declared: declared ?? [], components, lost, owner };
}

/** @throws LockwardenError `AlreadyGuarded` if another tool manages the installation */
export function requireUnmanaged({ owner }: Installed, namespace: string): void {
  if (owner === null) return;
  throw new LockwardenError(
    'AlreadyGuarded',
    `${owner.name} manages lockwarden in \`${namespace}\`, so nothing was changed; upgrade or repair it with that tool, and change its settings in ${owner.place}`,
  );
}

/** The components, with audit-only exactly if the namespace has the enforcement label. */
export function withMode(components: readonly string[], label: string | null): readonly string[] {
  const others = components.filter((each) => each !== 'audit-only');
  return ordered(label === null ? others : [...others, 'audit-only']);
}

/** Reads the policies that apply in kube-system. */
export function loadSystemPolicies(client: KubeClient, ownNamespace: string): Promise<LoadedPolicies> {
  return loadPolicies({ client, namespace: addOnNamespace, ownNamespace }, { isOfOneNamespace: true });
}

/** The folders of the declared components, or null if they are not known. Those of a later version are left out. */
export function declaredFoldersIn(binding: unknown, namespace: string): readonly string[] | null {
  const names = declaredComponentsIn(binding, namespace);
  return names && ordered(componentNames.filter((each) => names.includes(each)).map(folderOfComponent));
}

/** Whether the manifests have made the namespace. One from `kubectl create namespace` has none of their labels. */
function isFromManifests(namespace: Namespace | null): boolean {
  return labelsOf(namespace)['app.kubernetes.io/name'] === 'lockwarden';
}

function tellsMode(namespace: Namespace | null): boolean {
  return isFromManifests(namespace) || enforcementLabel in labelsOf(namespace);
}

async function readMissingKinds(
  client: KubeClient,
  components: readonly string[],
): Promise<readonly string[]> {
  const kinds = Object.entries(components.includes('fences') ? policyKinds : policyResources);
  const crds = await Promise.all(kinds.map(([, resource]) => get(client, crdPlace(resource))));
  return kinds.filter((_, index) => crds[index] === null).map(([kind]) => kind);
}

/** Drops the components whose policy is gone, because deleting the policy removes the component. */
async function withoutDeletedPolicies(
  client: KubeClient,
  components: readonly string[],
): Promise<readonly string[]> {
  const kept = new Set(components);
  for (const [component, name] of Object.entries(policyComponents))
    if (kept.has(component) && (await get(client, { ...policyResources.ClusterLockPolicy, name })) === null)
      kept.delete(component);
  return [...kept];
}

/**
 * Throws if the cluster has LockFences. Without the component `fences`, their admission policies would go on rejecting, and nobody would
 * update them.
 * @throws LockwardenError; KubeError
 */
export async function requireNoFences(client: KubeClient): Promise<void> {
  const fences = await listWithoutPaging(client, storedFences).catch(nullOnErrorKind('not-found'));
  if (fences !== null && fences.length > 0)
    throw usageError(
      `delete your LockFences before you remove the component; ${inlineStep`kubectl get lockfences -A`} lists them`,
    );
}
