/** Starts the webhooks that are compared. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

import { freePorts } from '../../src/commands/sandbox/free-port.ts';
import { ensureGoProgram } from '../../src/commands/sandbox/go-program.ts';
import { issueServingCertificate } from '../../test/support/serving-certificate.ts';
import type { Vitals } from '../peers/vitals.ts';
import { productionFlags, productionVariables } from './production.ts';

/** A webhook that runs in a process of its own, on this machine. */
export interface Peer {
  readonly url: string;
  /** Its CA certificate. */
  readonly caPem: string;
  readonly pid: number;
  stop(): Promise<void>;
}

/** A peer's listen address, and the folder of its `tls.crt` and `tls.key`. */
export interface Endpoint {
  readonly address: string;
  readonly port: number;
  readonly certDir: string;
}

/** `path` is the URL path at which the program answers reviews. */
export interface Command {
  readonly program: string;
  readonly args: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
  readonly path: string;
  /** Whether to open an IPC channel. */
  readonly hasChannel?: boolean;
}

/** Resolves a path in bench/peers. */
export const peerFile = (path: string): string => fileURLToPath(new URL(`../peers/${path}`, import.meta.url));

/** A peer that reports its memory use and event loop delay. */
export interface MonitoredPeer extends Peer {
  /** The event loop delay covers the time since the previous call. */
  vitals(): Promise<Vitals>;
}

/** Starts a controller-runtime webhook that decodes both objects and allows the write. The first build takes a minute or two. */
export async function startControllerRuntime(address = '127.0.0.1'): Promise<Peer> {
  const program = await ensureGoProgram(
    { name: 'controller-runtime-peer', moduleDir: peerFile('controller-runtime'), packagePath: '.' },
    { progress: (line) => process.stderr.write(`${line}\n`) },
  );
  return startPeer(address, (endpoint) => ({ program, args: flagsOf(endpoint), path: '/validate' }));
}

/** Starts lockwarden's webhook server without a cluster, with its image's Node flags and `nodeFlags`. */
export function startLockwarden(nodeFlags: readonly string[] = []): Promise<Peer> {
  return startPeer('127.0.0.1', (endpoint) => lockwardenAt(endpoint, nodeFlags));
}

/** Like `startLockwarden`, but reviews end after `stage`. */
export function startStage(stage: string): Promise<Peer> {
  return startPeer('127.0.0.1', (endpoint) => {
    const command = lockwardenAt(endpoint, []);
    return { ...command, args: [...command.args, '--stage', stage] };
  });
}

/** Starts a webhook that only parses and answers, with the flags of lockwarden's image. */
export function startFloor(): Promise<Peer> {
  return startPeer('127.0.0.1', (endpoint) => lockwardenAt(endpoint, [], 'floor.ts'));
}

const lockwardenAt = (endpoint: Endpoint, nodeFlags: readonly string[], file = 'lockwarden.ts'): Command => ({
  program: process.execPath,
  args: [...productionFlags(), ...nodeFlags, peerFile(file), ...flagsOf(endpoint)],
  env: { ...process.env, ...productionVariables() },
  path: '/validate',
});

const flagsOf = ({ address, port, certDir }: Endpoint): readonly string[] => [
  '--address',
  address,
  '--port',
  String(port),
  '--cert-dir',
  certDir,
];

/** Like `startLockwarden`, with bench/peers/vitals.ts loaded. */
export async function startMonitoredLockwarden(): Promise<MonitoredPeer> {
  const { child, ...peer } = await startPeer('127.0.0.1', (endpoint) => ({
    ...lockwardenAt(endpoint, ['--import', peerFile('vitals.ts')]),
    hasChannel: true,
  }));
  return {
    ...peer,
    vitals: async () => {
      const answer = once(child, 'message');
      child.send('vitals');
      const [vitals] = (await answer) as [Vitals];
      return vitals;
    },
  };
}

/** Starts a program with a new serving certificate. Its standard output is discarded. */
export async function startPeer(
  address: string,
  commandAt: (endpoint: Endpoint) => Command,
): Promise<Peer & { readonly child: ChildProcess }> {
  const folder = await mkdtemp(join(tmpdir(), 'lockwarden-peer-'));
  const hourMs = 3_600_000;
  const certificate = await issueServingCertificate({
    hosts: [address],
    nowMs: Date.now(),
    validityMs: 24 * hourMs,
    backdateMs: hourMs,
  });
  await writeFile(join(folder, 'tls.crt'), certificate.certPem);
  await writeFile(join(folder, 'tls.key'), certificate.keyPem, { mode: 0o600 });
  const [port = 0] = await freePorts(1, address);
  const {
    program,
    args,
    env = process.env,
    path,
    hasChannel,
  } = commandAt({ address, port, certDir: folder });
  const channel = hasChannel === true ? (['ipc'] as const) : [];
  const child = spawn(program, args, { env, stdio: ['ignore', 'ignore', 'inherit', ...channel] });
  await untilListening(address, port);
  return {
    child,
    url: `https://${address}:${port}${path}`,
    caPem: certificate.caPem,
    pid: child.pid ?? NaN,
    stop: async () => {
      child.kill();
      await once(child, 'exit');
      await rm(folder, { recursive: true });
    },
  };
}

async function untilListening(address: string, port: number): Promise<void> {
  const deadline = AbortSignal.timeout(60_000);
  while (!deadline.aborted) {
    if (await isListening(address, port)) return;
    await sleep(50);
  }
  throw new Error(`nothing listens at ${address}:${port}`);
}

function isListening(address: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, address, () => {
      socket.destroy();
      resolve(true);
    });
    socket.on('error', () => resolve(false));
  });
}
