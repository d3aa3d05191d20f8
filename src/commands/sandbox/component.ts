import { setTimeout as sleep } from 'node:timers/promises';

import { LockwardenError } from '../../runtime/errors.ts';
import { Subprocess } from './subprocess.ts';

/** One server of the control plane. Unlike a `Subprocess`, it can be started again. */
export interface ControlPlaneComponent extends Pick<Subprocess, 'kill' | 'pause' | 'resume'> {
  /** Starts the server, and resolves once it is ready. Does nothing if it is running. */
  start(): Promise<void>;
  /** Stops the server gracefully, and kills it if that takes too long. */
  stop(): Promise<void>;
}

export interface ControlPlaneComponentOptions {
  readonly name: string;
  readonly command: string;
  readonly args: readonly string[];
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
  /** Probes whether the server is ready. A rejected promise counts as false. */
  readonly isReady: () => Promise<boolean>;
}

/** LIMIT: a server is ready within 10 s on two idle cores. A machine that is busy with a compiler takes several times that. */
const readyTimeoutMs = 90_000;
/** LIMIT: kube-apiserver drains for some seconds after SIGTERM; nothing in a sandbox is worth a longer wait. */
const stopTimeoutMs = 5_000;
const pollMs = 50;

/** Returns a component that is not running yet. */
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
