import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parsePolicy } from '../../../src/policy/policy.ts';
import type { PolicyRef } from '../../../src/policy/policy-ref.ts';

const ofTeam: PolicyRef = { kind: 'LockPolicy', namespace: 'team', name: 'p' };
const ofCluster: PolicyRef = { kind: 'ClusterLockPolicy', namespace: '', name: 'p' };

function faults(spec: unknown, ref = ofTeam): readonly string[] {
  const parsed = parsePolicy({ ref, generation: 3, spec });
  return parsed.ok ? [] : parsed.faults.map(({ field, why }) => `${field}: ${why}`);
}

describe('parsePolicy', () => {
  it.each([undefined, null, {}])('takes an empty spec (%s)', (spec) => expect(faults(spec)).toEqual([]));

  const condition = (expression: string) => ({ name: 'x', expression });

  it.each<[string, unknown]>([
    ['spec: ', 'x'],
    ['spec.enforcement: ', { enforcement: 'Block' }],
    ['spec.rules[0].reason: ', { rules: [{ reason: 'Premature', enforcement: 'Deny' }] }],
    ['spec.tolerance: ', { tolerance: '1 s' }],
    ['spec.tolerance: add a unit, as in `15s`', { tolerance: 1 }],
    [
      'spec.leaseDuration.max: a policy has no unit for days, so write `48h`',
      { leaseDuration: { max: '2d' } },
    ],
    ['spec.tolerance: at most 10s', { tolerance: '11s' }],
    ['spec.leaseDuration: min must not be longer than max', { leaseDuration: { min: '10s', max: '5s' } }],
    ['spec.match.names[0]: ', { match: { names: ['A'] } }],
    ['spec.match.names: ', { match: { names: Array(65).fill('a') } }],
    ['spec.candidates.holderExpression: Unknown variable', { candidates: { holderExpression: 'nope' } }],
    ['spec.conditions[0].expression: it is of type int', { conditions: [condition('1')] }],
    ['spec.conditions[0].expression: ', { conditions: [condition('true'.padEnd(2_000))] }],
    ['spec.conditions: ', { conditions: Array(20_000).fill(condition('true')) }],
    ['spec.message: ', { message: 'x'.repeat(2 ** 20) }],
  ])('reports %s', (start, spec) =>
    expect(faults(spec).map((fault) => fault.slice(0, start.length))).toEqual([start]),
  );

  it('requires the namespace of a ServiceAccount in a ClusterLockPolicy', () => {
    const spec = { candidates: { serviceAccounts: ['orders'] } };
    expect(faults(spec)).toEqual([]);
    expect(faults(spec, ofCluster)).toEqual([
      'spec.candidates.serviceAccounts[0]: a ClusterLockPolicy needs `namespace/name`',
    ]);
  });

  it('reports at most ten faults', () => expect(faults({ rules: Array(40).fill({}) })).toHaveLength(10));

  it('keeps the name and generation, valid or not', () => {
    const identity = { ref: ofTeam, generation: 3 };
    expect(parsePolicy({ ...identity, spec: 'x' })).toMatchObject({ ok: false, ...identity });
    expect(parsePolicy({ ...identity, spec: {} })).toMatchObject({ ok: true, policy: identity });
  });

  it('never throws', () =>
    fc.assert(
      fc.property(fc.anything(), (spec) => {
        expect(typeof parsePolicy({ ref: ofTeam, generation: 1, spec }).ok).toBe('boolean');
      }),
    ));
});
