/** Asks a webhook about takeovers, through bench/peers/sender. */
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';

import type { JsonObject } from '../../../src/core/locks/json.ts';
import { buildGoProgramIfNotCached } from '../../../tools/go-program.ts';
import { review } from '../bodies.ts';
import { peerFile } from '../peer.ts';
import { asJson, podOf, podUidOf, type Lease } from './leases.ts';

export interface Answer {
  /** The Lease with its new holder. */
  readonly after: Lease;
  readonly isAllowed: boolean;
  /** Includes the wait for a connection. */
  readonly tookMs: number;
}

export interface Sender extends Disposable {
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
  child.on('exit', (code) => {
    if (code !== 0) throw new Error('a review got no answer');
  });
  return {
    takeOver: async (before) => {
      const after = { ...before, term: before.term + 1, acquiredMs: Date.now(), renewedMs: Date.now() };
      const body = review(objectOf(before), objectOf(after), '', podOf(after), podUidOf(after));
      child.stdin.write(`${waiting.length} ${body}\n`);
      const [isAllowed, ms] = await new Promise<readonly string[]>((resolve) => waiting.push(resolve));
      return { after, isAllowed: isAllowed === 'true', tookMs: Number(ms) };
    },
    [Symbol.dispose]: () => child.stdin.end(),
  };
}
