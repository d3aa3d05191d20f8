import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { rejectionMessage } from '../../../../../src/reports/records/record.ts';
import { DemoLog } from '../../../../../src/commands/sandbox/demo/demo-log.ts';

it('the demo prints warnings as sentences, refusals only after the scene, and keeps every line as JSON', async () => {
  const printed: string[] = [];
  const demoLog = new DemoLog((line) => printed.push(line));
  demoLog.log.info({}, 'ready');
  demoLog.log.warn({ detail: 'the narration has this' }, rejectionMessage);
  demoLog.log.error({ reason: 'no answer', attempt: 3 }, 'watch failed');
  demoLog.showRefusals();
  demoLog.log.warn({ reason: 'PrematureTakeover', detail: 'held by \x1b[2J' }, rejectionMessage);

  expect(printed).toEqual([
    '   (lockwarden logs: watch failed: no answer)',
    expect.stringMatching(/^ {3}\(lockwarden logs: lock write rejected: held by [ -~]+\)$/),
  ]);
  const lines = (await text(demoLog.lines.end())).trim().split('\n');
  expect(lines).toHaveLength(4);
  expect(JSON.parse(lines[2]!)).toMatchObject({ level: 'error', msg: 'watch failed', attempt: 3 });
});
