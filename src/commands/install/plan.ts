/** Works out the manifests from a request and from what is installed. It changes nothing in the cluster. */
import type { KubeconfigFlags } from '../../inspect/cluster/reading/connect.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import type { KubeObject } from '../../kube-client/objects.ts';
import { labelsOf } from '../../kube-client/resource.ts';
import { nameOfComponent, ordered, policyComponents } from './components.ts';
import type { Installed } from './installed.ts';
import { objectsOf, render } from './kubectl.ts';
import type { Patch } from './overlay.ts';
import { enforcementPatch } from './patches.ts';
import { imagePatch, programPatch } from './pods.ts';
import type { Program } from './program.ts';
import { withUsableNames } from './secrets.ts';
import { shippedImage, shippedProgram } from './shipped.ts';
import { keptSource, type Source } from './source.ts';

/** What the user asks the installer for. */
export interface InstallRequest {
  readonly cluster: KubeconfigFlags;
  /** The namespace to install into. Null means where lockwarden is installed, or else lockwarden-system. */
  readonly namespace: string | null;
  /**
   * The components to add and remove, as folders relative to manifests/components. `keepsInstalled` says whether the installed ones count as
   * given.
   */
  readonly components: {
    readonly added: readonly string[];
    readonly removed: readonly string[];
    readonly keepsInstalled: boolean;
  };
  /** The name of the pull secret. Null keeps those of the installation. */
  readonly pullSecret: string | null;
  /** Resolves to the user's image. It may build that, so it is called after the cluster has been checked. */
  readonly resolveImage: (() => Promise<string>) | null;
  /** The image of Node on which to run this command's program. True means the official one. */
  readonly nodeImage: string | true | null;
}

/** What a run installs. */
export interface Plan {
  readonly namespace: string;
  /** The components before the run, or none without `keepsInstalled`. `components` has those after it. */
  readonly before: readonly string[];
  readonly components: readonly string[];
  readonly source: Source;
  readonly image: string;
  readonly program: Program | null;
  /** The rendered manifests as YAML, without the program's Secrets. */
  readonly manifests: string;
}

export function componentsFor(
  { components }: InstallRequest,
  installed: Installed,
): Pick<Plan, 'before' | 'components'> {
  const { added, removed, keepsInstalled } = components;
  const before = keepsInstalled ? installed.components : [];
  return { before, components: ordered([...before.filter((each) => !removed.includes(each)), ...added]) };
}

interface Target {
  /** The connection to the cluster. Null if the manifests are only printed. */
  readonly client: KubeClient | null;
  readonly installed: Installed;
  readonly namespace: string;
  readonly components: readonly string[];
  readonly patches: readonly Patch[];
  /** Whether the stand-in must cover kube-system even without a component for it. */
  readonly coversKubeSystem?: boolean;
}

/**
 * Chooses what the pods run, and renders the manifests.
 * @throws LockwardenError; KubeError
 */
export async function planOf(
  request: InstallRequest,
  { client, installed, namespace, components, patches, coversKubeSystem = false }: Target,
): Promise<Plan> {
  const shipped = shippedImage();
  const { deployment, record } = installed;
  const source = (await namedSource(request)) ?? keptSource(deployment, shipped, record?.source);
  const packed = source.kind === 'program' ? shippedProgram() : null;
  const program =
    packed === null || client === null ? packed : await withUsableNames(client, deployment, packed);
  const { before } = componentsFor(request, installed);
  // The stand-in's folder lies beside manifests/components, because users do not choose it.
  const folders = coversKubeSystem ? [...components, '../kube-system-stand-in'] : components;
  const manifests = await render({
    components: folders,
    namespace,
    patches: [...patches, ...keptLabelPatches(request, installed, components)],
    deployment:
      program === null ? imagePatch(source.image, shipped.image) : programPatch(source.image, program),
  });
  const image = source.image ?? program?.runtime.base ?? shipped.image;
  return { namespace, before, components, source, image, program, manifests };
}

export function describePlan(
  { namespace, components, source, image }: Plan,
  { resolveImage }: InstallRequest,
): readonly string[] {
  const isKept = source.kind === 'image' && source.image !== null && resolveImage === null;
  const aboutKeptImage = isKept ? ', which stays until you give another with --image' : '';
  const remark = source.kind === 'program' ? ', with the program from Secrets' : aboutKeptImage;
  return [
    `Namespace: ${namespace}`,
    `Components: ${components.map(nameOfComponent).join(', ') || 'none'}`,
    `Image: ${image}${remark}`,
  ];
}

/** Keeps the value of the enforcement label, unless this run begins or ends audit-only. */
export function keptLabelPatches(
  { components: { added } }: InstallRequest,
  { enforcement }: Installed,
  components: readonly string[],
): readonly Patch[] {
  const isKept = components.includes('audit-only') && !added.includes('audit-only');
  return isKept && enforcement !== null ? [enforcementPatch(enforcement)] : [];
}

async function namedSource({ resolveImage, nodeImage }: InstallRequest): Promise<Source | null> {
  if (resolveImage !== null) return { kind: 'image', image: await resolveImage() };
  return nodeImage === null ? null : { kind: 'program', image: nodeImage === true ? null : nodeImage };
}

/** The plan's objects, without the policies of components that were there before, because an administrator may have edited them. */
export function objectsToApply({ manifests }: Plan, added: readonly string[]): readonly KubeObject[] {
  const spared = Object.entries(policyComponents).flatMap(([component, name]) =>
    added.includes(component) ? [] : name,
  );
  return objectsOf(manifests).filter(
    ({ kind, metadata }) => kind !== 'ClusterLockPolicy' || !spared.includes(metadata?.name ?? ''),
  );
}

/**
 * The objects that only the former components have. Two kinds stay: CRDs, which hold the users' objects, and the anchors, which are
 * admission policies that keep API servers watching Leases (docs/development/installation.md#the-anchor).
 */
export async function obsoleteObjects(
  { namespace, before, components, manifests }: Plan,
  removed: readonly string[],
): Promise<readonly KubeObject[]> {
  // The removed components are added, because an interrupted run may have dropped them from the ClusterRoleBinding, which lists the components.
  const former = ordered([...before, ...removed]);
  if (former.join() === components.join()) return [];
  const idOf = ({ kind, metadata }: KubeObject): string => `${kind ?? ''}/${metadata?.name ?? ''}`;
  const wanted = new Set(objectsOf(manifests).map(idOf));
  return objectsOf(await render({ components: former, namespace }))
    .filter((each) => !wanted.has(idOf(each)) && each.kind !== 'CustomResourceDefinition')
    .filter((each) => labelsOf(each)['app.kubernetes.io/component'] !== 'anchor');
}
