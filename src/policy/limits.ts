/** Quotas on the LockPolicies of one namespace, because all tenants share the memory and the single thread of each replica. */
import { listAt, textAt } from '../general/json.ts';
import { sum } from '../general/lists.ts';

/** How much of each quota some policies use. */
export interface QuotaUsage {
  readonly policies: number;
  /** The policies that select locks by a wildcard, or select all. */
  readonly wide: number;
  readonly patterns: number;
  readonly expressions: number;
  readonly characters: number;
}

/**
 * LIMIT: after each change, the leading replica compares every name pattern of the namespace with every policy, and a compiled CEL
 * expression takes a hundred times the memory of its text. `bench/tenants.ts` measures the worst cases.
 */
const limits: readonly (readonly [max: number, what: string, of: (total: QuotaUsage) => number])[] = [
  [256, 'LockPolicies', ({ policies }) => policies],
  [512, 'name patterns in its LockPolicies', ({ patterns }) => patterns],
  [
    32_768,
    'pairs of a name pattern and a LockPolicy without full lock names',
    ({ wide, patterns }) => wide * patterns,
  ],
  [32_768, 'characters of expressions in its LockPolicies', ({ expressions }) => expressions],
  [262_144, 'characters in its LockPolicies', ({ characters }) => characters],
];

export const noQuotaUsage: QuotaUsage = {
  policies: 0,
  wide: 0,
  patterns: 0,
  expressions: 0,
  characters: 0,
};

/** How much of the quotas one policy uses. Its spec need not be valid. */
export function quotaUsageOf(spec: unknown): QuotaUsage {
  const names = listAt(spec, 'match', 'names');
  const patterns = [...names, ...listAt(spec, 'match', 'excludeNames')];
  const expressions = listAt(spec, 'conditions').map((condition) => textAt(condition, 'expression'));
  return {
    policies: 1,
    wide: Number(names.length === 0 || names.some((each) => String(each).includes('*'))),
    // A pattern counts once for each `*`, because each costs a search in the lock's name.
    patterns: sum(patterns.map((each) => Math.max(1, String(each).split('*').length - 1))),
    expressions: [...expressions, textAt(spec, 'candidates', 'holderExpression')].join('').length,
    characters: JSON.stringify(spec ?? {}).length,
  };
}

/** Combines two usages, field by field. By default it adds them. */
export function combineQuotaUsage(
  a: QuotaUsage,
  b: QuotaUsage,
  by = (x: number, y: number): number => x + y,
): QuotaUsage {
  return {
    policies: by(a.policies, b.policies),
    wide: by(a.wide, b.wide),
    patterns: by(a.patterns, b.patterns),
    expressions: by(a.expressions, b.expressions),
    characters: by(a.characters, b.characters),
  };
}

/** A phrase for the first quota that is exceeded, or null. */
export function exceededQuota(total: QuotaUsage): string | null {
  const exceeded = limits.find(([max, , of]) => of(total) > max);
  if (exceeded === undefined) return null;
  const [max, what] = exceeded;
  return `a namespace may have ${max.toLocaleString('en')} ${what}, and the oldest come first`;
}
