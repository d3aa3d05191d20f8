/** Reads a file that `install --print` has printed, and carries its settings and edits over to new manifests. Pure. */
import { lastAppliedKey } from '../../core/last-applied.ts';
import { installedVersionOf } from '../../inspect/cluster/snapshot/health/outdated-replicas.ts';
import type { Deployment, KubeObject } from '../../kube-client/objects.ts';
import { labelsOf } from '../../kube-client/resource.ts';
import { enforcementLabel } from '../../policy/built-in.ts';
import { usageError } from '../../runtime/errors.ts';
import { readManifests, type SourceFile } from '../../text/input/manifests.ts';
import { inlineStep } from '../../text/print/advice.ts';
import { policyComponents } from './components.ts';
import { defaultsKey, editableKinds } from './editable.ts';
import { mergeEdits, type Edit } from './edits.ts';
import { declaredFoldersIn, nothingInstalled, withMode, type Installed } from './installed.ts';
import { annotated, parsedAnnotationOf, recordIn } from './record.ts';

export interface SavedFile {
  readonly name: string;
  readonly namespace: string;
  /** What a cluster has once the file is applied. */
  readonly installed: Installed;
  readonly objects: readonly KubeObject[];
}

/** @throws LockwardenError `UsageInvalid` if the file does not tell all settings */
export function parseSavedFile(file: SourceFile): SavedFile {
  const objects = objectsIn(file);
  const deployment: Deployment | undefined = findIn(objects, 'Deployment', 'lockwarden');
  const namespace = deployment?.metadata?.namespace ?? '';
  const ownNamespace = findIn(objects, 'Namespace', namespace);
  const binding = findIn(objects, 'ClusterRoleBinding', 'lockwarden') ?? null;
  const record = recordIn(binding, namespace);
  const declared = declaredFoldersIn(binding, namespace);
  if (deployment === undefined || ownNamespace === undefined || record === null || declared === null)
    throw usageError(
      `\`${file.name}\` is not the whole output of \`install --print\`, so it does not tell your settings`,
    );
  const enforcement = labelsOf(ownNamespace)[enforcementLabel] ?? null;
  // As in a cluster, deleting a component's policy removes the component.
  const deleted = Object.entries(policyComponents)
    .filter(([, name]) => findIn(objects, 'ClusterLockPolicy', name) === undefined)
    .map(([component]) => component);
  const kept = declared.filter((each) => !deleted.includes(each));
  const installed = {
    ...nothingInstalled,
    version: installedVersionOf(deployment, binding) || null,
    enforcement,
    // Without kubectl's annotation, an image from a mirror would look like the work of a mutating policy.
    deployment: annotated(deployment, lastAppliedKey, deployment),
    record,
    declared,
    components: withMode(kept, enforcement),
  };
  return { name: file.name, namespace, installed, objects };
}

function objectsIn(file: SourceFile): readonly KubeObject[] {
  if (file.text.trim() === '')
    throw usageError(
      `\`${file.name}\` is empty, as after \`> ${file.name}\`. Restore it, and print into another file. If you have no copy, ${inlineStep`lockwarden install`} upgrades without one`,
    );
  const read = readManifests(file);
  if ('manifests' in read) return read.manifests.map(({ value }) => value);
  throw usageError(read.faults.map(({ line, message }) => `${file.name}:${line}: ${message}`).join('\n'));
}

function findIn(objects: readonly KubeObject[], kind?: string, name?: string): KubeObject | undefined {
  return objects.find((each) => each.kind === kind && each.metadata?.name === name);
}

/** Gives a new object those edits of its saved version that `lockwarden install` keeps in a cluster. */
export function withSavedEdits(
  wanted: KubeObject,
  saved: readonly KubeObject[],
): { readonly merged: unknown; readonly edits: readonly Edit[] } {
  const { kind = '', metadata } = wanted;
  const live = findIn(saved, kind, metadata?.name);
  if (live !== undefined && editableKinds.includes(kind))
    return mergeEdits({ former: parsedAnnotationOf(live, defaultsKey), live, wanted });
  return { merged: kind === 'ClusterLockPolicy' ? (live ?? wanted) : wanted, edits: [] };
}

/** The objects that the user has added to the file. Terraform, and tools that prune, would delete them if the new file lacked them. */
export function addedObjects(
  saved: readonly KubeObject[],
  printed: readonly KubeObject[],
): readonly KubeObject[] {
  return saved
    .filter((each) => labelsOf(each)['app.kubernetes.io/name'] !== 'lockwarden')
    .filter(({ kind, metadata }) => findIn(printed, kind, metadata?.name) === undefined);
}
