import { expect, it } from 'vitest';
import { files, imports } from '../../../project/style/tree.ts';

/** The folders of the diagnosis, from the inside out. */
const order = [
  'evidence',
  'candidates',
  'logs',
  'causes',
  'remedies',
  'incidents',
  'lockouts',
  'replica',
  'audit',
  'findings',
  'command',
];

const rankOf = (path: string): number =>
  order.findIndex((each) => path.startsWith(`src/extras/diagnosis/${each}/`));

it('each folder of the diagnosis imports only from those further inside', () => {
  const sources = files('src/extras/diagnosis/*/**/*.ts');
  const outward = sources.flatMap((path) =>
    imports(path)
      .filter((each) => rankOf(each) > rankOf(path))
      .map((each) => `${path} -> ${each}`),
  );
  expect(sources.filter((path) => rankOf(path) < 0)).toEqual([]);
  expect(outward).toEqual([]);
});
