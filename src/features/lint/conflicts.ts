/** Lints for policies that cover a lock equally specifically, but set different values for a field. */
import type { FieldPath } from '../../text/input/yaml.ts';
import type { LockRef } from '../../core/lock.ts';
import type { PolicyFieldConflict, PolicyFieldName } from '../../policy/effective.ts';
import type { Policy } from '../../policy/policy.ts';
import { describePolicy } from '../../policy/policy-ref.ts';
import { mapsDisagree, policiesMayOverlap, resolveExampleLocks, type LintContext } from './example-locks.ts';
import { lintFindingAt, lintRemarksMax, type LintFinding } from './finding.ts';
import { PolicyNeighbours } from './neighbours.ts';
import type { Manifest } from '../../text/input/manifests.ts';

/** Reports the conflicts among the LockPolicies of one namespace, or among the ClusterLockPolicies. */
export function* lintConflicts(
  policies: readonly PolicyFromFile[],
  context: LintContext,
): Generator<LintFinding> {
  const entries = policies.map((policy, index) => ({ ...policy, policy, index, values: valuesOf(policy) }));
  const neighbours = new PolicyNeighbours(entries);
  for (const a of entries) {
    const findings: LintFinding[] = [];
    for (const b of neighbours.of(a)) {
      if (findings.length >= lintRemarksMax) break;
      if (b.index > a.index && policiesMayOverlap(a, b) && mapsDisagree(a.values, b.values))
        findings.push(...findingsBetween(a.policy, b.policy, context));
    }
    yield* findings;
  }
}

/** The values that a policy sets, as JSON strings, so that millions of pairs of policies can be compared cheaply. */
function valuesOf({ layer }: PolicyFromFile): Readonly<Record<string, string>> {
  const fields = Object.entries(layer).filter(([, value]) => value !== undefined);
  return Object.fromEntries(fields.map(([field, value]) => [field, JSON.stringify(value)]));
}

/** Yields each disputed field once, with an example lock. */
export function* conflictsBetween(
  a: Policy,
  b: Policy,
  context: LintContext,
): Generator<PolicyFieldConflict & { readonly lock: LockRef }> {
  const reported = new Set<PolicyFieldName>();
  for (const { lock, conflicts } of resolveExampleLocks(a, b, context))
    for (const conflict of conflicts.filter(({ field }) => !reported.has(field))) {
      reported.add(conflict.field);
      yield { ...conflict, lock };
    }
}

function* findingsBetween(
  a: PolicyFromFile,
  b: PolicyFromFile,
  context: LintContext,
): Generator<LintFinding> {
  for (const { lock, field, winner: ref } of conflictsBetween(a, b, context)) {
    const [winner, loser] = ref === a.ref ? [a, b] : [b, a];
    const place = `${winner.manifest.file}:${winner.manifest.placeOf(pathOf(field, winner)).line}`;
    yield lintFindingAt(loser.manifest.file, loser.manifest.placeOf(pathOf(field, loser)), {
      rule: 'ConflictingPolicies',
      message: `it disagrees about \`${field}\` with ${describePolicy(ref)} (${place}), which is equally specific and wins, for locks such as ${lock.kind.toLowerCase()}/${lock.name} in ${lock.namespace}`,
      suggestion: 'let one of the two match more narrowly, or say it in one only',
    });
  }
}

function pathOf(field: PolicyFieldName, { spec: { rules = [] } }: PolicyFromFile): FieldPath {
  const index = rules.findIndex(({ reason }) => field === `rules[${reason}]`);
  return index < 0 ? ['spec', field] : ['spec', 'rules', index];
}

export interface PolicyFromFile extends Policy {
  readonly manifest: Manifest;
}
