/** Overlapping patterns must not make the stand-in stricter than the policies, or remove it from a lock under a floor. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { standInScopeOf } from '../../../../src/features/stand-in/scope-of-policies.ts';
import { standInSettingsFor } from '../../../../src/features/stand-in/scope.ts';
import type { LockPolicySpec } from '../../../../src/policy/api.ts';
import type { Policy } from '../../../../src/policy/policy.ts';
import { cluster, lock, ownNamespace, storeWith, team } from '../../../support/policy/policies.ts';
import { cases } from '../../../support/effort.ts';

function standInOf(...policies: Policy[]) {
  const scope = standInScopeOf(storeWith(...policies), ownNamespace);
  return (name: string) => standInSettingsFor(scope, { ...lock, name });
}

const floor = { enforcement: 'Deny' } as const;
const exceptDev = cluster('floor', { floor, match: { excludeNames: ['*-dev'] } });
const apps = (spec: LockPolicySpec) => team({ ...spec, match: { names: ['app-*'] } });

it('leaves alone what a team audits outside a floor', () => {
  const standIn = standInOf(exceptDev, apps({ enforcement: 'Audit' }));
  expect(['app-dev', 'app-1-dev', 'app-1', 'db-dev'].filter(standIn)).toEqual(['app-1', 'db-dev']);
});

it('takes the cluster’s tolerance for a name that a stricter team excludes', () => {
  const standIn = standInOf(
    cluster('db', { match: { names: ['*-db'] }, tolerance: '5s' }),
    team({ match: { excludeNames: ['app-*'] }, tolerance: '0s' }),
  );
  expect(['app-db', 'web-db'].map((name) => standIn(name)?.toleranceMs)).toEqual([5_000, 0]);
});

it('gives all names of the narrower pattern the mildest values that any of them has', () => {
  const standIn = standInOf(
    team({ match: { names: ['db-*'] }, tolerance: '5s', exempt: { users: ['oncall'] } }, 'db'),
    team({ match: { names: ['*-lock'] }, tolerance: '2s' }, 'lock'),
  );
  for (const name of ['db-lock', 'web-lock'])
    expect(standIn(name)).toMatchObject({ toleranceMs: 2_000, exempt: { usernames: ['oncall'] } });
});

it('keeps a floor where the patterns of the floor, another cluster policy and a team all overlap', () => {
  const standIn = standInOf(
    cluster('floor', { floor, match: { names: ['app-*'] } }),
    cluster('usual', { tolerance: '5s' }),
    cluster('databases', { match: { names: ['*-database'] }, tolerance: '0s' }),
    team({ match: { names: ['*-experiment-*'] }, tolerance: '5s' }),
  );
  expect(standIn('app-experiment-database')?.toleranceMs).toBe(0);
});

describe('patterns with too many overlaps', () => {
  const crossing = (spec: LockPolicySpec) =>
    Array.from('abcdefgh', (name) => team({ ...spec, match: { names: [`*${name}*`] } }, name));
  const tolerant = crossing({ tolerance: '2s' });
  const audit = apps({ enforcement: 'Audit' });

  it.each<[string, Policy[], (number | undefined)[]]>([
    ['get the mildest settings', [...tolerant, apps({ tolerance: '5s' })], [2_000, 5_000, 1_000]],
    ['are left out if any policy lets takeovers pass', [...tolerant, audit], [2_000, undefined, 1_000]],
    ['stay covered under a floor', [...tolerant, audit, exceptDev], [1_000, 1_000, 1_000]],
    [
      'do not count if they change nothing for the stand-in',
      [...crossing({ deletion: 'Deny' }), audit],
      [1_000, 1_000, 1_000],
    ],
  ])('%s', (_, policies, tolerances) => {
    for (const standIn of [standInOf(...policies), standInOf(...policies.toReversed())])
      expect(['a', 'h', 'x'].map((name) => standIn(name)?.toleranceMs)).toEqual(tolerances);
  });
});

const some = <T extends object>(fields: { [K in keyof T]: fc.Arbitrary<T[K]> }) =>
  fc
    .tuple(fc.record(fields), fc.subarray(Object.keys(fields)))
    .map(
      ([all, kept]) =>
        Object.fromEntries(Object.entries(all).filter(([key]) => kept.includes(key))) as Partial<T>,
    );
const patterns = fc.shuffledSubarray(
  ['a*', '*b', 'b*', '*a', 'ab*', '*ab', 'a*a', '*x*', '*a*', 'ab', '**'],
  { minLength: 1, maxLength: 2 },
);
const enforcement = fc.constantFrom('Audit', 'Deny', 'Deny');
const reason = fc.constantFrom('PrematureTakeover', 'ForeignRelease', 'StrippedTiming');
const specs = fc
  .tuple(
    some({ names: patterns, excludeNames: patterns }),
    some({
      enforcement,
      profile: fc.constant('Compatible' as const),
      rules: fc.tuple(fc.record({ reason, enforcement })),
      tolerance: fc.constantFrom('0s', '3s', '5s'),
      exempt: fc.record({ users: fc.tuple(fc.constantFrom('u', 'v')) }),
    }),
  )
  .map(([match, values]): LockPolicySpec => ({ match, ...values }));
const floors = some({ toleranceMax: fc.constant('4s'), exemptions: fc.constant('Allowed' as const) });
const worlds = fc
  .tuple(
    fc.array(fc.tuple(specs, fc.option(floors, { freq: 2 })), { maxLength: 3 }),
    fc.array(specs, { maxLength: 3 }),
  )
  .map(([ofCluster, ofTeam]) => ({
    ofCluster: ofCluster.map(([spec, more]) => ({ ...spec, ...(more && { floor: { ...floor, ...more } }) })),
    ofTeam,
  }));
const longer = (names: readonly string[]) =>
  names.flatMap((name) => Array.from('abx', (char) => name + char));
const names = longer(['', ...longer(['', ...longer([''])])]);

it('holds for generated policies', async () => {
  let covered = 0;
  const property = fc.property(worlds, ({ ofCluster, ofTeam }) => {
    const inherited = ofCluster.map((spec, index) => cluster(`c${index}`, spec));
    const policies = [...inherited, ...ofTeam.map((spec, index) => team(spec, `t${index}`))];
    const store = storeWith(...policies);
    const standIn = standInOf(...policies);
    const withoutTeam = standInOf(...inherited);
    const floored = inherited.filter(({ spec }) => spec.floor !== undefined);
    const isWrong = (name: string): boolean => {
      const actual = standIn(name);
      const { settings } = store.effectiveFor({ ...lock, name })!;
      // An exclusion always wins in the stand-in, so one floor cannot take back that of another.
      if (actual === null)
        return (
          floored.length === 1 && floored[0]!.scope.nameRank(name) !== null && withoutTeam(name) !== null
        );
      covered += 1;
      return (
        settings.enforcement.PrematureTakeover !== 'Deny' ||
        (actual.shortening && settings.enforcement.ForeignRelease !== 'Deny') ||
        (actual.stamps && settings.enforcement.StrippedTiming !== 'Deny') ||
        actual.toleranceMs < settings.toleranceMs ||
        settings.exempt.usernames.some((user) => !actual.exempt.usernames.includes(user))
      );
    };
    expect(names.filter(isWrong)).toEqual([]);
  });
  const numRuns = cases(400);
  await fc.assert(property, { numRuns });
  expect(covered).toBeGreaterThan((numRuns * names.length) / 2);
});
