/** Finds the policies and fences that suites name, but that no test tries. */
import { describePolicy } from '../../policy/policy-ref.ts';
import type { Suite } from './suite.ts';
import { fenceTriedFor } from './tested-fence.ts';
import { describeFence } from '../../webhook/registration/fence-names.ts';

/** A policy or fence in one suite. */
interface Use {
  readonly path: string;
  readonly name: string;
  readonly spec: unknown;
  /** Why no test of the suite reaches it. Null if one does. */
  readonly whyUntested: string | null;
}

/**
 * A sentence for each policy or fence that no test reaches. That is no failure, because a suite may name a folder with the policies of
 * many teams. Suites share one only if its content is the same.
 */
export function describeUntestedPolicies(suites: readonly Suite[]): readonly string[] {
  const uses = suites.flatMap((suite) => [...policyUses(suite), ...fenceUses(suite)]);
  return [...Map.groupBy(uses, ({ name, spec }) => JSON.stringify([name, spec])).values()]
    .filter((same) => same.every(({ whyUntested }) => whyUntested !== null))
    .flatMap((same) => same.slice(0, 1))
    .map(({ path, name, whyUntested }) => `${name} of ${path} is NOT tested: ${whyUntested}`);
}

function policyUses({ path, policies, tests, store }: Suite): readonly Use[] {
  const covering = new Set(
    tests.flatMap(({ lock }) => store.effectiveFor(lock)?.policies.map(describePolicy) ?? []),
  );
  return policies.map(({ ref, spec }) => {
    const name = describePolicy(ref);
    return { path, name, spec, whyUntested: covering.has(name) ? null : 'it covers the lock of no test' };
  });
}

function fenceUses({ path, fences, tests }: Suite): readonly Use[] {
  const writing = tests.filter(({ steps }) => steps.some(({ action }) => action === 'write'));
  const tried = new Set(writing.map(({ lock }) => fenceTriedFor(lock, fences)));
  return fences.map((fence) => {
    const { namespace, lock } = fence;
    const isFirst = fenceTriedFor({ kind: 'Lease', namespace, name: lock }, fences) === fence;
    const why = isFirst
      ? `no test of lease/${namespace}/${lock} has a \`write\` step`
      : 'a `write` step tries only the first fence of a lock, so this one needs a suite of its own';
    return { path, name: describeFence(fence), spec: fence, whyUntested: tried.has(fence) ? null : why };
  });
}
