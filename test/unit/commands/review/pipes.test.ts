import { expect, it } from 'vitest';
import { runReviewCommand } from '../../../../src/commands/review/review.ts';
import { runReviewTimelineCommand } from '../../../../src/commands/review/timeline.ts';
import { changeLine, rejectionLine } from '../../../support/inspect/log-lines.ts';
import { fakeIo, sources } from '../../../support/commands/review.ts';

const names = { name: 'n'.repeat(200), holder: 'h'.repeat(90), requester: 'p'.repeat(70) };
const lines = [
  changeLine('03:00:00', null, names.holder, { name: names.name }),
  rejectionLine('03:01:00', names),
];

it.each([
  ['wide', false],
  ['wide', true],
  ['timeline', false],
] as const)('shortens no name in a pipe: %s, following: %s', async (output, follow) => {
  const { io, written } = fakeIo(lines);
  const piped = { ...io, stdout: { ...io.stdout, columns: undefined } };
  if (output === 'timeline')
    await runReviewTimelineCommand(
      { ...sources, lock: names.name, namespace: 'team', output: 'text' },
      piped,
    );
  else await runReviewCommand({ ...sources, output, follow, limit: '9' }, piped);
  for (const name of Object.values(names)) expect(written.out).toContain(name);
  expect(written.out).not.toMatch(/[nhp](?:…|\.\.\.|\?)/);
});

it('fits the table into 120 columns in a pipe, and keeps the writer whole', async () => {
  const requester = 'system:serviceaccount:team-payments:orders-controller-manager';
  const usual = { namespace: 'team-payments', name: 'orders-leader', requester, count: 12 };
  const { io, written } = fakeIo([rejectionLine('03:01:00', usual)]);
  const piped = { ...io, stdout: { ...io.stdout, columns: undefined } };
  await runReviewCommand({ ...sources, output: 'table', follow: false }, piped);
  const row = written.out.split('\n')[3] ?? '';
  expect(row).toMatch(/ lease\/team-pay.*….*-leader {2}team-payments\/orders-controller-manager /);
  expect(row.length).toBeLessThanOrEqual(120);
});
