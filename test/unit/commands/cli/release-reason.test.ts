import { afterEach, expect, it } from 'vitest';
import { wrapText } from '../../../../src/commands/cli/wrap.ts';
import {
  addressAdvice,
  addressAdviceIn,
  quoteReleaseReason,
  setAdviceTarget,
} from '../../../../src/text/print/advice.ts';

afterEach(() => setAdviceTarget({}));

it.each([
  'kubectl drain hung',
  'INC-42: kubectl drain hung; run lockwarden resume (it was held by a-0)',
  'a `kubectl drain` hung',
])('the reason "%s" gets no flags, in JSON or at any width', (reason) => {
  setAdviceTarget({ context: 'prod' });
  const note = quoteReleaseReason(`jane freed it by hand: ${reason}`);
  expect(note).toContain('kubectl drain');
  expect(addressAdviceIn({ evidence: [note] })).toEqual({ evidence: [note] });
  for (const width of [10, 30, 200])
    expect(addressAdvice(wrapText(note, width).join('\n'))).not.toContain('prod');
});
