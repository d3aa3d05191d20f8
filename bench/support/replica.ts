/** Runs the program in `build/image` as a separate process, with the Dockerfile's flags and variables. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import { freePorts, loopback } from '../../src/commands/sandbox/free-port.ts';
import { endWithParent } from '../../src/commands/sandbox/parent-watch.ts';
import { root } from '../../tools/image/bundle.ts';
import { entrypointOf, ownDockerfile } from '../../tools/image/dockerfile.ts';
import { programFolder } from '../../tools/image/program.ts';
import { cpuSecondsOf } from './processes.ts';
import { productionVariables } from './production.ts';

/** Where the program is; `npm run build:image` writes it. */
export const program = join(root, programFolder);

/** LIMIT: a replica that needs longer is not slow but stuck. */
const timeoutMs = 60_000;
/** LIMIT: the measurement error of the startup time, which is hundreds of milliseconds. */
const pollMs = 5;

export interface ReplicaOptions {
  readonly name: string;
  readonly kubeconfig: string;
  /** The port that the API server calls. Default: this replica's port. */
  readonly webhookPort?: number;
  /** Default: true. */
  readonly leaderElect?: boolean;
  readonly nodeFlags?: readonly string[];
}

export interface Replica {
  /** From the start of the process. */
  readonly readyMs: number;
  /** The CPU time until then, which depends less on other load. */
  readonly processorMs: number;
  readonly port: number;
  readonly healthPort: number;
  readonly pid: number;
  readonly process: ChildProcess;
}

/** Resolves once the replica is ready. */
export async function startReplica(options: ReplicaOptions): Promise<Replica> {
  const { name, kubeconfig, leaderElect = true, nodeFlags = [] } = options;
  const [port = 0, healthPort = 0] = await freePorts(2);
  const [, ...args] = entrypointOf(ownDockerfile()).map((word) => word.replace(/^\/app\b/, program));
  const flags = [
    `--kubeconfig=${kubeconfig}`,
    `--port=${port}`,
    `--health-port=${healthPort}`,
    `--bind-address=${loopback}`,
    `--webhook-url=https://${loopback}:${options.webhookPort ?? port}`,
    `--replica-name=${name}`,
    ...(leaderElect ? ['--leader-elect'] : []),
  ];
  const startedMs = performance.now();
  const child = spawn(process.execPath, [...nodeFlags, ...args, 'serve', ...flags], {
    env: { ...process.env, ...productionVariables() },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const { pid = NaN } = child;
  if (child.pid !== undefined) endWithParent(child.pid);
  while (!(await isReady(healthPort))) {
    if (child.exitCode !== null) throw new Error(`${name} ended with ${child.exitCode}`);
    if (performance.now() - startedMs > timeoutMs) throw new Error(`${name} does not become ready`);
    await sleep(pollMs);
  }
  const readyMs = performance.now() - startedMs;
  // NaN if there is no /proc.
  const processorMs = (await cpuSecondsOf(pid).catch(() => NaN)) * 1_000;
  return { readyMs, processorMs, port, healthPort, pid, process: child };
}

/** SIGKILL simulates a crash. After SIGTERM, a standalone replica deletes its webhook configuration. */
export async function stopReplica({ process: child }: Replica, signal: NodeJS.Signals): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const ended = once(child, 'exit');
  child.kill(signal);
  await ended;
}

/** Reads one sample, by the exact text of its labels (`kind="Lease"`); NaN if there is none. */
export async function metricOf({ healthPort }: Replica, name: string, labels = ''): Promise<number> {
  const response = await fetch(`http://${loopback}:${healthPort}/metrics`);
  const begin = labels === '' ? `${name} ` : `${name}{${labels}} `;
  const line = (await response.text()).split('\n').find((each) => each.startsWith(begin));
  return line === undefined ? NaN : Number(line.slice(begin.length));
}

async function isReady(healthPort: number): Promise<boolean> {
  try {
    return (await fetch(`http://${loopback}:${healthPort}/readyz`)).ok;
  } catch {
    return false;
  }
}
