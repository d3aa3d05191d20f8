import { expect, test } from 'vitest';
import { lifetimesProblem } from '../../../src/certificates/lifetimes.ts';
import { day, lifetimes } from './support/rotation.ts';

test('the default lifetimes are valid', () => expect(lifetimesProblem(lifetimes)).toBeNull());

test.each([
  [{ caValidityMs: 51 * 365 * day }, 'must be at most 50 years'],
  [{ retireAfterMs: Infinity }, 'must be at most 50 years'],
  [{ leafValidityMs: 9_000 }, '--certificate-validity must be at least 10 seconds'],
  [{ caValidityMs: 29 * day }, '--ca-validity must not be shorter than --certificate-validity'],
  [{ caValidityMs: 30 * day, publishDwellMs: 5 * day }, 'must be longer than twice --publish-dwell (5d'],
  [{ publishDwellMs: 9 * day }, '--certificate-validity must be longer than --publish-dwell (9d'],
])('%j is rejected', (changed, problem) =>
  expect(lifetimesProblem({ ...lifetimes, ...changed })).toContain(problem),
);
