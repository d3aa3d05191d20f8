/** A registry in memory on loopback, for rehearsals and tests. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts, loopback } from '../../src/sandbox/free-port.ts';

export interface Registry {
  /** With the port. */
  readonly host: string;
  stop(): void;
}

export async function startRegistry(): Promise<Registry> {
  const [port = 0] = await freePorts(1);
  const host = `${loopback}:${port}`;
  // It logs each request. A pipe would fill up while the caller waits for another program.
  const child = spawn('crane', ['registry', 'serve', `--address=${host}`], { stdio: 'ignore' });
  await once(child, 'spawn');
  while (!(await answers(host))) {
    if (child.exitCode !== null) throw new Error(`crane cannot serve a registry on ${host}`);
    await sleep(50);
  }
  return { host, stop: () => void child.kill() };
}

function answers(host: string): Promise<boolean> {
  return fetch(`http://${host}/v2/`).then(
    ({ ok }) => ok,
    () => false,
  );
}
