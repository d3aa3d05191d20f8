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
    ['after.leaseDurationSeconds == "15"', 'no such overload'],
    ['after.leaseDurationSeconds == 15 && after.hold', 'No such key: hold'],
    ['after.leaseDurationSeconds in [15, 60.0]', 'same type'],
    ['transition ==', 'Unexpected'],
    ['lock.name.matches("^(a+)+$")', '`matches` is not offered'],
    [`${'('.repeat(200)}true${')'.repeat(200)}`, 'maxDepth'],
    [Array.from({ length: 200 }, () => 'true').join(' && '), 'max'],
    [
      'requester.groups.all(a, requester.groups.all(b, requester.groups.all(c, a == b || b == c)))',
      'loops are nested deeper than 2',
    ],
  ])('%s is rejected when it is read', (expression, why) => expect(evaluate(expression)).toContain(why));

  it.each([
    'D == 15',
    'D == 15.0',
    '16 != D',
    'D in [15, 30]',
    'D in [15.0]',
    '!(D in [30])',
    'D * 2 <= 60',
    'D % 5 == 0',
    'D / 2 == 7',
    'D / 2.0 == 7.5',
    'D / (D + D) == 0.5',
    'D == 30 || D == 15.0',
    'D == 15 && D * 1.5 == 22.5 && D in [15.0]',
    '[15, 30].exists(d, d == D)',
    '(after.held ? D : 0) == 15',
    'lease.remainingSeconds == 0',
    'lease.remainingSeconds in [0]',
    'lease.elapsedSeconds - D * 1 == 1.5',
    'lease.elapsedSeconds / 2 == 8.25',
    'D == 15 && dyn(D) == 15.0 && dyn(D) in [15] && dyn(D) + 1 == 16 && !(D in [1].filter(x, x > 1))',
  ])('takes the numbers in %s, where D is the duration', (form) =>
    expect(evaluate(form.replaceAll('D', 'after.leaseDurationSeconds'))).toBe(true),
  );

  it.each(['== 1.5', '< 2', '== 2'])('finds a duration of 1.5 s to be %s', (rest) => {
    const compiled = compileExpression(`after.leaseDurationSeconds ${rest}`);
    const after = { ...view.after, leaseDurationSeconds: 1.5 };
    expect(compiled.ok && compiled.holds({ ...view, after })).toBe(true);
  });

  it.each([
    '[1].sum() == 1',
    '[1].isSorted()',
    '"a".find("a") == "a"',
    'isURL("a")',
    'isIP("a")',
    'isCIDR("a")',
    'isQuantity("a")',
    'isSemver("a")',
    'sets.contains([1], [1])',
    'format.dns1123Label() != null',
    'authorizer != null',
    'after.?holder.hasValue()',
    '[1].all(i, v, v > i)',
    '"a".charAt(0) == "a"',
    '"a".replace("a", "b") == "b"',
    '"a".format([]) == "a"',
    'strings.quote("a") == "a"',
  ])('lacks the library of %s, as the reference says', (expression) =>
    expect(compileExpression(expression).ok).toBe(false),
  );

  it('that fails when it runs says so', () =>
    expect(evaluate('1 / size(requester.groups.filter(g, g == "c")) == 1')).toBeNull());

  const ones = `[${Array.from({ length: 30 }, () => '1').join()}]`;
  const doubled = (start: string, twice: string, times: number, end: string): string =>
    `cel.bind(a,${start},${`cel.bind(a,${twice},`.repeat(times)}${end}${')'.repeat(times + 1)}`;

  it.each([
    ['loops over long lists', doubled(ones, 'a+a', 6, 'a.all(x,a.all(y,x==y))')],
    ['whole durations', doubled(ones, 'a+a', 6, 'a.all(x,a.all(y,after.leaseDurationSeconds==15))')],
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
