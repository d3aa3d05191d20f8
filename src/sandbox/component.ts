/** Runs etcd or kube-apiserver for the embedded control plane, and waits until the process is ready. */
import { setTimeout as sleep } from 'node:timers/promises';

import { LockwardenError } from '../runtime/errors.ts';
import { Subprocess } from './subprocess.ts';

/** The etcd or kube-apiserver process, which can be stopped and started again. */
export interface ControlPlaneComponent extends Pick<Subprocess, 'kill' | 'pause' | 'resume'> {
  /** Starts the process, and resolves once it is ready. Does nothing if it is already running. */
  start(): Promise<void>;
  /** Sends SIGTERM, and kills it after `stopTimeoutMs`. */
  stop(): Promise<void>;
}

interface ComponentOptions {
  readonly name: string;
  readonly command: string;
  readonly args: readonly string[];
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
  /** Checks whether the process is ready. A rejected promise counts as not ready. */
  readonly isReady: () => Promise<boolean>;
}

/** LIMIT: etcd and kube-apiserver are each ready within 10 s on two idle cores. A busy machine takes several times that. */
const readyTimeoutMs = 90_000;
/** LIMIT: kube-apiserver drains connections for some seconds, and a throwaway control plane is not worth a longer wait. */
const stopTimeoutMs = 5_000;
const pollMs = 50;

/** Creates a component without starting its process. */
export function createComponent({
  name,
  command,
  args,
  cwd,
  env,
  isReady,
}: ComponentOptions): ControlPlaneComponent {
  let server: Subprocess | undefined;
  return {
    start: async () => {
      if (server?.hasEnded === false) return;
      server = new Subprocess(command, args, { cwd, env });
      await readyOrKill(name, server, isReady);
    },
    stop: async () => {
      const timeout = setTimeout(() => void server?.kill(), stopTimeoutMs);
      await server?.stop();
      clearTimeout(timeout);
    },
    kill: async () => server?.kill(),
    pause: () => server?.pause(),
    resume: () => server?.resume(),
  };
}

async function readyOrKill(name: string, server: Subprocess, isReady: () => Promise<boolean>): Promise<void> {
  const deadline = AbortSignal.timeout(readyTimeoutMs);
  while (!deadline.aborted && !server.hasEnded) {
    if (await isReady().catch(() => false)) return;
    await sleep(pollMs);
  }
  const problem = server.hasEnded
    ? 'ended before it was ready'
    : `was not ready within ${readyTimeoutMs / 1_000} s`;
  await server.kill();
  throw new LockwardenError('ToolFailed', `${name} ${problem}; its last lines:\n${server.lastLines}`);
}
