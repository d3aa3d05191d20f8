/** How the reasons for which writers get no exception are printed. */
import { expect, it } from 'vitest';
import { foldLeftOut, leftOutWritersOf } from '../../../../src/inspect/locks/exception.ts';

function writersFor(name: string, why: string) {
  const write = { requester: 'system:serviceaccount:team:app', reasons: [] } as never;
  return leftOutWritersOf(`lease/team/${name}`, new Map([[write, { why }]]));
}

it('gives a frequent reason once, and keeps every writer and other reason', () => {
  const why = 'set `staleRenewTime: Delay` on it: or not';
  const other = writersFor('d', 'it only has to wait');
  expect(foldLeftOut([...['a', 'b', 'c'].flatMap((name) => writersFor(name, why)), ...other])).toEqual([
    `No policy for any of the following: ${why}.`,
    ...['a', 'b', 'c'].map((name) => `  team/app on lease/team/${name}`),
    'No policy for team/app on lease/team/d: it only has to wait.',
  ]);
});
