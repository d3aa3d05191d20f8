/** No long form of a test is forgotten by both CI and the trials. */
import { expect, it } from 'vitest';

import { propertyFiles, trialFiles } from '../../../tools/test/trial-files.ts';
import { files, read } from '../style/tree.ts';

it('the trials run every file that has a long form or a property test', () => {
  const selected = new Set([...propertyFiles(), ...trialFiles()]);
  const varying = files('test/**/*.test.ts').filter((path) =>
    /^import .*(?:\bisTrial\b|'fast-check')/m.test(read(path)),
  );
  expect(varying.filter((path) => !selected.has(path))).toEqual(['test/project/seed.test.ts']);
  expect(selected).toContain('test/kind/outage.test.ts');
  expect(selected).not.toContain('test/kind/command.test.ts');
});
