/** The size limits of the stand-in. */
import { describe, expect, it } from 'vitest';
import type { StandInScope, StandInCoverage } from '../../../../src/features/stand-in/scope.ts';
import { fitScope, scopeCelVariables } from '../../../../src/features/stand-in/tables.ts';

const coverage: StandInCoverage = {
  toleranceMs: 1_000,
  names: null,
  excludeNames: [],
  exempt: { usernames: [], groups: [] },
  shortening: true,
  stamps: true,
};

/** Terms with a list of users of about so many characters. */
const withUsers = (characters: number, name = 'user'): StandInCoverage => {
  const usernames = Array.from({ length: characters / 50 }, (_, index) => `${name}-${index}`.padEnd(46, '-'));
  return { ...coverage, exempt: { usernames, groups: [] } };
};

const scopeOf = (
  classes: readonly (readonly [namespace: string, coverage: StandInCoverage])[],
  others: StandInCoverage | null = coverage,
): StandInScope => ({
  unguarded: ['kube-system'],
  others,
  classes: classes.map(([namespace, each]) => ({ namespaces: [namespace], coverage: each })),
  leftOut: [],
});

const sizeOf = (scope: StandInScope): number => Buffer.byteLength(JSON.stringify(scopeCelVariables(scope)));

describe('fitScope', () => {
  it('keeps a small scope', () => {
    const scope = scopeOf([['team', withUsers(1_000)]]);
    expect(fitScope(scope)).toEqual(scope);
  });

  it('drops a namespace whose terms are too long for an expression', () => {
    const { classes, unguarded, others, leftOut } = fitScope(
      scopeOf([
        ['greedy', withUsers(100_000)],
        ['modest', withUsers(100)],
      ]),
    );
    expect(leftOut).toEqual(['greedy']);
    expect(unguarded).toEqual(['greedy', 'kube-system']);
    expect(classes.map(({ namespaces }) => namespaces)).toEqual([['modest']]);
    expect(others).toEqual(coverage);
  });

  it('merges the settings of a namespace before it drops it', () => {
    const settings = { ...withUsers(50), toleranceMs: 5_000 };
    const overrides = Array.from({ length: 400 }, (_, index) => ({
      names: [String(index).padEnd(250, 'x')],
      settings,
    }));
    const { classes, leftOut } = fitScope(scopeOf([['team', { ...coverage, overrides }]]));
    expect(leftOut).toEqual([]);
    expect(classes).toEqual([{ namespaces: ['team'], coverage: settings }]);
  });

  it('leaves out those with the longest terms first, and fits into an object of etcd', () => {
    const greedy = Array.from(
      { length: 20 },
      (_, index) => [`greedy-${index}`, withUsers(80_000, String(index))] as const,
    );
    const modest = Array.from({ length: 5_000 }, (_, index) => [`modest-${index}`, withUsers(50)] as const);
    const scope = fitScope(scopeOf([...greedy, ...modest]));
    expect(scope.leftOut.length).toBeGreaterThan(0);
    expect(scope.leftOut.filter((name) => name.startsWith('modest'))).toEqual([]);
    expect(sizeOf(scope)).toBeLessThan(1_400_000);
  });

  it('drops the terms for unlisted namespaces if they are too long', () => {
    const scope = fitScope(scopeOf([['team', coverage]], withUsers(100_000)));
    expect(scope).toMatchObject({ others: null, leftOut: [''] });
    expect(scope.classes).toHaveLength(1);
  });
});

describe('the variables', () =>
  it('stay within CEL’s length limit', () => {
    const classes = Array.from(
      { length: 5_000 },
      (_, index) => [`team-${index}`, { ...coverage, toleranceMs: index }] as const,
    );
    for (const { name, expression } of scopeCelVariables(scopeOf(classes)))
      expect(expression.length, name).toBeLessThan(100_000);
  }));
