import { expect, test } from 'vitest';
import { depthOf, fixedSearches, usual } from './fixed.ts';
import { search } from './search.ts';

test.for(fixedSearches)('$name: no theft and no wrong rejection', async (each) =>
  expect(await each.run()).toBeNull(),
);

test('the search reaches the rejections that stop thefts', async () => {
  const { rejections } = await search({ ...usual, kind: 'ConfigMap' }, depthOf(2, 0, 0, 0));
  expect([...rejections.keys()].sort()).toEqual(['C3', 'U11', 'U15', 'U16', 'U18', 'U3', 'U6', 'U7', 'U8']);
});
