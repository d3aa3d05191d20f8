/** What `diagnose` reads in a replica's log while lockwarden goes on rejecting a lock's candidate. */
import { expect, it } from 'vitest';
import { runDiagnoseCommand } from '../../../../../src/extras/diagnosis/command/diagnose.ts';
import { newLoss } from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import { at, rejectionLine } from '../../../../support/inspect/log-lines.ts';
import { temporaryFiles } from '../../../../support/commands/files.ts';
import { resultOf } from '../../../../support/commands/io.ts';
import { leaderLostLogMessage } from '../../../../../src/symptoms/loss-record.ts';

const { fileOf } = temporaryFiles();
const msAt = (time: string): number => Date.parse(at(time));
const lock = 'lease/team/orders';
const term = { lock, holder: 'a-0', leaseMs: 10_000, isLastRenewal: true, isElection: true };
const loss = newLoss({ ...term, ending: 'expired', atMs: msAt('03:00:00'), vacantMs: msAt('03:00:25') });
const observed = JSON.stringify({ loss, facts: [] });
const lossLine = JSON.stringify({
  level: 'info',
  time: at('03:00:25'),
  lock,
  observed,
  msg: leaderLostLogMessage,
});

async function diagnosed(...times: readonly string[]): Promise<string> {
  const rejections = times.map((time) => rejectionLine(time, { reason: 'StaleRenewTime', rule: 'S3' }));
  const log = [fileOf([lossLine, ...rejections].map((line) => `${line.trim()}\n`).join(''))];
  const options = { log, auditLog: [], allNamespaces: false, lockwardenNamespace: 'own' };
  const { text } = await resultOf((io) => runDiagnoseCommand({ ...options, output: 'text' }, io));
  return text.replaceAll(/\s+/g, ' ');
}

it('the time without a leader lasts until the last rejection, and the rejections belong to it', async () => {
  const text = await diagnosed('03:00:15', '03:01:15', '03:02:15');
  expect(text).toContain('no leader for 2m 15s so far');
  expect(text).toContain('Nobody had taken the lock by 2026-03-01T03:02:15Z');
  expect(text).not.toContain('not known to have cost a lock');
});

it('a rejection after a long pause does not show that nobody led in between', async () =>
  expect(await diagnosed('03:00:15', '04:00:00')).toContain('no leader for 25 s so far'));
