/**
 * Finds the tool that manages an object, such as Helm, Argo CD or an operator. Such a tool would undo a kubectl patch, or fail on the
 * patch at its next upgrade. Pure.
 */
import type { KubeObject, ObjectMeta } from './objects.ts';
import { lastAppliedKey } from '../core/last-applied.ts';
import { jsonValueAt } from '../general/json.ts';

/** A tool that manages an object. */
export interface Owner {
  readonly name: string;
  /** Where the tool takes the object's settings from, as a phrase such as "the values of its release NAME". */
  readonly place: string;
  /** Like `place`, but with the tool's name in place of "its", for a sentence that has not named the tool. */
  readonly source: string;
  /** Whether the tool installs the object from a Helm chart. */
  readonly hasChart: boolean;
}

interface Marks {
  readonly tags: NonNullable<ObjectMeta['labels']>;
  /** The field managers that own the field in question. */
  readonly writers: readonly string[];
  readonly parent: NonNullable<ObjectMeta['ownerReferences']>[number] | undefined;
}

export const managedBy = 'app.kubernetes.io/managed-by';
const fluxName = 'Flux';
export const argoName = 'Argo CD';

/** The field managers that own a field, such as `['metadata', 'labels', 'team']`. An item of a list is given as `k:{"name":"a"}`. */
export function writersOf({ metadata }: KubeObject, field: readonly string[]): readonly string[] {
  const path = field.map((key) => (key.startsWith('k:') ? key : `f:${key}`));
  return (metadata?.managedFields ?? [])
    .filter((each) => jsonValueAt(each.fieldsV1, ...path) !== undefined)
    .map((each) => each.manager ?? '');
}

/** The tool that manages an object, or null if none is recognised. @param field the field that the user would edit; by default, any */
export function ownerOf(object: KubeObject | null, field: readonly string[] = []): Owner | null {
  return object && ownerAmong(object.metadata ?? {}, writersOf(object, field));
}

/**
 * The tool that has created or applied a whole object. One that has only edited it, such as a policy engine, does not count.
 *
 * @param field one that only an installer writes, such as a Deployment's selector
 */
export function installerOf(object: KubeObject | null, field: readonly string[]): Owner | null {
  if (object === null) return null;
  const writers = [field, ['metadata', 'annotations', lastAppliedKey]].flatMap((each) =>
    writersOf(object, each),
  );
  // Policies also use this label to name a team.
  const { [managedBy]: label, ...others } = object.metadata?.labels ?? {};
  const labellers = writersOf(object, ['metadata', 'labels', managedBy]);
  const isLabelFromOthers =
    writers.length > 0 &&
    !/^(?:Helm|EKS)$/.test(label ?? '') &&
    !labellers.some((each) => writers.includes(each));
  return ownerAmong({ ...object.metadata, ...(isLabelFromOthers && { labels: others }) }, writers);
}

function ownerAmong(metadata: ObjectMeta, writers: readonly string[]): Owner | null {
  const marks = {
    tags: { ...metadata.labels, ...metadata.annotations },
    writers,
    // A Namespace owns an object only to have it deleted along with it.
    parent: metadata.ownerReferences?.find(({ kind }) => kind !== 'Namespace'),
  };
  // Helm is checked after cloud providers, operators, Flux and Argo CD, which may all install a chart with Helm's labels.
  return provider(marks) ?? operator(marks) ?? flux(marks) ?? argo(marks) ?? helm(marks) ?? otherTool(marks);
}

/** Like `ownerOf`, but a label that was set with kubectl has no owner, because it is in no tool's source. */
export function ownerOfLabel(object: KubeObject, label: string): Owner | null {
  const field = ['metadata', 'labels', label];
  const writers = writersOf(object, field);
  const isByHand = writers.length > 0 && writers.every((each) => each.startsWith('kubectl'));
  return isByHand ? null : ownerOf(object, field);
}

/** The sentence to put before advice to delete an object, with its final space. Empty unless a sync would bring the object back. */
export function beforeDeleting(owner: Owner | null): string {
  const isSynced = owner?.name === argoName || owner?.name === fluxName;
  return isSynced ? `First pause the sync of ${owner.name}, which would undo the deletion. ` : '';
}

/** @param placeOf words the place, given "its" or the tool's name as a possessive */
function newOwner(name: string, placeOf: (its: string) => string, { hasChart = false } = {}): Owner {
  return { name, place: placeOf('its').trim(), source: placeOf(`${name}’s`).trim(), hasChart };
}

function provider({ tags, writers }: Marks): Owner | null {
  const isAddOn =
    writers.includes('eks') ||
    tags[managedBy] === 'EKS' ||
    tags['addonmanager.kubernetes.io/mode'] === 'Reconcile' ||
    Object.keys(tags).some((key) => /^(?:components\.gke\.io\/|kubernetes\.azure\.com\/managedby)/.test(key));
  const place = 'the configuration of the add-on, if the provider offers that';
  return isAddOn ? newOwner('Your provider', () => place) : null;
}

function operator({ parent }: Marks): Owner | null {
  if (parent === undefined) return null;
  const { kind = '', name = '' } = parent;
  return newOwner('An operator', (its) =>
    kind === 'ClusterServiceVersion'
      ? `the \`config\` of ${its} Subscription if it is a variable, or else in the ${kind} ${name}, again after each upgrade`
      : `the ${kind} ${name}, if that has such a setting`,
  );
}

function flux({ tags, writers }: Marks): Owner | null {
  const release = tags['helm.toolkit.fluxcd.io/name'] ?? '';
  if (release !== '' || writers.includes('helm-controller'))
    return newOwner(fluxName, (its) => `the values of ${its} HelmRelease ${release}`, { hasChart: true });
  const source = tags['kustomize.toolkit.fluxcd.io/name'] ?? '';
  return source !== '' || writers.includes('kustomize-controller')
    ? newOwner(fluxName, (its) => `the source of ${its} Kustomization ${source}`)
    : null;
}

function argo({ tags, writers }: Marks): Owner | null {
  const id = (tags['argocd.argoproj.io/tracking-id'] ?? '') || (tags['argocd.argoproj.io/instance'] ?? '');
  if (id === '' && !writers.some((each) => each.startsWith('argocd'))) return null;
  const placeOf = (its: string) => `the source of ${its} Application ${id.split(':')[0] ?? ''}`;
  return newOwner(argoName, placeOf, { hasChart: tags[managedBy] === 'Helm' });
}

function helm({ tags, writers }: Marks): Owner | null {
  const release = tags['meta.helm.sh/release-name'] ?? '';
  return release !== '' || tags[managedBy] === 'Helm' || writers.includes('helm')
    ? newOwner('Helm', (its) => `the values of ${its} release ${release}`, { hasChart: true })
    : null;
}

function otherTool({ tags, writers }: Marks): Owner | null {
  // `kustomize` and `kubectl` would not undo a patch. kubebuilder's template has the label `kustomize`, and our manifests `lockwarden`.
  const label = (tags[managedBy] ?? '').replace(/^(?:(?:kustomize|kubectl).*|lockwarden)$/, '');
  const tool = label || writers.find((each) => /operator|controller|terraform|pulumi|^deploy@/i.test(each));
  return tool === undefined ? null : newOwner(tool, (its) => `${its} configuration`);
}

/** Whether server-side apply manages the object, so that applying the unchanged manifests would conflict with a patch. */
export function isServerSideApplied(object: KubeObject | undefined): boolean {
  return object?.metadata?.managedFields?.some(({ operation }) => operation === 'Apply') ?? false;
}
