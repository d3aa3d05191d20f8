/**
 * Finds where the label that sets audit-only or enforcing comes from: saved manifests, a *tool* such as Helm, Argo CD or Flux, or only the
 * cluster. Advice to change the mode must name that place, or the next apply or sync would undo the change. Pure.
 */
import { lastAppliedKey } from '../../../core/last-applied.ts';
import { jsonValueAt, parseJson, textAt } from '../../../general/json.ts';
import type { KubeObject } from '../../../kube-client/objects.ts';
import { ownerOf, writersOf, type Owner } from '../../../kube-client/owner.ts';
import { labelsOf } from '../../../kube-client/resource.ts';
import { enforcementLabel } from '../../../policy/built-in.ts';

/** The annotation of the Deployment with the image that the installer chose. It is empty if the user chose the image. */
export const defaultImageKey = 'lockwarden.dev/default-image';

/** The manifests that somebody has applied with kubectl: the output of `install --print`, or others, such as a kustomization. */
export type SavedManifests = 'printed' | 'other';

/**
 * Where an enforcement label comes from that no tool has set:
 *
 * - `manifests`: from what somebody has applied with kubectl
 * - `override`: somebody has set it by hand, although a tool manages lockwarden
 * - `cluster`: it is kept nowhere else
 */
export type LabelSource =
  | { readonly kind: 'manifests'; readonly manifests: SavedManifests }
  | {
      readonly kind: 'override';
      readonly tool: Owner;
      readonly labelInSource: 'present' | 'absent' | 'unknown';
    }
  | { readonly kind: 'cluster' };

const labelField = ['metadata', 'labels', enforcementLabel];

/** Matches the field managers of `kubectl apply`, on the client's or the server's side, and of `kubectl create`. */
const manifestWriter = /^kubectl(?:-client-side-apply|-create)?$/;

function isFromManifests(object: KubeObject, field: readonly string[]): boolean {
  return writersOf(object, field).some((each) => manifestWriter.test(each));
}

/** Whether the manifests that were last applied had the label. Unlike its field manager, that outlasts an edit of the label. */
function wasLabelApplied(namespace: KubeObject): boolean {
  const applied = parseJson(textAt(namespace, 'metadata', 'annotations', lastAppliedKey));
  return jsonValueAt(applied, ...labelField) !== undefined;
}

/**
 * The manifests from which kubectl has made lockwarden's Deployment, or null if `lockwarden install` has always written it. The selector
 * keeps its first writer, so the manifests are still known after a repair with that command.
 */
export function savedManifestsOf(deployment: KubeObject): SavedManifests | null {
  const fields = [
    ['spec', 'selector'],
    ['metadata', 'annotations', lastAppliedKey],
  ];
  if (!fields.some((field) => isFromManifests(deployment, field))) return null;
  return isFromManifests(deployment, ['metadata', 'annotations', defaultImageKey]) ? 'printed' : 'other';
}

/** Whether kubectl has applied the label. `lockwarden install` does that too, so only `sourceOfAppliedLabel` can tell more. */
export function isLabelApplied(namespace: KubeObject): boolean {
  return isFromManifests(namespace, labelField) || wasLabelApplied(namespace);
}

/** The source of a label that does not come from the tool that manages lockwarden. */
export function sourceOfLabelBeside(tool: Owner, namespace: KubeObject): LabelSource {
  if (isFromManifests(namespace, labelField)) return { kind: 'manifests', manifests: 'other' };
  const isNamespaceInSource = ownerOf(namespace, labelField) !== null;
  if (!isNamespaceInSource) return { kind: 'override', tool, labelInSource: 'absent' };
  if (wasLabelApplied(namespace)) return { kind: 'override', tool, labelInSource: 'present' };
  // A tool sets only `Audit`, and would still own that value. Another value may have replaced it.
  const isAudit = labelsOf(namespace)[enforcementLabel] === 'Audit';
  return { kind: 'override', tool, labelInSource: isAudit ? 'absent' : 'unknown' };
}

/** The source of a label that kubectl has applied. @param deployment null if it is missing or cannot be read */
export function sourceOfAppliedLabel(deployment: KubeObject | null): LabelSource {
  const manifests = deployment === null ? 'other' : savedManifestsOf(deployment);
  return manifests === null ? { kind: 'cluster' } : { kind: 'manifests', manifests };
}
