/** Finds the tool that manages a workload. It would undo a patch, or fail on it at its next upgrade. Pure. */
import type { KubeObject, ObjectMeta } from '../../../api-server/objects.ts';
import { jsonValueAt } from '../../../core/locks/json.ts';

export interface ToolManagingWorkload {
  readonly name: string;
  /** Where the tool takes the workload's settings from. */
  readonly place: string;
  readonly hasChart: boolean;
}

interface Marks {
  /** The labels and annotations. */
  readonly tags: NonNullable<ObjectMeta['labels']>;
  /** The field managers of the containers. */
  readonly writers: readonly string[];
  readonly parent: NonNullable<ObjectMeta['ownerReferences']>[number] | undefined;
}

const managedBy = 'app.kubernetes.io/managed-by';

/** The tool that manages a workload, such as Helm or Argo CD. Null if its metadata shows none. */
export function findToolManagingWorkload({ metadata = {} }: KubeObject): ToolManagingWorkload | null {
  const marks = {
    tags: { ...metadata.labels, ...metadata.annotations },
    writers: (metadata.managedFields ?? [])
      .filter(
        (each) => jsonValueAt(each.fieldsV1, 'f:spec', 'f:template', 'f:spec', 'f:containers') !== undefined,
      )
      .map((each) => each.manager ?? ''),
    parent: metadata.ownerReferences?.[0],
  };
  // Helm is tried late, because each tool before it may install a chart with Helm's labels.
  return provider(marks) ?? operator(marks) ?? flux(marks) ?? argo(marks) ?? helm(marks) ?? otherTool(marks);
}

function provider({ tags, writers }: Marks): ToolManagingWorkload | null {
  const isAddOn =
    writers.includes('eks') ||
    tags[managedBy] === 'EKS' ||
    tags['addonmanager.kubernetes.io/mode'] === 'Reconcile' ||
    Object.keys(tags).some((key) => /^(?:components\.gke\.io\/|kubernetes\.azure\.com\/managedby)/.test(key));
  const place = 'the configuration of the add-on, if the provider offers that';
  return isAddOn ? { name: 'Your provider', place, hasChart: false } : null;
}

function operator({ parent }: Marks): ToolManagingWorkload | null {
  if (parent === undefined) return null;
  const { kind = '', name = '' } = parent;
  const place =
    kind === 'ClusterServiceVersion'
      ? `the \`config\` of its Subscription if it is a variable, or else in the ${kind} ${name}, again after each upgrade`
      : `the ${kind} ${name}, if that has such a setting`;
  return { name: 'An operator', place, hasChart: false };
}

function flux({ tags, writers }: Marks): ToolManagingWorkload | null {
  const release = tags['helm.toolkit.fluxcd.io/name'] ?? '';
  if (release !== '' || writers.includes('helm-controller'))
    return { name: 'Flux', place: `the values of its HelmRelease ${release}`.trim(), hasChart: true };
  const source = tags['kustomize.toolkit.fluxcd.io/name'] ?? '';
  return source !== '' || writers.includes('kustomize-controller')
    ? { name: 'Flux', place: `the source of its Kustomization ${source}`.trim(), hasChart: false }
    : null;
}

function argo({ tags, writers }: Marks): ToolManagingWorkload | null {
  const id = (tags['argocd.argoproj.io/tracking-id'] ?? '') || (tags['argocd.argoproj.io/instance'] ?? '');
  if (id === '' && !writers.some((each) => each.startsWith('argocd'))) return null;
  const place = `the source of its Application ${id.split(':')[0] ?? ''}`.trim();
  return { name: 'Argo CD', place, hasChart: tags[managedBy] === 'Helm' };
}

function helm({ tags, writers }: Marks): ToolManagingWorkload | null {
  const release = tags['meta.helm.sh/release-name'] ?? '';
  return release !== '' || tags[managedBy] === 'Helm' || writers.includes('helm')
    ? { name: 'Helm', place: `the values of its release ${release}`.trim(), hasChart: true }
    : null;
}

function otherTool({ tags, writers }: Marks): ToolManagingWorkload | null {
  // kubebuilder's template has the label `kustomize`, which only renders manifests.
  const label = (tags[managedBy] ?? '').replace(/^(?:kustomize|kubectl).*/, '');
  const tool = label || writers.find((each) => /operator|controller|terraform|pulumi|^deploy@/i.test(each));
  return tool === undefined ? null : { name: tool, place: 'its configuration', hasChart: false };
}

/** Whether the object is managed by server-side apply. The next apply of the old manifests would then conflict with a patch. */
export function isManagedByServerSideApply(object: KubeObject | undefined): boolean {
  return object?.metadata?.managedFields?.some(({ operation }) => operation === 'Apply') ?? false;
}
