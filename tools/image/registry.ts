/** A registry in memory on loopback, for rehearsals and tests. */
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { freePorts, loopbackAddress } from '../../src/sandbox/free-port.ts';

export interface Registry {
  /** With the port. */
  readonly host: string;
  stop(): void;
}

export async function startRegistry(): Promise<Registry> {
  const [port = 0] = await freePorts(1);
  const host = `${loopbackAddress}:${port}`;
  const stop = await startServer('crane', ['registry', 'serve', `--address=${host}`], `http://${host}/v2/`);
  return { host, stop };
}

/** Starts a program, and waits until it serves `url`. Resolves to the function that stops it. @throws Error if it ends before that */
export async function startServer(
  command: string,
  args: readonly string[],
  url: string,
): Promise<() => void> {
  // A server logs each request. A pipe would fill up while the caller waits for another program.
  const server = execa(command, args, { stdio: 'ignore', reject: false });
  while (!(await answers(url))) {
    const ended = await Promise.race([server, sleep(50, null)]);
    if (ended !== null) throw new Error(`\`${ended.command}\` cannot serve ${url}`, { cause: ended });
  }
  return () => void server.kill();
}

function answers(url: string): Promise<boolean> {
  return fetch(url).then(
    ({ ok }) => ok,
    () => false,
  );
}
