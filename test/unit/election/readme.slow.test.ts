/** Runs each example of the elector's README inside a program that listens on a port, which keeps Node from exiting by itself. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { objectAt } from '../../../src/general/json.ts';
import { read, root } from '../../project/style/tree.ts';
import { MemoryLease } from '../../support/election/memory-lock.ts';
import { diagnosed } from '../../support/extras/diagnosis/diagnosis.ts';
import {
  failure,
  kubeconfigText,
  startFakeApiServer,
  type Asked,
} from '../../support/kube-client/fake-api-server.ts';

const blocks = read('packages/election/README.md').matchAll(/^```js\n(.*?)^```/gms);
const [first = '', loop = '', ...others] = blocks.map(([, code]) => code);
/** The second example replaces the end of the first. */
const second = first.slice(0, first.indexOf('const elector')) + loop;

const patience = { timeout: 60_000, interval: 20 };
const shortDurations = 'leaseDurationMs: 4000, renewDeadlineMs: 3000, retryPeriodMs: 200,';

/** The program around an example. A write lasts until the test closes the input, so that signals can come in between. */
const service = `
  (await import('node:http')).createServer().listen(0, '127.0.0.1');
  const inputEnded = new Promise((resolve) => process.stdin.on('end', resolve));
  process.stdin.on('data', () => setTimeout(() => console.log('pong'), 50));
  async function write(token) { console.log('work ' + token); await inputEnded; }
`;

/** Makes an example run outside a pod, and on this checkout. */
function programOf(example: string, durations: string): string {
  return (service + example)
    .replaceAll('@lockwarden/election', import.meta.resolve('../../../src/election/elector.ts'))
    .replace('config.loadFromDefault()', 'config.loadFromString(process.env.CONFIG)')
    .replace("name: 'my-controller'", "identity: 'a', namespace: 'team', $&")
    .replace('onStartedLeading: work,', `$& ${durations}`)
    .replace('listen(8081)', "listen(0, '127.0.0.1')");
}

async function startApiServer() {
  const server = await startFakeApiServer();
  onTestFinished(() => server.close());
  const api = { url: server.url, lease: new MemoryLease(), isDown: false };
  const answer = (asked: Asked): void => {
    if (!api.isDown && asked.method !== 'GET') api.lease.put(objectAt(asked.body, 'spec'));
    if (api.isDown) asked.reply(503, failure(503, 'ServiceUnavailable', 'etcdserver: no leader'));
    else if (api.lease.object === null) asked.reply(404, failure(404, 'NotFound'));
    else asked.reply(200, api.lease.object);
  };
  const serve = async (): Promise<never> => {
    for (;;) answer(await server.next());
  };
  void serve();
  return api;
}

async function startLeader(example: string, durations = '') {
  const api = await startApiServer();
  const env = { ...process.env, CONFIG: kubeconfigText(api.url) };
  const args = ['--input-type=module', '--eval', programOf(example, durations)];
  const child = spawn(process.execPath, args, { cwd: root, env });
  onTestFinished(() => void child.kill('SIGKILL'));
  const ended = once(child, 'close');
  const lines: string[] = [];
  for (const input of [child.stdout, child.stderr])
    createInterface({ input }).on('line', (line) => lines.push(`${new Date().toISOString()} ${line}`));
  const untilLogged = (text: string) => vi.waitFor(() => expect(lines.join('\n')).toContain(text), patience);
  await untilLogged('work 1');
  return { api, child, ended, lines, untilLogged };
}

describe('the examples of the README', { timeout: 120_000 }, () => {
  it('are all run here', () => expect(others).toEqual([]));

  it('the first exits after an outage, and `diagnose` finds the cause in its log', async () => {
    const { api, child, ended, lines } = await startLeader(first, shortDurations);
    child.stdin.end();
    api.isDown = true;
    expect(await ended).toEqual([1, null]);
    expect(lines.join('\n')).toContain('elector lost its lease');
    expect(diagnosed([lines]).incidents).toMatchObject([
      { lock: 'lease/team/my-controller', cause: 'ControlPlaneUnavailable' },
    ]);
  });

  it('the second leads again after an outage', async () => {
    const { api, child, lines, untilLogged } = await startLeader(second, shortDurations);
    child.stdin.end();
    api.isDown = true;
    await untilLogged('elector lost its lease');
    lines.length = 0;
    api.isDown = false;
    await untilLogged('work ');
  });

  it.each([
    ['first', first],
    ['second', second],
  ])('the %s releases its lock and exits, although the signal comes twice', async (_, example) => {
    const { api, child, ended, lines, untilLogged } = await startLeader(example);
    // Signals that are pending together are merged, so each must have been handled before the next.
    for (const signal of ['SIGTERM', 'SIGTERM'] as const) {
      lines.length = 0;
      child.kill(signal);
      child.stdin.write('ping\n');
      await untilLogged('pong');
    }
    child.stdin.end();
    expect(await ended).toEqual([0, null]);
    expect(api.lease.record.holder).toBe('');
  });
});
