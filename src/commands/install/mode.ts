/** Keeps an installation from changing between audit-only and enforcing by accident, and says when it does change. Pure. */
import type { Enforcement } from '../../core/reasons.ts';
import {
  clausesOf,
  editOfManifests,
  modeManual,
  stepForLabel,
} from '../../inspect/cluster/checks/enforce-step.ts';
import {
  savedManifestsOf,
  type LabelSource,
  type SavedManifests,
} from '../../inspect/cluster/snapshot/mode-source.ts';
import { defaultEnforcementOf, enforcementLabel } from '../../policy/built-in.ts';
import { usageError } from '../../runtime/errors.ts';
import type { Installed } from './installed.ts';
import type { InstallRequest } from './plan.ts';

/**
 * Throws if the namespace's enforcement label was lost, unless a flag says whether to be audit-only. What the last run has recorded is no
 * evidence, because kubectl may have changed the label since.
 *
 * @throws LockwardenError `UsageInvalid`
 */
export function requireKnownMode(
  { components: { added, removed, keepsInstalled } }: InstallRequest,
  { lost }: Installed,
  namespace: string,
): void {
  if (!lost.mode || !keepsInstalled || [...added, ...removed].includes('audit-only')) return;
  const others = lost.image ? '. If you had named an image, name it too' : '';
  throw usageError(
    `the namespace \`${namespace}\` was deleted, and only its label said whether lockwarden enforces, so nothing was changed. Add --no-audit-only if the cluster enforced, or --audit-only if it only recorded or you are not sure${others}`,
  );
}

/** The default enforcement that a value of the namespace's label stands for. */
export function modeOf(label: string | null): Enforcement {
  return defaultEnforcementOf(label === null ? {} : { [enforcementLabel]: label });
}

const enforces = (label: string | null): boolean => modeOf(label) === 'Deny';

/** Says how a run has changed the mode of an earlier installation. @param label the value of the namespace's label after the run */
export function describeModeChange(
  { lost, deployment, record, enforcement }: Installed,
  label: string | null,
  namespace: string,
): readonly string[] {
  const isInstalled = deployment !== null || record !== null;
  if (!lost.mode && (!isInstalled || enforces(enforcement) === enforces(label))) return [];
  const saved = deployment === null ? null : savedManifestsOf(deployment);
  if (enforces(label))
    return ['Audit-only is off from now on', ...(saved === null ? [] : [warnOfOutdated(saved)])];
  const source: LabelSource = saved === null ? { kind: 'cluster' } : { kind: 'manifests', manifests: saved };
  const step = `To enforce, ${clausesOf(stepForLabel(source, 'Deny', namespace)).join(', and ')}`;
  const change = lost.mode ? 'Audit-only is on from now on' : 'Warning: this run has switched to audit-only';
  const undoing = `Warning: if your saved manifests enforce, applying them again begins the rejections (${modeManual})`;
  return [`${change}, so thefts are only recorded. ${step}`, ...(saved === null ? [] : [undoing])];
}

/** Says how to renew the manifests that somebody has applied with kubectl, because the installer changes only the cluster. */
function warnOfOutdated(saved: SavedManifests): string {
  return `Warning: if your saved manifests are audit-only, applying them again ends the rejections. So ${editOfManifests[saved]}`;
}

/**
 * The comment above printed manifests, which warns that applying them may change the mode: they are often applied again long afterwards.
 * It is worded so that it stays true after the user has deleted the label.
 */
export function printedHeader(label: string | null): string {
  const isAuditOnly = !enforces(label);
  const lines = isAuditOnly
    ? [
        `These manifests are audit-only while their Namespace has the label ${enforcementLabel}. To enforce, delete its line.`,
        'With that line, they end the rejections of a cluster that enforces.',
      ]
    : [
        'These manifests enforce. Applied over audit-only manifests, they begin the rejections.',
        'Only for a cluster that does not enforce yet, print them with --audit-only.',
      ];
  return lines.map((line) => `# ${line}\n`).join('');
}
