/**
 * Finds the tool that manages a workload, such as Helm, Argo CD or an operator. Such a tool would undo a kubectl patch, or fail on the
 * patch at its next upgrade. Pure.
 */
import type { KubeObject, ObjectMeta } from '../../../kube-client/objects.ts';
import { jsonValueAt } from '../../../core/locks/json.ts';

export interface ToolManagingWorkload {
  readonly name: string;
  /** Where the tool takes the workload's settings from, as a phrase such as "the values of its release NAME". */
  readonly place: string;
  readonly hasChart: boolean;
}

interface Marks {
  /** The workload's labels and annotations, merged into one map. */
  readonly tags: NonNullable<ObjectMeta['labels']>;
  /** The field managers that own fields of the containers in the workload's pod template. */
  readonly writers: readonly string[];
  readonly parent: NonNullable<ObjectMeta['ownerReferences']>[number] | undefined;
}

const managedBy = 'app.kubernetes.io/managed-by';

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
  // Helm is checked after cloud providers, operators, Flux and Argo CD, which may all install a chart with Helm's labels.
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
  // `kustomize` and `kubectl` would not undo a patch, so they are ignored. kubebuilder's template has the label `kustomize`.
  const label = (tags[managedBy] ?? '').replace(/^(?:kustomize|kubectl).*/, '');
  const tool = label || writers.find((each) => /operator|controller|terraform|pulumi|^deploy@/i.test(each));
  return tool === undefined ? null : { name: tool, place: 'its configuration', hasChart: false };
}

/** Whether server-side apply manages the object, so that applying the unchanged manifests would conflict with a patch. */
export function isManagedByServerSideApply(object: KubeObject | undefined): boolean {
  return object?.metadata?.managedFields?.some(({ operation }) => operation === 'Apply') ?? false;
}
