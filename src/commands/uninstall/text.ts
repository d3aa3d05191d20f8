/** Says what `lockwarden uninstall` will delete and keep. Pure. */
import { countWithNoun } from '../../text/print/words.ts';
import type { PlannedNamespace, UninstallPlan } from './plan.ts';
import { someOf } from './words.ts';

export function describePlan(plan: UninstallPlan): readonly string[] {
  return [...describeDeleted(plan), ...describeKept(plan)];
}

function describeDeleted(plan: UninstallPlan): readonly string[] {
  const count = plan.steps.flatMap(({ objects }) => objects).length;
  const policies = plan.deletesPolicies ? [...plan.policies, ...plan.handAppliedFences] : [];
  return section('It deletes:', [
    count > 0 && `${countWithNoun(count, 'object')} of lockwarden`,
    ...plan.namespaces.map(describeDeletedOfNamespace),
    policies.length > 0 && `all your policies and fences: ${someOf(policies)}`,
  ]);
}

function describeDeletedOfNamespace({ name, keptBecause, labels }: PlannedNamespace): string | false {
  if (keptBecause === null) return `the namespace \`${name}\``;
  return labels.length > 0 && `lockwarden’s labels on the namespace \`${name}\``;
}

function describeKept(plan: UninstallPlan): readonly string[] {
  const { deletesPolicies, policies, handAppliedFences, onCallOwner, anchors } = plan;
  const users = [
    policies.length > 0 && `${someOf(policies)}, without effect until the next installation`,
    plan.hasCrds && 'lockwarden’s CRDs (--delete-policies deletes them, with all policies)',
    handAppliedFences.length > 0 &&
      `fences that were applied by hand, and go on rejecting late writes: ${someOf(handAppliedFences)}`,
  ];
  return section('It keeps:', [
    ...plan.namespaces.map(describeKeptNamespace),
    ...(deletesPolicies ? [] : users),
    onCallOwner !== null &&
      `the role \`lockwarden-on-call\`, which may write every Lease. Remove it from ${onCallOwner.source}`,
    anchors.length > 0 &&
      `the anchor, an admission policy that matches nothing, and that a later installation needs: ${someOf(anchors)}`,
  ]);
}

function describeKeptNamespace({ name, keptBecause, hasPodSecurity }: PlannedNamespace): string | false {
  const labels = hasPodSecurity ? ' with its Pod Security labels' : '';
  return keptBecause !== null && `the namespace \`${name}\`${labels}, because ${keptBecause}`;
}

function section(heading: string, items: readonly (string | false)[]): readonly string[] {
  const lines = items.filter((each) => each !== false).map((each) => `  - ${each}`);
  return lines.length === 0 ? [] : [heading, ...lines];
}
