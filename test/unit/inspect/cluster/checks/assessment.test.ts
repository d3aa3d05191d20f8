import { expect, it } from 'vitest';
import { worstGeneralProblem } from '../../../../../src/inspect/cluster/checks/assessment.ts';
import type { ClusterProblem } from '../../../../../src/inspect/cluster/checks/causes.ts';

function problem(kind: ClusterProblem['kind'], answer: ClusterProblem['answer']): ClusterProblem {
  return {
    kind,
    answer,
    headline: `${answer}: ${kind}.`,
    why: `it is ${kind}`,
    remedy: kind,
    fails: 'never',
  };
}

it.each([
  [problem('MildDefault', 'no'), problem('Bypassed', 'partly')],
  [problem('MildDefault', 'no'), problem('ReplicaFails', 'partly')],
  [problem('MildDefault', 'no'), problem('Unproven', 'not known')],
  [problem('Exposed', 'no'), problem('Bypassed', 'partly')],
])('a lesser problem is named after the answer of `status` (%#)', (worst, lesser) =>
  expect(worstGeneralProblem([problem('PodsFail', null), worst, lesser])).toEqual({
    ...lesser,
    answer: 'no',
    headline: `${worst.headline} It is ${lesser.kind}.`,
  }),
);

it('the problems of single locks are otherwise skipped', () => {
  const exposed = problem('Exposed', 'partly');
  const bypassed = problem('Bypassed', 'partly');
  expect([[exposed], [exposed, bypassed]].map(worstGeneralProblem)).toEqual([null, bypassed]);
});
