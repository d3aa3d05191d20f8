import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { policiesMayOverlap } from '../../../../src/features/lint/example-locks.ts';
import { lint } from '../../../../src/inspect/policy-files/lint.ts';
import { PolicyNeighbours } from '../../../../src/features/lint/neighbours.ts';
import { parsePolicy, type Policy } from '../../../../src/policy/policy.ts';

vi.mock('../../../../src/features/lint/example-locks.ts', { spy: true });

function policyOf(match: object, index: number): Policy {
  const ref = { kind: 'ClusterLockPolicy', namespace: '', name: `p${index}` } as const;
  const parsed = parsePolicy({ ref, generation: 1, spec: { match } });
  if (!parsed.ok) throw new Error(JSON.stringify(parsed.faults));
  return parsed.policy;
}

it('finds every policy that may overlap, in the given order', async () => {
  const pattern = fc.stringMatching(/^(?:[ab]{1,3}|[ab]{0,3}\*(?:[ab]{1,3}\*?)?)$/);
  const patterns = fc.uniqueArray(pattern, { minLength: 1, maxLength: 2 });
  const namespaceSelector = fc.record({
    matchLabels: fc.dictionary(fc.constantFrom('x', 'y'), fc.constantFrom('', 'a', 'ab'), { minKeys: 1 }),
  });
  const match = fc.record({ names: patterns, namespaces: patterns, namespaceSelector }, { requiredKeys: [] });
  await fc.assert(
    fc.property(fc.array(match, { minLength: 10, maxLength: 30 }), (matches) => {
      const policies = matches.map(policyOf);
      const neighbours = new PolicyNeighbours(policies);
      for (const policy of policies) {
        const overlapping = (among: readonly Policy[]) =>
          among.filter((other) => policiesMayOverlap(policy, other)).map(({ ref }) => ref.name);
        expect(overlapping(neighbours.of(policy))).toEqual(overlapping(policies));
      }
    }),
  );
});

it.each([
  'namespaces: [team-N]',
  'namespaces: ["team-N-*"]',
  'namespaces: ["*-team-N"]',
  'names: [lock-N]',
  'namespaceSelector: { matchLabels: { tier: gold, team: tN } }',
])('lint compares each of 200 ClusterLockPolicies with few others, with `%s`', (match) => {
  const policy = (name: string, number: number): string => `apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata: { name: ${name} }
spec: { match: { ${match.replace('N', String(number))} }, exempt: { users: [${name}] } }
`;
  const teams = Array.from({ length: 200 }, (_, index) => policy(`team-${index}`, index));
  const text = [...teams, policy('rival', 77)].join('---\n');
  vi.mocked(policiesMayOverlap).mockClear();
  const { findings } = lint([{ name: 'all.yaml', text }], 'lockwarden-system');
  expect(findings.filter(({ rule }) => rule === 'ConflictingPolicies')).toHaveLength(1);
  expect(vi.mocked(policiesMayOverlap).mock.calls.length).toBeLessThan(400);
});
