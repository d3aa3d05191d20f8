/** No long form of a test is forgotten by both CI and the trials. */
import { expect, it } from 'vitest';

import { trialFiles } from '../../../tools/test/trial-files.ts';
import { files, read } from '../style/tree.ts';

it('the trials run every file that has a long form or a property test', () => {
  const selected = new Set(trialFiles());
  const varying = files('test/**/*.test.ts').filter((path) =>
    /\bisTrial \?|\bcases\([\d_]+, |\bfc\.(?:assert|sample)\(/.test(read(path)),
  );
  expect(varying.length).toBeGreaterThan(40);
  expect(varying.filter((path) => !selected.has(path))).toEqual([]);
  for (const path of ['kind/outage', 'kind/extras/failover/failover', 'integration/stand-in'])
    expect(selected).toContain(`test/${path}.test.ts`);
  expect(selected).not.toContain('test/kind/command.test.ts');
});
