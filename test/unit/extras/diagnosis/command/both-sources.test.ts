/** `diagnose` with an audit log and the logs of the programs, which show the same events. */
import { expect, it } from 'vitest';
import {
  runDiagnoseCommand,
  type DiagnoseOptions,
} from '../../../../../src/extras/diagnosis/command/diagnose.ts';
import { timeAt } from '../../diagnosis/objects.ts';
import { temporaryFiles } from '../../../../support/commands/files.ts';
import { resultOf } from '../../../../support/commands/io.ts';
import { a, b, c, Scene } from './support/scene.ts';

const { fileOf } = temporaryFiles();

async function diagnosed(scene: Scene | null, lines: string[], options: Partial<DiagnoseOptions> = {}) {
  const auditLog = scene === null ? [] : [fileOf(scene.log)];
  const log = lines.length === 0 ? [] : [fileOf(`${lines.join('\n')}\n`)];
  const usual = { log, auditLog, allNamespaces: false, lockwardenNamespace: 'own', output: 'json' } as const;
  return (await resultOf((io) => runDiagnoseCommand({ ...usual, ...options }, io))).text;
}

it('suggests --audit-log for a log without an election only if none was given', async () => {
  const scene = new Scene('RequestResponse').leads(a, [0, 20]);
  await expect(diagnosed(null, ['started'])).rejects.toThrow('use --audit-log');
  expect(await diagnosed(scene, ['started'])).not.toContain('use --audit-log');
});

const line = (second: number, text: string): string =>
  `${timeAt(second)} I0101 00:00:00.000000       1 leaderelection.go:1] ${text}`;
const acquired = line(0.02, 'successfully acquired lease team/app');
const message = 'leases.coordination.k8s.io "app" is forbidden: User "app" cannot update resource "leases"';
const rejected = (second: number): string =>
  line(second + 0.02, `error retrieving resource lock team/app: ${message}`);

it('counts a failed request once, and keeps one that only the program has logged', async () => {
  const scene = new Scene('RequestResponse').leads(a, [0, 60]).leads(b, [11, 15], { code: 403, message });
  const log = [[acquired], [11, 13, 15, 41].map(rejected)].map((lines) => fileOf(`${lines.join('\n')}\n`));
  const text = await diagnosed(scene, [], { log });
  expect(JSON.parse(text)).toMatchObject({ otherFailures: [{ count: 4 }] });
});

it('counts an outage from the last renewal, also if the holder logged when it gave up', async () => {
  const scene = new Scene('RequestResponse')
    .leads(a, [0, 20])
    .leads(a, [22, 30], { code: 403, message })
    .leads(b, [40, 60], { transitions: 1 });
  const gaveUp = line(32, 'failed to renew lease team/app: timed out waiting for the condition');
  const incidents = [{ cause: 'Forbidden', leaderlessMs: 20_000 }];
  for (const lines of [[], [acquired, ...[22, 24, 26, 28, 30].map(rejected), gaveUp]])
    expect(JSON.parse(await diagnosed(scene, lines))).toMatchObject({ incidents });
});

it('asks only for the logs of holders that were not given', async () => {
  const scene = new Scene('RequestResponse')
    .leads(a, [0, 20])
    .leads(b, [40, 60], { transitions: 1 })
    .leads(c, [80, 100], { transitions: 2 });
  expect(JSON.parse(await diagnosed(scene, [acquired]))).toMatchObject({
    incidents: [
      { advice: expect.stringMatching(/^The status of its pod would tell/) as unknown },
      { advice: expect.stringMatching(/^The holder’s log \(diagnose --log\) or/) as unknown },
    ],
  });
});

it('does not end with a request for logs if the namespace is wrong', async () => {
  const scene = new Scene('RequestResponse').leads(a, [0, 20]);
  expect(await diagnosed(scene, [], { namespace: 'taem', output: 'text' })).toMatch(/\nNext: .* and -n,/);
});
