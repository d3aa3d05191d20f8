/** Words the step that ends audit-only for good, in the cluster and wherever else the mode is kept. Pure. */
import type { Enforcement } from '../../core/reasons.ts';
import { sourceOf, type Owner } from '../../kube-client/owner.ts';
import { enforcementLabel } from '../../policy/built-in.ts';
import type { LabelSource, SavedManifests } from './mode-source.ts';

/** The step to enforce: first the edits, and then the command. */
export interface EnforceStep {
  /** What to know first, in whole sentences. */
  readonly note?: string;
  /** What to change in sources that only the user can reach, as clauses. */
  readonly edits: readonly string[];
  readonly command?: string;
}

export const modeManual = 'docs/install-options.md#keep-the-mode';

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
  return `kubectl label namespace ${ownNamespace} ${enforcementLabel}-`;
}

/** The edit that removes the replicas' flag. @param tool the tool that sets it, if one does */
export function editOfFlag(tool: Owner | null): string {
  return tool === null
    ? 'start the replicas without --enforcement (the Helm value auditOnly)'
    : `remove --enforcement (the Helm value auditOnly) from ${sourceOf(tool)}`;
}

/** The edit that removes the label from the source of a tool. */
export function editOfLabel(tool: Owner): string {
  return `remove the label ${enforcementLabel} (the component audit-only, or the Helm value auditOnly) from ${sourceOf(tool)}`;
}

/** The step that removes a label for good that no tool has set. @param flag the replicas' `--enforcement`, which then decides */
export function stepForLabel(source: LabelSource, flag: Enforcement, ownNamespace: string): EnforceStep {
  const command = commandToEnforce(ownNamespace);
  const tool = source.kind === 'override' ? source.tool : null;
  const edits = flag === 'Deny' ? [] : [editOfFlag(tool)];
  if (source.kind === 'cluster') return { edits, command };
  if (source.kind === 'override') {
    if (source.labelInSource === 'present') return { edits: [...edits, editOfLabel(source.tool)], command };
    if (edits.length > 0) return { edits, command };
    return { note: describeOverride(source), edits, command };
  }
  return { edits: [...edits, editOfManifests[source.manifests]], command };
}

/** A step without its note: a bare command if that is all, so that it can be pasted, and otherwise a clause. */
export function describeStep(step: EnforceStep): string {
  return step.edits.length === 0 ? (step.command ?? '') : clausesOf(step).join(', and ');
}

/** The edits and the command of a step, as clauses for a sentence. */
export function clausesOf({ edits, command }: EnforceStep): readonly string[] {
  return command === undefined ? edits : [...edits, `run \`${command}\``];
}

function describeOverride({ tool, labelInSource }: Extract<LabelSource, { kind: 'override' }>): string {
  const cause = `The label ${enforcementLabel} was set by hand, and overrides`;
  if (labelInSource === 'unknown')
    return `${cause} the mode in ${sourceOf(tool)}. If that is audit-only too, end it there first.`;
  // A Kustomization takes over the fields that kubectl has set in its objects, and the namespace may be one of them.
  const maySyncRemoveIt = tool.name === 'Flux' && !tool.hasChart;
  const outlook = maySyncRemoveIt ? '' : ' No sync or upgrade will remove it.';
  return `${cause} the enforcing mode in ${sourceOf(tool)}.${outlook}`;
}
