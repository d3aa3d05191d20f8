import { afterEach, expect, test, vi } from 'vitest';
import { rejectionLine } from '../../../support/inspect/log-lines.ts';
import { tempFile } from '../../../support/commands/review.ts';
import { main } from '../../../support/commands/main.ts';

const theft = rejectionLine('03:00:00', { name: 'stolen' });
const harmless = Array.from({ length: 200 }, (_, index) =>
  rejectionLine('04:00:00', {
    name: `job-${index}`,
    reviewUid: `job-${index}`,
    relaxedFor: ['PrematureTakeover'],
  }),
);

afterEach(() => void vi.restoreAllMocks());

test.each([
  ['the default limit keeps an older theft', [], true],
  ['the same limit, if it is given, keeps the newest', ['--limit', '200'], false],
])('%s', async (_, flags, isShown) => {
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  await main(['review', tempFile(theft, ...harmless), ...flags]);
  const printed = write.mock.calls.map(([text]) => String(text)).join('');
  expect(printed.includes('lease/team/stolen')).toBe(isShown);
  expect(printed).toContain('1 more is left out');
});
