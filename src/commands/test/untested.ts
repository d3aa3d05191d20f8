import { describePolicy } from '../../policy/policy-ref.ts';
import type { Suite } from './suite.ts';

/**
 * A sentence for each policy that covers the lock of no test. That is no failure, because a suite may name a folder with the policies of
 * many teams. Suites share a policy only if its content is the same.
 */
export function describeUntestedPolicies(suites: readonly Suite[]): readonly string[] {
  const uses = suites.flatMap(({ path, policies, tests, store }) => {
    const covering = new Set(
      tests.flatMap(({ lock }) => store.effectiveFor(lock)?.policies.map(describePolicy) ?? []),
    );
    return policies.map(({ ref, spec }) => {
      const name = describePolicy(ref);
      return { path, name, spec, isTested: covering.has(name) };
    });
  });
  return [...Map.groupBy(uses, ({ name, spec }) => JSON.stringify([name, spec])).values()]
    .filter((same) => !same.some(({ isTested }) => isTested))
    .flatMap((same) => same.slice(0, 1))
    .map(({ path, name }) => `${name} of ${path} is NOT tested: it covers the lock of no test`);
}
