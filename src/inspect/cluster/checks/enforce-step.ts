/**
 * Words the step that switches from audit-only to enforcing. The mode may also be kept in saved manifests, or in the source of a *tool*
 * such as Helm, Argo CD or Flux. The step must change it there too, or the next apply would undo it. Pure.
 */
import type { Enforcement } from '../../../core/reasons.ts';
import { argoName, type Owner } from '../../../kube-client/owner.ts';
import { enforcementLabel } from '../../../policy/built-in.ts';
import { shellStep } from '../../../text/print/advice.ts';
import type { LabelSource, SavedManifests } from '../snapshot/mode-source.ts';
import type { LoadedPolicies } from '../snapshot/loaded-policies.ts';

/** The step to enforce: first the edits, and then the command. */
export interface EnforceStep {
  /** What to know first, in whole sentences. */
  readonly note?: string;
  /** What to change in sources that only the user can reach, as clauses. */
  readonly edits: readonly string[];
  readonly command?: string;
}

export const modeManual = 'docs/reference/installation.md#the-mode';

/**
 * The edits that make saved manifests enforce. Printing a file again would need its flags and its version, and would drop the user's
 * edits.
 */
export const editOfManifests: Readonly<Record<SavedManifests, string>> = {
  printed: `delete the line with ${enforcementLabel} from the Namespace in your saved file`,
  other:
    'remove audit-only from the kustomization or file that you apply (the component audit-only, or the namespace’s label)',
};

/**
 * The command that ends audit-only mode by removing its label. `lockwarden install --no-audit-only` would also install its own version, and
 * `kubectl apply` that of the file. A later `install` does not bring the label back.
 */
export function commandToEnforce(ownNamespace: string): string {
  return shellStep`kubectl label namespace ${ownNamespace} ${enforcementLabel}-`;
}

/** The edit that removes the replicas' flag. @param tool the tool that sets it, if one does */
function editOfFlag(tool: Owner | null, flag: Enforcement): string {
  if (tool === null) return 'start the replicas without --enforcement';
  // In a namespace that it has not created, the chart turns `auditOnly` into this flag.
  const isFromValue = flag === 'Audit' && (tool.hasChart || tool.name === argoName);
  return isFromValue ? editOfValues(tool) : `remove --enforcement from ${tool.source}`;
}

function editOfValues(tool: Owner): string {
  return `set auditOnly to false in ${tool.source}`;
}

function editOfLabel(tool: Owner): string {
  if (tool.hasChart) return editOfValues(tool);
  const inManifests = `remove the component audit-only, or the label ${enforcementLabel}`;
  // Nothing in the cluster shows whether Argo CD has rendered the chart.
  return tool.name === argoName
    ? `${editOfValues(tool)} (without the chart, ${inManifests})`
    : `${inManifests}, from ${tool.source}`;
}

/** The step that removes the enforcement label, if no tool has set it. @param flag the replicas' `--enforcement`, which then decides */
export function stepForLabel(source: LabelSource, flag: Enforcement, ownNamespace: string): EnforceStep {
  const command = commandToEnforce(ownNamespace);
  const tool = source.kind === 'override' ? source.tool : null;
  const edits = flag === 'Deny' ? [] : [editOfFlag(tool, flag)];
  if (source.kind === 'cluster') return { edits, command };
  if (source.kind === 'override') {
    if (source.labelInSource === 'present')
      return { edits: [...new Set([...edits, editOfLabel(source.tool)])], command };
    if (edits.length > 0) return { edits, command };
    return { note: describeOverride(source), edits, command };
  }
  return { edits: [...edits, editOfManifests[source.manifests]], command };
}

/** A step without its note: a bare command if that is all, so that it can be pasted, and otherwise a clause. */
export function describeStep(step: EnforceStep): string {
  return step.edits.length === 0 ? (step.command ?? '') : clausesOf(step).join(', and ');
}

export function clausesOf({ edits, command }: EnforceStep): readonly string[] {
  return command === undefined ? edits : [...edits, `run \`${command}\``];
}

function describeOverride({ tool, labelInSource }: Extract<LabelSource, { kind: 'override' }>): string {
  const cause = `The label ${enforcementLabel} was set by hand, and overrides`;
  if (labelInSource === 'unknown')
    return `${cause} the mode in ${tool.source}. If that is audit-only too, end it there first.`;
  // A Kustomization takes over the fields that kubectl has set in its objects, and the namespace may be one of them.
  const maySyncRemoveIt = tool.name === 'Flux' && !tool.hasChart;
  const outlook = maySyncRemoveIt ? '' : ' No sync or upgrade will remove it.';
  return `${cause} the enforcing mode in ${tool.source}.${outlook}`;
}

/** The edit that makes the default enforce, as a clause, if a tool sets the mode. Null if no tool does. */
export function defaultRemedyInSource(
  { store, defaultOwner = null, enforcementFlag = 'Deny' }: Omit<LoadedPolicies, 'errors'>,
  ownNamespace: string,
): string | null {
  if (defaultOwner === null) return null;
  return enforcementLabel in store.labelsOf(ownNamespace)
    ? editOfLabel(defaultOwner)
    : editOfFlag(defaultOwner, enforcementFlag);
}

export function stepToEnforce(policies: Omit<LoadedPolicies, 'errors'>, ownNamespace: string): EnforceStep {
  const inSource = defaultRemedyInSource(policies, ownNamespace);
  if (inSource !== null) return { edits: [inSource] };
  const { store, labelSource, enforcementFlag = 'Deny' } = policies;
  if (!(enforcementLabel in store.labelsOf(ownNamespace)))
    return { edits: [editOfFlag(null, enforcementFlag)] };
  return stepForLabel(labelSource ?? { kind: 'cluster' }, enforcementFlag, ownNamespace);
}
