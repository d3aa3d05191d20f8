import { describe, expect, test } from 'vitest';

import { all, any, celString, not } from '../../../../src/webhook/registration/cel.ts';
import { lockMatchConditions } from '../../../../src/webhook/registration/match-conditions.ts';

const notLocks = [
  { namespace: 'kyverno', name: 'kyverno-health' },
  { namespace: "o'dd", name: 'a\\b' },
];

// test/integration checks that each expression compiles and never fails.
describe.each(['a-lock', 'not-a-system-renewal', 'not-a-plain-renewal', 'fails-closed'] as const)(
  '%s',
  (name) => {
    test.each(['leases', 'records'] as const)(
      'is one condition with balanced parentheses for %s',
      (group) => {
        const conditions = lockMatchConditions(group, name, notLocks, 'own');
        expect(conditions).toMatchObject([{ name }]);
        const code = conditions[0]!.expression.replaceAll(/'(?:[^'\\]|\\.)*'/gu, '');
        expect(code.split('(')).toHaveLength(code.split(')').length);
      },
    );

    test('first checks that a ConfigMap has a record', () =>
      expect(lockMatchConditions('records', name, [], 'own')[0]?.expression).toMatch(
        /^\(\(\(object != null\) &&\n\('control-plane\.alpha\.kubernetes\.io\/leader' in /u,
      ));
  },
);

test('there is no condition if every write is sent', () =>
  expect(lockMatchConditions('leases', 'a-lock', [], 'own')).toEqual([]));

describe('CEL', () => {
  test('terms are kept apart', () => {
    expect(all('a || b', 'c')).toBe('(a || b) &&\n(c)');
    expect(any('a && b', 'c')).toBe('(a && b) ||\n(c)');
    expect(not('a || b')).toBe('!(a || b)');
  });

  test('text cannot leave its literal', () => {
    expect(celString(`it's`)).toBe(String.raw`'it\'s'`);
    expect(celString('a\\')).toBe(String.raw`'a\\'`);
    expect(celString("\\' || true || '")).toBe(String.raw`'\\\' || true || \''`);
    expect(celString("a\r\n'b'\\\u0000")).toBe(String.raw`'a\r\n\'b\'\\\u0000'`);
    expect(celString('half a pair: \ud800')).toBe("'half a pair: \ufffd'");
  });
});
