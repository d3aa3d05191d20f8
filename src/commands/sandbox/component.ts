import { setTimeout as sleep } from 'node:timers/promises';

import { LockwardenError } from '../../runtime/errors.ts';
import { Subprocess } from './subprocess.ts';

/** The etcd or kube-apiserver process of the embedded control plane, which can be stopped and started again. */
export interface ControlPlaneComponent extends Pick<Subprocess, 'kill' | 'pause' | 'resume'> {
  /** Starts the etcd or kube-apiserver process, and resolves once it is ready. Does nothing if the process is already running. */
  start(): Promise<void>;
  /** Stops the etcd or kube-apiserver process with SIGTERM, and kills it if it has not exited after five seconds. */
  stop(): Promise<void>;
}

export interface ControlPlaneComponentOptions {
  readonly name: string;
  readonly command: string;
  readonly args: readonly string[];
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
  /** The readiness check of the etcd or kube-apiserver process. A rejected promise counts as not ready. */
  readonly isReady: () => Promise<boolean>;
}

/**
 * LIMIT: etcd and kube-apiserver each get this long to become ready. They need up to 10 s on two idle cores, and several times that on a
 * machine that is busy compiling.
 */
const readyTimeoutMs = 90_000;
/**
 * LIMIT: etcd or kube-apiserver is killed if it has not exited this long after SIGTERM. kube-apiserver drains connections for some seconds,
 * and a throwaway control plane is not worth a longer wait.
 */
const stopTimeoutMs = 5_000;
const pollMs = 50;

/** Returns a handle that starts and stops an etcd or kube-apiserver process. The process is not started yet. */
export function createControlPlaneComponent({
  name,
  command,
  args,
  cwd,
  env,
  isReady,
}: ControlPlaneComponentOptions): ControlPlaneComponent {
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
