/** Asks a webhook about takeovers, through bench/peers/sender. */
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';

import type { JsonObject } from '../../../src/general/json.ts';
import { buildGoProgramIfNotCached } from '../../../tools/go-program.ts';
import { review } from '../bodies.ts';
import { peerFile } from '../peer.ts';
import { asJson, podOf, podUidOf, type Lease } from './leases.ts';

interface Answer {
  /** The Lease with its new holder. */
  readonly after: Lease;
  /** Without a verdict, an API server stores the write. */
  readonly verdict: 'allowed' | 'rejected' | 'none';
  /** Includes the wait for a connection. */
  readonly tookMs: number;
}

export interface Sender extends Disposable {
  readonly pid: number;
  /** How many it has opened so far, each with a TLS handshake. */
  readonly connections: () => number;
  takeOver(lease: Lease): Promise<Answer>;
}

export const objectOf = (lease: Lease): JsonObject => JSON.parse(asJson(lease)) as JsonObject;

export async function startSender(url: string): Promise<Sender> {
  const source = { name: 'sender', moduleDir: peerFile('sender'), packagePath: '.' };
  const child = spawn(await buildGoProgramIfNotCached(source), [url], { stdio: ['pipe', 'pipe', 'inherit'] });
  const waiting: ((answer: readonly string[]) => void)[] = [];
  createInterface({ input: child.stdout }).on('line', (line) => {
    const [id, ...answer] = line.split(' ');
    waiting[Number(id)]?.(answer);
  });
  let connections = 0;
  return {
    pid: child.pid ?? NaN,
    connections: () => connections,
    takeOver: async (before) => {
      const after = { ...before, term: before.term + 1, acquiredMs: Date.now(), renewedMs: Date.now() };
      const body = review(objectOf(before), objectOf(after), '', podOf(after), podUidOf(after));
      child.stdin.write(`${waiting.length} ${body}\n`);
      const [verdict, ms, opened] = await new Promise<readonly string[]>((resolve) => waiting.push(resolve));
      connections = Math.max(connections, Number(opened));
      return { after, verdict: verdict as Answer['verdict'], tookMs: Number(ms) };
    },
    [Symbol.dispose]: () => child.stdin.end(),
  };
}
