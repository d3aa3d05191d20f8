import { describe, expect, it } from 'vitest';
import type { CelWrite } from '../../../src/core/rules/view.ts';
import { compileExpression } from '../../../src/policy/expression.ts';

const view: CelWrite = {
  operation: 'UPDATE',
  transition: 'takeover',
  lock: { kind: 'Lease', namespace: 'team', name: 'orders' },
  before: { held: true, holder: 'orders-0', leaseDurationSeconds: 15, transitions: 3 },
  after: { held: true, holder: 'orders-1', leaseDurationSeconds: 15, transitions: 4 },
  lease: { state: 'expired', elapsedSeconds: 16.5, remainingSeconds: 0 },
  requester: { username: 'u', groups: ['a', 'b'], serviceAccount: 'team/orders', pod: 'orders-1' },
};

function evaluate(expression: string): boolean | null | string {
  const compiled = compileExpression(expression);
  return compiled.ok ? compiled.holds({ ...view }) : compiled.why;
}

describe('an expression', () => {
  it.each([
    ['transition == "takeover" && lock.kind == "Lease"', true],
    ['lease.elapsedSeconds > 16.0 && lease.elapsedSeconds < 17', true],
    ['after.transitions == before.transitions + 1', true],
    ['after.leaseDurationSeconds <= before.leaseDurationSeconds', true],
    ['requester.groups.exists(g, g == "c")', false],
    ['"b" in requester.groups', true],
    ['after.holder.startsWith(requester.pod)', true],
    ['like(after.holder, "orders-*")', true],
    ['cel.bind(parts, after.holder.split("-"), parts.join("-") == requester.pod)', true],
    ['duration("1h30m") > duration("1h")', true],
    ['like(after.holder, "billing-*")', false],
  ])('%s is %s', (expression, expected) => expect(evaluate(expression)).toBe(expected));

  it.each([
    ['requester.role == "x"', 'No such key: role'],
    ['holder == "x"', 'Unknown variable: holder'],
    ['lease.elapsedSeconds', 'it is of type double, not bool'],
    ['lock.name + 1 == "x"', 'no such overload: string + int'],
    ['transition ==', 'Unexpected'],
    ['lock.name.matches("^(a+)+$")', '`matches` is not offered'],
    [`${'('.repeat(200)}true${')'.repeat(200)}`, 'maxDepth'],
    [Array.from({ length: 200 }, () => 'true').join(' && '), 'max'],
    [
      'requester.groups.all(a, requester.groups.all(b, requester.groups.all(c, a == b || b == c)))',
      'loops are nested deeper than 2',
    ],
  ])('%s is rejected when it is read', (expression, why) => expect(evaluate(expression)).toContain(why));

  it('that fails when it runs says so', () =>
    expect(evaluate('1 / size(requester.groups.filter(g, g == "c")) == 1')).toBeNull());

  const ones = `[${Array.from({ length: 30 }, () => '1').join()}]`;
  const doubled = (start: string, twice: string, times: number, end: string): string =>
    `cel.bind(a,${start},${`cel.bind(a,${twice},`.repeat(times)}${end}${')'.repeat(times + 1)}`;

  it.each([
    ['loops over long lists', doubled(ones, 'a+a', 6, 'a.all(x,a.all(y,x==y))')],
    ['a long string', doubled('"a"', 'a+a+a+a', 10, 'size(a)>0')],
    ['nested lists', doubled(ones, '[a,a,a,a]', 10, 'a==a')],
    ['nested maps', doubled(ones, '{"a":a,"b":a,"c":a}', 10, 'a==a')],
    ['a join', doubled('"a"', 'a+a', 10, 'size(a.split("").join(a))>0')],
    ['searches', doubled('"a"', 'a+a', 10, `${ones}.all(x,[1,2].all(y,(a+a).lastIndexOf(a+"b")<0))`)],
    ['a long duration', doubled('"0"', 'a+a', 8, 'duration(a+"s")==duration("0s")')],
    ['errors in loops', doubled(ones, 'a', 0, 'a.all(x,a.all(y,1/0==1||true))')],
    ['time zones', doubled(ones, 'a', 0, 'a.all(x,a.all(y,timestamp(0).getHours("UTC")==0))')],
  ])('fails instead of blocking the process with %s', (_, expression) =>
    expect(evaluate(expression)).toBeNull(),
  );

  it('may compare all groups of a user with each other, but not again and again for one write', () => {
    const groups = Array.from({ length: 64 }, (_, index) => `oidc:department-of-something-${index}`);
    const write = { ...view, requester: { ...view.requester, groups } };
    const compiled = compileExpression(
      'requester.groups.all(a, requester.groups.all(b, a != b || requester.pod != ""))',
    );
    const holds = (each: CelWrite): boolean | null => compiled.ok && compiled.holds(each);
    expect([write, write, write, { ...write }].map(holds)).toEqual([true, true, null, true]);
  });
});
