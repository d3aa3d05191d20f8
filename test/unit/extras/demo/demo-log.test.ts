import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { kubeErrorFromStatus } from '../../../../src/kube-client/errors.ts';
import { writeRejectedLogMessage } from '../../../../src/webhook/log/record.ts';
import { DemoLog } from '../../../../src/extras/demo/demo-log.ts';

it('the demo prints warnings as sentences, rejections only after the scene, and writes every line as JSON', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'demo-log-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const printed: string[] = [];
  const demoLog = new DemoLog(join(folder, 'log'), (line) => printed.push(line));
  demoLog.log.info({}, 'ready');
  demoLog.log.warn({ detail: 'the narration has this' }, writeRejectedLogMessage);
  demoLog.log.error({ reason: 'no answer', attempt: 3 }, 'watch failed');
  demoLog.showRejections();
  demoLog.log.warn({ reason: 'PrematureTakeover', detail: 'held by \x1b[2J' }, writeRejectedLogMessage);
  await demoLog.close();

  expect(printed).toEqual([
    '   (lockwarden logs: watch failed: no answer)',
    expect.stringMatching(/^ {3}\(lockwarden logs: lock write rejected: held by [ -~]+\)$/),
  ]);
  const lines = (await readFile(demoLog.file, 'utf8')).trim().split('\n');
  expect(lines).toHaveLength(4);
  expect(JSON.parse(lines[2]!)).toMatchObject({ level: 'error', msg: 'watch failed', attempt: 3 });
});

it('the demo prints one line for all missing permissions', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'demo-log-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const printed: string[] = [];
  const demoLog = new DemoLog(join(folder, 'log'), (line) => printed.push(line));
  for (const resource of ['leases', 'pods']) {
    const message = `User "lockwarden" cannot list resource "${resource}" in API group ""`;
    const error = kubeErrorFromStatus(403, { message });
    demoLog.noteFailedRequest(error);
    demoLog.log.warn({ reason: error.message }, 'watch failed');
  }
  demoLog.showRejections();
  demoLog.log.warn({ detail: 'held by `grant it`' }, writeRejectedLogMessage);
  await demoLog.close();

  expect(printed).toEqual([
    expect.stringContaining('lockwarden lacks permissions'),
    expect.stringContaining('held by `grant it`'),
  ]);
});
