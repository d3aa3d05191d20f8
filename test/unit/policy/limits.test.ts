/** A tenant's objects have a bounded cost, and those beyond a limit are reported. */
import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { classifyNamespaces } from '../../../src/policy/classes.ts';
import { compileExpression } from '../../../src/policy/expression.ts';
import type { UnvalidatedPolicy } from '../../../src/policy/policy.ts';
import { whyNotInForce } from '../../../src/features/policy-conditions/status.ts';
import { local, lock, ownNamespace, storeWith, team } from '../../support/policy/policies.ts';
import { cases } from '../../support/effort.ts';

const range = (length: number): number[] => Array.from({ length }, (_, index) => index);
const policyOf = (index: number, spec: unknown, namespace = 'team'): UnvalidatedPolicy => ({
  ref: { kind: 'LockPolicy', namespace, name: `p${999 - index}` },
  generation: 1,
  spec,
  createdAt: new Date(index * 1_000).toISOString(),
});
const manyNames = { match: { names: range(64).map((index) => `lock-${index}-*`) } };

describe('the LockPolicies of a namespace', () => {
  it.each<[string, number, object]>([
    ['256 LockPolicies', 256, { match: { names: ['orders'] } }],
    ['32,768 pairs', 181, { match: { names: ['orders-*'] } }],
    ['512 name patterns', 8, manyNames],
    ['512 name patterns', 4, { match: { names: [`${'*a'.repeat(126)}*`] } }],
    [
      '32,768 characters of expressions',
      32,
      { candidates: { holderExpression: `true${' '.repeat(1_020)}` } },
    ],
    [
      '262,144 characters',
      15,
      { exempt: { users: range(64).map((index) => String(index).padEnd(256, 'x')) } },
    ],
  ])('are limited to %s, and the oldest %i stay in force', (limit, count, spec) => {
    const store = storeWith(
      ...range(count + 2)
        .map((index) => policyOf(index, spec))
        .toReversed(),
      policyOf(0, spec, 'other'),
    );
    expect(store.policiesFor('team').map(({ ref }) => ref)).toEqual(
      range(count).map((index) => policyOf(index, spec).ref),
    );
    expect(whyNotInForce(store.get(policyOf(count, spec).ref)!)).toContain(
      `no effect: a namespace may have ${limit}`,
    );
    expect(store.policiesFor('other')).toHaveLength(1);
  });

  it('that fit are the same in whatever order they arrive and leave', async () => {
    const change = fc.tuple(
      fc.nat(11),
      fc.constantFrom(null, {}, manyNames, {
        match: { ...manyNames.match, excludeNames: manyNames.match.names },
      }),
    );
    await fc.assert(
      fc.property(fc.array(change, { minLength: 10, maxLength: 30 }), (changes) => {
        const store = storeWith();
        for (const [index, spec] of changes)
          if (spec === null) store.delete(policyOf(index, spec).ref);
          else store.put(policyOf(index, spec));
        const left = [...new Map(changes)].filter(([, spec]) => spec !== null).sort(([a], [b]) => a - b);
        const fresh = storeWith(...left.map(([index, spec]) => policyOf(index, spec)));
        const fits = (each: typeof store): boolean[] =>
          [...each.policies].map(({ overLimit }) => overLimit === undefined);
        expect(fits(store)).toEqual(fits(fresh));
      }),
      { numRuns: cases(50) },
    );
  });

  it('are known to exceed a limit before one more is added', () => {
    const store = storeWith(...range(8).map((index) => policyOf(index, manyNames)));
    expect(store.exceededWith(policyOf(7, manyNames))).toBeNull();
    expect(store.exceededWith(policyOf(8, manyNames))).toContain('512 name patterns');
  });

  it('are not compared again while nothing changes, nor for a change in another namespace', () => {
    const store = storeWith(
      team({ inspectRenewals: true, match: { ...manyNames.match, excludeNames: ['*'] } }),
    );
    const classes = classifyNamespaces(store, ['Lease'], ownNamespace);
    const effective = store.effectiveFor(lock);
    const resolve = vi.spyOn(store, 'resolve');
    expect(classifyNamespaces(store, ['Lease'], ownNamespace)).toBe(classes);
    store.put(local('other', 'p', { inspectRenewals: true }));
    expect(classifyNamespaces(store, ['Lease'], ownNamespace).special).toMatchObject([
      { namespaces: ['other'] },
    ]);
    expect(resolve.mock.calls.map(([{ namespace }]) => namespace)).toEqual(['other']);
    expect(store.effectiveFor(lock)).toBe(effective);
  });

  it('keep only so many results, whatever subsets of them the names of locks select', () => {
    const store = storeWith(...range(12).map((bit) => policyOf(bit, { match: { names: [`*-${bit}-*`] } })));
    const nameOf = (subset: number): string =>
      `a-${range(12)
        .filter((bit) => subset & (1 << bit))
        .join('-')}-a`;
    const first = store.effectiveFor({ ...lock, name: nameOf(1) });
    for (const subset of range(4_000)) store.effectiveFor({ ...lock, name: nameOf(subset) });
    const again = store.effectiveFor({ ...lock, name: nameOf(1) });
    expect(again).not.toBe(first);
    expect(again).toEqual(first);
  });
});

describe('the type of an expression', () => {
  it.each([
    ['loops are nested', `[1]${'.map(x,{x:x})'.repeat(24)}.size() > 0`],
    ['keys of a map', `cel.bind(a,1,${'cel.bind(a,{a:a},'.repeat(10)}size(a)>0${')'.repeat(11)}`],
  ])('cannot double with each step: %s', (why, expression) =>
    expect(compileExpression(expression)).toMatchObject({
      ok: false,
      why: expect.stringContaining(why) as string,
    }),
  );

  it('is checked for a map of lists, and left open for what is nested deeper', () => {
    expect(compileExpression('{"a": ["b"]}["a"][0] + 1 == 2').ok).toBe(false);
    expect(compileExpression('{"a": [["b"]]}["a"][0][0] == "b"').ok).toBe(true);
  });
});
