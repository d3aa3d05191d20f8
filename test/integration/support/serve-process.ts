/** Runs lockwarden as a child process, and observes its output, health port and exit. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { get as httpGet, type IncomingMessage } from 'node:http';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

import type { KubeClient } from '../../../src/kube-client/client.ts';
import { lockLocation } from '../../../src/kube-client/lock-resources.ts';
import { objectPath } from '../../../src/kube-client/paths.ts';
import { objectAt } from '../../../src/general/json.ts';
import { leaseRecordFromSpec } from '../../../src/election/record.ts';
import { isHeartbeatLive, heartbeatLeaseName } from '../../../src/webhook/heartbeat/heartbeat-record.ts';
import { writeRejectedLogMessage } from '../../../src/webhook/log/record.ts';
import { killProcessOnExit } from '../../../src/sandbox/parent-watch.ts';
import { findObject, ownNamespace } from './requests.ts';
import { reachesWebhook, staleRecord } from './webhook-probe.ts';
import { isolate } from '../../support/environment.ts';

/** The command that users of a checkout run. */
export const sourceProgram = fileURLToPath(new URL('../../../bin/lockwarden.js', import.meta.url));
/** The command of this checkout: its bundle, if test/support/integration-setup.ts has made one. */
export const ownProgram = process.env['BUNDLED_LOCKWARDEN'] ?? sourceProgram;

export interface LogLine {
  readonly level: string;
  readonly time: string;
  readonly msg: string;
  readonly [key: string]: unknown;
}

interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** A command that has ended. */
export interface Finished extends Exit {
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * Flags for free ports on the loopback address. With port 0 the URL gets the port that was actually bound, so there is no race
 * with other processes.
 */
export const onAnyPort: readonly string[] = [
  '--port=0',
  '--health-port=0',
  '--bind-address=127.0.0.1',
  '--webhook-url=https://127.0.0.1',
];

export interface ServeOptions {
  /** Default: `serve`. */
  readonly command?: 'serve' | 'start';
  /** Path of a kubeconfig. If omitted, the flag is not passed. */
  readonly kubeconfig?: string;
  /** The other flags. Default: `onAnyPort`. */
  readonly args?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** What Node runs. Default: the command of this checkout. */
  readonly program?: string;
}

/** A running `lockwarden serve`. */
export interface ServeProcess {
  readonly pid: number;
  /** Everything it has logged so far. */
  readonly lines: readonly LogLine[];
  /** Everything it has written so far, to standard output and standard error. */
  readonly output: string;
  readonly exit: Promise<Exit>;
  /** The logged rejections, without those of dry runs. */
  rejections(): readonly LogLine[];
  /** Waits for the first matching line with this message, which may have been logged already. */
  untilLine(message: string, matches?: (line: LogLine) => boolean): Promise<LogLine>;
  /** Sends a request to the health port. */
  get(path: string): Promise<{ readonly status: number; readonly text: string }>;
  /** Resolves once `/readyz` says 200. */
  untilReady(): Promise<void>;
  /** The sum of the samples of a metric that have all of `labels`; null if there is none. */
  metric(name: string, labels?: Readonly<Record<string, string>>): Promise<number | null>;
  /** Waits until the metric satisfies the predicate. */
  untilMetric(
    name: string,
    labels: Readonly<Record<string, string>>,
    predicate: (value: number | null) => boolean,
  ): Promise<void>;
  signal(signal: NodeJS.Signals): void;
  /** SIGKILL: a crash. Resolves once it is gone. */
  kill(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/** LIMIT: the back-off after failures goes up to 10 s, and a busy machine adds to that. */
const patienceMs = 90_000;
const pollMs = 50;

/** Runs the command to its end. */
export async function runLockwarden(
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
  program = ownProgram,
): Promise<Finished> {
  const child = spawnLockwarden(args, env, program);
  const [stdout, stderr, exit] = await Promise.all([
    textOf(child.stdout),
    textOf(child.stderr),
    exitOf(child),
  ]);
  return { stdout, stderr, ...exit };
}

/** Starts `lockwarden serve`. It need not be ready, or even alive, when this returns. */
export function startServe(options: ServeOptions = {}): ServeProcess {
  const { command = 'serve', kubeconfig, args = onAnyPort, env = {}, program } = options;
  const source = kubeconfig === undefined ? [] : [`--kubeconfig=${kubeconfig}`];
  const child = spawnLockwarden([command, ...source, ...args], env, program);
  const lines: LogLine[] = [];
  let output = '';
  let ended = false;
  const waiters = new Set<() => void>();
  const wake = (): void => {
    for (const waiter of [...waiters]) waiter();
  };
  for (const stream of [child.stdout, child.stderr]) {
    stream?.setEncoding('utf8').on('data', (text: string) => {
      output += text;
    });
  }
  createInterface({ input: child.stdout! }).on('line', (line) => {
    lines.push(parse(line));
    wake();
  });
  const exit = exitOf(child).finally(() => {
    ended = true;
    wake();
  });
  exit.catch(() => undefined);

  const untilLine: ServeProcess['untilLine'] = (message, matches = () => true) =>
    new Promise((resolve, reject) => {
      const settle = (act: () => void): void => {
        clearTimeout(timer);
        waiters.delete(check);
        act();
      };
      const fail = (how: string): void =>
        settle(() => reject(new Error(`lockwarden ${how} \`${message}\`; its output:\n${output}`)));
      const check = (): void => {
        const hit = lines.find((line) => line.msg === message && matches(line));
        if (hit !== undefined) {
          settle(() => resolve(hit));
        } else if (ended) fail('ended without');
      };
      const timer = setTimeout(() => fail(`did not log within ${patienceMs} ms`), patienceMs);
      waiters.add(check);
      check();
    });

  const get: ServeProcess['get'] = async (path) => {
    const { healthPort } = await untilLine('health port listening');
    try {
      return await getPage('127.0.0.1', Number(healthPort), path);
    } catch (cause) {
      const end = output.split('\n').slice(-5).join('\n');
      throw new Error(`${path}: ${String(cause)}; the output ends with:\n${end}`, { cause });
    }
  };
  const until = async (what: string, predicate: () => Promise<boolean>): Promise<void> => {
    const deadline = AbortSignal.timeout(patienceMs);
    while (!(await predicate())) {
      if (deadline.aborted || ended) {
        throw new Error(`lockwarden: not ${what} within ${patienceMs} ms; its output:\n${output}`);
      }
      await sleep(pollMs);
    }
  };
  const metric: ServeProcess['metric'] = async (name, labels = {}) =>
    sumOf((await get('/metrics')).text, name, labels);
  const kill = async (): Promise<void> => {
    child.kill('SIGKILL');
    await exit;
  };
  return {
    pid: child.pid ?? NaN,
    lines,
    get output() {
      return output;
    },
    exit,
    rejections: () =>
      lines.filter(({ msg, ...line }) => msg === writeRejectedLogMessage && line['dryRun'] === false),
    untilLine,
    get,
    untilReady: () => until('ready', async () => (await get('/readyz')).status === 200),
    metric,
    untilMetric: (name, labels, predicate) => until(name, async () => predicate(await metric(name, labels))),
    signal: (signal) => {
      child.kill(signal);
    },
    kill,
    [Symbol.asyncDispose]: kill,
  };
}

/** Waits until the API server calls the registered webhook. */
export async function untilCalled(client: KubeClient): Promise<void> {
  const deadline = AbortSignal.timeout(patienceMs);
  const path = '/apis/coordination.k8s.io/v1/namespaces/default/leases';
  const body = { metadata: { name: 'is-anybody-there' }, spec: staleRecord };
  while (!(await reachesWebhook(client, path, body))) {
    if (deadline.aborted) throw new Error('lockwarden is not called');
    await sleep(pollMs);
  }
}

/** Waits for the first heartbeat too. Until then, the stand-in may reject a theft before the webhook sees it. */
export async function untilInCharge(client: KubeClient): Promise<void> {
  await untilCalled(client);
  const deadline = AbortSignal.timeout(patienceMs);
  const path = objectPath(lockLocation({ kind: 'Lease', namespace: ownNamespace, name: heartbeatLeaseName }));
  while (
    !isHeartbeatLive(leaseRecordFromSpec(objectAt(await findObject(client, path), 'spec')), Date.now())
  ) {
    if (deadline.aborted) throw new Error('the stand-in does not sleep');
    await sleep(pollMs);
  }
}

/** Uses a new connection, because a pooled one could be closed as idle while the request is on its way. */
export async function getPage(host: string, port: number, path: string): ReturnType<ServeProcess['get']> {
  const [response] = (await once(httpGet({ host, port, path, agent: false }), 'response')) as [
    IncomingMessage,
  ];
  return { status: response.statusCode ?? 0, text: await textOf(response) };
}

function spawnLockwarden(
  args: readonly string[],
  env: Readonly<Record<string, string>>,
  program = ownProgram,
): ChildProcess {
  const child = spawn(process.execPath, [program, ...args], {
    // Benchmarks and recordings come here without vitest.
    env: { ...isolate({ ...process.env }), ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const cancelKill = child.pid === undefined ? () => undefined : killProcessOnExit(child.pid);
  child.once('close', cancelKill);
  return child;
}

function exitOf(child: ChildProcess): Promise<Exit> {
  return new Promise((resolve, reject) => {
    child.once('error', reject).once('close', (code, signal) => resolve({ code, signal }));
  });
}

async function textOf(stream: ChildProcess['stdout']): Promise<string> {
  let text = '';
  stream?.setEncoding('utf8');
  for await (const part of stream ?? []) text += String(part);
  return text;
}

/** A line that is not JSON gets an empty level, so that a test can detect it. */
function parse(line: string): LogLine {
  try {
    return JSON.parse(line) as LogLine;
  } catch {
    return { level: '', time: '', msg: line };
  }
}

/**
 * The sum of the samples of a metric that have all of `labels`; null if there is none.
 * SOURCE: https://prometheus.io/docs/instrumenting/exposition_formats/#text-based-format
 */
export function sumOf(text: string, name: string, labels: Readonly<Record<string, string>>): number | null {
  const wanted = Object.entries(labels).map(([key, value]) => `${key}="${value}"`);
  const samples = text
    .split('\n')
    .map((line) => /^(?<name>\w+)(?:\{(?<labels>.*)\})? (?<value>\S+)$/.exec(line)?.groups)
    .filter((groups) => groups?.['name'] === name)
    .filter((groups) => wanted.every((each) => (groups?.['labels'] ?? '').split(',').includes(each)))
    .map((groups) => Number(groups?.['value']));
  return samples.length === 0 ? null : samples.reduce((sum, value) => sum + value, 0);
}
