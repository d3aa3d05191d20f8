/**
 * Warns if a ClusterLockPolicy sets `Audit` or `Warn`, but a team's LockPolicy overrides that and goes on rejecting. Such a policy is often
 * written during an incident, by somebody who does not know the team's.
 *
 * A team may also enforce on purpose where the cluster only records. So a policy for the whole cluster gets no warning, and only one that
 * names the team's namespace keeps the warning in its status.
 */
import { allViolationReasons, type ViolationReason } from '../../core/reasons.ts';
import { matchesEveryName } from '../../policy/pattern.ts';
import type { Policy } from '../../policy/policy.ts';
import { describePolicy } from '../../policy/policy-ref.ts';
import { hasSelector } from '../../policy/namespace-scope.ts';
import { namesOf, namespacesOf, resolveExampleLocks, type LintContext } from './example-locks.ts';
import type { LintRemark } from './finding.ts';

/** LIMIT: the first few LockPolicies show where to look. */
const teamsMax = 3;

/** The namespaces that a ClusterLockPolicy gives by their full names, if it relaxes a rule. */
export function namedNamespacesOf(policy: Policy): readonly string[] {
  if (relaxedReasonsOf(policy).length === 0) return [];
  return [...new Set(namespacesOf(policy))].filter((name) => !name.includes('*'));
}

/** Finds the LockPolicies among `teams` that still reject. It yields after each one that it checks, so that the caller can stop early. */
export function* lintStillRejected(
  policy: Policy,
  teams: Iterable<Policy>,
  context: LintContext,
): Generator<readonly LintRemark[]> {
  const relaxed = relaxedReasonsOf(policy);
  if (relaxed.length === 0 || coversCluster(policy)) return;
  let found = 0;
  for (const team of teams) {
    if (!mayRaiseRules(team)) continue;
    const rejected = rejectedAmong(relaxed, policy, team, context);
    yield rejected.length === 0 ? [] : [remarkOn(policy, team, rejected)];
    if (rejected.length > 0) found += 1;
    if (found === teamsMax) return;
  }
}

/** The rules that a ClusterLockPolicy sets to `Audit` or `Warn`. */
function relaxedReasonsOf({ ref, layer }: Policy): readonly ViolationReason[] {
  if (ref.kind === 'LockPolicy') return [];
  return allViolationReasons.filter(
    (reason) => (layer[`rules[${reason}]`] ?? layer.enforcement ?? 'Deny') !== 'Deny',
  );
}

function coversCluster(policy: Policy): boolean {
  return (
    !hasSelector(policy.spec) &&
    namespacesOf(policy).some(matchesEveryName) &&
    namesOf(policy).some(matchesEveryName)
  );
}

/** A `profile` counts, because it cancels the inherited `rules`. */
function mayRaiseRules({ spec: { enforcement, profile, rules } }: Policy): boolean {
  return enforcement === 'Deny' || profile !== undefined || rules !== undefined;
}

/** The rules that reject all the same, for the first made-up lock of both policies that has any. */
function rejectedAmong(
  relaxed: readonly ViolationReason[],
  policy: Policy,
  team: Policy,
  context: LintContext,
): readonly ViolationReason[] {
  for (const { settings } of resolveExampleLocks(policy, team, context)) {
    const rejected = relaxed.filter((reason) => settings.enforcement[reason] === 'Deny');
    if (rejected.length > 0) return rejected;
  }
  return [];
}

function remarkOn(
  { spec }: Policy,
  team: Policy,
  [first, ...others]: readonly ViolationReason[],
): LintRemark {
  const index = spec.rules?.findIndex(({ reason }) => reason === first) ?? -1;
  const more = others.length === 0 ? '' : ` and ${others.length} more`;
  return {
    rule: 'StillRejected',
    path: index < 0 ? ['spec', 'enforcement'] : ['spec', 'rules', index],
    message: `${describePolicy(team.ref)} overrides this, and still rejects ${first ?? ''}${more}`,
    suggestion: 'to stop that too, change that policy',
  };
}
